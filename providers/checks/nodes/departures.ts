/**
 * Decides which nodes leave in this change.
 * - A node is retired only if `retireNodes` is set and an earlier `up` has seen it in the configuration.
 * - Renaming a node in the configuration, or moving it to another list there, does not retire it.
 * - A retirement applies to one specific Node. It is cancelled if another Node takes that name or address.
 */
import { uncordonCommand } from "../../cluster/commands.ts";
import type { DecisionInput } from "../../engine/ledger/decision.ts";
import {
  type NodeBinding,
  type Operation,
  type Operations,
  declaredHostsIn,
  fieldByHost,
  newOperation,
  operationsOn,
} from "../../engine/ledger/ledger.ts";
import { sharesRole } from "../../engine/model/change-hosts.ts";
import { declaredEntries } from "../../engine/model/declared-hosts.ts";
import { realNodeName } from "../../engine/model/foreign-machines.ts";
import { nodeNameOf } from "../../engine/model/identity.ts";
import { isInInventoryGroup } from "../../engine/model/inventory.ts";
import type { NodeBindings } from "../../engine/model/nodes.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { canonicalAddress } from "../../formats/addresses.ts";
import { filterKeys, groupBy, mapValues } from "../../formats/collections.ts";
import { type HostAddresses, ifReachable } from "../../formats/facts.ts";
import { describeMachineChange, isSameMachine } from "../../formats/machines.ts";
import { manualPathInProject, pulumiCli } from "../../formats/text/own-command.ts";
import { escapeControls, truncatedList } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { type NodeIndex, bindDeclaredNodes, nodeIndexOf, storedNodeFields } from "./known-nodes.ts";

export interface NodeDecision {
  readonly operations: Operations<"node">;
  /** For each declared or leaving node, the Node object that it was matched to. */
  readonly bindings: NodeBindings;
  /** The names of the leaving nodes whose Node objects still exist. */
  readonly presentNodes: readonly string[];
  /** The nodes in `presentNodes` that were deleted from the configuration since the last `up`. */
  readonly deletedNodes: HostAddresses;
  readonly refusals: readonly Refusal[];
  readonly notes: readonly string[];
  readonly manualSteps: readonly string[];
}

type NodeVerdict =
  | { readonly is: "out"; readonly node: NodeBinding; readonly isPresent: boolean }
  /** `superseded` means that another host has the address. The node's record is kept in case it is declared again. */
  | { readonly is: "forgotten" | "superseded"; readonly why: string; readonly advice: string }
  | { readonly is: "refused"; readonly why: Refusal };

const noActionAdvice = "If you intended that, no action is needed.";
const cleanUpAdvice = "Remove the old node from the load balancers and the inventory manually, if they still list it.";

export function decideNodes(input: DecisionInput): NodeDecision {
  const { ledger, world, change, newId } = input;
  const index = nodeIndexOf(world);
  const [before, earlier] = [fieldByHost(ledger, "node"), operationsOn(ledger, "node")];
  const declaredNodes = bindDeclaredNodes(world, change, before);
  const undeclaredNodes = filterKeys(before, (name) => !Object.hasOwn(declaredNodes, name));
  const candidates = filterKeys(undeclaredNodes, (name) => earlier[name]?.state !== "superseded");
  const hostsByAlias = indexByAlias(change, declaredNodes);
  const etcdHosts = declaredHostsIn(ledger, "etcd");
  const verdicts = mapValues(candidates, (node, name): NodeVerdict => {
    if (!change.settings.retireNodes)
      return {
        is: "forgotten",
        why: "`openshift-masters:retireNodes` is not set to true",
        advice: "To retire deleted nodes, set it to true before you apply this plan.",
      };
    // A node has not moved to `etcd.hosts` or `loadBalancers` if it was already listed there before.
    const wasDeclaredIn = (role: string): boolean =>
      role === "etcd.hosts" ? name in etcdHosts : role === "loadBalancers" && sharesRole(name, change, "balancer");
    const successor = [name, node.address, node.logIn?.sshAddress ?? name, node.node ?? name]
      .flatMap((word) => hostsByAlias.get(canonicalAddress(word)) ?? [])
      .find((host) => !(host.name === name && wasDeclaredIn(host.role)));
    if (successor === undefined) return decideNode(name, node, input, index);
    const listedText = `listed in \`openshift-masters:${successor.role}\``;
    const reason =
      successor.name === name
        ? `the host is now ${listedText}`
        : `its name or address now belongs to ${successor.name}, which is ${listedText}`;
    const is = index?.byName.has(node.node ?? name) === false ? "superseded" : "forgotten";
    return { is, why: reason, advice: noActionAdvice };
  });
  const operations = mapValues(undeclaredNodes, ({ address }, name): Operation<"node"> | undefined => {
    const verdict = verdicts[name];
    const retirement = earlier[name] ?? newOperation("node retirement", newId("node", name), address);
    if (verdict === undefined || verdict.is === "superseded") return { ...retirement, state: "superseded" };
    if (verdict.is !== "out") return undefined;
    if (retirement.state === "ended") return retirement;
    return { ...retirement, state: verdict.isPresent || !(name in earlier) ? "open" : "done" };
  });
  const presentNodes = Object.entries(verdicts).flatMap(([name, verdict]) =>
    verdict.is === "out" && verdict.isPresent && operations[name]?.state === "open" ? [name] : [],
  );
  const bindings = mapValues(operations, (_operation, name) => {
    const verdict = verdicts[name];
    return verdict?.is === "out" ? verdict.node : before[name];
  });
  const canceledRemovals = filterKeys(
    earlier,
    (name, { state }) => state !== "superseded" && verdicts[name]?.is !== "out",
  );
  return {
    operations,
    bindings: { ...bindings, ...declaredNodes },
    presentNodes,
    deletedNodes: mapValues(candidates, ({ address }, name) =>
      !(name in earlier) && presentNodes.includes(name) ? address : undefined,
    ),
    refusals: Object.values(verdicts).flatMap((verdict) => (verdict.is === "refused" ? [verdict.why] : [])),
    notes: [
      ...forgottenNodeNotes(
        filterKeys(verdicts, (name) => !(name in earlier) || index?.byName.has(before[name]?.node ?? name) === true),
      ),
      ...replacedNodeNotes(declaredNodes, index),
    ],
    manualSteps: Object.entries(before).flatMap(([name, node]) =>
      name in canceledRemovals ? manualUndoSteps(name, node, name in declaredNodes, earlier[name], index) : [],
    ),
  };
}

function forgottenNodeNotes(verdicts: Readonly<Record<string, NodeVerdict>>): string[] {
  const forgottenNodes = Object.entries(verdicts).flatMap(([name, verdict]) =>
    verdict.is === "forgotten" || verdict.is === "superseded" ? [{ name, ...verdict }] : [],
  );
  return [...groupBy(forgottenNodes, ({ why: reason }) => reason)].map(([reason, group]) => {
    const names = group.map(({ name }) => name);
    return `${truncatedList(names, 5)} ${names.length === 1 ? "was" : "were"} deleted from \`openshift-masters:nodes\`, but will not be retired, because ${reason}. ${group[0].advice}`;
  });
}

const replacedNodeNotes = (declaredNodes: NodeBindings, index: NodeIndex | undefined): string[] =>
  Object.entries(declaredNodes).flatMap(([name, { node, address }]) => {
    const [otherNode] = node === undefined || index?.byName.has(node) !== false ? [] : index.nodesAtAddress(address);
    if (otherNode === undefined) return [];
    return `The Node of ${name} no longer exists, and ${address} now belongs to the Node ${escapeControls(realNodeName(otherNode))}. In \`openshift-masters:nodes\`, rename ${name} to ${escapeControls(realNodeName(otherNode))}, or delete the entry of ${name}.`;
  });

function indexByAlias(change: Change, known: NodeBindings): Map<string, { name: string; role: string }[]> {
  const aliases = declaredEntries(change).flatMap(([role, name, { address = name, sshAddress = name }]) =>
    [name, address, sshAddress, known[name]?.node ?? nodeNameOf(name, change)].map((word) => ({ word, name, role })),
  );
  return groupBy(aliases, ({ word }) => canonicalAddress(word));
}

function decideNode(
  name: string,
  storedNode: NodeBinding,
  { ledger, world }: DecisionInput,
  index: NodeIndex | undefined,
): NodeVerdict {
  const wasDeclared = ledger.hosts[name]?.operations?.node === undefined;
  // Other checks refuse the change if the cluster cannot be queried.
  if (index === undefined) return { is: "out", node: storedNode, isPresent: wasDeclared };
  const node = index.byName.get(storedNode.node ?? name);
  const replacedVerdict = (reason: string): NodeVerdict => {
    const advice = `If you still want to retire a deleted node, put its entry back with the correct address and run \`${pulumiCli("up")}\`. Then delete the entry again.`;
    if (!wasDeclared) return { is: "forgotten", why: reason, advice };
    const explanation = {
      summary: `The node ${name} has changed since the last run.`,
      details: `You deleted the entry of ${name} (${storedNode.address}) to retire the node, but ${reason}. The retirement could therefore affect the wrong machine.`,
      fix: `Put the entry back into \`openshift-masters:nodes\` with the correct address, and run \`${pulumiCli("up")}\`. If you still want to retire the node, delete the entry again afterwards.`,
    };
    const remedies = [{ do: "declare", host: name, list: "nodes" }] as const;
    return { is: "refused", why: new Refusal("node-replaced", explanation, { about: name, remedies }) };
  };
  const otherNode = index.nodesAtAddress(storedNode.address).find((candidate) => candidate !== node);
  if (otherNode !== undefined) {
    const reason = `its address now belongs to the Node ${escapeControls(realNodeName(otherNode))}`;
    return node === undefined ? { is: "superseded", why: reason, advice: cleanUpAdvice } : replacedVerdict(reason);
  }
  if (node === undefined) {
    const machine = describeMachineChange(ifReachable(world.hosts[name])?.identity, storedNode.machine);
    const group = wasDeclared ? otherRoleInInventory(name, storedNode, world) : undefined;
    if (!wasDeclared || (machine ?? group) === undefined) return { is: "out", node: storedNode, isPresent: false };
    const reason =
      machine === undefined
        ? `its Node no longer exists, and the inventory now lists the host in [${group ?? ""}] instead of [nodes]`
        : `its Node no longer exists, and a different machine now has the address ${storedNode.address}`;
    return { is: "superseded", why: reason, advice: machine === undefined ? noActionAdvice : cleanUpAdvice };
  }
  if (node.master === true)
    return {
      is: "forgotten",
      why: "its Node is labelled as a master",
      advice: "A master belongs in `openshift-masters:masters`, and can only be retired from that list.",
    };
  if ((node.created ?? 0) === storedNode.created) return { is: "out", node: storedNode, isPresent: true };
  if (wasDeclared && isSameMachine(node.machine, storedNode.machine))
    return { is: "out", node: { ...storedNode, ...storedNodeFields(node, index) }, isPresent: true };
  return replacedVerdict("its Node object was recreated after the last run");
}

function otherRoleInInventory(name: string, { address }: NodeBinding, world: World): string | undefined {
  const isInGroup = (group: string) => isInInventoryGroup({ name, addresses: [address] }, group, world);
  return isInGroup("nodes") ? undefined : ["lb", "nfs"].find(isInGroup);
}

/** Lists what to undo manually. Declaring a node again cancels its retirement, but does not undo any step. */
function manualUndoSteps(
  name: string,
  storedNode: NodeBinding,
  isDeclared: boolean,
  removal?: Operation<"node">,
  index?: NodeIndex,
): string[] {
  const node = index?.byName.get(storedNode.node ?? name);
  if (index === undefined) return [];
  if (node === undefined)
    return isDeclared
      ? [
          `${name} was retired, and adding its entry again does not restore it. To add the node again, run openshift-ansible's node scale-up.`,
        ]
      : [];
  if ((node.created ?? 0) !== storedNode.created) return [];
  const undoSteps = [
    ...(node.ready ? [] : [`Start the node service on ${name}, and also flanneld if the node uses flannel.`]),
    ...(node.unschedulable && !removal?.deviations?.cordoned
      ? [`Run \`${uncordonCommand(realNodeName(node))}\`.`]
      : []),
    "If the node ran a router, restore the node's haproxy server lines and the router's replica count.",
  ];
  return [
    `The retirement of ${name} is cancelled, but you must undo its completed steps manually. ${undoSteps.join(" ")} See ${manualPathInProject("docs/retire.md#undo-a-node-retirement")}.`,
  ];
}
