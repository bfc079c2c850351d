/** What the state keeps about a snapshot of etcd. */
import type { StoredFile } from "../engine/lifecycle/probes.ts";
import type { DrillSummary } from "./drill/report.ts";

/** A file that is both on the host and on this machine. */
export interface StoredCopy extends StoredFile {
  /** On the host. */
  path: string;
}

/** What came of it; part of the snapshot's record, its manifest, and the stack's outputs. */
export type Rehearsal =
  | {
      rehearsed: true;
      /** `this machine`, or the rehearsal host's name. */
      where: string;
      /** Version of the etcd that restored it. */
      etcd: string;
      /** Keys at `revision`, the same as in the live cluster. */
      keys: number;
      /** Decimal. */
      revision: string;
      seconds: number;
    }
  | { rehearsed: false; why: string };

export interface SnapshotRecord extends StoredCopy {
  /** Decimal. */
  revision: string;
  /** As `snapshot status` counts them: all revisions of all keys. */
  keys: number;
  /** Keys of the live cluster at `revision`. */
  liveKeys: number;
  rehearsal: Rehearsal;
  /** Name of the host it was taken from. */
  member: string;
  /** ISO, UTC. */
  takenAt: string;
  v2: StoredCopy | null;
  /** With `backup.drill`: how its set booted. */
  drill?: DrillSummary;
}
