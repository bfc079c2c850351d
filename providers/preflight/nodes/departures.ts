/**
 * Which nodes leave by this change.
 * - only with `retireNodes`, and only one whose line an earlier `up` has seen
 * - a line that is renamed, or moves to another list, retires nothing
 * - a retirement is for one Node: another of the same name, or at the same address, ends it
 */
import { declaredEntries } from "../../change/declared-hosts.ts";
import type { Judgement } from "../../change/judgement.ts";
import type { NodeInputs, RememberedNode, RememberedNodes } from "../../change/nodes.ts";
import type { Change, World } from "../../change/world.ts";
import { filterKeys, groupBy, mapValues } from "../../collections.ts";
import { canonicalAddress } from "../../openshift/host/addresses.ts";
import type { HostAddresses } from "../../openshift/host/facts.ts";
import { nodeNameOf } from "../../openshift/host/identity.ts";
import { escapeControls, firstOfList, sh } from "../../text/quote.ts";
import { Refusal } from "../../text/refusal.ts";
import { declaredNodesNow, nodeIdentity, type NodeIndex, nodeIndexOf, ownNodeName } from "./known-nodes.ts";

export interface NodeDepartures {
  /** The declared nodes. */
  readonly known: RememberedNodes;
  /** All that leave now or left earlier, unless another host has taken their place. */
  readonly out: RememberedNodes;
  /** Those of them that still have their Nodes. */
  readonly present: readonly string[];
  /** No earlier `up` has kept who the nodes are. */
  readonly isFirst: boolean;
  readonly refusals: readonly Refusal[];
  readonly told: Pick<Judgement, "notes" | "left">;
}

/** What the state has of the last `up`. */
export interface NodesBefore extends Pick<NodeInputs, "knownNodes" | "nodesOut"> {
  readonly etcdHosts: HostAddresses;
}

type NodeVerdict =
  | { readonly is: "out"; readonly node: RememberedNode; readonly isPresent: boolean }
  | { readonly is: "forgotten"; readonly why: string }
  | { readonly is: "refused"; readonly why: Refusal };

export function judgeNodeDepartures(world: World, change: Change, before: NodesBefore): NodeDepartures {
  const { settings } = change;
  const index = nodeIndexOf(world);
  const known = declaredNodesNow(world, change, before.knownNodes);
  const candidates = filterKeys({ ...before.nodesOut, ...before.knownNodes }, (name) => !Object.hasOwn(known, name));
  const takers = declaredWords(change, known);
  const verdicts = mapValues(candidates, (node, name): NodeVerdict => {
    if (!settings.retireNodes) return { is: "forgotten", why: "openshift-masters:retireNodes is not true" };
    const isNow = name in before.knownNodes;
    // a host of etcd that was a node besides has not moved
    const keepsMember = name in before.etcdHosts;
    const taker = [name, node.address, node.logIn?.sshAddress ?? name, node.node ?? name]
      .flatMap((word) => takers.get(canonicalAddress(word)) ?? [])
      .find((host) => !(keepsMember && host.name === name && host.role === "etcd.hosts"));
    if (taker === undefined) return judgeNode(name, node, isNow, index);
    const who = taker.name === name ? "it" : `${taker.name}, which has its place,`;
    return { is: "forgotten", why: `${who} is declared below openshift-masters:${taker.role}` };
  });
  const all = Object.entries(verdicts);
  const isThere = (name: string): boolean => index?.byName.has(candidates[name]?.node ?? name) === true;
  const forgotten = all.flatMap(([name, verdict]) =>
    verdict.is === "forgotten" && (name in before.knownNodes || isThere(name)) ? [{ name, why: verdict.why }] : [],
  );
  return {
    known,
    out: mapValues(verdicts, (verdict) => (verdict.is === "out" ? verdict.node : undefined)),
    present: all.flatMap(([name, verdict]) => (verdict.is === "out" && verdict.isPresent ? [name] : [])),
    isFirst: Object.keys({ ...before.knownNodes, ...before.nodesOut }).length === 0,
    refusals: all.flatMap(([, verdict]) => (verdict.is === "refused" ? [verdict.why] : [])),
    told: {
      notes: [...groupBy(forgotten, ({ why }) => why)].map(
        ([why, some]) =>
          `not retired, only forgotten: ${firstOfList(
            some.map(({ name }) => name),
            5,
          )}, since ${why}`,
      ),
      left: Object.entries(before.nodesOut).flatMap(([name, node]) =>
        verdicts[name]?.is === "out" ? [] : leftOfRetirement(name, node, name in known, index),
      ),
    },
  };
}

/** Every name and address of a declared host, and of a declared node's Node. */
function declaredWords(change: Change, known: RememberedNodes): Map<string, { name: string; role: string }[]> {
  const words = declaredEntries(change).flatMap(([role, name, { address = name, sshAddress = name }]) =>
    [name, address, sshAddress, known[name]?.node ?? nodeNameOf(name, change)].map((word) => ({ word, name, role })),
  );
  return groupBy(words, ({ word }) => canonicalAddress(word));
}

/** @param isNow its line was there at the last `up` */
function judgeNode(name: string, was: RememberedNode, isNow: boolean, index: NodeIndex | undefined): NodeVerdict {
  // other checks refuse a cluster that cannot be asked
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
    return node === undefined ? { is: "forgotten", why } : other(why);
  }
  if (node === undefined) return { is: "out", node: was, isPresent: false };
  if (node.master === true) return { is: "forgotten", why: "its Node is labelled as a master" };
  if ((node.created ?? 0) === was.created) return { is: "out", node: was, isPresent: true };
  const isSameMachine = isNow && was.machine !== undefined && node.machine === was.machine;
  if (isSameMachine) return { is: "out", node: { ...was, ...nodeIdentity(node, index) }, isPresent: true };
  return other("its Node was registered anew since");
}

/** A line that comes back ends a retirement, and undoes nothing of it. */
function leftOfRetirement(name: string, was: RememberedNode, isDeclared: boolean, index?: NodeIndex): string[] {
  const node = index?.byName.get(was.node ?? name);
  if (index === undefined) return [];
  if (node === undefined)
    return isDeclared
      ? [`${name} was retired, and its line does not bring it back: openshift-ansible's scale-up of nodes does`]
      : [];
  if ((node.created ?? 0) !== was.created) return [];
  const undo = [
    ...(node.ready ? [] : ["start its node service, and flanneld if it had one"]),
    ...(node.unschedulable ? [`\`${sh`oc adm uncordon ${ownNodeName(node)}`}\``] : []),
    "if it ran a router, put back its server lines and the replicas",
  ];
  return [`${name} stays, half retired: ${undo.join("; ")} (docs/nodes.md)`];
}

/** Some commands name them all, and a command line has 128 KiB. */
const mostLeavingNodes = 100;

/** What must be done in two changes. @param others the hosts that join etcd, come back, or leave etcd */
export function refuseNodesInCompany(
  { present }: Pick<NodeDepartures, "present">,
  others: { readonly coming: readonly string[]; readonly members: readonly string[] },
): Refusal[] {
  const twice = others.members.filter((name) => present.includes(name));
  const texts = [
    ...twice.map((name) => `${name} leaves as a node and as a host of etcd`),
    ...(present.length > 0 && others.coming.length > 0
      ? [`${others.coming.join(", ")} comes back or joins etcd, and ${firstOfList(present, 3)} leaves`]
      : []),
  ];
  const many = `${present.length} nodes would leave, and one change takes ${mostLeavingNodes} at most: put the lines of the others back for a later one`;
  return [
    ...texts.map(
      (text) => new Refusal("node-not-alone", `${text} in one change: do one, \`pulumi up\`, then the other`),
    ),
    ...(present.length > mostLeavingNodes ? [new Refusal("nodes-too-many", many)] : []),
  ];
}
