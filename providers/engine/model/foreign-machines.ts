/** The machine at a leaving host's address is touched only if it is still that host. */
import type { ClusterNode } from "../../cluster/api/facts.ts";
import { type IdentityFacts, hasHostName } from "../../cluster/host/facts.ts";
import { type MasterFacts, isEmptyMachine } from "../../cluster/master/facts.ts";
import { apiPod } from "../../cluster/paths.ts";
import { canonicalAddress } from "../../formats/addresses.ts";
import { ifReachable, isReachable } from "../../formats/facts.ts";
import { escapeControls } from "../../formats/text/quote.ts";
import { leavesAs, leavingHosts, leavingNodes, retiredNodeBindings, retiringHosts } from "./change-hosts.ts";
import { describeMachineChange } from "./identity.ts";
import { hasMember, matchingMembers, stayingEtcd } from "./members.ts";
import { isLeavingNode, leavingNodeNames } from "./nodes.ts";
import type { Change, RememberedHosts, World } from "./world.ts";

/** Marks a leaving host as unreachable if another machine has its address, or it serves something else by now. */
export function withoutForeignMachines(world: World, change: Change, known: RememberedHosts): World {
  const others = [...retiringHosts(change), ...leavingNodeNames(change)].flatMap(
    (name): [string, { unreachable: string }][] => {
      const facts = world.hosts[name];
      const why = isReachable(facts) ? whyForeign(name, facts, { world, change, known }) : undefined;
      return why === undefined ? [] : [[name, { unreachable: why }]];
    },
  );
  return others.length === 0 ? world : { ...world, hosts: { ...world.hosts, ...Object.fromEntries(others) } };
}

interface MachineQuestion {
  readonly world: World;
  readonly change: Change;
  readonly known: RememberedHosts;
}

function whyForeign(name: string, facts: MasterFacts, { world, change, known }: MachineQuestion): string | undefined {
  if (isLeavingNode(name, change)) return whyOtherNodeMachine(name, facts, world, change);
  const address = leavingHosts(change)[name]?.address ?? name;
  const other = describeMachineChange(facts.identity.machineId, known[name]?.machine);
  if (other !== undefined) return `at ${address} answers another machine: ${other}`;
  if (!leavesAs(name, change, "master")) {
    // a removed member is never healthy
    const isOthers =
      facts.etcd?.healthy === true && hasMember(name, world, change) === false && !isOurEtcd(facts, world, change);
    return isOthers ? `the machine at ${address} runs the etcd of another cluster` : undefined;
  }
  // clones of one image share their machine id
  if (isEmptyMachine(facts) && facts.listeners.length > 0)
    return `the machine at ${address} has no master's files, and runs other services on a master's ports`;
  return isSwitchedOff(facts) || isKnownToCluster(name, world, change)
    ? undefined
    : `the machine at ${address} runs services, and the cluster does not know it`;
}

const isOurEtcd = ({ etcd }: MasterFacts, world: World, change: Change): boolean =>
  etcd?.status?.clusterId === stayingEtcd(world, change)?.etcd.status?.clusterId;

/** As a retirement leaves it. */
const isSwitchedOff = ({ pods, listeners, nodeService }: MasterFacts): boolean =>
  !pods.includes(apiPod.manifest) && listeners.length === 0 && nodeService?.active !== true;

/** What cannot be told counts as yes: then nothing is done anyway. */
function isKnownToCluster(name: string, world: World, change: Change): boolean {
  if (isTraceUnknown(world, change)) return true;
  const { members, node, serves } = clusterTraceOf(name, world, change);
  return members.length > 0 || node !== undefined || serves;
}

/** The machine at a leaving node's address must be the one that was there, and that of its Node. */
function whyOtherNodeMachine(
  name: string,
  { identity }: MasterFacts,
  world: World,
  change: Change,
): string | undefined {
  const at = `at ${leavingNodes(change)[name]?.address ?? name} answers another machine`;
  const other = describeMachineChange(identity.machineId, retiredNodeBindings(change)[name]?.machine);
  if (other !== undefined) return `${at}: ${other}`;
  // clones of one image share their machine id
  const called = nodesCalledLike(identity, world);
  const isAnother = called.length > 0 && !called.some((node) => node.name === name);
  return isAnother && retiredNodeBindings(change)[name]?.node !== undefined
    ? `${at}: it calls itself ${escapeControls(identity.hostname)}`
    : undefined;
}

/** What the cluster has of a host that may leave. */
export interface ClusterTrace {
  /** Ids of the members of etcd that fit it. */
  readonly members: readonly string[];
  readonly node: ClusterNode | undefined;
  /** Its API is among the addresses of the kubernetes service. */
  readonly serves: boolean;
}

export function clusterTraceOf(name: string, world: World, change: Change): ClusterTrace {
  const { cluster } = world;
  const list = stayingEtcd(world, change)?.etcd.members ?? [];
  const address = canonicalAddress(leavingHosts(change)[name]?.address ?? name);
  return {
    members: matchingMembers(name, change, list).map(({ id }) => id),
    node: isReachable(cluster) ? cluster.nodes.find((node) => node.name === name) : undefined,
    serves:
      isReachable(cluster) && cluster.endpoints.addresses.some((endpoint) => canonicalAddress(endpoint) === address),
  };
}

/** The cluster or etcd could not be asked; other checks refuse that, or wait. */
export const isTraceUnknown = (world: World, change: Change): boolean =>
  !isReachable(world.cluster) || world.cluster.unknown.length > 0 || stayingEtcd(world, change) === undefined;

export const ownNodeName = ({ called, name }: ClusterNode): string => called ?? name;

/** The Nodes that have a name by which this host calls itself. */
export const nodesCalledLike = (identity: IdentityFacts, { cluster }: World): ClusterNode[] =>
  (ifReachable(cluster)?.nodes ?? []).filter((node) => hasHostName(identity, ownNodeName(node)));
