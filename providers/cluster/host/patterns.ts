/** Regular expressions that find a host in a text. They work the same in `grep -iE` and in JavaScript. */
import { canonicalAddress } from "../../formats/addresses.ts";
import type { HostAddresses } from "../../formats/facts.ts";

export interface HostPatterns {
  /** Matches the host's name and addresses as whole words: `10.0.0.21` does not match `10.0.0.210`. */
  readonly whole: string;
  /** Like `whole`, but also matches the name without its domain. Used for `/etc/hosts` and leases. */
  readonly short: string;
}

/** If one of these characters (or `\.` in a regex) is next to a match, the match is only part of a longer name. */
const nameCharacters = "A-Za-z0-9_.";
const wordStart = `(^|[^${nameCharacters}\\\\-]|\\\\[nrt])`;
const wordEnd = `($|[^${nameCharacters}\\\\-]|[.]($|[^${nameCharacters}\\\\-])|\\\\($|[^.-]))`;
// A colon next to an IPv6 address continues the address, unless it ends a YAML key.
const ipv6Start = `(^|[^${nameCharacters}:\\\\-]|\\\\[nrt])`;
const ipv6End = `($|[^${nameCharacters}:\\\\-]|[.]($|[^${nameCharacters}\\\\-])|:($|[^0-9A-Fa-f:])|\\\\($|[^.-]))`;

/** Escapes a name for a regex. The result also matches `a\.b`, which is how corsAllowedOrigins writes host names. */
const escapeWord = (word: string): string =>
  word.replace(/[^A-Za-z0-9_:]/g, (c) =>
    c === "-" ? "\\\\?-" : c === "\\" ? "\\\\" : c === "^" ? "\\^" : `\\\\?[${c}]`,
  );

/** Builds the patterns that find a host. Its short name is left out if a host in `otherHosts` has the same one. */
export function hostPatterns(
  name: string,
  address: string | readonly string[],
  otherHosts: HostAddresses = {},
): HostPatterns {
  const printableWords = [...new Set([name, address].flat())].filter((word) => /^[\x21-\x7e]+$/.test(word));
  const ipv6Addresses = printableWords.filter((word) => word.includes(":"));
  const ipv6Forms = [...new Set(ipv6Addresses.flatMap((word) => [word, canonicalAddress(word)]))];
  const namesAndIpv4 = printableWords.filter((word) => !word.includes(":"));
  const shortName = name.split(".")[0] ?? "";
  const isShortNameUnique =
    shortName !== name &&
    !/^\d*$/.test(shortName) &&
    Object.keys(otherHosts).every((other) => other.split(".")[0] !== shortName);
  const ipv6Patterns = ipv6Forms.length === 0 ? [] : [`${ipv6Start}(${ipv6Forms.map(escapeWord).join("|")})${ipv6End}`];
  const buildPattern = (words: readonly string[]) =>
    [`${wordStart}(${words.map(escapeWord).join("|")})${wordEnd}`, ...ipv6Patterns].join("|");
  return {
    whole: buildPattern(namesAndIpv4),
    short: buildPattern(isShortNameUnique ? [...namesAndIpv4, shortName] : namesAndIpv4),
  };
}

/** Builds patterns that match a host followed by an etcd port. Used for a host that leaves etcd but stays a master. */
export function etcdUrlPatterns(name: string, addresses: readonly string[]): HostPatterns {
  const printableWords = [...new Set([name, ...addresses])].filter((word) => /^[\x21-\x7e]+$/.test(word));
  const urlPattern = `${wordStart}(${printableWords.map(escapeWord).join("|")})]?:23(79|80)($|[^0-9])`;
  return { whole: urlPattern, short: urlPattern };
}

/** Matches comment lines, which both the search on the hosts and `findMatchingLines` ignore. */
export const commentPattern = "^[[:space:]]*[#;!]";

/** Returns the 1-based numbers of the lines that match the host's pattern. */
export function findMatchingLines(text: string, word: string): number[] {
  const regex = new RegExp(word, "i");
  return text.split("\n").flatMap((line, n) => (regex.test(line) && !/^\s*[#;!]/.test(line) ? [n + 1] : []));
}
