/** Finds archives that are listed in the stack's state, but are missing or altered on disk. */
import type { LocalProbes } from "../../engine/lifecycle/probes.ts";
import type { StepRecord } from "../../engine/model/step.ts";
import type { LocalBackup } from "../../formats/archive-entries.ts";
import { filterKeys, mapValuesAsync } from "../../formats/collections.ts";
import type { Settings } from "../../formats/settings.ts";
import { describeLostBackups } from "./local-archive.ts";

/** Each host's backup archive as listed in the stack's state, by host name. */
export type ArchiveRecords = Readonly<Record<string, LocalBackup>>;

/** One message for each archive that is listed in the stack's state, but is missing or altered on disk. */
export interface LostArchives {
  /** The messages about archives that the next `up` creates again. */
  readonly recreatableLosses: string[];
  /** The messages about archives of retired hosts, which cannot be created again. */
  readonly permanentLosses: string[];
}

/** Finds the archives in `records` that are missing or altered. `retiredHosts` is keyed by host name. */
export async function findLostArchives(
  records: ArchiveRecords,
  retiredHosts: object,
  remedy: string,
  probes: LocalProbes,
): Promise<LostArchives> {
  const [recreatableLosses, permanentLosses] = await Promise.all([
    describeLostBackups(Object.values(filterKeys(records, (host) => !(host in retiredHosts))), remedy, probes),
    describeLostBackups(Object.values(filterKeys(records, (host) => host in retiredHosts)), retiredHostMessage, probes),
  ]);
  return { recreatableLosses, permanentLosses };
}

const retiredHostMessage =
  "The host is retired and cannot be backed up again. If you have an intact copy of this file, put the copy at that path before you restore the host. The next run only removes the backup's record from the Pulumi state.";

/** Reports the permanently lost archives in the resource output `notes`, which the next printed plan shows. */
export const lostArchiveNotes = ({ permanentLosses }: LostArchives): { notes?: string[] } =>
  permanentLosses.length === 0 ? {} : { notes: permanentLosses };

/** Drops the records of archives that were already reported as lost, so that a refresh does not report them again. */
export const omitLostArchives = (records: ArchiveRecords, lossMessages: readonly string[] = []): ArchiveRecords =>
  filterKeys(records, (_host, { archive }) => !lossMessages.some((line) => line.includes(archive)));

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
