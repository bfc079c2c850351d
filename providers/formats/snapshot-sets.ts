/** A backup set as the source of a recovery. */
import type { LocalBackup } from "../formats/archive-entries.ts";

export interface SnapshotSet {
  readonly name: string;
  readonly owner: "own" | "unclear" | "foreign";
  readonly takenAt: string;
  readonly revision: string;
  /** The id of the last recovery before the snapshot. Revisions are comparable only if this is the same. */
  readonly recovery?: string | undefined;
  /** The hashes of etcd's ca.crt, or their prefixes. The members must have one of these CAs. */
  readonly caHashes: readonly string[];
  readonly drill?: "passed" | "failed" | undefined;
  /** Set if the snapshot is only off-site. */
  readonly offSite?: "verified" | "damaged";
}

export interface SnapshotSets {
  /** The newest set comes first. */
  readonly sets: readonly SnapshotSet[];
  /** The names of the sets whose snapshot has no readable manifest. */
  readonly unreadableSets: readonly string[];
  /** Why the remote could not be listed. */
  readonly offSiteUnknown?: string | undefined;
}

/** A set whose snapshot was read to its end, and matches its manifest. */
export interface VerifiedSnapshotSet {
  readonly snapshot: LocalBackup;
  readonly v2: LocalBackup | undefined;
  /** The names of the Nodes in the snapshot. This includes any that were deleted shortly before it was taken. */
  readonly nodes: readonly string[];
}
