/**
 * Decides which masters leave in this change, and which have left permanently. Machines, names and addresses are
 * reused, so the host at a retired master's address may be a different host by now.
 * - The name or address of a declared host is never removed because a leaving host had it too.
 * - A master is identified by its etcd member, its Node and its machine id, as seen at the last `up`.
 * - A host that the cluster no longer knows is only removed from the files that list it as a master.
 */
import type { ClusterNode } from "../../cluster/api/facts.ts";
import type { MasterFacts } from "../../cluster/master/facts.ts";
import { apiPod, masterPaths } from "../../cluster/paths.ts";
import type { DecisionInput } from "../../engine/ledger/decision.ts";
import {
  type Identity,
  type Ledger,
  type Operation,
  type Operations,
  type Retirement,
  declaredHostsIn,
  fieldByHost,
  isOfNewMaster,
  isReturn,
  isUnfinished,
  newOperation,
  operationsOn,
} from "../../engine/ledger/ledger.ts";
import { deletedMasters, startedRetirements } from "../../engine/ledger/requests.ts";
import { withHostNames, withLeaving, withLogIns, withRejoining, withRetired } from "../../engine/model/change-edits.ts";
import {
  aliasesByHost,
  leavingHostNames,
  leavingHosts,
  loginsOf,
  retiredMasters,
  stayingAs,
  staysAs,
} from "../../engine/model/change-hosts.ts";
import { type Successor, successorOf } from "../../engine/model/declared-hosts.ts";
import { type ClusterTrace, clusterTraceOf, isTraceUnknown } from "../../engine/model/foreign-machines.ts";
import { identityOf } from "../../engine/model/identity.ts";
import { isInInventoryGroup } from "../../engine/model/inventory.ts";
import { isCutOff } from "../../engine/model/recovered-cluster.ts";
import { type ResourcePlans, removalPlanners } from "../../engine/model/resource-plans.ts";
import {
  type Change,
  type RemainingReference,
  type World,
  observedNode,
  observedNodes,
} from "../../engine/model/world.ts";
import { pluralize } from "../../engine/pages/layout.ts";
import { addressMatcher, canonicalAddress } from "../../formats/addresses.ts";
import { filterKeys, mapValues } from "../../formats/collections.ts";
import { type HostAddresses, type Unreachable, ifReachable, isReachable } from "../../formats/facts.ts";
import { type MachineIdentity, describeMachineChange } from "../../formats/machines.ts";
import { type ClusterHosts, addressesOf, asMasters } from "../../formats/roles.ts";
import { pulumiCli } from "../../formats/text/own-command.ts";
import { escapeControls, truncatedList } from "../../formats/text/quote.ts";
import { Refusal, undefinedIfRefused } from "../../formats/text/refusal.ts";
import { type IdentityKind, newNamesOf, retiringIdentity } from "../host-identities.ts";
import { replacementRemedy } from "../reaching-the-hosts/changed-hosts.ts";
import { hostEntryYaml } from "./advice.ts";
import { undeclaredSightings } from "./undeclared/sightings.ts";
import { halfRetiredHosts } from "./undeclared/verdicts.ts";

export interface Retirements {
  /** The retirements that this run works on, plus the latest stored retirement or return of every other master. */
  readonly operations: Operations<"master">;
  /** The masters that may leave: those deleted from the configuration, and those still half retired in the cluster. */
  readonly candidates: ClusterHosts;
  /** For each leaving master that is no longer in the cluster, the places that still list it as a master. */
  readonly staleReferences: Readonly<Record<string, readonly RemainingReference[]>>;
  /** For each retired master that this program no longer changes, the reason why. */
  readonly skipReasons: Readonly<Record<string, string>>;
  readonly refusals: readonly Refusal[];
}

type DepartureVerdict =
  | { readonly is: "leaving" }
  | { readonly is: "named"; readonly at: readonly RemainingReference[] }
  | { readonly is: "over"; readonly why: string }
  | { readonly is: "refused"; readonly why: Refusal };

/** Decides which masters leave. `queriedChange` has the leaving masters that were found when the cluster was queried. */
export function decideRetirements(input: DecisionInput, queriedChange: Change): Retirements {
  const { ledger, world, isFirstRun } = input;
  const { settings } = queriedChange;
  const begunMasters = startedRetirements(ledger, settings);
  const halfRetiredMasters = isFirstRun ? halfRetiredHosts(world, input.change) : {};
  const mastersToRetire = { ...begunMasters, ...deletedMasters(ledger, settings) };
  const candidates = filterKeys(leavingHosts(queriedChange), (name) => name in mastersToRetire);
  const retiringChange = withRetired(withLeaving(input.change, candidates), {
    ...retiredMasters(input.change),
    ...addressesOf(candidates),
  });
  const names = { ...aliasesByHost(queriedChange), ...aliasesByHost(input.change) };
  const change = withLogIns(withHostNames(retiringChange, names), loginsOf(queriedChange));
  const verdicts = mapValues(candidates, (_host, name) => decideDeparture(name, { ...input, change }));
  const retirements = mapValues(
    { ...mastersToRetire, ...halfRetiredMasters },
    (address, name): Operation<"master"> | undefined => {
      const lastOperation = ledger.hosts[name]?.operations?.master;
      const earlierRetirement =
        lastOperation?.kind === "retirement" && name in begunMasters ? lastOperation : undefined;
      const verdict = verdicts[name]?.is ?? (name in halfRetiredMasters ? "leaving" : undefined);
      if (verdict === undefined)
        return earlierRetirement && { ...earlierRetirement, state: input.hasUnreachableHosts ? "waiting" : "done" };
      if (verdict === "over") return earlierRetirement && { ...earlierRetirement, state: "superseded" };
      const retirement = newRetirement(name, address, input);
      // A recovery stores nothing, so only the Node shows that it has reversed the earlier retirement.
      if (observedNode(name, world)?.returned === (earlierRetirement?.left ?? "0")) return retirement;
      return { ...retirement, ...earlierRetirement, state: "open" };
    },
  );
  return {
    operations: { ...filterKeys(operationsOn(ledger, "master"), (name) => !(name in mastersToRetire)), ...retirements },
    candidates,
    staleReferences: mapValues(verdicts, (verdict) => (verdict.is === "named" ? verdict.at : undefined)),
    skipReasons: mapValues(verdicts, (verdict) => (verdict.is === "over" ? verdict.why : undefined)),
    refusals: Object.values(verdicts).flatMap((verdict) => (verdict.is === "refused" ? [verdict.why] : [])),
  };
}

function newRetirement(name: string, address: string, { ledger, world, newId }: DecisionInput): Retirement {
  const { identity, operations: { master: lastOperation } = {} } = ledger.hosts[name] ?? {};
  const node = observedNode(name, world);
  const unfinishedReturn = isReturn(lastOperation) && isUnfinished(lastOperation) ? lastOperation : undefined;
  // If the master's return was interrupted, its Node may still lack its labels and egress IPs, so use the stored ones.
  const interruptedReturn = node?.returned === unfinishedReturn?.left ? undefined : unfinishedReturn;
  const { marks } = interruptedReturn ?? node ?? {};
  const hostWithClock = Object.values(world.hosts).find((facts) => isReachable(facts) && facts.identity.time > 0);
  const hadMember = identity?.member !== undefined || unfinishedReturn?.roles.includes("etcd") === true;
  return {
    ...newOperation("retirement", newId("master", name), address),
    ...(isReachable(hostWithClock) &&
      /^\d{1,12}$/.test(String(hostWithClock.identity.time)) && { left: String(hostWithClock.identity.time) }),
    ...(marks && { marks }),
    ...(interruptedReturn?.egress && { egress: interruptedReturn.egress }),
    ...(hadMember && { hadMember }),
    ...(isOfNewMaster(lastOperation) && { wasNew: true }),
    ...(unfinishedReturn?.lostMember !== undefined && { lostMember: unfinishedReturn.lostMember }),
  };
}

/**
 * Refuses to retire working hosts if the Pulumi state is outdated, that is, if it lists a master that has already left
 * the cluster. The configuration may then be outdated too, and lack hosts by mistake.
 * @param nodes the nodes that were deleted from the configuration and whose Node objects still exist
 */
export function refuseOutdatedState(
  { candidates, staleReferences: named, skipReasons: over }: Retirements,
  nodes: HostAddresses,
  { ledger, world }: DecisionInput,
): Refusal[] {
  const previousMasters = declaredHostsIn(ledger, "master");
  const deletedHosts = filterKeys(addressesOf(candidates), (name) => name in previousMasters);
  const departedMasters = Object.keys(deletedHosts).filter((name) => name in named || name in over);
  const hasApi = (name: string) => ifReachable(world.hosts[name])?.pods.includes(apiPod.manifest) === true;
  const masters = filterKeys(deletedHosts, (name) => !departedMasters.includes(name) && hasApi(name));
  return (["masters", "nodes"] as const).flatMap((list) => {
    const hosts = { masters, nodes }[list];
    const workingHosts = Object.keys(hosts);
    if (departedMasters.length === 0 || workingHosts.length === 0) return [];
    const shownHosts = workingHosts.slice(0, 10);
    const hiddenCount = workingHosts.length - shownHosts.length;
    return new Refusal(
      "state-old",
      {
        summary: "The Pulumi state is older than the cluster.",
        details: [
          `The Pulumi state still lists ${departedMasters.join(", ")}, which the cluster no longer has. The stack configuration may be outdated too.`,
          `The stack configuration has no entry for ${truncatedList(workingHosts, 10)}. A missing entry normally starts a retirement. Here, the entry may be missing by mistake.`,
        ],
        fix: [
          `Put ${workingHosts.length === 1 ? "this entry" : "these entries"} back in \`openshift-masters:${list}\`:`,
          ...shownHosts.map((name) => hostEntryYaml(name, hosts[name] ?? "")),
          ...(hiddenCount === 0 ? [] : [`Do the same for ${pluralize(hiddenCount, "more host")}.`]),
          `Then run \`${pulumiCli("up")}\` to update the state. If you do want to retire a host, delete its entry again afterwards.`,
        ],
      },
      { about: list, remedies: workingHosts.map((host) => ({ do: "declare", host, list, address: hosts[host] })) },
    );
  });
}

function decideDeparture(name: string, { ledger, world, change, plans }: DecisionInput): DepartureVerdict {
  const address = leavingHosts(change)[name]?.address ?? name;
  const known = retiringIdentity(name, ledger, world);
  const previousMasters = declaredHostsIn(ledger, "master");
  const wasDeclared = name in previousMasters;
  const trace = clusterTraceOf(name, world, change);
  // A retirement stops the API first. If the API serves without an etcd member or Node, it was restarted afterwards.
  const isActive =
    trace.members.length > 0 ||
    (trace.isApiEndpoint && wasDeclared) ||
    // A new master's Node gets the role's label last.
    (trace.node !== undefined &&
      (trace.node.master !== false || isOfNewMaster(ledger.hosts[name]?.operations?.master)));
  const other =
    differenceFromLastUp(trace, known, world.hosts[name]) ?? (wasDeclared ? undefined : findNewMember(trace, known));
  const successor = successorOf(name, change) ?? findMasterOnMachine(world, change, known.machine, ledger);
  if (successor !== undefined) {
    // The leaving master shares a name, address or machine with an existing master. Another check refuses that.
    if (successor.role === "masters" && wasDeclared && successor.name in previousMasters) return { is: "leaving" };
    const list = `\`openshift-masters:${successor.role}\``;
    const reuseText =
      successor.name === name
        ? `The name ${name} belonged to a master that was retired, and is now listed in ${list}.`
        : `The retired master ${name} had ${successor.sharedText}, which now belongs to ${successor.name} in ${list}.`;
    const why = `${reuseText} This run does not retire the host that is listed as ${successor.name}. No action is needed.`;
    // A changed identity shows that a new master has replaced the old one.
    if (other !== undefined || !isActive || (successor.role === "masters" && !wasDeclared)) return { is: "over", why };
    return {
      is: "refused",
      why: successor.role === "masters" ? refuseRenamedMaster(name, address, successor) : refuseMoved(name, successor),
    };
  }
  if (isTraceUnknown(world, change)) return { is: "leaving" };
  // A restored snapshot may have the Node of an earlier machine.
  const isRestoredNode = trace.members.length === 0 && trace.node?.ready !== true && isCutOff(name, world);
  if (other !== undefined && isActive && !isRestoredNode) {
    if (!wasDeclared)
      return {
        is: "over",
        why: `${name} was retired, and a new master now runs at ${address}. This run does not retire the new master. The master is known to be new because ${other.text}.`,
      };
    const { consequence, fix, remedies } = replacementRemedy(name, change, other.risks);
    const explanation = {
      summary: `${name} has been replaced since the last run.`,
      details: [`A different master now runs at ${address}: ${other.text}.`, consequence],
      fix,
    };
    return { is: "refused", why: new Refusal("master-replaced", explanation, { about: name, remedies }) };
  }
  if (isActive) return { is: "leaving" };
  const otherNode = findSuccessorNode(trace, world, address);
  if (otherNode !== undefined) {
    const manualStepText = isInMemberLists(name, world, change, plans)
      ? ` Files on the remaining hosts still list ${name} as an etcd member. Remove ${name} manually from master-config.yaml, ${masterPaths.etcdConf} and /etc/sysconfig/flanneld, on each host that has these files.`
      : "";
    const reused = canonicalAddress(otherNode.address ?? "") === canonicalAddress(address) ? "address" : "name";
    const why = `${name} (${address}) is no longer a master. An ordinary Node, ${escapeControls(otherNode.name)}, now has the same ${reused}. This run does not retire or change that Node.${manualStepText}`;
    return { is: "over", why };
  }
  const references = findMasterReferences(name, world, change);
  // Once a master has left permanently, its name in a file may refer to a newer host that reuses the name.
  return wasDeclared || references.length > 0 || isInMemberLists(name, world, change, plans)
    ? { is: "named", at: references }
    : { is: "over", why: "" };
}

const isInMemberLists = (name: string, world: World, change: Change, plans: ResourcePlans): boolean => {
  const leaving = asMasters({ [name]: leavingHosts(change)[name]?.address ?? name });
  return removalPlanners(change, plans).some(
    ({ onlyIfListedIn, plan }) =>
      onlyIfListedIn === undefined &&
      undefinedIfRefused(() =>
        plan(world, withRejoining(withLeaving(change, leaving), [])).some(({ takesOut = [] }) => takesOut.length > 0),
      ) !== false,
  );
};

interface HostDifference {
  /** The changed ids (machine or etcd member) that the user must acknowledge to keep the host. May be empty. */
  readonly risks: readonly IdentityKind[];
  readonly text: string;
}

/**
 * Finds evidence that the host was replaced since the last `up`. etcd never reuses member ids, so while the stored
 * member exists, only the machine id that the Node reports is compared. A different machine at the same address is then
 * not part of the cluster, and is not touched (see `foreign-machines.ts`).
 */
function differenceFromLastUp(
  { members, node }: ClusterTrace,
  { machine, member, node: created }: Identity,
  host: MasterFacts | Unreachable | undefined,
): HostDifference | undefined {
  const hasStoredMember = member !== undefined && members.includes(member);
  const reportedMachine = isReachable(host) && !hasStoredMember ? host.identity : undefined;
  const other = describeMachineChange(node?.machine ?? reportedMachine, machine);
  const changes = [
    ...(other === undefined ? [] : [{ risk: "machine" as const, text: other }]),
    ...(member !== undefined && members.length > 0 && !hasStoredMember
      ? [{ risk: "member" as const, text: `its etcd member id changed from ${member} to ${members.join(", ")}` }]
      : []),
  ];
  if (changes.length > 0)
    return { risks: changes.map(({ risk }) => risk), text: changes.map(({ text }) => text).join("; ") };
  if (hasStoredMember || created === undefined || !node?.created || String(node.created) === created) return undefined;
  const text = `its Node was created at ${formatTime(node.created)}, but the previous Node was created at ${formatTime(Number(created))}`;
  return { risks: [], text };
}

/** Detects a reinstalled master: the host has an etcd member now, but had none when its retirement began. */
const findNewMember = ({ members }: ClusterTrace, { member }: Identity): HostDifference | undefined =>
  member === undefined && members.length > 0
    ? { risks: ["member"], text: `it has an etcd member (id ${members.join(", ")}) and the retired master had none` }
    : undefined;

const formatTime = (seconds: number): string => new Date(seconds * 1000).toISOString().replace(".000Z", "Z");

function findMasterOnMachine(
  world: World,
  change: Change,
  machine: MachineIdentity | undefined,
  ledger: Ledger,
): Successor | undefined {
  const name = newNamesOf(machine, world, fieldByHost(ledger, "identity")).find((other) =>
    staysAs(other, change, "master"),
  );
  return name === undefined
    ? undefined
    : { name, role: "masters", sharedText: `the machine id ${machine?.machineId ?? ""}` };
}

export const refuseNameClash = (change: Change): Refusal[] =>
  leavingHostNames(change).flatMap((name) => {
    const successor = successorOf(name, change);
    if (successor === undefined) return [];
    return new Refusal(
      "name-or-address-reused",
      {
        summary: `${name} is being retired, but its name or address is still configured.`,
        details: `The entry of ${successor.name} in \`openshift-masters:${successor.role}\` also uses ${successor.sharedText}, so retiring ${name} could affect a host that must stay.`,
        fix: `Check the name and address of ${successor.name} in \`openshift-masters:${successor.role}\`, and correct them if they are wrong. If you did not mean to retire ${name}, undo the edit that removed its entry.`,
      },
      { about: name, remedies: [{ do: "manual" }, "undo-edit"] },
    );
  });

const refuseRenamedMaster = (name: string, address: string, successor: Successor): Refusal =>
  new Refusal(
    "master-renamed",
    {
      summary: `${name} was renamed to ${successor.name} in the stack configuration.`,
      details: `Both names refer to the same master, because they share ${successor.sharedText}. You cannot rename a master by editing its entry.`,
      fix: [
        `Delete the entry of ${successor.name}. Put the entry of ${name} back in \`openshift-masters:masters\`:`,
        hostEntryYaml(name, address),
      ],
    },
    { about: name, remedies: [{ do: "undo-edit", hosts: [successor.name, name] }] },
  );

const refuseMoved = (name: string, successor: Successor): Refusal =>
  new Refusal(
    "master-moved",
    {
      summary: `${name} is still a master, but its entry was moved to another list.`,
      details: `It is now configured in \`openshift-masters:${successor.role}\`${successor.name === name ? "" : `, as ${successor.name}`}. Moving an entry does not change the role of a host.`,
      fix: [
        `Put the entry of ${name} back in \`openshift-masters:masters\`, and remove ${successor.name} from \`openshift-masters:${successor.role}\`.`,
        ...(successor.role === "loadBalancers"
          ? [
              "After that, you can turn the master into a load balancer:",
              `- If haproxy already runs on the host, list the host as both a master and a load balancer. Run \`${pulumiCli("up")}\`. Then delete only the master's entry.`,
              `- If haproxy does not run there yet, delete the entry of ${name} and run \`${pulumiCli("up")}\` to retire the master. Then set the host up with openshift-ansible, and add its new entry to \`openshift-masters:loadBalancers\`.`,
            ]
          : [
              `To give the host another role, retire the master first: delete the entry of ${name} and run \`${pulumiCli("up")}\`. Then set the host up with openshift-ansible, and add its new entry to \`openshift-masters:${successor.role}\`.`,
            ]),
      ],
    },
    { about: name, remedies: [{ do: "undo-edit", hosts: [successor.name, name] }] },
  );

const findSuccessorNode = ({ node }: ClusterTrace, world: World, address: string): ClusterNode | undefined =>
  node ?? observedNodes(world).find((other) => canonicalAddress(other.address ?? "") === canonicalAddress(address));

function findMasterReferences(name: string, world: World, change: Change): RemainingReference[] {
  const identity = identityOf(name, change);
  const isInPool = undeclaredSightings(world, change, stayingAs(change, "master")).some(
    ({ place, name: alias = "", address = "" }) =>
      place === "server" && [alias, address].some(addressMatcher(identity)),
  );
  const isInInventory = ["masters", "etcd", "nodes"].some((group) => isInInventoryGroup(identity, group, world));
  return [...(isInPool ? (["server"] as const) : []), ...(isInInventory ? (["group"] as const) : [])];
}
