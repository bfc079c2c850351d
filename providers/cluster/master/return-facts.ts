/** What is read for masters that come back, besides the facts of every look. */
import type { FileFacts, Unknown } from "../../formats/facts.ts";
import type { MasterFacts } from "./facts.ts";
import type { MachineLacks } from "./prerequisites.ts";

/** Credentials that were destroyed on a host, and that an archive on this machine holds. */
export interface ArchivedCredentials {
  readonly archive: string;
  /** Absolute, on the host. */
  readonly paths: readonly string[];
  /** Where it is among them. */
  readonly masterConfig: FileFacts | undefined;
  readonly masterEnv?: FileFacts | undefined;
  /** Kubeconfigs that are not put back, since their user or home folder is gone or has changed. */
  readonly skipped?: readonly string[];
}

/** The copies that earlier runs kept on a host, as far as they name a master that comes back. */
export interface KeptTexts {
  /** By the path of the file, the newest first. */
  readonly texts: Readonly<Record<string, readonly string[]>>;
}

/** The archive from which an empty machine gets a master's files. */
export interface MasterArchive {
  readonly archive: string;
  /** ISO, UTC. */
  readonly takenAt: string;
  /** What is put back, absolute: files, and folders with all that is in them. */
  readonly paths: readonly string[];
  /** Why newer archives are not taken. */
  readonly passedOver: readonly string[];
  readonly lacks: MachineLacks;
  /** What is not restored or could not be checked, for the plan. */
  readonly notes?: readonly string[];
}

export interface MachineSeen {
  readonly archive: MasterArchive | Unknown;
  /** As they are once the archive is put back; without one, as they are. */
  readonly facts: MasterFacts;
}

export interface ReturnFacts {
  /** By host. */
  readonly kept: Readonly<Record<string, KeptTexts | Unknown>>;
  /** Only for masters that lack some; `unknown` says why they cannot be had. */
  readonly credentials: Readonly<Record<string, ArchivedCredentials | Unknown>>;
  /**
   * Only for masters whose files are still to come from an archive; `unknown` says why none will do. Where one will,
   * the host's facts in this world are those that it has afterwards.
   */
  readonly archives?: Readonly<Record<string, MasterArchive | Unknown>>;
}
