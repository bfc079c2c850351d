/** Regular expressions that find a host in a text. They work the same in `grep -iE` and in JavaScript. */
import { canonicalAddress } from "../../formats/addresses.ts";
import type { HostAddresses } from "../../formats/facts.ts";

export interface HostPatterns {
  /** Matches the name and addresses as whole words: `10.0.0.21` does not match `10.0.0.210`, nor `a.b` `x.a.b`. */
  readonly whole: string;
  /** Like `whole`, but also matches the name without its domain. Used for `/etc/hosts` and leases. */
  readonly short: string;
}

/** A match must not be adjacent to one of these, or to a `\` that continues a name, as in corsAllowedOrigins. */
const nameCharacters = "A-Za-z0-9_.";
const before = `(^|[^${nameCharacters}\\\\-]|\\\\[nrt])`;
const behind = `($|[^${nameCharacters}\\\\-]|[.]($|[^${nameCharacters}\\\\-])|\\\\($|[^.-]))`;
// A colon next to an IPv6 address continues the address, unless it ends a YAML key.
const before6 = `(^|[^${nameCharacters}:\\\\-]|\\\\[nrt])`;
const behind6 = `($|[^${nameCharacters}:\\\\-]|[.]($|[^${nameCharacters}\\\\-])|:($|[^0-9A-Fa-f:])|\\\\($|[^.-]))`;

/** Escapes a word for a regex. `.` and `-` also match after a backslash, as in corsAllowedOrigins. */
const escaped = (word: string): string =>
  word.replace(/[^A-Za-z0-9_:]/g, (c) =>
    c === "-" ? "\\\\?-" : c === "\\" ? "\\\\" : c === "^" ? "\\^" : `\\\\?[${c}]`,
  );

/** @param others all other known hosts: a short name that two hosts share identifies neither */
export function hostPatterns(
  name: string,
  address: string | readonly string[],
  others: HostAddresses = {},
): HostPatterns {
  const plain = [...new Set([name, address].flat())].filter((word) => /^[\x21-\x7e]+$/.test(word));
  const six = plain.filter((word) => word.includes(":"));
  const spelt = [...new Set(six.flatMap((word) => [word, canonicalAddress(word)]))];
  const rest = plain.filter((word) => !word.includes(":"));
  const short = name.split(".")[0] ?? "";
  const isUnique =
    short !== name && !/^\d*$/.test(short) && Object.keys(others).every((other) => other.split(".")[0] !== short);
  const sixth = spelt.length === 0 ? [] : [`${before6}(${spelt.map(escaped).join("|")})${behind6}`];
  const all = (words: readonly string[]) => [`${before}(${words.map(escaped).join("|")})${behind}`, ...sixth].join("|");
  return { whole: all(rest), short: all(isUnique ? [...rest, short] : rest) };
}

/** For a host that leaves only etcd: matches its name or address followed by an etcd port. */
export function memberPatterns(name: string, addresses: readonly string[]): HostPatterns {
  const plain = [...new Set([name, ...addresses])].filter((word) => /^[\x21-\x7e]+$/.test(word));
  const url = `${before}(${plain.map(escaped).join("|")})]?:23(79|80)($|[^0-9])`;
  return { whole: url, short: url };
}

/** Matches comment lines, which both the search on the hosts and `linesNaming` ignore. */
export const commentPattern = "^[[:space:]]*[#;!]";

/** Returns the 1-based numbers of the lines that match the host's pattern. */
export function linesNaming(text: string, word: string): number[] {
  const named = new RegExp(word, "i");
  return text.split("\n").flatMap((line, n) => (named.test(line) && !/^\s*[#;!]/.test(line) ? [n + 1] : []));
}
