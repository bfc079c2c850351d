/**
 * Parses OpenSSH's known_hosts (sshd(8), "SSH_KNOWN_HOSTS FILE FORMAT"). Only plain host keys are supported.
 * `@cert-authority` lines are never used as host keys, because that would accept the CA's key as the host's key.
 */
import { createHmac } from "node:crypto";
import { groupBy, memoizeRecent } from "../../formats/collections.ts";

interface KnownHostsLine {
  readonly line: number;
  readonly isRevoked: boolean;
  readonly hosts: string;
  readonly type: string;
  readonly key: Buffer;
}

export type HostKeyVerdict = "match" | "unknown" | "mismatch" | "revoked";

export interface KnownKeys {
  /** The types of the keys (`ssh-ed25519`, `ssh-rsa`, …), in file order. Empty if the host is unknown. */
  readonly types: string[];
  readonly keys: Buffer[];
  readonly lineNumbers: number[];
  /** True if the host matches only an `@cert-authority` line, which is not supported. */
  readonly hasOnlyCaEntry: boolean;
  /** Compares the raw key that the host presented with the host's known_hosts entries. */
  accepts(key: Buffer): HostKeyVerdict;
  /** Finds another host's entry with this key, and describes it as `line 3 (master-2.example.com)`. */
  describeOtherOwner(key: Buffer): string | undefined;
}

/**
 * Finds a host's entries in `text`, a whole known_hosts file. Malformed lines are skipped, as ssh does.
 * @param names the host's names and addresses. Only the first that has a key of the presented type is checked.
 * @param port for any port other than 22, the names are looked up only as `[name]:port`
 */
export function findKnownKeys(text: string, names: readonly string[], port: number): KnownKeys {
  const { entries, entriesOf, caPatterns } = parseKnownHostsCached(text);
  const lookupNames = [...new Set(names.map((n) => knownHostsName(n, port)))];
  const entriesPerName = lookupNames.map((name) => entriesOf(name));
  const keys = entriesPerName.map((entries) => entries.filter((entry) => !entry.isRevoked));
  const revokedEntries = entriesPerName.flat().filter((entry) => entry.isRevoked);
  const validEntries = keys.flat();
  return {
    types: [...new Set(validEntries.map((entry) => entry.type))],
    keys: [...new Set(validEntries)].map((entry) => entry.key),
    lineNumbers: [...new Set(validEntries.map((entry) => entry.line))].sort((a, b) => a - b),
    hasOnlyCaEntry:
      validEntries.length === 0 && lookupNames.some((name) => caPatterns.some((hosts) => matchesHost(hosts, name))),
    describeOtherOwner(key) {
      const otherEntry = entries.find(
        (entry) => entry.key.equals(key) && !entry.isRevoked && !validEntries.includes(entry),
      );
      return otherEntry && `line ${otherEntry.line}${otherEntry.hosts.startsWith("|") ? "" : ` (${otherEntry.hosts})`}`;
    },
    accepts(key) {
      if (revokedEntries.some((entry) => entry.key.equals(key))) return "revoked";
      if (validEntries.length === 0) return "unknown";
      const type = keyType(key);
      const candidates = keys.find((entries) => entries.some((entry) => entry.type === type)) ?? [];
      return candidates.some((entry) => entry.key.equals(key)) ? "match" : "mismatch";
    },
  };
}

/** Reads the type name at the start of a raw key (RFC 4253, 6.6). Returns undefined if the data is not a key. */
export function keyType(key: Buffer): string | undefined {
  if (key.length < 4) return undefined;
  const length = key.readUInt32BE(0);
  return length > 0 && length <= 64 && key.length >= 4 + length ? key.toString("latin1", 4, 4 + length) : undefined;
}

export function knownHostsName(name: string, port: number): string {
  const lowercaseName = name.toLowerCase();
  return port === 22 ? lowercaseName : `[${lowercaseName}]:${String(port)}`;
}

/** Parses a known_hosts file and caches the result, because every host is looked up in the same few files. */
const parseKnownHostsCached = memoizeRecent(4, parseKnownHosts);

function parseKnownHosts(text: string) {
  const entries: KnownHostsLine[] = [];
  const caPatterns: string[] = [];
  for (const [index, rawLine] of text.split("\n").entries()) {
    const fields = rawLine.trim().split(/[ \t]+/);
    const marker = fields[0]?.startsWith("@") ? fields.shift() : undefined;
    const [hosts = "", type = "", base64 = ""] = fields;
    if (hosts === "" || hosts.startsWith("#")) continue;
    if (marker === "@cert-authority") caPatterns.push(hosts);
    if (marker !== undefined && marker !== "@revoked") continue;
    const key = Buffer.from(base64, "base64");
    // If the type inside the key differs from the type on its line, the entry is corrupt and is ignored.
    if (keyType(key) !== type) continue;
    entries.push({ line: index + 1, isRevoked: marker === "@revoked", hosts, type, key });
  }
  return { entries, entriesOf: indexByName(entries), caPatterns };
}

/** Plain names are indexed. A line with a wildcard or a salted hash must be tried, but only once for each name. */
function indexByName(entries: readonly KnownHostsLine[]): (name: string) => KnownHostsLine[] {
  const namesOf = ({ hosts }: KnownHostsLine) =>
    new Set(/^\||[*?]/.test(hosts) ? ["*"] : hosts.toLowerCase().split(","));
  const listed = entries.flatMap((entry) => [...namesOf(entry)].map((name) => ({ name, entry })));
  const index = groupBy(listed, ({ name }) => name);
  return memoizeRecent(10_000, (name) =>
    [...(index.get(name) ?? []), ...(index.get("*") ?? [])]
      .map(({ entry }) => entry)
      .filter(({ hosts }) => matchesHost(hosts, name))
      .sort((a, b) => a.line - b.line),
  );
}

/** A known_hosts line applies to a host if at least one of its patterns matches, and no negated pattern does. */
function matchesHost(hosts: string, name: string): boolean {
  if (hosts.startsWith("|")) return matchesHash(hosts, name);
  const patterns = hosts.split(",");
  const match = (pattern: string) =>
    /[*?]/.test(pattern) ? wildcardToRegExp(pattern).test(name) : pattern.toLowerCase() === name;
  return !patterns.some((p) => p.startsWith("!") && match(p.slice(1))) && patterns.some((p) => p !== "" && match(p));
}

function matchesHash(hosts: string, name: string): boolean {
  const [, version, salt = "", hash = ""] = hosts.split("|");
  if (version !== "1" || salt === "" || hash === "") return false;
  return createHmac("sha1", Buffer.from(salt, "base64")).update(name).digest().equals(Buffer.from(hash, "base64"));
}

function wildcardToRegExp(pattern: string): RegExp {
  const source = pattern.toLowerCase().replace(/[.+^${}()|[\]\\]/g, "\\$&");
  return new RegExp(`^${source.replaceAll("*", ".*").replaceAll("?", ".")}$`, "s");
}
