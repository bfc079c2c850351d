/** What is read for masters that come back, besides the facts of every look. */
import type { FileFacts, Unknown } from "../openshift/host/facts.ts";

/** Credentials that were destroyed on a host, and that an archive on this machine holds. */
export interface ArchivedCredentials {
  readonly archive: string;
  /** Absolute, on the host. */
  readonly paths: readonly string[];
  /** Where it is among them. */
  readonly masterConfig: FileFacts | undefined;
}

/** The copies that earlier runs kept on a host, as far as they name a master that comes back. */
interface KeptTexts {
  /** By the path of the file, the newest first. */
  readonly texts: Readonly<Record<string, readonly string[]>>;
}

export interface ReturnFacts {
  /** By host. */
  readonly kept: Readonly<Record<string, KeptTexts | Unknown>>;
  /** Only for masters that lack some; `unknown` says why they cannot be had. */
  readonly credentials: Readonly<Record<string, ArchivedCredentials | Unknown>>;
}
