/** Finds archives that are listed in the stack's state, but are missing or altered on disk. */
import type { LocalProbes } from "../../engine/lifecycle/probes.ts";
import type { StepRecord } from "../../engine/lifecycle/resource-definition.ts";
import type { LocalBackup } from "../../formats/archive-entries.ts";
import { filterKeys, mapValuesAsync } from "../../formats/collections.ts";
import { describeLostBackups } from "./local-archive.ts";

/** Each host's backup archive as listed in the stack's state, by host name. */
export type ArchiveRecords = Readonly<Record<string, LocalBackup>>;

/** One message for each archive that is listed in the stack's state, but is missing or altered on disk. */
export interface LostArchives {
  /** The messages about archives that the next `up` creates again. */
  readonly renewable: string[];
  /** The messages about archives of retired hosts, which cannot be created again. */
  readonly final: string[];
}

/** Finds the archives in `records` that are missing or altered. `retiredHosts` is keyed by host name. */
export async function findLostArchives(
  records: ArchiveRecords,
  retired: object,
  remedy: string,
  probes: LocalProbes,
): Promise<LostArchives> {
  const [renewable, final] = await Promise.all([
    describeLostBackups(Object.values(filterKeys(records, (host) => !(host in retired))), remedy, probes),
    describeLostBackups(Object.values(filterKeys(records, (host) => host in retired)), retiredRemedy, probes),
  ]);
  return { renewable, final };
}

const retiredRemedy = "its host has left, so it cannot be taken again, and `up` removes its record";

/** Reports the permanently lost archives in the resource output `notes`, which the next printed plan shows. */
export const lostArchiveNotes = ({ final }: LostArchives): { notes?: string[] } =>
  final.length === 0 ? {} : { notes: final };

/** Drops the records of archives that were already reported as lost, so that a refresh does not report them again. */
export const withoutLostRecords = (records: ArchiveRecords, pending: readonly string[] = []): ArchiveRecords =>
  filterKeys(records, (_host, { archive }) => !pending.some((line) => line.startsWith(`${archive} is `)));

/** Returns the archives that this run's backup steps created, by host. */
export const archiveRecordsOf = (records: readonly StepRecord[]): ArchiveRecords =>
  Object.fromEntries(
    records.flatMap(({ step, record }) => (step.do === "backup" ? [[step.host, record as LocalBackup]] : [])),
  );

export const withLaterArchives = (
  records: ArchiveRecords,
  kind: "master" | "etcd-config",
  probes: LocalProbes,
): Promise<ArchiveRecords> => mapValuesAsync(records, (record) => probes.intactOrLaterBackup(record, kind));
