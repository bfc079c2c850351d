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

export interface ReturnFacts {
  /** Host → path of a file → the texts that earlier runs kept of it and that name such a master, the newest first. */
  readonly kept: Readonly<Record<string, Readonly<Record<string, readonly string[]>> | Unknown>>;
  /** Only for masters that lack some; `unknown` says why they cannot be had. */
  readonly credentials: Readonly<Record<string, ArchivedCredentials | Unknown>>;
}
