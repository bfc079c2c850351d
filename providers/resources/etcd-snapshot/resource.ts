/**
 * The data of etcd, from one healthy surviving member, and /etc/etcd of each (vendor's 5.2.1.2). create/update take a
 * fresh snapshot, verify the copy off the host and keep both; read tells when it is gone or altered and no later one
 * stands for it; delete forgets. With `backup.drill` the set is booted too. Nothing behind it runs when any check fails.
 */
import { withLaterArchives } from "../../backup/apply-archive.ts";
import { applyPrune } from "../../backup/apply-prune.ts";
import { leavingOutOfService } from "../../backup/in-service.ts";
import { pruneStep } from "../../backup/retention.ts";
import { lostBackups } from "../../backup/store/local-archive.ts";
import {
  archiveRecordsIn,
  findLostArchives,
  notesOfLoss,
  withoutLostRecords,
} from "../../backup/store/lost-records.ts";
import { removedHostsIn } from "../../engine/ledger/parse.ts";
import type { LocalProbes } from "../../engine/lifecycle/probes.ts";
import type { Outputs, ResourceKind } from "../../engine/lifecycle/resource-definition.ts";
import type { Step } from "../../engine/model/step.ts";
import { hostsInBrief } from "../../engine/pages/outline.ts";
import { applyDrill } from "./apply-drill.ts";
import { type SnapshotRecord, applySnapshot } from "./apply.ts";
import { planSnapshot } from "./plan.ts";

const remedy = "`up` takes a fresh snapshot";

function findLostConfigs(outputs: Outputs, probes: LocalProbes) {
  const left = removedHostsIn(outputs);
  return findLostArchives(archiveRecordsIn(outputs["configs"]), left, remedy, probes);
}

export const etcdSnapshot = {
  type: "EtcdSnapshot",
  name: "snapshot",
  beside: "MasterBackup",
  /** A change of either takes a fresh snapshot. */
  inputs: ({ backup: { stamp, drill } }) => ({ stamp, ...(drill && { drill }) }),
  outputs: ["snapshot", "configs"],
  list: "masters",
  also: ["stamp", "drill"],
  plan: (world, change) => [
    ...planSnapshot(world, change),
    pruneStep(change.settings.backup, leavingOutOfService(world, change)),
  ],
  brief: (steps, _world, change) => {
    const from = steps.flatMap(({ do: what, host }) => (what === "snapshot" ? [host] : []));
    const booted = steps.flatMap((step) =>
      step.do === "drill" ? `; then booted here, as ${hostsInBrief([step.master], change)}` : [],
    );
    return {
      what: "snapshot",
      on: `etcd, from ${hostsInBrief(from, change)}; /etc/etcd of each member${booted.join("")}`,
    };
  },
  always: true,
  actions: {
    snapshot: { apply: applySnapshot, changes: "nothing" },
    drill: { apply: applyDrill, changes: "nothing" },
    prune: { apply: applyPrune, changes: "nothing" },
  },
  remember: (records, before) => ({
    snapshot: snapshotAmong(records) ?? before["snapshot"],
    configs: {
      ...withoutLostRecords(archiveRecordsIn(before["configs"]), before),
      ...Object.fromEntries(
        records.filter(({ step }) => step.do === "backup").map(({ step, record }) => [step.host, record]),
      ),
    },
  }),
  superseded: async (outputs, probes) => {
    const { snapshot } = outputs;
    const configs = await withLaterArchives(outputs["configs"], "etcd-config", probes);
    return {
      ...(snapshot !== undefined && { snapshot: await probes.orLaterSnapshot(snapshot as SnapshotRecord) }),
      configs,
      ...notesOfLoss(await findLostConfigs({ ...outputs, configs }, probes)),
    };
  },
  lost: async (outputs, probes) => {
    const snapshot = outputs["snapshot"] as SnapshotRecord | undefined;
    if (snapshot === undefined) return ["no snapshot is recorded: `up` takes one"];
    const { renewable, final } = await findLostConfigs(outputs, probes);
    const data = await lostBackups([snapshot, ...(snapshot.v2 ? [snapshot.v2] : [])], remedy, probes);
    return [...data, ...renewable, ...final];
  },
} satisfies ResourceKind;

/** The snapshot's record, with that of its drill. */
function snapshotAmong(records: readonly { step: Step; record: object }[]): object | undefined {
  const [snapshot, drill] = ["snapshot", "drill"].map((kind) => records.find(({ step }) => step.do === kind)?.record);
  return snapshot && { ...snapshot, ...(drill && { drill }) };
}
