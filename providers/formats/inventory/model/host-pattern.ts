/** Parses a host entry of an inventory in the same way as Ansible's `parse_address`. */
import { expandPattern } from "./ranges.ts";

/** A host name or range. `pattern` excludes the port and the brackets around an IPv6 address. */
export interface HostPattern {
  readonly pattern: string;
  /** The port that follows the name, as in `host:2222`. */
  readonly port: string | undefined;
  /** The offset of `pattern` in the entry's text. It is 1 in `[fd00::1]:22`, because of the bracket, and else 0. */
  readonly offset: number;
  /** The host names that the pattern expands to, in Ansible's order. */
  readonly names: readonly string[];
}

/**
 * Splits off the port of `host:22`, `m[1:3]:22` or `[fd00::1]:22`. As in Ansible, the port is not split off if the rest
 * is not a valid host name or address. @throws RangeError for an invalid range
 */
export function parseHostPattern(word: string): HostPattern {
  if (!/[:[\]]/.test(word)) return { pattern: word, port: undefined, offset: 0, names: [word] };
  const { pattern, port, offset: at } = splitOffPort(word);
  const isRange = /[[\]]/.test(pattern);
  if (isRange && pattern.includes("|")) throw new RangeError(`The host range ${pattern} must not contain "|".`);
  return { pattern, port, offset: at, names: isRange ? expandPattern(pattern) : [pattern] };
}

function splitOffPort(word: string): Omit<HostPattern, "names"> {
  const bracketMatch = /^\[(.+)\]:(\d+)$/.exec(word);
  const innerText = bracketMatch?.[1] ?? word;
  const hostPortMatch = /^((?:[^:[\]]|\[[^\]]*\])*):(\d+)$/.exec(innerText);
  const pattern = hostPortMatch?.[1] ?? innerText;
  const port = hostPortMatch?.[2] ?? bracketMatch?.[2];
  return port !== undefined && isAddressPattern(pattern)
    ? { pattern, port: String(Number(port)), offset: bracketMatch ? 1 : 0 }
    : { pattern: word, port: undefined, offset: 0 };
}

/** Checks for an IPv4 address, an IPv6 address or a host name. Each may contain ranges. */
function isAddressPattern(text: string): boolean {
  const ipv4Sample = text.replace(/\[\d+:\d+(?::\d+)?\]/g, "0");
  const ipv6Sample = text.replace(/\[[0-9a-f]+:[0-9a-f]+(?::\d+)?\]/gi, "0");
  const name = text.replace(/\[(?:[a-z]:[a-z]|\d+:\d+)(?::\d+)?\]/gi, "a");
  return isIPv4(ipv4Sample) || isIPv6(ipv6Sample) || isDnsName(name);
}

const isIPv4 = (text: string): boolean =>
  text.split(".").length === 4 && text.split(".").every((part) => /^\d{1,3}$/.test(part) && Number(part) <= 255);

function isIPv6(text: string): boolean {
  const ipv6Halves = text.split("::");
  const parts = ipv6Halves.flatMap((half) => (half === "" ? [] : half.split(":")));
  const hasValidLength = ipv6Halves.length === 2 ? parts.length <= 7 : ipv6Halves.length === 1 && parts.length === 8;
  return (
    hasValidLength &&
    parts.every((part, at) => /^[0-9a-f]{1,4}$/i.test(part) || (at === parts.length - 1 && isIPv4(part)))
  );
}

/** Checks that each dot-separated label begins with a letter, digit or `_`, and does not end with `-` or `_`. */
const isDnsName = (text: string): boolean =>
  text.split(".").every((label) => /^[\p{L}\p{N}_][\p{L}\p{N}_-]*(?<![_-])$/u.test(label));
