/** Finds the address and port at which a haproxy serves the API. */
import type { BalancerFacts } from "../../cluster/haproxy/facts.ts";
import { bracketIpv6, canonicalAddress, defaultApiPort } from "../../formats/addresses.ts";
import { type Unreachable, isReachable } from "../../formats/facts.ts";
import {
  type Bind,
  bindsEveryAddress,
  bindsReachingHosts,
  isBoundAt,
  sniNamesOfHosts,
} from "../../formats/haproxy/binds.ts";
import type { HaproxySettings } from "../../formats/settings.ts";
import { undefinedIfRefused } from "../../formats/text/refusal.ts";
import { type KnownHosts, allWithRole, returningMasters, stayingMasters } from "./change-hosts.ts";
import { identityAtBalancer, isApiReady } from "./pools.ts";

/**
 * Probes the API through a haproxy. Tries the configured or default port, then the `bind` addresses, then SNI names.
 * Prefers a response from this haproxy over its failover partner's, and an address that haproxy binds over any other.
 * @param query receives `host:port`, or undefined for the first try
 */
export async function probeBalancerApi<T extends BalancerFacts | Unreachable>(
  { address, api }: HaproxySettings,
  change: KnownHosts,
  query: (api?: string) => Promise<T>,
): Promise<T> {
  const firstResult = await query();
  const isOnMaster = isMasterAddress(address, change);
  if (api !== undefined || !isReachable<BalancerFacts>(firstResult) || (isApiReady(firstResult) && !isOnMaster))
    return firstResult;
  const hosts = stayingMasters(change).map((name) => identityAtBalancer(firstResult, name, change));
  const binds = undefinedIfRefused(() => bindsReachingHosts(firstResult.config, hosts)) ?? [];
  const sniNames = undefinedIfRefused(() => sniNamesOfHosts(firstResult.config, hosts)) ?? [];
  const defaultEndpoint = `${bracketIpv6(address)}:${defaultApiPort}`;
  const bindsDefaultPort = binds.some((bind) => isBoundAt(bind, defaultEndpoint));
  if (bindsDefaultPort && isApiReady(firstResult)) return firstResult;
  const otherResults: (T & BalancerFacts)[] = [];
  for (const endpoint of boundEndpoints(binds, sniNames, address).filter((bound) => bound !== defaultEndpoint)) {
    const other = await query(endpoint);
    if (!isReachable<BalancerFacts>(other)) continue;
    if (isApiReady(other) && other.standbyFor === undefined) return other;
    otherResults.push(other);
  }
  const notReadyResult = bindsDefaultPort ? firstResult : otherResults.find(({ listening }) => listening);
  // If haproxy runs on a master, a response on a port that haproxy does not bind comes directly from the API.
  const fallback = isOnMaster ? (otherResults[0] ?? { ...firstResult, listening: false }) : firstResult;
  return otherResults.find(isApiReady) ?? notReadyResult ?? fallback;
}

const isMasterAddress = (address: string, change: KnownHosts): boolean =>
  Object.values({ ...allWithRole(change, "master"), ...returningMasters(change) }).some(
    (other) => canonicalAddress(other) === canonicalAddress(address),
  );

/** Returns the first few `host:port` endpoints at which haproxy accepts requests for the masters. */
function boundEndpoints(binds: readonly Bind[], sniNames: readonly string[], ownAddress: string): string[] {
  const endpoints = binds.flatMap((bind) => {
    // If the bind address contains an environment variable, the load balancer's own address is used instead.
    const hasFixedAddress = !bindsEveryAddress(bind) && /^[\w.:-]+$/.test(bind.address);
    return bind.port === undefined ? [] : `${bracketIpv6(hasFixedAddress ? bind.address : ownAddress)}:${bind.port}`;
  });
  const ports = [...new Set(binds.flatMap(({ port }) => port ?? []))];
  return [
    ...[...new Set(endpoints)].slice(0, 6),
    ...sniNames.slice(0, 3).flatMap((name) => ports.slice(0, 2).map((port) => `${name}:${port}`)),
  ];
}
