/** At which port the API answers through a haproxy. */
import type { HaproxySettings } from "../../settings.ts";
import { unlessRefused } from "../../text/refusal.ts";
import { bracketed } from "../host/addresses.ts";
import { type Unreachable, isReachable } from "../host/facts.ts";
import { type KnownHosts, usualApiPort } from "../host/identity.ts";
import { stayingMasters } from "../host/roles.ts";
import { bindsFor, sniNamesFor } from "./binds.ts";
import type { BalancerFacts } from "./facts.ts";
import { identityAtBalancer } from "./switch.ts";

/**
 * Tries the configured or usual port, then the ports that the files bind for the masters, then their SNI names.
 * @param ask is given `host:port`, or nothing for the first try
 */
export async function askAtApiPort<T extends BalancerFacts | Unreachable>(
  { address, api }: HaproxySettings,
  change: KnownHosts,
  ask: (api?: string) => Promise<T>,
): Promise<T> {
  const usual = await ask();
  if (api !== undefined || !isReachable<BalancerFacts>(usual) || apiAnswers(usual)) return usual;
  for (const place of otherApiAddresses(usual, address, change)) {
    const other = await ask(place);
    if (isReachable<BalancerFacts>(other) && apiAnswers(other)) return other;
  }
  return usual;
}

const apiAnswers = ({ listening, through }: BalancerFacts): boolean => listening && through.ready;

/** Where haproxy takes the requests to the masters, as its files say, besides the usual port: the first few. */
function otherApiAddresses(facts: BalancerFacts, address: string, change: KnownHosts): string[] {
  const hosts = stayingMasters(change).map((name) => identityAtBalancer(facts, name, change));
  const binds = unlessRefused(() => bindsFor(facts.config, hosts)) ?? [];
  const ports = [...new Set(binds.flatMap(({ port }) => port ?? []))];
  const others = ports.filter((port) => port !== usualApiPort).slice(0, 3);
  const names = (unlessRefused(() => sniNamesFor(facts.config, hosts)) ?? []).slice(0, 3);
  return [
    ...others.map((port) => `${bracketed(address)}:${port}`),
    ...names.flatMap((name) => ports.slice(0, 2).map((port) => `${name}:${port}`)),
  ];
}
