/**
 * The data of etcd, from one healthy surviving member, and /etc/etcd of each (vendor's 5.2.1.2). create/update take a
 * fresh snapshot, verify the copy off the host and keep both; read tells when it is gone or altered; delete forgets.
 * Nothing behind it runs when any check fails.
 */
import { lostBackups } from "../archive/remote/local-archive.ts";
import type { ResourceKind } from "../lifecycle/resource-definition.ts";
import type { BackupRecord } from "../master-backup/apply.ts";
import { hostsInBrief } from "../pages/outline.ts";
import { type SnapshotRecord, applySnapshot } from "./apply.ts";
import { planSnapshot } from "./plan.ts";

export const etcdSnapshot = {
  type: "EtcdSnapshot",
  name: "snapshot",
  beside: "MasterBackup",
  /** `stamp`: another one takes a fresh snapshot. */
  inputs: ({ backup: { stamp } }) => ({ stamp }),
  outputs: ["snapshot", "configs"],
  list: "masters",
  also: ["stamp"],
  plan: planSnapshot,
  brief: (steps, _world, change) => {
    const from = steps.flatMap(({ do: what, host }) => (what === "snapshot" ? [host] : []));
    return { what: "snapshot", on: `etcd, from ${hostsInBrief(from, change)}; /etc/etcd of each member` };
  },
  always: true,
  actions: { snapshot: { apply: applySnapshot, changes: "nothing" } },
  remember: (records, before) => ({
    snapshot: records.find(({ step }) => step.do === "snapshot")?.record ?? before["snapshot"],
    configs: {
      ...(before["configs"] as object | undefined),
      ...Object.fromEntries(
        records.filter(({ step }) => step.do === "backup").map(({ step, record }) => [step.host, record]),
      ),
    },
  }),
  lost: async (outputs) => {
    const snapshot = outputs["snapshot"] as SnapshotRecord | undefined;
    if (snapshot === undefined) return ["no snapshot is recorded: `up` takes one"];
    const configs = Object.values((outputs["configs"] ?? {}) as Record<string, BackupRecord>);
    return lostBackups([snapshot, ...(snapshot.v2 ? [snapshot.v2] : []), ...configs], "a fresh snapshot");
  },
} satisfies ResourceKind;
