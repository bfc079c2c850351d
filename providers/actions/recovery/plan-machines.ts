/** Plans the steps that make masters of empty machines, while there is neither an etcd nor an API. */
import { usesOpenShiftSdn } from "../../cluster/api/sdn.ts";
import { unitCommand } from "../../cluster/commands.ts";
import type { MasterFacts } from "../../cluster/master/facts.ts";
import { lateFlannelCommands } from "../../cluster/master/first-start.ts";
import { renewKubeconfigCommand } from "../../cluster/recovery/host-scripts.ts";
import { isIdentifyingName } from "../../engine/model/host-names.ts";
import { requireMasterFacts } from "../../engine/model/planner.ts";
import type { Step } from "../../engine/model/step.ts";
import type { Observation } from "../../engine/model/world.ts";
import { hostOfUrl } from "../../formats/etcd/conf.ts";
import { parseFlannelEndpoints } from "../../formats/flanneld.ts";
import { withoutHostname } from "../../formats/machines.ts";
import { firstStartOf, restoreSteps, startServiceSteps } from "../plan-machine.ts";
import type { RecoveryScope } from "./scope.ts";

declare module "../../engine/model/step.ts" {
  interface Steps {
    /** Enables flanneld last, so that an interrupted step is planned again. */
    "start-flannel": { readonly isMember: boolean };
    "renew-kubeconfig": object;
  }
}

type MachinesInput = Pick<RecoveryScope, "record"> & Pick<Observation, "world">;

/** The starts run one at a time, because each restarts its host's network and is checked from the next host. */
export function planMachines({ record: { rebuilt, members }, world }: MachinesInput): {
  restores: Step[];
  starts: Step[];
} {
  return {
    restores: rebuilt.flatMap((host) =>
      restoreSteps(host, world, withoutHostname(requireMasterFacts(world, host).identity)),
    ),
    starts: rebuilt.flatMap((host, at) => {
      const facts = requireMasterFacts(world, host);
      const from = rebuilt[(at + 1) % rebuilt.length] ?? host;
      const options = { from, apiPort: facts.apiPort, hasEtcd: members.includes(host), hasFlannel: false };
      const steps = startServiceSteps(host, facts, firstStartOf(facts, options));
      const title = "replace node.kubeconfig with admin.kubeconfig, if only the former's certificate has expired";
      return steps.flatMap((step): Step[] => [
        { do: "renew-kubeconfig", host, title, commands: [renewKubeconfigCommand] },
        step,
      ]);
    }),
  };
}

/** The package's own file has only a loopback endpoint. */
const isFlannelConfigured = ({ files: { flanneld, masterConfig } }: MasterFacts): boolean =>
  !usesOpenShiftSdn(masterConfig?.text ?? "") &&
  parseFlannelEndpoints(flanneld?.text ?? "").some((url) => isIdentifyingName(hostOfUrl(url)));

/** flanneld waits for etcd, etcd's pod for docker, and docker for an enabled flanneld. So flanneld comes after etcd. */
export const planFlannelStarts = ({ record, world }: MachinesInput): Step[] =>
  record.rebuilt.flatMap((host): Step[] => {
    const facts = requireMasterFacts(world, host);
    if (facts.flanneld?.enabled !== false || !isFlannelConfigured(facts)) return [];
    const title = "start flanneld, restart the container runtime, and wait for any etcd member on this host";
    const commands = [...lateFlannelCommands, unitCommand("enable", "flanneld")];
    return [{ do: "start-flannel", host, isMember: record.members.includes(host), title, commands }];
  });
