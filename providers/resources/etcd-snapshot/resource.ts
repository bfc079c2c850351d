/**
 * Takes a snapshot from a healthy remaining etcd member, and backs up each member's /etc/etcd (vendor's guide, section
 * 5.2.1.2). The files stay on a host that has room, and verified copies are stored on this machine. With `backup.drill`, etcd and
 * an API are started from them as a test. If a check fails, no later resource runs. A refresh reports a missing or
 * altered backup unless a newer one replaces it.
 */
import { applyPrune } from "../../backup/apply-prune.ts";
import { changesMembers, inactiveLeavingHosts, singleCopyNotes } from "../../backup/plan.ts";
import { withSavedProject } from "../../backup/project/apply.ts";
import { pruneStep } from "../../backup/retention.ts";
import {
  type ArchiveRecords,
  archiveRecordsOf,
  findLostArchives,
  omitLostArchives,
  outputsOfLosses,
  replaceLostArchives,
} from "../../backup/store/lost-records.ts";
import { masterPaths } from "../../cluster/paths.ts";
import { removedHostsIn } from "../../engine/ledger/parse.ts";
import type { LocalProbes, StoredSnapshot } from "../../engine/lifecycle/probes.ts";
import type { BackupFileOwner, ResourceDefinition } from "../../engine/lifecycle/resource-definition.ts";
import { controlPlaneRoles } from "../../engine/model/nodes.ts";
import type { StepRecord } from "../../engine/model/step.ts";
import { formatHosts } from "../../engine/pages/outline.ts";
import type { Settings } from "../../formats/settings.ts";
import { pulumiCli } from "../../formats/text/own-command.ts";
import { applyBackupDrill } from "./apply-drill.ts";
import { applySnapshot } from "./apply.ts";
import { planSnapshot } from "./plan.ts";

export interface SnapshotOutputs {
  readonly snapshot: StoredSnapshot | undefined;
  readonly configs: ArchiveRecords;
  readonly lostArchives: readonly string[];
}

const remedy = (): string => `Run \`${pulumiCli("up")}\` to take a new snapshot.`;

const findLostConfigBackups = (outputs: Partial<SnapshotOutputs>, probes: LocalProbes) =>
  findLostArchives(outputs.configs ?? {}, removedHostsIn(outputs), remedy(), probes);

export const etcdSnapshot = {
  type: "EtcdSnapshot",
  name: "snapshot",
  beside: "MasterBackup",
  /** Changing `backup.stamp` or `backup.drill` causes a new snapshot to be taken. */
  inputs: ({ backup: { stamp, drill } }) => ({ stamp, ...(drill && { drill }) }),
  outputs: ["snapshot", "configs"],
  list: "masters",
  roles: controlPlaneRoles,
  precedesAdoption: true,
  updateOn: ["stamp", "drill"],
  plan: (world, change) => [
    ...planSnapshot(world, change),
    pruneStep(change.settings.backup, inactiveLeavingHosts(world, change)),
  ],
  summarize: (steps, _world, change) => {
    const sourceHosts = steps.flatMap(({ do: what, host }) => (what === "snapshot" ? [host] : []));
    const drillNotes = steps.flatMap((step) =>
      step.do === "drill" ? `; test-boot a copy of ${formatHosts([step.master], change)} on this machine` : [],
    );
    return {
      what: "back up etcd",
      on: `snapshot on ${formatHosts(sourceHosts, change)}, ${masterPaths.etcdFolder} of every member${drillNotes.join("")}`,
    };
  },
  always: true,
  isNeededAgain: changesMembers,
  planNotes: singleCopyNotes,
  actions: {
    snapshot: { apply: (context, step) => withSavedProject(context, applySnapshot(context, step)), changes: "nothing" },
    drill: { apply: applyBackupDrill, changes: "nothing" },
    prune: { apply: applyPrune, changes: "nothing" },
  },
  outputsFromSteps: (records, { snapshot, configs = {}, lostArchives }) => ({
    snapshot: findSnapshotRecord(records) ?? snapshot,
    configs: { ...omitLostArchives(configs, lostArchives), ...archiveRecordsOf(records) },
  }),
  superseded: async (outputs, probes, settings) => {
    const { snapshot } = outputs;
    const configs = await replaceLostArchives(outputs.configs ?? {}, "etcd-config", probes, settings);
    return {
      ...(snapshot !== undefined && { snapshot: await probes.intactOrLaterSnapshot(settings, snapshot) }),
      configs,
      ...outputsOfLosses(await findLostConfigBackups({ ...outputs, configs }, probes)),
    };
  },
  lost: async (outputs, probes) => {
    const { snapshot } = outputs;
    if (snapshot === undefined)
      return [`The Pulumi state records no etcd snapshot. Run \`${pulumiCli("up")}\` to take one.`];
    const files = { snapshot, ...(snapshot.v2 && { v2: snapshot.v2 }) };
    const losses = await Promise.all([
      findLostArchives(files, {}, remedy(), probes),
      findLostConfigBackups(outputs, probes),
    ]);
    return losses.flat().map(({ message }) => message);
  },
} satisfies ResourceDefinition<Partial<Pick<Settings["backup"], "stamp" | "drill">>, SnapshotOutputs> &
  BackupFileOwner<SnapshotOutputs>;

function findSnapshotRecord(records: readonly StepRecord[]): StoredSnapshot | undefined {
  const [snapshot, drill] = ["snapshot", "drill"].map((kind) => records.find(({ step }) => step.do === kind)?.record);
  return snapshot && { ...(snapshot as StoredSnapshot), ...(drill && { drill }) };
}
