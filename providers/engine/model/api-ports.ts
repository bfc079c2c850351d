/** At which address and port the API answers through a haproxy. */
import type { BalancerFacts } from "../../cluster/haproxy/facts.ts";
import { bracketIpv6, canonicalAddress, usualApiPort } from "../../formats/addresses.ts";
import { type Unreachable, isReachable } from "../../formats/facts.ts";
import { type Bind, bindsEveryAddress, bindsFor, isBoundAt, sniNamesFor } from "../../formats/haproxy/binds.ts";
import type { HaproxySettings } from "../../formats/settings.ts";
import { undefinedIfRefused } from "../../formats/text/refusal.ts";
import { type KnownHosts, allWithRole, returningMasters, stayingMasters } from "./change-hosts.ts";
import { identityAtBalancer } from "./pools.ts";

/**
 * Tries the configured or usual port, then what the files bind for the masters, then their SNI names. An answer of
 * its own counts before that of a partner. Without any answer, the facts are those of a place that it binds.
 * @param ask is given `host:port`, or nothing for the first try
 */
export async function askAtApiPort<T extends BalancerFacts | Unreachable>(
  { address, api }: HaproxySettings,
  change: KnownHosts,
  ask: (api?: string) => Promise<T>,
): Promise<T> {
  const usual = await ask();
  const isOnMaster = isMasterAddress(address, change);
  if (api !== undefined || !isReachable<BalancerFacts>(usual) || (apiAnswers(usual) && !isOnMaster)) return usual;
  const hosts = stayingMasters(change).map((name) => identityAtBalancer(usual, name, change));
  const binds = undefinedIfRefused(() => bindsFor(usual.config, hosts)) ?? [];
  const names = undefinedIfRefused(() => sniNamesFor(usual.config, hosts)) ?? [];
  const usualPlace = `${bracketIpv6(address)}:${usualApiPort}`;
  const bindsUsual = binds.some((bind) => isBoundAt(bind, usualPlace));
  if (bindsUsual && apiAnswers(usual)) return usual;
  const others: (T & BalancerFacts)[] = [];
  for (const place of boundPlaces(binds, names, address).filter((bound) => bound !== usualPlace)) {
    const other = await ask(place);
    if (!isReachable<BalancerFacts>(other)) continue;
    if (apiAnswers(other) && other.standbyFor === undefined) return other;
    others.push(other);
  }
  const silent = bindsUsual ? usual : others.find(({ listening }) => listening);
  // on a master, the answer at a port that haproxy does not bind is that of the master's own API
  const fallback = isOnMaster ? (others[0] ?? { ...usual, listening: false }) : usual;
  return others.find(apiAnswers) ?? silent ?? fallback;
}

const isMasterAddress = (address: string, change: KnownHosts): boolean =>
  Object.values({ ...allWithRole(change, "master"), ...returningMasters(change) }).some(
    (other) => canonicalAddress(other) === canonicalAddress(address),
  );

const apiAnswers = ({ listening, through }: BalancerFacts): boolean => listening && through.ready;

/** Where haproxy takes the requests to the masters, as `host:port`: the first few. */
function boundPlaces(binds: readonly Bind[], sniNames: readonly string[], ownAddress: string): string[] {
  const places = binds.flatMap((bind) => {
    // an address that comes from the environment cannot be asked for as it is written
    const isNamed = !bindsEveryAddress(bind) && /^[\w.:-]+$/.test(bind.address);
    return bind.port === undefined ? [] : `${bracketIpv6(isNamed ? bind.address : ownAddress)}:${bind.port}`;
  });
  const ports = [...new Set(binds.flatMap(({ port }) => port ?? []))];
  return [
    ...[...new Set(places)].slice(0, 6),
    ...sniNames.slice(0, 3).flatMap((name) => ports.slice(0, 2).map((port) => `${name}:${port}`)),
  ];
}
