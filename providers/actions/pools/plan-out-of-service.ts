/** Plans to take a remaining master out of the load balancer pools for a while, and to put it back. */
import {
  canSetServerState,
  runtimeCommand,
  serverStateEdits,
  toggleableApiLines,
} from "../../cluster/haproxy/server-state.ts";
import { apiPod } from "../../cluster/paths.ts";
import { returningHosts } from "../../engine/model/change-hosts.ts";
import { identityOf } from "../../engine/model/identity.ts";
import { requireBalancerFacts } from "../../engine/model/planner.ts";
import { loneServerSections, identityAtBalancer, isOutOfPool } from "../../engine/model/pools.ts";
import { afterReturn } from "../../engine/model/returns.ts";
import type { Step } from "../../engine/model/step.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { ifReachable } from "../../formats/facts.ts";
import { haproxiesIn } from "../../formats/settings.ts";

export const putBackStep = (master: string, balancer: string, change: Change): Step => ({
  do: "put-back",
  host: balancer,
  balancer,
  node: identityOf(master, change),
  title: `put ${master} back into the load balancer pools`,
});

/** Describes how this load balancer takes a master out of service for a restart. Throws a Refusal if it cannot. */
export function describePoolRemoval(world: World, balancer: string, name: string, change: Change): string {
  const facts = requireBalancerFacts(world, change, balancer);
  const node = identityAtBalancer(facts, name, change);
  const singleServerPools = loneServerSections(facts, node, change);
  if (!canSetServerState(facts)) {
    serverStateEdits(balancer, facts, node, true, singleServerPools);
    // The caller prefixes "<load balancer>: ", and a comment in a step's commands must follow two spaces.
    return " # add `disabled` to the master's server lines, then reload haproxy";
  }
  return toggleableApiLines(facts.config, node)
    .filter(({ section }) => !singleServerPools.includes(section))
    .map((entry) => runtimeCommand(facts, entry, "drain"))
    .join("; ");
}

/** Returns the haproxies in which a reinstalled master must be disabled, as its port opens before its API is ready. */
export function balancersToDisableIn(name: string, world: World, change: Change): string[] {
  const isApiOff = ifReachable(world.hosts[name])?.pods.includes(apiPod.manifest) === false;
  if (returningHosts(change)[name]?.anew !== true || !isApiOff) return [];
  const changeAfterReturn = afterReturn(change);
  return Object.keys(haproxiesIn(change.settings)).filter((balancer) => {
    const facts = requireBalancerFacts(world, change, balancer);
    const lines = toggleableApiLines(facts.config, identityAtBalancer(facts, name, change));
    // If haproxy needs a reload, that reload runs first and undoes any drain made through the runtime socket.
    return lines.length > 0 && !isOutOfPool(world, changeAfterReturn, balancer, name, facts.needsReload);
  });
}
