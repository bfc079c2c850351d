/** Patterns that find a host in a text, understood alike by `grep -iE` and JavaScript. */
import { canonicalAddress } from "../../formats/addresses.ts";
import type { HostAddresses } from "../../formats/facts.ts";

/** What is looked for of one host. */
export interface HostPatterns {
  /** Its name and addresses as whole words: `10.0.0.21` is not `10.0.0.210`, nor `a.b` `x.a.b` or `a.b.c`. */
  readonly whole: string;
  /** The same, and its name without the domain: for `/etc/hosts` and leases. */
  readonly short: string;
}

/** A word must not touch one of these, nor a `\` that escapes more of a name, as in corsAllowedOrigins. */
const nameCharacters = "A-Za-z0-9_.";
const before = `(^|[^${nameCharacters}\\\\-]|\\\\[nrt])`;
const behind = `($|[^${nameCharacters}\\\\-]|[.]($|[^${nameCharacters}\\\\-])|\\\\($|[^.-]))`;
// the colons of an IPv6 address are its own; one that ends a YAML key is not
const before6 = `(^|[^${nameCharacters}:\\\\-]|\\\\[nrt])`;
const behind6 = `($|[^${nameCharacters}:\\\\-]|[.]($|[^${nameCharacters}\\\\-])|:($|[^0-9A-Fa-f:])|\\\\($|[^.-]))`;

/** Bare characters of a word; `.` and `-` also behind a backslash, as in the expressions of corsAllowedOrigins. */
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

/** For a host that stays and only leaves etcd: its name or address in front of one of etcd's ports. */
export function memberPatterns(name: string, addresses: readonly string[]): HostPatterns {
  const plain = [...new Set([name, ...addresses])].filter((word) => /^[\x21-\x7e]+$/.test(word));
  const url = `${before}(${plain.map(escaped).join("|")})]?:23(79|80)($|[^0-9])`;
  return { whole: url, short: url };
}

/** A line that only comments names nobody: the search on the hosts leaves it out, and so does `linesNaming`. */
export const commentPattern = "^[[:space:]]*[#;!]";

/** Numbers, from 1, of the lines that name the host. */
export function linesNaming(text: string, word: string): number[] {
  const named = new RegExp(word, "i");
  return text.split("\n").flatMap((line, n) => (named.test(line) && !/^\s*[#;!]/.test(line) ? [n + 1] : []));
}
