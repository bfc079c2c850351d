/** Plans the drill that follows a snapshot, where `backup.drill` asks for it. */
import { drillProgramNames, keptProgramsFolder } from "../../cluster/drill/programs.ts";
import { planBackups } from "../../backup/plan.ts";
import { stayingMasters } from "../../engine/model/change-hosts.ts";
import type { Step } from "../../engine/model/step.ts";
import type { Change, World } from "../../engine/model/world.ts";

declare module "../../engine/model/step.ts" {
  interface Steps {
    drill: {
      readonly master: string;
      /** The masters' backups, which are a part of the set. A run takes each once, whichever resource asks first. */
      readonly after: readonly Step<"backup">[];
    };
  }
}

/** A master that stays is booted: one that leaves may do so because it is broken. Without any, nothing can be booted. */
export function planDrill(world: World, change: Change): Step[] {
  const { drill, programs, archive } = change.settings.backup;
  const [master] = stayingMasters(change);
  if (!drill || master === undefined) return [];
  const from =
    programs === undefined
      ? `copied from the hosts to ${archive}/${keptProgramsFolder}/ unless they are there`
      : `from ${programs}`;
  return [
    {
      do: "drill",
      host: "this machine",
      master,
      after: planBackups(world, change),
      title: `boot the snapshot and the API of ${master} from their backups, closed off; back the masters up first, if this run has not`,
      commands: [
        `# ${drillProgramNames.join(", ")}: ${from}`,
        "etcdctl snapshot restore …; etcd; openshift start master api; oc get …",
      ],
    },
  ];
}
