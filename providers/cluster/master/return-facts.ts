/** The additional facts that are collected for retired masters that are being restored. */
import type { FileFacts, Unknown } from "../../formats/facts.ts";
import type { MasterFacts } from "./facts.ts";
import type { MissingPrerequisites } from "./prerequisites.ts";

/** Credentials that were destroyed on a host, and that a local archive contains. */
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

/** The `.before-*` copies on a host that mention a master that is being restored. */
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
  /** The reasons why newer archives were skipped. */
  readonly passedOver: readonly string[];
  readonly lacks: MissingPrerequisites;
  /** Notes for the plan about what is not restored or could not be checked. */
  readonly notes?: readonly string[];
}

export interface NewMachineFacts {
  readonly archive: MasterArchive | Unknown;
  /** The facts as they will be after the archive is restored, or the current facts if there is no archive. */
  readonly facts: MasterFacts;
}

export interface ReturnFacts {
  /** The file copies that earlier runs left on each host, keyed by host name. */
  readonly kept: Readonly<Record<string, CopyTexts | Unknown>>;
  /** The archived credentials of each master that lacks some, or the reason why they cannot be restored. */
  readonly credentials: Readonly<Record<string, ArchivedCredentials | Unknown>>;
  /**
   * For each master whose files must still be restored: the archive to use, or the reason why no archive is usable. If
   * an archive is usable, the master's other facts are predictions of its state after the restore.
   */
  readonly archives?: Readonly<Record<string, MasterArchive | Unknown>>;
}
