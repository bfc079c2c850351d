/**
 * Backs up /etc/origin, /etc/sysconfig, /etc/etcd and related files on every master (vendor's guide, section 5.2.1.1),
 * verifies the archives, and copies them to this machine. A refresh reports a missing or altered archive unless a newer
 * one replaces it. Deleting the resource never removes a backup.
 */
import { backUp } from "../../backup/apply-archive.ts";
import { changesMembers, inactiveLeavingHosts, planBackups, singleCopyNotes } from "../../backup/plan.ts";
import { pruneStep } from "../../backup/retention.ts";
import {
  type ArchiveRecords,
  archiveRecordsOf,
  findLostArchives,
  omitLostArchives,
  outputsOfLosses,
  replaceLostArchives,
} from "../../backup/store/lost-records.ts";
import { powerOffAdvice } from "../../checks/broken-hosts.ts";
import { removedHostsIn } from "../../engine/ledger/parse.ts";
import type { LocalProbes } from "../../engine/lifecycle/probes.ts";
import type { BackupFileOwner, ResourceDefinition } from "../../engine/lifecycle/resource-definition.ts";
import { retiringHosts } from "../../engine/model/change-hosts.ts";
import { controlPlaneRoles } from "../../engine/model/nodes.ts";
import { pluralize } from "../../engine/pages/layout.ts";
import { filterKeys } from "../../formats/collections.ts";
import type { Settings } from "../../formats/settings.ts";
import { pulumiCli } from "../../formats/text/own-command.ts";

export interface BackupOutputs {
  readonly backups: ArchiveRecords;
  readonly lostArchives: readonly string[];
}

const findLostMasterBackups = (outputs: Partial<BackupOutputs>, probes: LocalProbes) =>
  findLostArchives(
    outputs.backups ?? {},
    filterKeys(removedHostsIn(outputs), (_name, { roles }) => roles.includes("master")),
    `Run \`${pulumiCli("up")}\` to back up every master again.`,
    probes,
  );

export const masterBackup = {
  type: "MasterBackup",
  name: "backup",
  /** Changing `backup.stamp` causes new backups to be taken. */
  inputs: ({ backup: { stamp } }) => ({ stamp }),
  outputs: ["backups"],
  list: "masters",
  roles: controlPlaneRoles,
  precedesAdoption: true,
  updateOn: ["stamp"],
  plan: (world, change) => [
    ...planBackups(world, change),
    pruneStep(change.settings.backup, inactiveLeavingHosts(world, change)),
  ],
  summarize: (steps, _world, change) => ({
    what: "back up",
    on: `${pluralize(steps.filter((step) => step.do === "backup").length, "master")}, saved ${singleCopyNotes(steps).length === 0 ? "on each host and " : ""}in ${change.settings.backup.archive}`,
  }),
  always: true,
  isNeededAgain: changesMembers,
  planNotes: singleCopyNotes,
  actions: {
    backup: {
      apply: backUp,
      // After a new CA holder is backed up, its archives are read again, because CertificateAuthority plans from them.
      changes: ({ afterHandOver }) => (afterHandOver ? "host" : "nothing"),
      whyUnverified: () => "the backup was not verified on the host and on this machine, so it must be taken again",
      // Preflight does not read every file, so this step is the first to meet a damaged one.
      adviceAfterFailure: ({ host }, world, change) =>
        retiringHosts(change).includes(host)
          ? [`The following applies only if the disk of ${host} is failing.`, powerOffAdvice(host, world, change).text]
          : [],
    },
  },
  outputsFromSteps: (records, { backups = {}, lostArchives }) => ({
    backups: { ...omitLostArchives(backups, lostArchives), ...archiveRecordsOf(records) },
  }),
  superseded: async (outputs, probes, settings) => {
    const backups = await replaceLostArchives(outputs.backups ?? {}, "master", probes, settings);
    return { backups, ...outputsOfLosses(await findLostMasterBackups({ ...outputs, backups }, probes)) };
  },
  lost: async (outputs, probes) => (await findLostMasterBackups(outputs, probes)).map(({ message }) => message),
} satisfies ResourceDefinition<Pick<Settings["backup"], "stamp">, BackupOutputs> & BackupFileOwner<BackupOutputs>;
