/** These are the basic results of querying a host: a file's content, an unreachable host, a failed query. */
import type { MachineIdentity } from "./machines.ts";
import { decodeText } from "./text/encoding.ts";
import { messageOf } from "./text/explained-error.ts";
import { sha256Hex } from "./text/sha256.ts";

/** The result of a query that failed. The field `unknown` holds the reason for the failure. */
export interface Unknown {
  readonly unknown: string;
}

/** Maps host names to addresses. */
export type HostAddresses = Readonly<Record<string, string>>;

/** A file read from a host. `encodeText(text)` returns its exact bytes. */
export interface FileFacts {
  readonly path: string;
  readonly text: string;
  /** The hash of the file's bytes, in hex. */
  readonly sha256: string;
}

/** A host that could not be queried. `unreachable` holds the reason. */
export interface Unreachable {
  readonly unreachable: string;
  /** The last lines that the host printed. `unreachable` ends with them too. */
  readonly output?: readonly string[];
  /** Set if the host accepted the login, so it is not gone. `machine` is set if that much could be read. */
  readonly answered?: { readonly machine?: MachineIdentity };
  /** Set if a different machine responds at the address, as its SSH host key or its identity shows. */
  readonly isOtherMachine?: true;
  /** Set if the API was not queried, because etcd has no leader. */
  readonly isLeaderless?: true;
}

/** Thrown by a parser if a host's response lacks a fact that it needs. The message is a clause that quotes the host. */
export class QueryFailed extends Error {
  override readonly name = "QueryFailed";
}

export interface PartlyKnown {
  /** The facts that could not be read and that safety does not depend on, each with the cause. The plan lists them. */
  readonly notChecked?: readonly string[];
}

/** New content for a whole file. The text may contain secrets, so it must be masked before it is shown. */
export interface FileReplacement {
  readonly before: FileFacts;
  readonly after: string;
  /** If set, the file keeps its modification time. Later runs use that time to decide whether to restart a service. */
  readonly keepsTime?: true;
}

export const isReachable = <T extends object>(facts: T | Unreachable | undefined): facts is T =>
  facts !== undefined && !("unreachable" in facts);

export const ifReachable = <T extends object>(facts: T | Unreachable | undefined): T | undefined =>
  isReachable(facts) ? facts : undefined;

/** True for a host that is running, although it could not be read. */
export const hasAnswered = (facts: object | undefined): boolean => facts !== undefined && "answered" in facts;

/** Says why a host has no facts, as the predicate of a sentence. */
export const describeUnreachable = (facts: Unreachable | undefined): string =>
  hasAnswered(facts) ? "accepts a login, but could not be read" : "is unreachable";

export const adviceToReach = (name: string, facts: Unreachable | undefined): string =>
  hasAnswered(facts) ? `Fix this error on ${name}` : `Make ${name} reachable`;

export const ifKnown = <T extends object>(facts: T | Unknown | undefined): T | undefined =>
  facts === undefined || "unknown" in facts ? undefined : facts;

export function orUnreachable<T extends object>(read: () => T): T | Unreachable {
  try {
    return read();
  } catch (error) {
    return { unreachable: messageOf(error) };
  }
}

export const fileFromBytes = (path: string, bytes: Uint8Array): FileFacts => ({
  path,
  text: decodeText(bytes),
  sha256: sha256Hex(bytes),
});

export const fileWithText = (file: FileFacts, text: string): FileFacts =>
  text === file.text ? file : { path: file.path, text, sha256: sha256Hex(text) };
