/** Plans the etcd snapshot, the backups of /etc/etcd, and a test that starts etcd and an API server from them. */
import { snapshotEndpoint } from "../../actions/etcd/plan.ts";
import {
  canStoreSnapshot,
  etcdConfigBackupStep,
  keepsReserve,
  lacksEtcdFiles,
  lacksMasterFiles,
  planBackups,
} from "../../backup/plan.ts";
import { drillProgramNames, programCacheFolder } from "../../cluster/drill/programs.ts";
import { type EtcdctlVia, etcdPodName } from "../../cluster/etcd/command.ts";
import { etcdFoldersOf } from "../../cluster/etcd/folders.ts";
import type { MemberAccess } from "../../cluster/etcd/snapshot-script.ts";
import { etcdManifest } from "../../cluster/paths.ts";
import {
  leavesAs,
  leavingAs,
  stayingAs,
  stayingHosts,
  stayingMasters,
  staysAs,
} from "../../engine/model/change-hosts.ts";
import { leavingMasterFacts, requireMasterFacts } from "../../engine/model/planner.ts";
import { historyOfData } from "../../engine/model/recovered-cluster.ts";
import type { Step } from "../../engine/model/step.ts";
import type { Change, Planner, World } from "../../engine/model/world.ts";
import type { SetHistory } from "../../formats/recovery-record.ts";
import { hasSeparateEtcd } from "../../formats/roles.ts";
import { FactsUnavailable, undefinedIfRefused } from "../../formats/text/refusal.ts";

export interface SnapshotMember extends MemberAccess {
  readonly host: string;
}

declare module "../../engine/model/step.ts" {
  interface Steps {
    snapshot: SnapshotMember &
      SetHistory & {
        readonly v2: boolean;
        readonly revision: string;
        readonly alarms?: readonly string[];
        /** The members to try next, if the host's disk turns out to be full or read-only. */
        readonly fallbacks?: readonly SnapshotMember[];
      };
    drill: {
      readonly master: string;
      /** The master backups that must exist before they can be tested. A backup that this run already took is reused. */
      readonly after: readonly Step<"backup">[];
    };
  }
}

/**
 * Takes the snapshot from the newest healthy remaining member that can keep it, or else has the space to take it. Backs
 * up each member's /etc/etcd.
 */
export const planSnapshot: Planner = (world, change) => {
  const candidates = Object.keys(stayingAs(change, "etcd")).flatMap((host) => {
    const facts = requireMasterFacts(world, host);
    const { etcd } = facts;
    if (etcd?.healthy !== true || etcd.status === undefined) return [];
    const space = canStoreSnapshot(facts) ? 1 + Number(keepsReserve(facts, etcd.status.dbSize)) : 0;
    return [{ host, etcd, status: etcd.status, space }];
  });
  const [newestMember, ...otherMembers] = candidates.toSorted(
    (a, b) => b.space - a.space || Number(BigInt(b.status.revision) - BigInt(a.status.revision)),
  );
  if (newestMember === undefined)
    throw new FactsUnavailable({
      summary: "Cannot take an etcd snapshot, because no remaining host has a healthy etcd member.",
      fix: "Check that the remaining etcd hosts are reachable and that etcd is healthy on them.",
    });
  const { endpoint, named: isInManifest } = snapshotEndpoint(newestMember.host, world, change);
  const needsV2Backup =
    newestMember.etcd.v2 ||
    stayingMasters(change).some((host) => requireMasterFacts(world, host).flanneld !== undefined);
  const leavingEtcdHosts = Object.keys(leavingAs(change, "etcd")).filter((host) => {
    const facts = leavingMasterFacts(world, change, host);
    if (facts === undefined || (leavesAs(host, change, "master") && lacksMasterFiles(facts))) return false;
    return !lacksEtcdFiles(facts) || !hasSeparateEtcd(stayingHosts(change));
  });
  const configBackups = [...leavingEtcdHosts, ...Object.keys(stayingAs(change, "etcd"))].map((host) =>
    etcdConfigBackupStep(host, world, change),
  );
  const source = snapshotMember(newestMember.host, newestMember.etcd.via, world, change);
  const fallbacks = otherMembers.flatMap(
    ({ host, etcd }) => undefinedIfRefused(() => snapshotMember(host, etcd.via, world, change)) ?? [],
  );
  const description = `take an etcd snapshot at revision ${newestMember.status.revision} or later${needsV2Backup ? ", back up the v2 store" : ""}, and verify the local copy`;
  const alarms = [...new Set(newestMember.etcd.alarms.map(({ alarm }) => alarm))];
  const usesConfiguredAddress = !isInManifest && staysAs(newestMember.host, change, "master");
  return [
    ...configBackups,
    {
      do: "snapshot",
      ...source,
      beside: true,
      v2: needsV2Backup,
      revision: newestMember.status.revision,
      ...historyOfData(newestMember.host, world),
      ...(alarms.length > 0 && { alarms }),
      fallbacks,
      ...(fallbacks.length > 0 && {
        notes: ["If this host cannot store the snapshot, another remaining member takes it."],
      }),
      title: `${description}; ${describePlannedTestRestore(change)}`,
      commands: [
        ...(usesConfiguredAddress
          ? [
              `# ${etcdManifest} lists no endpoint, so the snapshot is taken from the host's address in the stack configuration`,
            ]
          : []),
        `etcdctl --endpoints ${endpoint} snapshot save ${source.folders.data}/…   # ${describeWhereEtcdctlRuns(source)}`,
      ],
    },
    ...planBackupDrill(world, change),
  ];
};

function snapshotMember(host: string, via: EtcdctlVia, world: World, change: Change): SnapshotMember {
  const facts = requireMasterFacts(world, host);
  const { endpoint } = snapshotEndpoint(host, world, change);
  const pod = etcdPodName(facts.identity.hostname);
  return { host, endpoint, via, folders: etcdFoldersOf(facts), ...(via === "oc-exec" && { pod }) };
}

function describeWhereEtcdctlRuns({ via, pod = "" }: SnapshotMember): string {
  if (via === "host") return "runs directly on the host";
  return via === "oc-exec" ? `runs in the pod ${pod}, through oc exec` : `runs in the etcd pod, through ${via}`;
}

function describePlannedTestRestore({ settings }: Change): string {
  const { rehearsal } = settings.backup;
  if (rehearsal === false) return "skip the test restore (backup.rehearsal is false)";
  const locationText =
    rehearsal === true ? "this machine (if necessary, with the cluster's etcd in a sandbox)" : rehearsal.host;
  return `then test-restore the snapshot on ${locationText} and count its keys`;
}

/** Plans the test that boots the backups. It uses a remaining master's backup, as a leaving master may be broken. */
function planBackupDrill(world: World, change: Change): Step[] {
  const { drill, programs, archive } = change.settings.backup;
  const [master] = stayingMasters(change);
  if (!drill || master === undefined) return [];
  const programSource =
    programs === undefined
      ? `copied from the hosts to ${archive}/${programCacheFolder}/, unless they are already there`
      : `taken from ${programs}`;
  return [
    {
      do: "drill",
      host: "this machine",
      master,
      after: planBackups(world, change),
      title: `back up the masters (unless already done in this run), then test the backups: start a copy of etcd and of ${master}'s API server in an isolated sandbox`,
      commands: [
        `# the binaries ${drillProgramNames.join(", ")} are ${programSource}`,
        "etcdctl snapshot restore …; etcd; openshift start master api; oc get …",
      ],
    },
  ];
}
