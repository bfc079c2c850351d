/** Finds archives that are listed in the stack's state, but are missing or altered on disk. */
import type { LocalProbes } from "../../engine/lifecycle/probes.ts";
import type { StepRecord } from "../../engine/model/step.ts";
import type { LocalBackup } from "../../formats/archive-entries.ts";
import { filterKeys, mapValuesAsync } from "../../formats/collections.ts";
import type { Settings } from "../../formats/settings.ts";

/** Each host's backup archive as listed in the stack's state, by host name. */
export type ArchiveRecords = Readonly<Record<string, LocalBackup>>;

export interface LostArchive {
  readonly archive: string;
  readonly message: string;
  /** The archive of a retired host cannot be created again. The next `up` creates the others. */
  readonly isPermanent: boolean;
}

/** Finds the archives in `records` that are missing or altered, permanent losses last. `retiredHosts` is keyed by name. */
export async function findLostArchives(
  records: ArchiveRecords,
  retiredHosts: object,
  remedy: string,
  probes: LocalProbes,
): Promise<LostArchive[]> {
  const states = await mapValuesAsync(records, (record) => probes.archiveState(record));
  const losses = Object.entries(records).flatMap(([host, { archive }]) => {
    if (states[host] === "there") return [];
    const isPermanent = host in retiredHosts;
    const state = states[host] === "gone" ? "missing" : "damaged or modified";
    return { archive, isPermanent, message: `${archive} is ${state}. ${isPermanent ? retiredHostMessage : remedy}` };
  });
  return losses.toSorted((a, b) => Number(a.isPermanent) - Number(b.isPermanent));
}

const retiredHostMessage =
  "The host is retired and cannot be backed up again. If you have an intact copy of this file, put the copy at that path before you restore the host. The next run only removes the backup's record from the Pulumi state.";

/** The outputs that last until the next update. The next printed plan shows the `notes`. */
export function outputsOfLosses(losses: readonly LostArchive[]): { lostArchives?: string[]; notes?: string[] } {
  const notes = losses.flatMap(({ isPermanent, message }) => (isPermanent ? message : []));
  return {
    ...(losses.length > 0 && { lostArchives: losses.map(({ archive }) => archive) }),
    ...(notes.length > 0 && { notes }),
  };
}

/** Drops the records of archives that were already reported as lost, so that a refresh does not report them again. */
export const omitLostArchives = (records: ArchiveRecords, lostArchives: readonly string[] = []): ArchiveRecords =>
  filterKeys(records, (_host, { archive }) => !lostArchives.includes(archive));

/** Returns the archives that this run's backup steps created, by host. */
export const archiveRecordsOf = (records: readonly StepRecord[]): ArchiveRecords =>
  Object.fromEntries(
    records.flatMap(({ step, record }) => (step.do === "backup" ? [[step.host, record as LocalBackup]] : [])),
  );

export const replaceLostArchives = (
  records: ArchiveRecords,
  kind: "master" | "etcd-config",
  probes: LocalProbes,
  settings: Settings,
): Promise<ArchiveRecords> => mapValuesAsync(records, (record) => probes.intactOrLaterBackup(settings, record, kind));
