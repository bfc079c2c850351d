/**
 * Decides which nodes leave in this change.
 * - A node is retired only if `retireNodes` is set and an earlier `up` has seen its line.
 * - Renaming a line, or moving it to another list, does not retire the node.
 * - A retirement applies to one specific Node. It is cancelled if another Node takes that name or address.
 */
import { uncordonCommand } from "../../cluster/commands.ts";
import type { DecisionInput } from "../../engine/ledger/decision.ts";
import {
  type NodeBinding,
  type Operation,
  type Operations,
  fieldOf,
  linesIn,
  operationsOn,
} from "../../engine/ledger/ledger.ts";
import { keepsBalancer } from "../../engine/model/change-hosts.ts";
import { declaredEntries } from "../../engine/model/declared-hosts.ts";
import { ownNodeName } from "../../engine/model/foreign-machines.ts";
import { describeMachineChange, nodeNameOf } from "../../engine/model/identity.ts";
import type { NodeBindings } from "../../engine/model/nodes.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { canonicalAddress } from "../../formats/addresses.ts";
import { filterKeys, groupBy, mapValues } from "../../formats/collections.ts";
import { type HostAddresses, ifReachable, isReachable } from "../../formats/facts.ts";
import { hostsInGroupOrder } from "../../formats/inventory/files.ts";
import { escapeControls, truncatedList } from "../../formats/text/quote.ts";
import { Refusal, undefinedIfRefused } from "../../formats/text/refusal.ts";
import { type NodeIndex, declaredNodesNow, nodeIdentity, nodeIndexOf } from "./known-nodes.ts";

export interface NodeDecision {
  readonly operations: Operations<"node">;
  /** The Node identity of each node that is declared or has an operation. */
  readonly bindings: NodeBindings;
  /** The leaving nodes whose Node objects still exist. */
  readonly present: readonly string[];
  /** The nodes in `present` whose lines were deleted since the last `up`. */
  readonly deleted: HostAddresses;
  readonly refusals: readonly Refusal[];
  readonly notes: readonly string[];
  readonly left: readonly string[];
}

type NodeVerdict =
  | { readonly is: "out"; readonly node: NodeBinding; readonly isPresent: boolean }
  /** `superseded` means that another host has the address. The binding is kept in case the line is added again. */
  | { readonly is: "forgotten" | "superseded"; readonly why: string }
  | { readonly is: "refused"; readonly why: Refusal };

export function decideNodes(situation: DecisionInput): NodeDecision {
  const { ledger, world, change, newId } = situation;
  const index = nodeIndexOf(world);
  const [before, earlier] = [fieldOf(ledger, "node"), operationsOn(ledger, "node")];
  const declared = declaredNodesNow(world, change, before);
  const undeclared = filterKeys(before, (name) => !Object.hasOwn(declared, name));
  const judged = filterKeys(undeclared, (name) => earlier[name]?.state !== "superseded");
  const takers = declaredWords(change, declared);
  const etcdHosts = linesIn(ledger, "etcd");
  const verdicts = mapValues(judged, (node, name): NodeVerdict => {
    if (!change.settings.retireNodes) return { is: "forgotten", why: "openshift-masters:retireNodes is not true" };
    // If the node was already an etcd host or a load balancer too, its line has not moved to that list.
    const hadLineIn = (role: string): boolean =>
      role === "etcd.hosts" ? name in etcdHosts : role === "loadBalancers" && keepsBalancer(name, change);
    const taker = [name, node.address, node.logIn?.sshAddress ?? name, node.node ?? name]
      .flatMap((word) => takers.get(canonicalAddress(word)) ?? [])
      .find((host) => !(host.name === name && hadLineIn(host.role)));
    if (taker === undefined) return judgeNode(name, node, situation, index);
    const who = taker.name === name ? "it" : `${taker.name}, which has its place,`;
    const why = `${who} is declared below openshift-masters:${taker.role}`;
    return { is: index?.byName.has(node.node ?? name) === false ? "superseded" : "forgotten", why };
  });
  const operations = mapValues(undeclared, ({ address }, name): Operation<"node"> | undefined => {
    const verdict = verdicts[name];
    const last = earlier[name] ?? {
      id: newId("node", name),
      address,
      roles: ["node"],
      state: "open",
      direction: "out",
    };
    if (verdict === undefined || verdict.is === "superseded") return { ...last, state: "superseded" };
    if (verdict.is !== "out") return undefined;
    if (last.state === "ended") return last;
    return { ...last, state: verdict.isPresent || !(name in earlier) ? "open" : "done" };
  });
  const present = Object.entries(verdicts).flatMap(([name, verdict]) =>
    verdict.is === "out" && verdict.isPresent && operations[name]?.state === "open" ? [name] : [],
  );
  const bindings = mapValues(operations, (_operation, name) => {
    const verdict = verdicts[name];
    return verdict?.is === "out" ? verdict.node : before[name];
  });
  const abandoned = filterKeys(earlier, (name, { state }) => state !== "superseded" && verdicts[name]?.is !== "out");
  return {
    operations,
    bindings: { ...bindings, ...declared },
    present,
    deleted: mapValues(judged, ({ address }, name) =>
      !(name in earlier) && present.includes(name) ? address : undefined,
    ),
    refusals: Object.values(verdicts).flatMap((verdict) => (verdict.is === "refused" ? [verdict.why] : [])),
    notes: [
      ...forgottenNotes(
        filterKeys(verdicts, (name) => !(name in earlier) || index?.byName.has(before[name]?.node ?? name) === true),
      ),
      ...staleLineNotes(declared, index),
    ],
    left: Object.entries(before).flatMap(([name, node]) =>
      name in abandoned ? leftOfRetirement(name, node, name in declared, index) : [],
    ),
  };
}

function forgottenNotes(verdicts: Readonly<Record<string, NodeVerdict>>): string[] {
  const forgotten = Object.entries(verdicts).flatMap(([name, verdict]) =>
    verdict.is === "forgotten" || verdict.is === "superseded" ? [{ name, why: verdict.why }] : [],
  );
  return [...groupBy(forgotten, ({ why }) => why)].map(([why, some]) => {
    const names = some.map(({ name }) => name);
    return `not retired, only forgotten: ${truncatedList(names, 5)}, since ${why}`;
  });
}

/** Reports declared nodes whose Node is gone and whose address now belongs to another Node. */
const staleLineNotes = (declared: NodeBindings, index: NodeIndex | undefined): string[] =>
  Object.entries(declared).flatMap(([name, { node, address }]) => {
    const [tenant] = node === undefined || index?.byName.has(node) !== false ? [] : index.at(address);
    if (tenant === undefined) return [];
    return `the Node of ${name} is gone, and ${address} belongs to the Node ${escapeControls(ownNodeName(tenant))} now: rename the line to that, or delete it`;
  });

/** Indexes the declared hosts by all their names and addresses, including their Node names. */
function declaredWords(change: Change, known: NodeBindings): Map<string, { name: string; role: string }[]> {
  const words = declaredEntries(change).flatMap(([role, name, { address = name, sshAddress = name }]) =>
    [name, address, sshAddress, known[name]?.node ?? nodeNameOf(name, change)].map((word) => ({ word, name, role })),
  );
  return groupBy(words, ({ word }) => canonicalAddress(word));
}

function judgeNode(
  name: string,
  was: NodeBinding,
  { ledger, world }: DecisionInput,
  index: NodeIndex | undefined,
): NodeVerdict {
  const isNow = ledger.hosts[name]?.operations?.node === undefined;
  // Other checks refuse the change if the cluster cannot be queried.
  if (index === undefined) return { is: "out", node: was, isPresent: isNow };
  const node = index.byName.get(was.node ?? name);
  const other = (why: string): NodeVerdict => {
    if (!isNow) return { is: "forgotten", why };
    const text = `${name} (${was.address}) is not the node of the last \`pulumi up\`: ${why}. Put its line back, with the right address, and run \`pulumi up\`; if it is to go, delete the line again then`;
    return { is: "refused", why: new Refusal("node-replaced", text, { about: name }) };
  };
  const tenant = index.at(was.address).find((candidate) => candidate !== node);
  if (tenant !== undefined) {
    const why = `its address is that of the Node ${escapeControls(ownNodeName(tenant))}`;
    return node === undefined ? { is: "superseded", why } : other(why);
  }
  if (node === undefined) {
    const machine = describeMachineChange(ifReachable(world.hosts[name])?.identity.machineId ?? "", was.machine);
    const group = isNow ? otherRoleInInventory(name, was, world) : undefined;
    if (!isNow || (machine ?? group) === undefined) return { is: "out", node: was, isPresent: false };
    const why =
      machine === undefined
        ? `its Node is gone, and the inventory lists it in [${group ?? ""}] instead of [nodes]`
        : `its Node is gone and ${was.address} is another machine now; remove it from pools and inventory manually`;
    return { is: "superseded", why };
  }
  if (node.master === true) return { is: "forgotten", why: "its Node is labelled as a master" };
  if ((node.created ?? 0) === was.created) return { is: "out", node: was, isPresent: true };
  const isSameMachine = isNow && was.machine !== undefined && node.machine === was.machine;
  if (isSameMachine) return { is: "out", node: { ...was, ...nodeIdentity(node, index) }, isPresent: true };
  return other("its Node was registered anew since");
}

/** Returns the inventory group ([lb] or [nfs]) that the host is in, if it is no longer in [nodes]. */
function otherRoleInInventory(name: string, { address }: NodeBinding, { inventory }: World): string | undefined {
  const isIn = (group: string): boolean =>
    isReachable(inventory) &&
    undefinedIfRefused(() => hostsInGroupOrder(inventory.texts.read(), group, [{ name, addresses: [address] }]))
      ?.length === 1;
  return isIn("nodes") ? undefined : ["lb", "nfs"].find(isIn);
}

/** Lists what to undo manually. Adding a node's line back cancels its retirement, but does not undo any step. */
function leftOfRetirement(name: string, was: NodeBinding, isDeclared: boolean, index?: NodeIndex): string[] {
  const node = index?.byName.get(was.node ?? name);
  if (index === undefined) return [];
  if (node === undefined)
    return isDeclared
      ? [`${name} was retired, and its line does not bring it back: openshift-ansible's scale-up of nodes does`]
      : [];
  if ((node.created ?? 0) !== was.created) return [];
  const undo = [
    ...(node.ready ? [] : ["start its node service, and flanneld if it had one"]),
    ...(node.unschedulable ? [`\`${uncordonCommand(ownNodeName(node))}\``] : []),
    "if it ran a router, put back its server lines and the replicas",
  ];
  return [`${name} stays, half retired: ${undo.join("; ")} (docs/nodes.md)`];
}
