/** Finds recorded archives that are missing or altered. Those of retired hosts cannot be created again. */
import type { LocalProbes } from "../../engine/lifecycle/probes.ts";
import type { StepRecord } from "../../engine/lifecycle/resource-definition.ts";
import type { LocalBackup } from "../../formats/archive-entries.ts";
import { filterKeys, mapValuesAsync } from "../../formats/collections.ts";
import { describeLostBackups } from "./local-archive.ts";

/** The recorded backup archive of each host, by host name. */
export type ArchiveRecords = Readonly<Record<string, LocalBackup>>;

/** One message for each recorded archive that is missing or altered. */
export interface LostArchives {
  /** Archives that the next `up` creates again. */
  readonly renewable: string[];
  /** Archives of retired hosts, which are lost permanently. */
  readonly final: string[];
}

/** Finds the recorded archives that are missing or altered. The keys of `retired` are the retired hosts. */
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

/** Drops the archives that a message in `pending` reports as lost, so that a refresh does not report them again. */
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
