/** Plans the cordons and drains of leaving hosts, and the rollback for a master whose drain is blocked. */
import { type AwaitedController, planAwaitedPods, podsToMove } from "../../actions/drain/applications.ts";
import { blockingFinishedPods, isEvictable } from "../../actions/drain/dry-run.ts";
import type { ClusterNode, PodFacts } from "../../cluster/api/facts.ts";
import { cordonCommand, uncordonCommand } from "../../cluster/commands.ts";
import { configCheckCommand } from "../../cluster/haproxy/server-state.ts";
import { controllersPod } from "../../cluster/paths.ts";
import { leavingAs, leavingHosts, stayingMasters } from "../../engine/model/change-hosts.ts";
import { deviationsOf, poolsList, wasUnlisted } from "../../engine/model/deviations.ts";
import { nodeNameOf } from "../../engine/model/identity.ts";
import { isLeavingNode } from "../../engine/model/nodes.ts";
import { requireBalancerFacts, requireClusterFacts, noHostLeaves } from "../../engine/model/planner.ts";
import { identityAtBalancer, isApiBalancer } from "../../engine/model/pools.ts";
import type { Step } from "../../engine/model/step.ts";
import { type Change, type Planner, type World, isAcknowledgedGone } from "../../engine/model/world.ts";
import { filterKeys } from "../../formats/collections.ts";
import { type HostAddresses, isReachable } from "../../formats/facts.ts";
import { dropHostServers } from "../../formats/haproxy/edit.ts";
import { type RecordedLines, restoreHostServers } from "../../formats/haproxy/recorded-lines.ts";
import { addressesOf } from "../../formats/roles.ts";
import { escapeControls, sh } from "../../formats/text/quote.ts";
import { Refusal, orRefusal } from "../../formats/text/refusal.ts";
import { commonDrainFields, planPodDeletion } from "./plan-eviction.ts";
import { planNodeDrains } from "./plan-nodes.ts";

/** The leaving masters that are put back into service after a blocked drain. */
export interface DrainRollback {
  readonly hosts: HostAddresses;
  /** Whether to uncordon the Node. This is only true if the same plan cordoned it. */
  readonly uncordon: boolean;
  /** The former positions of the masters' haproxy server lines, by load balancer. */
  readonly knownLines: Readonly<Record<string, RecordedLines>>;
}

declare module "../../engine/model/step.ts" {
  interface Steps {
    cordon: { readonly node: string };
    /** Deletes finished pods that would block the drain. A pod that is running again, or was replaced, is kept. */
    "delete-finished": {
      readonly node: string;
      readonly pods: readonly Pick<PodFacts, "namespace" | "name" | "uid">[];
    };
    drain: {
      readonly node: string;
      readonly flags: readonly string[];
      /** The timeout in seconds. */
      readonly timeout: number;
      /** The pods to evict when the plan was made, as `namespace/name`. An approval covers only these. */
      readonly evicts: readonly string[];
      /** The controllers of the pods that earlier drains evicted. This drain waits until their pods are ready again. */
      readonly awaits: readonly AwaitedController[];
      /** Controllers that recreate their pods on this Node. The drain does not wait for those pods to disappear. */
      readonly pinned: readonly string[];
      /** What to roll back if the drain is blocked. If undefined, nothing is rolled back. */
      readonly back: DrainRollback | undefined;
    };
  }
}

/** Leaving nodes are cordoned first and drained last, so that no evicted pod is rescheduled onto a leaving node. */
export const planDrain: Planner = (world, change) => {
  if (noHostLeaves(change)) return [];
  const { nodes } = requireClusterFacts(world);
  const cordons = nodes.flatMap((node) => (isLeavingNode(node.name, change) ? cordonSteps(node, change) : []));
  const steps = [...cordons, ...planMasterDrains(world, change), ...planNodeDrains(world, change)];
  return steps.some(({ line }) => line !== undefined) ? steps.map((step) => ({ line: "drain", ...step })) : steps;
};

function cordonSteps({ name: node, unschedulable }: ClusterNode, change: Change): Step[] {
  const commands = [cordonCommand(nodeNameOf(node, change))];
  const host = stayingMasters(change)[0] ?? "";
  return unschedulable ? [] : [{ do: "cordon", host, node, title: `cordon ${node}`, commands }];
}

/** For each master that still has a Node: cordon, delete finished pods, drain. A host that is gone is only cordoned. */
function planMasterDrains(world: World, change: Change): Step[] {
  const cluster = requireClusterFacts(world);
  const viaMaster = stayingMasters(change)[0] ?? "";
  const masterNames = Object.keys(leavingAs(change, "node")).filter((name) => !isLeavingNode(name, change));
  const waitsByNode = planAwaitedPods(masterNames, world, change);
  return masterNames.flatMap((node, index): Step[] => {
    const facts = cluster.nodes.find((candidate) => candidate.name === node);
    if (facts === undefined) return [];
    const cordon = cordonSteps(facts, change);
    const pods = (cluster.pods[node] ?? []).filter(isEvictable);
    const isDrained = facts.unschedulable && podsToMove(node, world).length === 0;
    if (isDrained || isAcknowledgedGone(node, world, change)) return cordon;
    // If this drain is blocked, the masters that would be drained later are put back into service too.
    const mastersToRestore = masterNames.slice(index).filter((name) => !isAcknowledgedGone(name, world, change));
    const hosts = filterKeys(addressesOf(leavingHosts(change)), (name) => mastersToRestore.includes(name));
    const rollback = { hosts, uncordon: cordon.length > 0, knownLines: world.knownLines ?? {} };
    const back = change.settings.drain.blocked === "leave" ? undefined : rollback;
    const { commands: drainCommands, ...eviction } = commonDrainFields(
      node,
      pods,
      waitsByNode.get(node) ?? [],
      world,
      change,
    );
    const commands = [
      ...drainCommands,
      `# if the drain is still blocked after ${eviction.timeout} s, the run stops without changing etcd, and ${back === undefined ? "rolls nothing back" : "rolls back automatically"}:`,
      ...describeRollback(world, change, node, back),
    ];
    return [
      ...cordon,
      ...planPodDeletion(node, viaMaster, blockingFinishedPods(node, cluster.pods[node] ?? [], world.budgets)),
      { do: "drain", host: viaMaster, ...eviction, back, commands },
    ];
  });
}

/** Lists the rollback commands for the printed plan, as far as they are known in advance. */
function describeRollback(world: World, change: Change, node: string, back: DrainRollback | undefined): string[] {
  if (back === undefined)
    return [
      `#   ${node} stays cordoned and out of the pools, with its controllers stopped (openshift-masters:drain.blocked is leave)`,
    ];
  const { hosts, uncordon, knownLines } = back;
  const names = Object.keys(hosts);
  return [
    uncordon ? `#   ${uncordonCommand(nodeNameOf(node, change))}` : `#   ${node} stays cordoned, as it is now`,
    ...Object.entries(change.settings.loadBalancers).flatMap(([balancer, entry]) => {
      if (entry.kind === "command")
        return [`#   ${balancer}: not rolled back; use your own command to add ${names.join(", ")} back to the pool`];
      if (!isApiBalancer(balancer, world, change)) return [];
      return names.flatMap((name) => {
        if (wasUnlisted(name, change, poolsList, balancer))
          return `#   ${balancer}: ${name} stays out of the pools, as before`;
        const haproxyLines = restorableServerLines(world, change, balancer, knownLines[balancer] ?? {}, name);
        if (typeof haproxyLines === "string")
          return `#   ${balancer} is not rolled back; add ${name} back to its pools manually. Cause: ${haproxyLines}`;
        const facts = requireBalancerFacts(world, change, balancer);
        const systemctlAction = facts.canReload && !entry.restart ? "reload" : "restart";
        return [
          `#   ${balancer}: restore the server lines of ${name}: ${haproxyLines.join(", ")}`,
          `#   ${balancer}: ${configCheckCommand(facts)}; ${sh`systemctl ${systemctlAction} ${entry.service}`}`,
          `#   ${balancer}: verify that the restored server lines are UP`,
        ];
      });
    }),
    ...names.map((name) =>
      deviationsOf(name, change).controllersOff
        ? `#   ${name}: the controllers stay disabled, as before`
        : `#   ${name}: start the controllers (move ${controllersPod.manifest} back from disabled/)`,
    ),
  ];
}

/** Returns the leaving host's haproxy server lines that a rollback can restore, or the reason why there are none. */
function restorableServerLines(
  world: World,
  change: Change,
  balancer: string,
  knownLines: RecordedLines,
  name: string,
): string[] | string {
  const facts = world.balancers[balancer];
  if (!isReachable(facts)) return "the load balancer is unreachable";
  const identity = identityAtBalancer(facts, name, change);
  const withoutHost = () => dropHostServers(facts.config, identity, change.settings.acknowledge).config;
  const restored = orRefusal(() => restoreHostServers(withoutHost(), knownLines, identity).restored);
  // The reason becomes part of a one-line comment.
  if (restored instanceof Refusal) return restored.message.replace(/\n */g, " ");
  if (restored.length === 0) return "this program has no record of where the host's server lines belong";
  return restored.map(({ section, server }) => escapeControls(`${server} (${section})`));
}
