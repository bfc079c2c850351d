/** The basic forms of facts: a file as it was read, and a host or a query that gave no answer. */
import { sha256Hex } from "./text/sha256.ts";

/** Could not be asked, and why. */
export interface Unknown {
  readonly unknown: string;
}

/** Name → address. */
export type HostAddresses = Readonly<Record<string, string>>;

/** A file as it was read: text loses nothing (UTF-8 when it is that, else latin1). */
export interface FileFacts {
  readonly path: string;
  readonly text: string;
  /** Hexadecimal, of the bytes. */
  readonly sha256: string;
}

/** A host that could not be asked. */
export interface Unreachable {
  readonly unreachable: string;
}

/** A file to be replaced as a whole; the text is secret until it is masked. */
export interface FileReplacement {
  readonly before: FileFacts;
  readonly after: string;
  /** The file keeps its time, by which later runs tell whether its service has to be restarted. */
  readonly keepsTime?: true;
}

export const isReachable = <T extends object>(facts: T | Unreachable | undefined): facts is T =>
  facts !== undefined && !("unreachable" in facts);

/** The facts, or undefined where they could not be read. */
export const ifReachable = <T extends object>(facts: T | Unreachable | undefined): T | undefined =>
  isReachable(facts) ? facts : undefined;

export const ifKnown = <T extends object>(facts: T | Unknown | undefined): T | undefined =>
  facts === undefined || "unknown" in facts ? undefined : facts;

export const decode = (bytes: Uint8Array): string => {
  const buffer = Buffer.from(bytes);
  const utf8 = buffer.toString("utf8");
  return buffer.equals(Buffer.from(utf8, "utf8")) ? utf8 : buffer.toString("latin1");
};

/** A file from its bytes, wherever they were read. */
export const fileFromBytes = (path: string, bytes: Uint8Array): FileFacts => ({
  path,
  text: decode(bytes),
  sha256: sha256Hex(bytes),
});

/** A file as it will be read once it has this text, in the encoding that it has. */
export function fileWithText(file: FileFacts, text: string): FileFacts {
  if (text === file.text) return file;
  const isUtf8 = sha256Hex(Buffer.from(file.text)) === file.sha256;
  return fileFromBytes(file.path, Buffer.from(text, isUtf8 ? "utf8" : "latin1"));
}
