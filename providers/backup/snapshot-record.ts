/** What the stack's state stores about an etcd snapshot. */
import type { StepRecord } from "../engine/model/step.ts";
import type { LocalBackup } from "../formats/archive-entries.ts";
import type { DrillSummary } from "./drill/report.ts";

/** A verified backup file on the local machine. */
export interface StoredCopy extends LocalBackup {
  /** The path of the host's copy. It is empty if there is none, and `noHostCopy` then says why. */
  path: string;
  noHostCopy?: string;
}

/** The result of a snapshot's test restore. It is stored in the state, the manifest and the stack's outputs. */
export type TestRestore =
  | {
      rehearsed: true;
      /** Where the test restore ran: `this machine`, or a host's name. */
      where: string;
      /** The version of etcd that restored the snapshot. */
      etcd: string;
      /** The number of keys in the restored snapshot at `revision`. The live cluster had the same number. */
      keys: number;
      /** The etcd revision, as a decimal string. */
      revision: string;
      seconds: number;
    }
  | { rehearsed: false; why: string };

/** Returns the sentence for a run's result, if the snapshot was not test-restored. */
export const untestedNotes = (rehearsal: TestRestore | undefined): string[] =>
  rehearsal?.rehearsed === false
    ? [`The etcd snapshot was not test-restored: ${rehearsal.why.replace(/\.?$/, ".")}`]
    : [];

export const testRestoreIn = (records: readonly StepRecord[]): TestRestore | undefined =>
  (records.find(({ step }) => step.do === "snapshot")?.record as SnapshotRecord | undefined)?.rehearsal;

export interface SnapshotRecord extends StoredCopy {
  /** The etcd revision, as a decimal string. */
  revision: string;
  /** The key count from `snapshot status`, which includes all revisions of all keys. */
  keys: number;
  /** The number of keys in the live cluster at `revision`. */
  liveKeys: number;
  rehearsal: TestRestore;
  /** The name of the host on which the snapshot was taken. */
  member: string;
  /** The time of the snapshot, in ISO 8601 (UTC). */
  takenAt: string;
  v2: StoredCopy | null;
  /** The result of the backup drill that booted this snapshot. Present only if `backup.drill` is enabled. */
  drill?: DrillSummary;
}
