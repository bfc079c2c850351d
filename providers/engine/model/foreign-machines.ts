/** Detects that a different machine has a leaving host's address, and finds what the cluster still has of a host. */
import type { ClusterNode } from "../../cluster/api/facts.ts";
import { type IdentityFacts, hasHostName } from "../../cluster/host/facts.ts";
import { type MasterFacts, isFreshInstall } from "../../cluster/master/facts.ts";
import { apiPod } from "../../cluster/paths.ts";
import { addressMatcher, canonicalAddress, isAddressOf, isIpLiteral } from "../../formats/addresses.ts";
import { groupBy } from "../../formats/collections.ts";
import { isReachable } from "../../formats/facts.ts";
import { describeMachineChange } from "../../formats/machines.ts";
import { pulumiCli } from "../../formats/text/own-command.ts";
import { escapeControls } from "../../formats/text/quote.ts";
import { withReusedAddresses } from "./change-edits.ts";
import {
  addressInChange,
  leavesAs,
  leavingHosts,
  leavingNodes,
  retiredNodeBindings,
  retiringHosts,
} from "./change-hosts.ts";
import { identityOf } from "./identity.ts";
import { hasMember, matchingMembers, stayingEtcd } from "./members.ts";
import { isLeavingNode, leavingNodeNames } from "./nodes.ts";
import { type Change, type KnownIdentities, type World, observedNode, observedNodes } from "./world.ts";

/** Marks a leaving host as unreachable if another machine has its address, or if the host has been repurposed. */
export function withoutForeignMachines(world: World, change: Change, knownIds: KnownIdentities): World {
  const foreignHosts = [...retiringHosts(change), ...leavingNodeNames(change)].flatMap((name) => {
    const unreachable = whyForeignMachine(name, world, change, knownIds);
    return unreachable === undefined ? [] : [[name, { unreachable, isOtherMachine: true }] as const];
  });
  return foreignHosts.length === 0
    ? world
    : { ...world, hosts: { ...world.hosts, ...Object.fromEntries(foreignHosts) } };
}

/** Adds the leaving hosts' addresses that other machines have. @param world the result of `withoutForeignMachines` */
export function withObservedReuse(world: World, change: Change): Change {
  const names = [...retiringHosts(change), ...leavingNodeNames(change)];
  if (names.length === 0) return change;
  const readyNodesAt = nodeFinder(observedNodes(world).filter(({ ready }) => ready));
  const entries = names.flatMap((name) => {
    const facts = world.hosts[name];
    const { addresses, reused } = identityOf(name, change);
    const found = addresses.filter(isIpLiteral).filter((address) => {
      const nodes = readyNodesAt(address);
      const isOnOtherNode = nodes.some((node) => node.name !== name);
      if (isReachable(facts))
        return isOnOtherNode && address !== addresses[0] && !facts.identity.addresses?.includes(address);
      // While the host's own Node is Ready at the address, only the SSH connection goes astray.
      return nodes.length > 0 ? isOnOtherNode : (facts?.isOtherMachine ?? reused?.addresses.includes(address));
    });
    return found.length === 0 ? [] : [[name, found] as const];
  });
  return withReusedAddresses(change, Object.fromEntries(entries));
}

function whyForeignMachine(name: string, world: World, change: Change, knownIds: KnownIdentities): string | undefined {
  const facts = world.hosts[name];
  const isNode = isLeavingNode(name, change);
  const address = (isNode ? leavingNodes(change) : leavingHosts(change))[name]?.address ?? name;
  const machine = isReachable(facts) ? facts.identity : facts?.answered?.machine;
  const mismatch =
    describeMachineChange(machine, (isNode ? retiredNodeBindings(change) : knownIds)[name]?.machine) ??
    (isNode && isReachable(facts) ? describeOtherNode(name, facts, world, change) : undefined);
  if (mismatch !== undefined)
    return `${name} no longer responds at ${address}. A different machine now responds there: ${mismatch}.`;
  if (isNode || !isReachable(facts)) return undefined;
  if (!leavesAs(name, change, "master")) {
    // A removed etcd member is never healthy, so a healthy etcd on this host may belong to another cluster.
    const isOtherCluster =
      facts.etcd?.healthy === true && hasMember(name, world, change) === false && !isOurEtcd(facts, world, change);
    return isOtherCluster
      ? `The machine at the address of ${name} (${address}) now runs etcd for a different cluster. Do not stop the other cluster's etcd.`
      : undefined;
  }
  // The machine may have been given another use, or be a clone that the stored identity does not tell apart.
  if (isFreshInstall(facts) && facts.listeners.length > 0)
    return `The machine at ${address} responds, but it is no longer the master ${name}. It has no master configuration, and other services use the control plane ports. The original master may be permanently gone.`;
  return areServicesStopped(facts) || isKnownToCluster(name, world, change)
    ? undefined
    : `A machine that is not part of this cluster now responds at ${address}, the address of ${name}. That machine runs its own OpenShift or etcd services.`;
}

const isOurEtcd = ({ etcd }: MasterFacts, world: World, change: Change): boolean =>
  etcd?.status?.clusterId === stayingEtcd(world, change)?.etcd.status?.clusterId;

const areServicesStopped = ({ pods, listeners, nodeService }: MasterFacts): boolean =>
  !pods.includes(apiPod.manifest) && listeners.length === 0 && nodeService?.active !== true;

/** True if the host has an etcd member, a Node or an API endpoint. If unknown, true is safe, because no step runs. */
function isKnownToCluster(name: string, world: World, change: Change): boolean {
  if (isTraceUnknown(world, change)) return true;
  const { members, node, isApiEndpoint } = clusterTraceOf(name, world, change);
  return members.length > 0 || node !== undefined || isApiEndpoint;
}

/** A node's stored identity comes from its kubelet and has no host name, so the names of the Nodes stand in for it. */
function describeOtherNode(name: string, { identity }: MasterFacts, world: World, change: Change): string | undefined {
  const matchingNodes = nodesMatchingHostName(identity, world);
  const isAnotherNode = matchingNodes.length > 0 && !matchingNodes.some((node) => node.name === name);
  return isAnotherNode && retiredNodeBindings(change)[name]?.node !== undefined
    ? `its host name is ${escapeControls(identity.hostname)}`
    : undefined;
}

/** The etcd members, Node and API endpoint that the cluster still has for a host that may be retired. */
export interface ClusterTrace {
  /** The ids of the etcd members that match the host. */
  readonly members: readonly string[];
  readonly node: ClusterNode | undefined;
  readonly isApiEndpoint: boolean;
}

export function clusterTraceOf(name: string, world: World, change: Change): ClusterTrace {
  const { cluster } = world;
  const etcdMembers = stayingEtcd(world, change)?.etcd.members ?? [];
  const node = observedNode(name, world);
  // A master that was given a new address serves at that of its Node.
  const nodeAddresses = node?.ready === true ? addressesOfNode(node) : [];
  const isOwnAddress = addressMatcher({
    name,
    addresses: [leavingHosts(change)[name]?.address ?? name, ...nodeAddresses],
  });
  return {
    members: matchingMembers(name, change, etcdMembers).map(({ id }) => id),
    node,
    isApiEndpoint: isReachable(cluster) && cluster.endpoints.addresses.some(isOwnAddress),
  };
}

/** True if the cluster or etcd could not be queried. Other checks then refuse the change, or wait. */
export const isTraceUnknown = (world: World, change: Change): boolean =>
  !isReachable(world.cluster) || world.cluster.unknown.length > 0 || stayingEtcd(world, change) === undefined;

export const realNodeName = ({ called, name }: ClusterNode): string => called ?? name;

export const addressesOfNode = ({ address = "", addresses = [] }: ClusterNode): string[] =>
  [...new Set([address, ...addresses])].filter((alias) => alias !== "");

/** Returns a function that finds the Nodes that have an address. */
export function nodeFinder(nodes: readonly ClusterNode[]): (address: string) => ClusterNode[] {
  const entries = nodes.flatMap((node) => addressesOfNode(node).map((alias) => ({ node, alias })));
  const byAddress = groupBy(entries, ({ alias }) => canonicalAddress(alias));
  return (address) => [...new Set(byAddress.get(canonicalAddress(address))?.map(({ node }) => node))];
}

export const nodesMatchingHostName = (identity: IdentityFacts, world: World): ClusterNode[] =>
  observedNodes(world).filter((node) => hasHostName(identity, realNodeName(node)));

/** If a leaving host's Node is Ready at another address, says how to retire the host there. */
export function movedHostAdvice(name: string, world: World, change: Change): string[] {
  const { ready = false, address = "", addresses = [] } = observedNode(name, world) ?? {};
  const stored = addressInChange(name, change) ?? name;
  if (!ready || ![address, stored].every(isIpLiteral) || isAddressOf({ name: address, addresses }, stored)) return [];
  return [
    `The Node of ${name} is Ready at ${address}, not at ${stored}. If the host has a new address, put its entry back with \`address: ${address}\`. Then run \`${pulumiCli("up")}\`, and delete the entry again.`,
  ];
}
