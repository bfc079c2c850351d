/** Collects facts from undeclared masters, and the backup copies that earlier runs made of load balancer files. */
import type { BalancerFacts } from "../../../cluster/haproxy/facts.ts";
import type { FactSource } from "../../../engine/lifecycle/fact-access.ts";
import type { Change, World } from "../../../engine/model/world.ts";
import { filterKeys } from "../../../formats/collections.ts";
import { isReachable } from "../../../formats/facts.ts";
import { undeclaredToVisit } from "./verdicts.ts";

/** Collects `world.undeclared`, or nothing if every master is declared. Never throws. */
export async function collectUndeclared(session: FactSource, world: World, change: Change): Promise<Partial<World>> {
  const wanted = undeclaredToVisit(world, change);
  if (Object.keys(wanted).length === 0) return {};
  const unanswered = filterKeys(wanted, (name) => !(name in world.hosts));
  const [hosts, kept] = await Promise.all([session.hosts(unanswered), lookAtKeptFiles(session, world)]);
  return { undeclared: { hosts, kept } };
}

async function lookAtKeptFiles(session: FactSource, world: World) {
  const balancers = Object.entries(session.settings.loadBalancers).flatMap(([name, entry]) => {
    const facts = world.balancers[name];
    return entry.kind === "haproxy" && isReachable<BalancerFacts>(facts) && facts.config.files.length > 0
      ? [{ name, address: entry.address, paths: facts.config.files.map(({ path }) => path) }]
      : [];
  });
  const answers = balancers.map(async ({ name, address, paths }) => {
    return [name, await session.driver.probes.keptBalancerFiles(session.host(name, address), paths)] as const;
  });
  return Object.fromEntries(await Promise.all(answers));
}
