/** A backup set as the source of a recovery. */
import type { LocalBackup } from "./archive-entries.ts";
import type { DataPosition, SetHistory } from "./recovery-record.ts";

export interface SnapshotSet extends DataPosition, SetHistory {
  readonly name: string;
  readonly owner: "own" | "unclear" | "foreign" | "untrusted";
  readonly takenAt: string;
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
  /** The cluster's `etcd-data` archives on this machine. An older release recorded no position. */
  readonly memberArchives: readonly { readonly archive: string; readonly position: DataPosition | undefined }[];
  /** Why the remote could not be listed. */
  readonly offSiteUnknown?: string | undefined;
}

/** A set whose snapshot was read to its end, and matches its manifest. */
export interface VerifiedSnapshotSet {
  readonly snapshot: LocalBackup;
  readonly v2: LocalBackup | undefined;
  /** The names of the Nodes in the snapshot. This includes any that were deleted shortly before it was taken. */
  readonly nodes: readonly string[];
  /** The encryption keys that its objects may need. */
  readonly keys: readonly NeededKey[];
  /** True if a file has no signature. The verification may just have fetched that file, to replace a damaged one. */
  readonly isUnsigned?: boolean;
}

export interface NeededKey {
  readonly name: string;
  /** Where the set has the key, and its hash. Undefined if no master's archive of the set could be read. */
  readonly saved?: { readonly archive: string; readonly path: string; readonly value: string };
}
