import type { HostAddresses } from "./facts.ts";

/** A host as the pure editors see it: its exact names and every address it is known by. */
export interface HostIdentity {
  /** As it is declared, e.g. `master-3.example.com`. */
  readonly name: string;
  /** IP addresses and further exact names of the host; never patterns. */
  readonly addresses: readonly string[];
  /** Where its API listens; absent: on 8443. */
  readonly apiPort?: number;
}

const HEXTETS = 8;

/** One spelling per address: `FD00:0::1` equals `fd00::1`, and a name is lower-cased and loses its final dot. */
export function canonicalAddress(address: string): string {
  const lower = address.toLowerCase();
  if (!lower.includes(":") || !/^[0-9a-f:]*$/.test(lower)) return lower.endsWith(".") ? lower.slice(0, -1) : lower;
  const halves = lower.split("::").map((half) => half.split(":").filter((hextet) => hextet !== ""));
  const [head = [], tail] = halves;
  const gap = tail === undefined ? 0 : HEXTETS - head.length - tail.length;
  if (halves.length > 2 || gap < 0) return lower;
  const hextets = [...head, ...Array.from({ length: gap }, () => "0"), ...(tail ?? [])];
  return hextets.map((hextet) => Number.parseInt(hextet, 16).toString(16)).join(":");
}

/** Whether an address is the host's: its name or one of its addresses, whole (10.0.0.12 is not 10.0.0.120). */
export const isAddressOf = (host: HostIdentity, address: string): boolean => addressMatcher(host)(address);

/** `isAddressOf` for many addresses of one host. */
export function addressMatcher({ name, addresses }: HostIdentity): (address: string) => boolean {
  const known = new Set([name, ...addresses].map(canonicalAddress));
  known.delete("");
  return (address) => known.has(canonicalAddress(address));
}

/** As an address stands in front of a port or in a URL: IPv6 in brackets. */
export const bracketIpv6 = (address: string): string => (address.includes(":") ? `[${address}]` : address);

/** Host name → `address:port`. */
export const withPort = (hosts: HostAddresses, port: number): Record<string, string> =>
  Object.fromEntries(Object.entries(hosts).map(([name, address]) => [name, `${bracketIpv6(address)}:${port}`]));

/** An IP address, and not a name that needs DNS. */
export function isIpLiteral(address: string): boolean {
  return /^\d+(?:\.\d+){3}$/.test(address) || (address.includes(":") && /^[0-9a-fA-F:.]+$/.test(address));
}

/** How many leading bits two IPv4 addresses share; undefined if either is not one. */
export function commonPrefixLength(a: string, b: string): number | undefined {
  const [left, right] = [addressAsNumber(a), addressAsNumber(b)];
  return left === undefined || right === undefined ? undefined : Math.clz32(left ^ right);
}

const addressAsNumber = (address: string): number | undefined =>
  /^(?:\d{1,3}\.){3}\d{1,3}$/.test(address)
    ? address.split(".").reduce((sum, part) => sum * 256 + Number(part), 0)
    : undefined;

/** The port of a master's API where nobody has chosen another. */
export const usualApiPort = 8443;
export const hostApiPort = ({ apiPort = usualApiPort }: Pick<HostIdentity, "apiPort">): number => apiPort;

/** `https://192.168.55.8:2380`, `192.168.55.8:8443`, `192.168.55.8` → `192.168.55.8`. */
export const addressOfInput = (value: string): string =>
  /^(?:https?:\/\/)?(?:\[([^\]]+)\]|([^:[\]]+|[0-9a-f:]+))(?::\d+)?$/i.exec(value)?.slice(1).find(Boolean) ?? value;

/** Whether a host that calls itself `called` may be the one of this name: either may lack the domain. */
export function mayBeSameHost(called: string, name: string): boolean {
  const [first, second] = [called.toLowerCase(), name.toLowerCase()];
  return first !== "" && (first === second || second.startsWith(`${first}.`) || first.startsWith(`${second}.`));
}
