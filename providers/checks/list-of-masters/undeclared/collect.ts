/** Collects facts from undeclared masters, and the backup copies that earlier runs made of load balancer files. */
import type { BalancerFacts } from "../../../cluster/haproxy/facts.ts";
import type { FactSource } from "../../../engine/lifecycle/fact-access.ts";
import type { Change, World } from "../../../engine/model/world.ts";
import { mapValuesAsync, filterKeys, mapValues } from "../../../formats/collections.ts";
import { ifReachable } from "../../../formats/facts.ts";
import { haproxiesIn } from "../../../formats/settings.ts";
import { mastersToQuery } from "./verdicts.ts";

/** Collects `world.undeclared`, or nothing if every master is declared. Never throws. */
export async function collectUndeclared(session: FactSource, world: World, change: Change): Promise<Partial<World>> {
  const hostsToQuery = mastersToQuery(world, change);
  if (Object.keys(hostsToQuery).length === 0) return {};
  const newHosts = filterKeys(hostsToQuery, (name) => !(name in world.hosts));
  const [hosts, balancerBackups] = await Promise.all([session.hosts(newHosts), collectBalancerBackups(session, world)]);
  return { undeclared: { hosts, kept: balancerBackups } };
}

function collectBalancerBackups(session: FactSource, world: World) {
  const balancers = mapValues(haproxiesIn(session.settings), ({ address }, name) => {
    const paths = ifReachable<BalancerFacts>(world.balancers[name])?.config.files.map(({ path }) => path) ?? [];
    return paths.length === 0 ? undefined : { address, paths };
  });
  const { probes } = session.driver;
  return mapValuesAsync(balancers, ({ address, paths }, name) =>
    probes.savedBalancerFiles(session.host(name, address), paths),
  );
}
