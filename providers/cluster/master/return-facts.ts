/** The additional facts that are collected for retired masters that are being restored. */
import type { FileFacts, Unknown } from "../../formats/facts.ts";
import type { Derivation } from "../new-master/files.ts";
import type { MasterFacts } from "./facts.ts";
import type { MissingPrerequisites } from "./prerequisites.ts";

/** Credential files that were destroyed on a retired master, and that can be restored from a local backup archive. */
export interface ArchivedCredentials {
  readonly archive: string;
  /** The absolute paths of the destroyed files on the host. */
  readonly paths: readonly string[];
  /** The archived master-config.yaml. Set only if it is among the destroyed files. */
  readonly masterConfig: FileFacts | undefined;
  readonly masterEnv?: FileFacts | undefined;
  /** Kubeconfigs that are not restored, because their user or home folder is gone or has changed. */
  readonly skipped?: readonly string[];
}

/** The backup copies of edited files (`.before-*`) on one host that mention the master being restored. */
export interface CopyTexts {
  /** The content of the copies, newest first, keyed by the original file's path. */
  readonly texts: Readonly<Record<string, readonly string[]>>;
}

/** The archive from which a master's files are restored to a freshly installed machine. */
export interface MasterArchive {
  readonly archive: string;
  /** When the archive was created, as an ISO 8601 timestamp in UTC. */
  readonly takenAt: string;
  /** The absolute paths to restore. Folders are restored with all their content. */
  readonly paths: readonly string[];
  /** For each newer backup archive that was not chosen, the reason why it is unusable. */
  readonly passedOver: readonly string[];
  readonly lacks: MissingPrerequisites;
  /** Why `lacks` may be missing digests that a backup has. */
  readonly unreadDigests?: readonly string[];
  /** Notes for the plan about what is not restored or could not be checked. */
  readonly notes?: readonly string[];
  /** For a new master, why the files that were derived from its sibling's archive must not be used. */
  readonly problems?: readonly string[] | undefined;
}

export interface SiblingModel {
  readonly derivation: Derivation;
  /** The sibling's files that runs edit. They may be newer than its last archive. */
  readonly live: readonly FileFacts[];
}

export interface NewMachineFacts {
  readonly archive: MasterArchive | Unknown;
  /** The master's predicted state after its backup is restored. If there is no usable backup, its current state. */
  readonly facts: MasterFacts;
}

export interface ReturnFacts {
  /** The backup copies of edited files (`.before-*`) on each host, keyed by host name. */
  readonly kept: Readonly<Record<string, CopyTexts | Unknown>>;
  /** For each master with destroyed credentials: where to restore them from, or why they cannot be restored. */
  readonly credentials: Readonly<Record<string, ArchivedCredentials | Unknown>>;
  /**
   * For each master whose files must still be restored: the archive to use, or the reason why no archive is usable. If
   * an archive is usable, the master's other facts are predictions of its state after the restore.
   */
  readonly archives?: Readonly<Record<string, MasterArchive | Unknown>>;
}
