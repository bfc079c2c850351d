/** Matches declared nodes to Node objects. The matches are stored, to find a Node after its declaration is deleted. */
import type { ClusterNode } from "../../cluster/api/facts.ts";
import type { NodeBinding } from "../../engine/ledger/ledger.ts";
import { stayingHosts } from "../../engine/model/change-hosts.ts";
import { addressesOfNode, nodeFinder, realNodeName } from "../../engine/model/foreign-machines.ts";
import type { NodeBindings } from "../../engine/model/nodes.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { mapValues } from "../../formats/collections.ts";
import { isReachable } from "../../formats/facts.ts";
import { wellFormedMachine } from "../../formats/machines.ts";
import { isAddress, hostLoginSettings } from "../../formats/settings.ts";

export interface NodeIndex {
  readonly byName: ReadonlyMap<string, ClusterNode>;
  readonly nodesAtAddress: (address: string) => readonly ClusterNode[];
}

/** Indexes the Nodes by name and by address. Returns undefined if the cluster could not be queried. */
export function nodeIndexOf({ cluster }: Pick<World, "cluster">): NodeIndex | undefined {
  if (!isReachable(cluster) || cluster.unknown.length > 0) return undefined;
  return {
    byName: new Map(cluster.nodes.map((node) => [realNodeName(node), node])),
    nodesAtAddress: nodeFinder(cluster.nodes),
  };
}

export const storedNodeFields = (node: ClusterNode, index: NodeIndex): Omit<NodeBinding, "address" | "logIn"> => ({
  node: realNodeName(node),
  created: node.created ?? 0,
  others: addressesOfNode(node).filter((alias) => isAddress(alias) && index.nodesAtAddress(alias).length === 1),
  ...(wellFormedMachine(node.machine) && { machine: node.machine }),
});

/**
 * Matches each declared node to a Node by its name, or else by its short name or address, without contacting it. An
 * existing match is kept when the Node is gone, because another Node at that address is a different host.
 */
export function bindDeclaredNodes(world: World, change: Change, storedNodes: NodeBindings): NodeBindings {
  const index = nodeIndexOf(world);
  return mapValues(change.settings.nodes, ({ address }, name): NodeBinding => {
    const logIn = hostLoginSettings(change.settings, name);
    const declared = { address, ...(logIn && { logIn }) };
    if (index === undefined) return { ...storedNodes[name], ...declared };
    const matchingNodes = new Set(
      [
        index.byName.get(name.split(".")[0] ?? "") ?? [],
        index.nodesAtAddress(name),
        index.nodesAtAddress(address),
      ].flat(),
    );
    const free = [...matchingNodes].filter((node) => !Object.hasOwn(stayingHosts(change), node.name));
    const oldBinding: NodeBinding = storedNodes[name]?.address === address ? { ...storedNodes[name] } : { address };
    delete oldBinding.logIn;
    const fallbackNode =
      oldBinding.node === undefined ? (free.length === 1 ? free[0] : undefined) : index.byName.get(oldBinding.node);
    const node = index.byName.get(name) ?? fallbackNode;
    return node === undefined ? { ...oldBinding, ...declared } : { ...declared, ...storedNodeFields(node, index) };
  });
}
