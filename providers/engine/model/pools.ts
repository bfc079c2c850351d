/** Finds the hosts of a change in a haproxy's pools, checks whether they are in service, and configures its probe. */
import type { BalancerFacts } from "../../cluster/haproxy/facts.ts";
import type { BalancerProbeOptions } from "../../cluster/haproxy/probe.ts";
import {
  type PoolServer,
  addressesAtBalancer,
  apiThroughBalancer,
  backendOf,
  isInMaintenance,
  isServerUp,
  sectionsServedOnlyBy,
  toggleableApiLines,
} from "../../cluster/haproxy/server-state.ts";
import {
  type HostIdentity,
  addressMatcher,
  canonicalAddress,
  isIpLiteral,
  mayBeSameHost,
  withoutReusedAddresses,
  hostApiPort,
} from "../../formats/addresses.ts";
import { isReachable } from "../../formats/facts.ts";
import { allBinds, bindsReachingHosts } from "../../formats/haproxy/binds.ts";
import { type ServerFileEntry, hostServerEntries, serverEntries, isApiLine } from "../../formats/haproxy/edit.ts";
import { loneServerRisk } from "../../formats/haproxy/refusals.ts";
import { addressesOf } from "../../formats/roles.ts";
import { type HaproxySettings, type Settings, haproxiesIn } from "../../formats/settings.ts";
import { pulumiCli } from "../../formats/text/own-command.ts";
import { undefinedIfRefused } from "../../formats/text/refusal.ts";
import {
  type KnownHosts,
  allWithRole,
  leavesAs,
  leavingAs,
  leavingMasters,
  leavingNodes,
  stayingMasters,
  returningMasters,
} from "./change-hosts.ts";
import { identityOf } from "./identity.ts";
import { leavingNodeNames } from "./nodes.ts";
import { hasNoOperations, requireBalancerFacts } from "./planner.ts";
import type { Change, World } from "./world.ts";

/** Returns a host's names and addresses, plus any names that resolve only to this host on the load balancer. */
export function identityAtBalancer(facts: BalancerFacts, name: string, change: KnownHosts): HostIdentity {
  const { addresses, ...identity } = identityOf(name, change);
  const hostAddresses = new Set(addresses.flatMap((address) => [...addressesAtBalancer(facts, address)]));
  const names = Object.entries(facts.aliases).flatMap(([alias, ips]) =>
    ips.length > 0 && ips.every((address) => hostAddresses.has(canonicalAddress(address))) ? [alias] : [],
  );
  const resolved = { ...identity, addresses: [...new Set([...addresses, ...hostAddresses, ...names])] };
  if (identity.reused === undefined) return resolved;
  const isOwn = addressMatcher(withoutReusedAddresses({ ...identity, addresses }));
  const peers =
    identity.reused.group === "masters"
      ? stayingMasters(change).filter((other) => !leavesAs(other, change, "master"))
      : [];
  const reused = {
    addresses: resolved.addresses.filter((address) => !isOwn(address) && !mayBeSameHost(address, name)),
    peers: peers.flatMap((other) => [other, ...identityAtBalancer(facts, other, change).addresses]),
  };
  return { ...resolved, reused };
}

/** Returns the haproxy sections where this host is the only server, and that risk (`lone-server`) is acknowledged. */
export const loneServerSections = (
  facts: BalancerFacts,
  node: HostIdentity,
  change: KnownHosts & { readonly settings: Settings },
): string[] =>
  sectionsServedOnlyBy(
    facts.config,
    node,
    leavingMasters(change).map((name) => identityAtBalancer(facts, name, change)),
  ).filter((section) => change.settings.acknowledge.includes(loneServerRisk(backendOf(section))));

export const balancerProbeOptions = (
  entry: HaproxySettings,
  change: KnownHosts,
  api = apiThroughBalancer(entry),
): BalancerProbeOptions => ({
  config: entry.config,
  service: entry.service,
  api,
  address: entry.address,
  names: Object.values({ ...allWithRole(change, "master"), ...addressesOf(leavingNodes(change)) }).filter(
    (address) => !isIpLiteral(address),
  ),
});

export const serverOf = ({ section, server }: PoolServer): PoolServer => ({ section, server });

/** Returns each pool in which a leaving node is UP, with the pool's remaining servers that are UP. */
export function poolsOfLeavingNodes(facts: BalancerFacts, change: Change): { section: string; others: PoolServer[] }[] {
  const serverLinesOf = (names: readonly string[]): ServerFileEntry[] =>
    names.flatMap((name) => hostServerEntries(facts.config, identityAtBalancer(facts, name, change)));
  const isUp = (server: PoolServer): boolean => isServerUp(facts.stats ?? [], server);
  const sections = new Set(
    serverLinesOf(leavingNodeNames(change))
      .filter(isUp)
      .map(({ section }) => section),
  );
  if (sections.size === 0) return [];
  const leavingLines = serverLinesOf(Object.keys(leavingAs(change, "master", "node")));
  const stayingLines = serverEntries(facts.config).filter(
    (entry) => isUp(entry) && !leavingLines.some(({ file, line }) => file === entry.file && line === entry.line),
  );
  return [...sections].map((section) => ({
    section,
    others: stayingLines.filter((entry) => entry.section === section).map(serverOf),
  }));
}

/**
 * Checks whether the host's haproxy servers are disabled, either in the files (by this program) or at run time.
 * @param filesOnly ignores the runtime state, which an administrator may have set
 */
export function isOutOfPool(world: World, change: Change, balancer: string, name: string, filesOnly = false): boolean {
  const facts = requireBalancerFacts(world, change, balancer);
  const lines = toggleableApiLines(facts.config, identityAtBalancer(facts, name, change));
  return lines.some(
    (entry) => entry.marked || (!filesOnly && !entry.weightless && isInMaintenance(facts.stats ?? [], entry)),
  );
}

/** Returns a message for each remaining master that is disabled in a pool, such as after a failed restart. */
export const outOfPoolMessages = (world: World, change: Change): string[] =>
  stayingMasters(change).flatMap((host) => {
    const balancers = haproxyNames(change).filter((name) =>
      undefinedIfRefused(() => isOutOfPool(world, change, name, host, hasNoOperations(change))),
    );
    return balancers.length === 0
      ? []
      : [
          `${host} is still disabled on the ${balancers.length === 1 ? "load balancer" : "load balancers"} ${balancers.join(", ")}. When the API server of ${host} is ready, run \`${pulumiCli("up")}\` to put the master back into service.`,
        ];
  });

export const haproxyNames = ({ settings }: Change): string[] => Object.keys(haproxiesIn(settings));

/** Returns a port of a haproxy that serves only nodes: it lists no master, and only nodes may use the API's port. */
export function routerPortOf(name: string, facts: World["balancers"][string] | undefined, change: Change) {
  if (!isReachable(facts) || haproxiesIn(change.settings)[name]?.api || isApiReady(facts)) return undefined;
  const { config } = facts;
  const identities = (hosts: object) => Object.keys(hosts).map((host) => identityAtBalancer(facts, host, change));
  const place = ({ file, line }: { file: string; line: number }): string => `${line} ${file}`;
  return undefinedIfRefused((): number | undefined => {
    const masters = identities({ ...allWithRole(change, "master"), ...returningMasters(change) });
    if (masters.some((master) => hostServerEntries(config, master).length > 0)) return undefined;
    if (config.lines.some(({ keyword }) => keyword === "server-template" || keyword === "dispatch")) return undefined;
    const nodes = identities({ ...change.settings.nodes, ...leavingNodes(change) });
    const binds = bindsReachingHosts(config, nodes);
    const ofNodes = new Set([...binds, ...nodes.flatMap((node) => hostServerEntries(config, node))].map(place));
    const ofApi = masters.flatMap((master) => [
      ...serverEntries(config).filter((server) => isApiLine(server, master)),
      ...allBinds(config).filter(({ port }) => port === undefined || port === hostApiPort(master)),
    ]);
    return ofApi.every((line) => ofNodes.has(place(line))) ? binds.find(({ port }) => port)?.port : undefined;
  });
}

/** A load balancer that could not be read counts as one of the API. */
export const isApiBalancer = (name: string, { balancers }: Pick<World, "balancers">, change: Change): boolean =>
  routerPortOf(name, balancers[name], change) === undefined;

export const isApiReady = ({ listening, through }: BalancerFacts): boolean => listening && through.ready;
