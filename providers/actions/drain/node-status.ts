/** Determines whether a leaving host is still in the load balancer pools, and whether it is schedulable. */
import { isLeavingNode } from "../../engine/model/nodes.ts";
import { identityAtBalancer, isApiBalancer } from "../../engine/model/pools.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { isReachable } from "../../formats/facts.ts";
import { hostServerEntries } from "../../formats/haproxy/edit.ts";
import { undefinedIfRefused } from "../../formats/text/refusal.ts";

export interface NodeServiceStatus {
  /** Load balancers whose haproxy.cfg does not list this host, and all load balancers of kind `command`. */
  readonly out: readonly string[];
  /** Load balancers whose configuration could not be read. */
  readonly unanswered: readonly string[];
  readonly unschedulable: boolean;
}

export function nodeServiceStatus(world: World, change: Change, node: string): NodeServiceStatus {
  const out: string[] = [];
  const unanswered: string[] = [];
  // Skip the load balancers for a plain (non-master) node, since most such nodes were never in a pool.
  const balancers = isLeavingNode(node, change) ? {} : change.settings.loadBalancers;
  for (const [balancer, { kind }] of Object.entries(balancers)) {
    const lineCount = kind === "command" ? 0 : countServerLines(world, change, balancer, node);
    if (lineCount === undefined) unanswered.push(balancer);
    else if (lineCount === 0 && isApiBalancer(balancer, world, change)) out.push(balancer);
  }
  const nodes = isReachable(world.cluster) ? world.cluster.nodes : [];
  return { out, unanswered, unschedulable: nodes.some(({ name, unschedulable }) => name === node && unschedulable) };
}

/** Load balancers of kind `command` are ignored here, because their pools cannot be read. */
export function isCordonedOrOutOfPool(name: string, world: World, change: Change): boolean {
  const { unschedulable, out } = nodeServiceStatus(world, change, name);
  return unschedulable || out.some((balancer) => balancer in world.balancers);
}

function countServerLines(world: World, change: Change, balancer: string, node: string): number | undefined {
  const facts = world.balancers[balancer];
  if (!isReachable(facts) || facts.config.files.length === 0) return undefined;
  return undefinedIfRefused(() => hostServerEntries(facts.config, identityAtBalancer(facts, node, change)).length);
}

/** Returns text such as `unschedulable and out of the pools of lb-0, lb-1`, or "" for a host in full service. */
export function describeNodeStatus({ out, unanswered, unschedulable }: NodeServiceStatus): string {
  const text = [
    ...(unschedulable ? ["unschedulable"] : []),
    ...(out.length > 0 ? [`out of the pools of ${out.join(", ")}`] : []),
  ].join(" and ");
  if (unanswered.length === 0) return text;
  const balancers = unanswered.join(", ");
  return text === ""
    ? `as it is now (check manually whether it is in the pools of ${balancers}, because this run could not)`
    : `${text} (the pools of ${balancers} could not be checked)`;
}
