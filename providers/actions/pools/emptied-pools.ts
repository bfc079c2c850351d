/** Finds the haproxy pools that have only leaving hosts, and may be emptied if `lone-server` is acknowledged. */
import type { BalancerFacts } from "../../cluster/haproxy/facts.ts";
import { apiThroughBalancer } from "../../cluster/haproxy/server-state.ts";
import { leavingAs, stayingMasters } from "../../engine/model/change-hosts.ts";
import { identityAtBalancer } from "../../engine/model/pools.ts";
import type { Change } from "../../engine/model/world.ts";
import { groupBy } from "../../formats/collections.ts";
import { clientPorts } from "../../formats/haproxy/binds.ts";
import type { HaproxyConfig } from "../../formats/haproxy/config.ts";
import { apiLines } from "../../formats/haproxy/edit.ts";
import { type ServerLine, portPart, serversOfHost } from "../../formats/haproxy/servers.ts";
import type { HaproxySettings } from "../../formats/settings.ts";

/**
 * Returns the titles of the sections that contain only leaving hosts, except for the API's pool. A pool counts as the
 * API's if it receives the traffic of the API port, and no pool with a remaining master receives that traffic too.
 * @param config the haproxy configuration, including the server lines that the change adds first
 */
export function emptiableSections(
  config: HaproxyConfig,
  facts: BalancerFacts,
  settings: HaproxySettings,
  change: Change,
): string[] {
  const identity = (name: string) => identityAtBalancer(facts, name, change);
  const leaving = new Set(
    Object.keys(leavingAs(change, "master", "node")).flatMap((name) => serversOfHost(config.servers, identity(name))),
  );
  const pools = [...groupBy(config.servers, ({ section }) => section.title).values()];
  const emptied = pools.filter((servers) => servers.every((server) => leaving.has(server))).map(([first]) => first);
  if (emptied.length === 0) return [];
  const portsInto = clientPorts(config.lines);
  const apiPort = portPart(apiThroughBalancer(settings, facts));
  const served = new Set(
    stayingMasters(change).flatMap((name) => apiLines(config, identity(name)).map(({ section }) => section)),
  );
  const getsApiPort = ({ section }: ServerLine): boolean => portsInto(section).some((port) => port === apiPort);
  const isApiServed = pools.some(([first]) => served.has(first.section.title) && getsApiPort(first));
  // If the files do not show a pool's ports, the pool is needed unless another pool has a remaining master.
  const isNeeded = (server: ServerLine): boolean =>
    portsInto(server.section).length === 0 ? served.size === 0 : getsApiPort(server) && !isApiServed;
  return emptied.filter((server) => !isNeeded(server)).map(({ section }) => section.title);
}
