/** Finds the haproxy pools that gain a server for an adopted master, and those that lose their last server. */
import type { BalancerFacts } from "../../cluster/haproxy/facts.ts";
import { apiThroughBalancer } from "../../cluster/haproxy/server-state.ts";
import {
  adoptedMasters,
  hasOperation,
  leavingAs,
  leavingMasters,
  stayingMasters,
} from "../../engine/model/change-hosts.ts";
import { poolsList, wasUnlisted } from "../../engine/model/deviations.ts";
import { establishedMasters } from "../../engine/model/joining.ts";
import { identityAtBalancer, routerPortOf } from "../../engine/model/pools.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { groupBy, mapValues } from "../../formats/collections.ts";
import { fileWithText, isReachable } from "../../formats/facts.ts";
import { clientPorts } from "../../formats/haproxy/binds.ts";
import { HaproxyConfig } from "../../formats/haproxy/config.ts";
import { apiLines } from "../../formats/haproxy/edit.ts";
import { addHostServers } from "../../formats/haproxy/new-servers.ts";
import { type ServerLine, portPart, serversOfHost } from "../../formats/haproxy/servers.ts";
import type { HaproxySettings } from "../../formats/settings.ts";
import { undefinedIfRefused } from "../../formats/text/refusal.ts";

/**
 * Adds haproxy `server` lines for the adopted masters that have none. Existing lines are assumed to be intentional.
 * @throws Refusal if the correct line cannot be derived with certainty
 */
export function addAdoptedServers(
  balancer: string,
  facts: BalancerFacts,
  change: Change,
): { config: HaproxyConfig; added: string[] } {
  const identity = (name: string) => identityAtBalancer(facts, name, change);
  const addedMasters = adoptedMasters(change).filter(
    (name) => apiLines(facts.config, identity(name)).length === 0 && !wasUnlisted(name, change, poolsList, balancer),
  );
  if (addedMasters.length === 0 || routerPortOf(balancer, facts, change)) return { config: facts.config, added: [] };
  const existingMasters = Object.keys(establishedMasters(change));
  const modelMasters = (existingMasters.length > 0 ? existingMasters : leavingMasters(change)).map(identity);
  const config = addedMasters.reduce<HaproxyConfig>(
    (current, name) => addHostServers(current, identity(name), modelMasters),
    facts.config,
  );
  return { config, added: addedMasters };
}

/** Returns the load balancer's facts as they will be once this haproxy configuration is written and loaded. */
export function factsAfterReload(facts: BalancerFacts, { files }: HaproxyConfig): BalancerFacts {
  const newFiles = facts.config.files.map((file, index) => fileWithText(file, files[index]?.text ?? file.text));
  return { ...facts, config: new HaproxyConfig(newFiles), needsReload: false };
}

/** Returns the World as it will be once the adopted masters have been added to the load balancers. */
export function withAdoptedServers(world: World, change: Change): World {
  if (!hasOperation(change, "adoption")) return world;
  const balancers = mapValues(world.balancers, (facts, balancer) =>
    isReachable(facts)
      ? (undefinedIfRefused(() => factsAfterReload(facts, addAdoptedServers(balancer, facts, change).config)) ?? facts)
      : facts,
  );
  return { ...world, balancers };
}

/**
 * Returns the titles of the haproxy sections that contain only leaving hosts and are allowed to become empty. A section
 * that serves the API port is allowed only if another section serves that port with a remaining master.
 * @param config the haproxy configuration, including the server lines of adopted masters
 */
export function emptiableSections(
  config: HaproxyConfig,
  facts: BalancerFacts,
  settings: HaproxySettings,
  change: Change,
): string[] {
  const identity = (name: string) => identityAtBalancer(facts, name, change);
  const leavingServers = new Set(
    Object.keys(leavingAs(change, "master", "node")).flatMap((name) => serversOfHost(config.servers, identity(name))),
  );
  const pools = [...groupBy(config.servers, ({ section }) => section.title).values()];
  const emptiedPools = pools
    .filter((servers) => servers.every((server) => leavingServers.has(server)))
    .map(([server]) => server);
  if (emptiedPools.length === 0) return [];
  const clientPortsOf = clientPorts(config.lines);
  const apiPort = portPart(apiThroughBalancer(settings, facts));
  const stayingSections = new Set(
    stayingMasters(change).flatMap((name) => apiLines(config, identity(name)).map(({ section }) => section)),
  );
  const servesApiPort = ({ section }: ServerLine): boolean => clientPortsOf(section).some((port) => port === apiPort);
  const isApiServed = pools.some(([server]) => stayingSections.has(server.section.title) && servesApiPort(server));
  // If a pool's client ports are unknown, assume that it serves the API, unless a remaining master is in some pool.
  const isApiPool = (server: ServerLine): boolean =>
    clientPortsOf(server.section).length === 0 ? stayingSections.size === 0 : servesApiPort(server) && !isApiServed;
  return emptiedPools.filter((server) => !isApiPool(server)).map(({ section }) => section.title);
}
