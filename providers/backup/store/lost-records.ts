/** Recorded archives that are gone or altered. Those of hosts that have left cannot be taken again. */
import type { LocalProbes, StoredFile } from "../../engine/lifecycle/probes.ts";
import type { StepRecord } from "../../engine/lifecycle/resource-definition.ts";
import { awaitValues, filterKeys } from "../../formats/collections.ts";
import { lostBackups } from "./local-archive.ts";

/** By host. */
export type ArchiveRecords = Readonly<Record<string, StoredFile>>;

/** The lost archives of one output, one line each. */
export interface LostArchives {
  /** Those that the next `up` takes again. */
  readonly renewable: string[];
  /** Those of hosts that have left. */
  readonly final: string[];
}

/** @param left its keys are the hosts that have left */
export async function findLostArchives(
  records: ArchiveRecords,
  left: object,
  remedy: string,
  probes: LocalProbes,
): Promise<LostArchives> {
  const [renewable, final] = await Promise.all([
    lostBackups(Object.values(filterKeys(records, (host) => !(host in left))), remedy, probes),
    lostBackups(Object.values(filterKeys(records, (host) => host in left)), finalRemedy, probes),
  ]);
  return { renewable, final };
}

const finalRemedy = "its host has left, so it cannot be taken again, and `up` removes its record";

/** The output `notes`, which the next plan shows. */
export const notesOfLoss = ({ final }: LostArchives): { notes?: string[] } =>
  final.length === 0 ? {} : { notes: final };

/**
 * The records without those whose loss is pending. An update adds the archives that it has taken; any other lost one
 * would be pending again after every refresh.
 */
export const withoutLostRecords = (records: ArchiveRecords, pending: readonly string[] = []): ArchiveRecords =>
  filterKeys(records, (_host, { archive }) => !pending.some((line) => line.startsWith(`${archive} is `)));

/** The records of this run's backup steps, by host. */
export const archiveRecordsOf = (records: readonly StepRecord[]): ArchiveRecords =>
  Object.fromEntries(
    records.flatMap(({ step, record }) => (step.do === "backup" ? [[step.host, record as StoredFile]] : [])),
  );

export const withLaterArchives = (
  records: ArchiveRecords,
  kind: "master" | "etcd-config",
  probes: LocalProbes,
): Promise<ArchiveRecords> => awaitValues(records, (record) => probes.orLaterBackup(record, kind));
