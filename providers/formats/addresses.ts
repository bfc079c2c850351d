/** The names and addresses by which a host is recognized in configuration files. */
export interface HostIdentity {
  /** The declared name, e.g. `master-3.example.com`. */
  readonly name: string;
  /** IP addresses and other exact names of the host. Patterns are not allowed. */
  readonly addresses: readonly string[];
  /** The port of the host's API. The default is 8443. */
  readonly apiPort?: number;
  readonly reused?: ReusedAddresses;
}

/**
 * Those of a leaving host's `addresses` that another machine has now. They still mean the host in the control plane's
 * own lists: etcd's URLs, the API's pools, and the inventory group of its role. Anywhere else they mean that machine.
 */
export interface ReusedAddresses {
  readonly addresses: readonly string[];
  /** The inventory group of a master or an etcd host. */
  readonly group?: "masters" | "etcd";
  /** For a master, the addresses of the remaining masters, which show the API's pools. */
  readonly peers?: readonly string[];
}

/** Returns the host with only the names and addresses that mean it wherever they appear. */
export function withoutReusedAddresses({ reused, ...host }: HostIdentity): HostIdentity {
  return reused === undefined
    ? host
    : { ...host, addresses: host.addresses.filter((address) => !reused.addresses.includes(address)) };
}

const IPV6_GROUPS = 8;

/** Normalizes an address: `FD00:0::1` equals `fd00::1`, and a name is lower-cased and loses its final dot. */
export function canonicalAddress(address: string): string {
  const lowerAddress = address.toLowerCase();
  if (!lowerAddress.includes(":") || !/^[0-9a-f:]*$/.test(lowerAddress))
    return lowerAddress.endsWith(".") ? lowerAddress.slice(0, -1) : lowerAddress;
  const ipv6Halves = lowerAddress.split("::").map((half) => half.split(":").filter((hextet) => hextet !== ""));
  const [head = [], tail] = ipv6Halves;
  const omittedCount = tail === undefined ? 0 : IPV6_GROUPS - head.length - tail.length;
  if (ipv6Halves.length > 2 || omittedCount < 0) return lowerAddress;
  const hextets = [...head, ...Array.from({ length: omittedCount }, () => "0"), ...(tail ?? [])];
  return hextets.map((hextet) => Number.parseInt(hextet, 16).toString(16)).join(":");
}

/** Checks for an exact match with the host's name or one of its addresses (10.0.0.12 does not match 10.0.0.120). */
export const isAddressOf = (host: HostIdentity, address: string): boolean => addressMatcher(host)(address);

/** Returns a function that works like `isAddressOf` for one host, but normalizes its addresses only once. */
export function addressMatcher({ name, addresses }: HostIdentity): (address: string) => boolean {
  const hostAddresses = new Set([name, ...addresses].map(canonicalAddress));
  hostAddresses.delete("");
  return (address) => hostAddresses.has(canonicalAddress(address));
}

export const isLoopback = (host: string): boolean => /^(?:127(?:\.\d+){3}$|::1$|localhost(?:\.|$))/i.test(host);

/** Puts an IPv6 address in brackets, which are required before a port and in a URL. */
export const bracketIpv6 = (address: string): string => (address.includes(":") ? `[${address}]` : address);

/** Maps each host name to the host's `address:port`. */
export const endpointsAtPort = (hosts: Readonly<Record<string, string>>, port: number): Record<string, string> =>
  Object.fromEntries(Object.entries(hosts).map(([name, address]) => [name, `${bracketIpv6(address)}:${port}`]));

export function isIpLiteral(address: string): boolean {
  return /^\d+(?:\.\d+){3}$/.test(address) || (address.includes(":") && /^[0-9a-fA-F:.]+$/.test(address));
}

/** Returns how many leading bits two IPv4 addresses share, or undefined if either is not an IPv4 address. */
export function commonPrefixLength(a: string, b: string): number | undefined {
  const [left, right] = [addressAsNumber(a), addressAsNumber(b)];
  return left === undefined || right === undefined ? undefined : Math.clz32(left ^ right);
}

const addressAsNumber = (address: string): number | undefined =>
  /^(?:\d{1,3}\.){3}\d{1,3}$/.test(address)
    ? address.split(".").reduce((sum, part) => sum * 256 + Number(part), 0)
    : undefined;

export const defaultApiPort = 8443;
export const hostApiPort = ({ apiPort = defaultApiPort }: Pick<HostIdentity, "apiPort">): number => apiPort;

/** Strips the scheme and port: `https://192.168.55.8:2380` and `192.168.55.8:8443` both give `192.168.55.8`. */
export const stripSchemeAndPort = (value: string): string =>
  /^(?:https?:\/\/)?(?:\[([^\]]+)\]|([^:[\]]+|[0-9a-f:]+))(?::\d+)?$/i.exec(value)?.slice(1).find(Boolean) ?? value;

/** Checks whether two host names may refer to the same host. Either name may lack the domain. */
export function mayBeSameHost(reportedName: string, name: string): boolean {
  const [first, second] = [reportedName.toLowerCase(), name.toLowerCase()];
  return first !== "" && (first === second || second.startsWith(`${first}.`) || first.startsWith(`${second}.`));
}
