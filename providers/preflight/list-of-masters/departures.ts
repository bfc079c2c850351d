/**
 * Who leaves by this change, and who has left for good. Machines, names and addresses are used again, so neither a
 * missing line nor a begun retirement proves that the host at the old address is still that master.
 * - a declared host's name or address is never removed on behalf of a leaving one
 * - a master is known by its etcd member, its Node and its machine id, as the last `up` saw them
 * - a host that the cluster no longer knows is only taken out of files, and only where they name it as a master
 */
import { type Successor, successorOf } from "../../change/declared-hosts.ts";
import type { MemberChanges } from "../../change/member-inputs.ts";
import { usesFlannel } from "../../change/planner.ts";
import type { Returns } from "../../change/returns.ts";
import type { Change, Foothold, RememberedHost, World } from "../../change/world.ts";
import { filterKeys } from "../../collections.ts";
import type { ClusterNode } from "../../openshift/cluster/facts.ts";
import { canonicalAddress } from "../../openshift/host/addresses.ts";
import { type HostAddresses, type Unreachable, ifReachable, isReachable } from "../../openshift/host/facts.ts";
import { identityOf } from "../../openshift/host/identity.ts";
import { addressesOf, asMasters, withRole } from "../../openshift/host/roles.ts";
import { namesInInventory } from "../../openshift/inventory/files.ts";
import type { MasterFacts } from "../../openshift/master/facts.ts";
import { escapeControls } from "../../text/quote.ts";
import { Refusal, unlessRefused } from "../../text/refusal.ts";
import {
  type ClusterTrace,
  type IdentityKind,
  type LastUp,
  clusterTraceOf,
  differingMachine,
  isTraceUnknown,
} from "../host-identities.ts";
import type { NodeDepartures } from "../nodes/departures.ts";
import { replacementRemedy } from "../reaching-the-hosts/changed-hosts.ts";
import { undeclaredSightings } from "./undeclared/sightings.ts";

export interface Departures {
  readonly leaves: HostAddresses;
  /** The leaving hosts that the cluster no longer knows, with the places that still name them as masters. */
  readonly named: Readonly<Record<string, readonly Foothold[]>>;
  /** Hosts that are touched no more: name → why, for people. */
  readonly over: Readonly<Record<string, string>>;
  readonly refusals: readonly Refusal[];
  /** Unreachable nodes, or hosts whose members are down, may still name hosts that have left. */
  readonly isOpen: boolean;
  /** The retired hosts that these may still name. */
  readonly open?: HostAddresses;
  /** Members of etcd that leave on their own, or join. */
  readonly members?: MemberChanges;
  /** Retired masters that come back. */
  readonly returns?: Returns;
  readonly nodes?: NodeDepartures;
}

export const noDepartures: Departures = { leaves: {}, named: {}, over: {}, refusals: [], isOpen: false };

type DepartureVerdict =
  | { readonly is: "leaving" }
  | { readonly is: "named"; readonly at: readonly Foothold[] }
  | { readonly is: "over"; readonly why: string }
  | { readonly is: "refused"; readonly why: Refusal };

/** @param change has all candidates as leaving: deleted lines, and retirements that may be unfinished */
export function judgeDepartures(world: World, change: Change, memory: LastUp): Departures {
  const { before = {} } = memory;
  const verdicts = Object.keys(change.leaves).map(
    (name) => [name, judgeDeparture(name, world, change, memory)] as const,
  );
  const of = <Is extends DepartureVerdict["is"]>(is: Is) =>
    verdicts.flatMap(([name, verdict]) =>
      verdict.is === is ? [[name, verdict as Extract<DepartureVerdict, { is: Is }>] as const] : [],
    );
  const leaves = [...of("leaving"), ...of("named")].map(([name]) => name);
  const refusals = of("refused").map(([, { why }]) => why);
  return {
    leaves: filterKeys(addressesOf(change.leaves), (name) => leaves.includes(name)),
    named: Object.fromEntries(of("named").map(([name, { at }]) => [name, at])),
    over: Object.fromEntries(of("over").map(([name, { why }]) => [name, why])),
    refusals: refusals.length > 0 ? refusals : refuseOldState(verdicts, world, change, before),
    isOpen: isFlannelUnfinished(world) || change.down !== undefined,
  };
}

/** Flannel's files on nodes are mended when these answer again. */
const isFlannelUnfinished = (world: World): boolean =>
  Object.values(world.nodes).some((facts) => !isReachable(facts)) && usesFlannel(world);

/**
 * If a master of the state has left without this state's doing, the state is outdated. Another missing line may then
 * just be forgotten, so no working master is retired for it.
 */
function refuseOldState(
  verdicts: readonly (readonly [string, DepartureVerdict])[],
  world: World,
  change: Change,
  before: HostAddresses,
): Refusal[] {
  const gone = verdicts.flatMap(([name, { is }]) => (name in before && is !== "leaving" ? [name] : []));
  const hasApi = (name: string) => ifReachable(world.hosts[name])?.pods.includes("apiserver.yaml") === true;
  const whole = verdicts.flatMap(([name, { is }]) =>
    name in before && is === "leaving" && hasApi(name) ? [name] : [],
  );
  if (gone.length === 0 || whole.length === 0) return [];
  const lines = whole.map((name) => `\`${name}: { address: ${change.leaves[name]?.address ?? ""} }\``).join(", ");
  return [
    new Refusal(
      "state-old",
      `this state is older than the cluster: ${gone.join(", ")}, which it lists, left without it. So it cannot tell whether ${whole.join(", ")} ${whole.length === 1 ? "is" : "are"} to go, or ` +
        `forgotten in the configuration: put ${lines} back below openshift-masters:masters, run \`pulumi up\`, and delete that line then if the host is to go`,
    ),
  ];
}

function judgeDeparture(name: string, world: World, change: Change, memory: LastUp): DepartureVerdict {
  const address = change.leaves[name]?.address ?? name;
  const known = memory.known[name] ?? {};
  const isNow = name in (memory.before ?? {});
  const trace = clusterTraceOf(name, world, change);
  // a retirement ends the API before the member and the Node go: one that serves without them was switched on again
  const works =
    trace.members.length > 0 || (trace.serves && isNow) || (trace.node !== undefined && trace.node.master !== false);
  const other =
    differenceFromLastUp(trace, known, world.hosts[name]) ?? (isNow ? undefined : memberAddedSince(trace, known));
  const taker = successorOf(name, change) ?? declaredOnMachine(world, change, known.machine);
  if (taker !== undefined) {
    // the list of masters itself is wrong, and refused as such
    if (taker.role === "masters" && isNow && taker.name in (memory.before ?? {})) return { is: "leaving" };
    const now = taker.name === name ? "it" : `${taker.by} now belongs to ${taker.name}, which`;
    const why = `${name} has left, and ${now} is declared below openshift-masters:${taker.role}: nothing of that is touched`;
    // a changed identity shows that a new master has taken the old place
    if (other !== undefined || !works || (taker.role === "masters" && !isNow)) return { is: "over", why };
    return {
      is: "refused",
      why: taker.role === "masters" ? refuseRenamed(name, address, taker) : refuseMoved(name, taker),
    };
  }
  if (isTraceUnknown(world, change)) return { is: "leaving" };
  if (other !== undefined && works) {
    const why = `${name} (${address}) ${isNow ? "was a master of the last `pulumi up`" : "has left"}, and what works there now is another: ${other.text}`;
    if (!isNow) return { is: "over", why };
    const remedy = replacementRemedy(name, change, other.risks);
    return { is: "refused", why: new Refusal("master-replaced", `${why}. ${remedy}`, { about: name }) };
  }
  if (works) return { is: "leaving" };
  const tenant = otherNodeThere(trace, world, address);
  if (tenant !== undefined) {
    const left = isInMemberLists(name, world, change)
      ? "; files of hosts that stay still have it among the members of etcd: take it out there"
      : "";
    const why = `${name} (${address}) has left, and its place now belongs to the Node ${escapeControls(tenant.name)}, which is no master: that is not touched${left}`;
    return { is: "over", why };
  }
  const at = footholdsOf(name, world, change);
  // once it has left for good, a mention of its name may mean a successor
  return isNow || at.length > 0 || isInMemberLists(name, world, change) ? { is: "named", at } : { is: "over", why: "" };
}

/** Files of hosts that stay have it among the members of etcd. */
const isInMemberLists = (name: string, world: World, change: Change): boolean => {
  const leaves = asMasters({ [name]: change.leaves[name]?.address ?? name });
  return change.removals.some(
    ({ foothold, plan }) =>
      foothold === undefined &&
      unlessRefused(() =>
        plan(world, { ...change, leaves, joins: [] }).some(({ takesOut = [] }) => takesOut.length > 0),
      ) !== false,
  );
};

/** What is not as it was at the last `up`. */
interface HostDifference {
  /** The risks that accept this for a staying host; empty if none is needed. */
  readonly risks: readonly IdentityKind[];
  readonly text: string;
}

/**
 * What shows that this is not the host of the last `up`. Member ids are never reused: while its member is there, the
 * Node is its own too, unless another machine's kubelet has taken that over. A machine that merely answers at its
 * address is then not part of the cluster, and is left alone (`foreign-machines.ts`).
 */
function differenceFromLastUp(
  { members, node }: ClusterTrace,
  { machine, member, node: created }: RememberedHost,
  host: MasterFacts | Unreachable | undefined,
): HostDifference | undefined {
  const isOwnMember = member !== undefined && members.includes(member);
  const answering = isReachable(host) && !isOwnMember ? host.identity.machineId : "";
  const other = differingMachine(node?.machine ?? answering, machine);
  const ids = [
    ...(other === undefined ? [] : [{ risk: "machine" as const, text: other }]),
    ...(member !== undefined && members.length > 0 && !isOwnMember
      ? [{ risk: "member" as const, text: `its etcd member is ${members.join(", ")}, and was ${member}` }]
      : []),
  ];
  if (ids.length > 0) return { risks: ids.map(({ risk }) => risk), text: ids.map(({ text }) => text).join("; ") };
  if (isOwnMember || created === undefined || !node?.created || String(node.created) === created) return undefined;
  const text = `its Node was created at ${timeInWords(node.created)}, and the one before at ${timeInWords(Number(created))}`;
  return { risks: [], text };
}

/** A member that the host did not have when its retirement began belongs to a master that was set up since. */
const memberAddedSince = ({ members }: ClusterTrace, { member }: RememberedHost): HostDifference | undefined =>
  member === undefined && members.length > 0
    ? { risks: ["member"], text: `its etcd member is ${members.join(", ")}, and it had none` }
    : undefined;

const timeInWords = (seconds: number): string => new Date(seconds * 1000).toISOString().replace(".000Z", "Z");

/** The declared master that runs on this machine, under another name and address. */
function declaredOnMachine(world: World, { stays }: Change, machine: string | undefined): Successor | undefined {
  const name = Object.keys(withRole(stays, "master")).find((master) => {
    const facts = world.hosts[master];
    return machine !== undefined && isReachable(facts) && facts.identity.machineId === machine;
  });
  return name === undefined ? undefined : { name, role: "masters", by: `the machine ${machine ?? ""}` };
}

/** Refuses a leaving host whose name or address belongs to a declared one. */
export const refuseTakenFromDeclared = (change: Change): Refusal[] =>
  Object.keys(change.leaves).flatMap((name) => {
    const taker = successorOf(name, change);
    if (taker === undefined) return [];
    return new Refusal(
      "taken-from-declared",
      `${name} leaves, and ${taker.by} belongs to ${taker.name}, which is declared below openshift-masters:${taker.role}: one of the two lines is wrong; correct it`,
      { about: name },
    );
  });

const refuseRenamed = (name: string, address: string, taker: Successor): Refusal =>
  new Refusal(
    "master-renamed",
    `${taker.name} is ${name} under a new name: ${taker.by} belongs to both. A master is not renamed by its line: put \`${name}: { address: ${address} }\` back below openshift-masters:masters, in place of ${taker.name}`,
    { about: name },
  );

const refuseMoved = (name: string, taker: Successor): Refusal =>
  new Refusal(
    "master-moved",
    `${name} is declared below openshift-masters:${taker.role} now${taker.name === name ? "" : `, as ${taker.name},`} and still works as a master. A line that moves does not change what a host is: put it back below ` +
      `openshift-masters:masters. To give the host another role, delete its line, run \`pulumi up\`, set it up for that role with openshift-ansible, and declare it then`,
    { about: name },
  );

/** A Node that is no master and has its name or address. */
const otherNodeThere = ({ node }: ClusterTrace, { cluster }: World, address: string): ClusterNode | undefined =>
  node ??
  (isReachable(cluster)
    ? cluster.nodes.find((other) => canonicalAddress(other.address ?? "") === canonicalAddress(address))
    : undefined);

function footholdsOf(name: string, world: World, change: Change): Foothold[] {
  const identity = identityOf(name, change);
  const words = new Set([name, ...identity.addresses].map(canonicalAddress));
  const isServer = undeclaredSightings(world, change, withRole(change.stays, "master")).some(
    (sighting) =>
      sighting.place === "server" &&
      [sighting.name, sighting.address].some((word) => word !== undefined && words.has(word)),
  );
  const isGroup = unlessRefused(() => {
    if (!isReachable(world.inventory)) return false;
    const all = world.inventory.texts.read();
    const names = namesInInventory(all, identity);
    return ["masters", "etcd", "nodes"].some((group) =>
      (all.resolved.groups.get(group)?.hosts ?? []).some((host) => names.has(host)),
    );
  });
  return [...(isServer ? (["server"] as const) : []), ...(isGroup === true ? (["group"] as const) : [])];
}
