/**
 * Removes leaving hosts from the pools of one haproxy, and restores missing server lines of the other masters (vendor's
 * guide, section 5.2.1.3 steps 1 and 2). The resource drains the servers if it can, checks the file with `haproxy -c`,
 * reloads, and verifies that the other servers are UP and the API answers through haproxy. If not, it rolls back. It
 * never leaves a pool without a server.
 */
import { editPools, poolEditNeeds } from "../../actions/pools/apply-edit-and-reload.ts";
import { putBackInPools } from "../../actions/pools/apply-out-of-service.ts";
import { describeServersNotUp, planBalancer } from "../../actions/pools/plan.ts";
import { backendOf } from "../../cluster/haproxy/server-state.ts";
import type { FactKeeper, ResourceDefinition } from "../../engine/lifecycle/resource-definition.ts";
import type { PoolsOutput } from "../../engine/model/inputs.ts";
import { editNeed } from "../../engine/model/need.ts";
import { everyRole, isLeavingNode } from "../../engine/model/nodes.ts";
import type { World } from "../../engine/model/world.ts";
import { formatHosts } from "../../engine/pages/outline.ts";
import { defaultApiPort, endpointsAtPort } from "../../formats/addresses.ts";
import { mapValues } from "../../formats/collections.ts";
import { type HostAddresses, isReachable } from "../../formats/facts.ts";
import { serverEntries } from "../../formats/haproxy/edit.ts";
import type { RecordedLines } from "../../formats/haproxy/recorded-lines.ts";
import { addressesOf } from "../../formats/roles.ts";
import { escapeControls, truncatedList } from "../../formats/text/quote.ts";
import { planPoolsReturn } from "./plan-return.ts";
import { describeLostServerLines, serverLinesToStore } from "./remembered-lines.ts";

export interface PoolInputs {
  /** The `address:port` of each master's API, by host name. */
  readonly servers: HostAddresses;
  readonly loadBalancer: string;
  readonly config: string | undefined;
  readonly service: string | undefined;
  /** The last known positions of the server lines in haproxy.cfg. The provider's `check` method adds this input. */
  readonly lines?: RecordedLines;
}

export const loadBalancerPool = {
  type: "LoadBalancerPool",
  beside: "Controllers",
  inputs: ({ masters, loadBalancers }, loadBalancer) => {
    const entry = loadBalancers[loadBalancer];
    const { config, service } = entry?.kind === "haproxy" ? entry : {};
    return { servers: endpointsAtPort(addressesOf(masters), defaultApiPort), loadBalancer, config, service };
  },
  declares: ({ masters }) => Object.entries(masters).map(([name, { address }]) => `server ${name} (${address})`),
  outputs: ["pools"],
  list: "servers",
  roles: everyRole,
  updateOn: ["loadBalancer", "config", "service"],
  plan: (world, change, { loadBalancer, lines }) => planBalancer(loadBalancer, lines)(world, change),
  restores: { "load balancer": planPoolsReturn },
  summarize: (steps, _world, change) => {
    const balancers = steps.map(({ host }) => host);
    const removedHosts = steps.flatMap(({ takesOut = [] }) => takesOut);
    const addedHosts = steps.flatMap((step) => (step.do === "balance" ? (step.added ?? []) : []));
    const sections = steps.flatMap((step) => (step.do === "balance" ? step.gone.map(({ section }) => section) : []));
    const areAllWorkerNodes = removedHosts.every((name) => isLeavingNode(name, change));
    const pools = areAllWorkerNodes ? escapeControls(truncatedList([...new Set(sections.map(backendOf))], 4)) : "pools";
    const clauses = [
      ...(addedHosts.length > 0 ? [`add ${formatHosts(addedHosts, change)} to pools`] : []),
      ...(removedHosts.length > 0
        ? [`remove ${formatHosts(removedHosts, change)}${addedHosts.length > 0 ? "" : ` from ${pools}`}`]
        : []),
    ];
    const summary = clauses.join(", ") || "restore missing server lines";
    return { what: "load balancer", on: `${formatHosts(balancers, change)}: ${summary}, reload` };
  },
  removals: ({ loadBalancers }) =>
    Object.keys(loadBalancers).map((name) => ({
      from: "the cluster",
      onlyIfListedIn: "server",
      plan: planBalancer(name),
    })),
  actions: {
    balance: {
      apply: editPools,
      needs: (step) => [...step.edits.map((edit) => editNeed(step.host, edit)), ...poolEditNeeds(step)],
      whyUnverified: describeServersNotUp,
      changes: "host",
    },
    "put-back": {
      apply: (context, { balancer, node }) => putBackInPools(context, balancer, node),
      needs: ({ host }) => [{ is: "server can be toggled", host }],
      changes: "host",
    },
  },
  storedFacts: (world, change, { loadBalancer }, { lines = {} }) => ({
    lines: serverLinesToStore(world, change, loadBalancer, lines),
  }),
  sharedFacts: ({ loadBalancer, lines = {} }, sharedFacts) => ({
    serverLines: { ...sharedFacts.serverLines, [loadBalancer]: lines },
  }),
  notes: (world, change, _skipped, { loadBalancer, lines = {} }) =>
    describeLostServerLines(world, change, loadBalancer, lines),
  renewsOutputs: "until a return",
  outputsAfterReturn: (world) => ({ pools: mapValues(world.balancers, (_facts, name) => poolsOutputOf(world, name)) }),
  liveOutputs: (world, _change, { loadBalancer }) => {
    const pools = poolsOutputOf(world, loadBalancer);
    return pools ? { pools } : {};
  },
} satisfies ResourceDefinition<PoolInputs, { pools: PoolsOutput }> & FactKeeper<PoolInputs>;

function poolsOutputOf(world: World, balancer: string): PoolsOutput | undefined {
  const facts = world.balancers[balancer];
  if (!isReachable(facts) || facts.config.files.length === 0) return undefined;
  const pools: PoolsOutput = {};
  for (const entry of serverEntries(facts.config))
    (pools[backendOf(entry.section)] ??= {})[entry.server] = entry.address;
  return pools;
}
