/**
 * Decides which etcd members leave without a master being retired, and which members rejoin.
 * - A member leaves when it is deleted from `etcd.hosts` in the configuration, or when its master has `etcd: false`.
 * - A member that was removed manually is deleted from the files that still list it. Its host is not touched.
 * - A master rejoins etcd only if this program removed its member.
 * - An operation from an earlier run continues until it is recorded as finished, or the cluster shows that it is done.
 */
import { planInventoryReturn } from "../../actions/inventory/plan-return.ts";
import { hasEtcdManifest, runsEtcd } from "../../cluster/master/facts.ts";
import { type DecisionInput, settleOperation } from "../../engine/ledger/decision.ts";
import {
  type Ledger,
  type Operation,
  type Operations,
  declaredHostsIn,
  fieldByHost,
  isHostFinished,
  isRemoval,
  isUnfinished,
  mayHaveFinished,
  newOperation,
  onlyListEdits,
  operationsOn,
  removalsOn,
} from "../../engine/ledger/ledger.ts";
import { deletedEtcdHosts, rejoinCandidates } from "../../engine/ledger/requests.ts";
import { withHostNames, withLeaving, withRejoining, withRetired } from "../../engine/model/change-edits.ts";
import {
  aliasesByHost,
  leavesAs,
  rejoiningMasters,
  retiredMasters,
  returningHosts,
  stayingAs,
  stayingMasters,
} from "../../engine/model/change-hosts.ts";
import { successorOf } from "../../engine/model/declared-hosts.ts";
import { matchingMembers, stayingEtcd } from "../../engine/model/members.ts";
import { clusterPlanners, isStillReferenced } from "../../engine/model/resource-plans.ts";
import type { Step } from "../../engine/model/step.ts";
import type { Change, KnownIdentities, World } from "../../engine/model/world.ts";
import { filterKeys, mapValues } from "../../formats/collections.ts";
import { hostAndPort } from "../../formats/etcd/conf.ts";
import { type HostAddresses, ifReachable } from "../../formats/facts.ts";
import { type ClusterHosts, addressesOf, asEtcdMembers, hasRole } from "../../formats/roles.ts";
import { isAddress, mastersWithoutEtcd } from "../../formats/settings.ts";
import { undefinedIfRefused } from "../../formats/text/refusal.ts";
import { formerMembers } from "./former-members.ts";

/** Decides which etcd members are removed or rejoin, given the operations that were already decided for the masters. */
export function decideEtcdOperations(
  input: DecisionInput,
  masters: Operations<"master">,
  retiringMasters: ClusterHosts,
): Operations<"etcd"> {
  const { ledger } = input;
  const { settings } = input.change;
  const returns = returningHosts(input.change);
  const candidates = rejoinCandidates(ledger, settings).filter((name) => !(name in returns));
  const change = withHostNames(
    withRetired(input.change, { ...retiredMasters(input.change), ...addressesOf(retiringMasters) }),
    { ...fieldByHost(ledger, "names"), ...aliasesByHost(input.change) },
  );
  const rejoins = mapValues(
    filterKeys(addressesOf(settings.masters), (name) => candidates.includes(name)),
    (address, name) => decideRejoin(name, address, { ...input, change }),
  );
  // Retiring or restoring a whole master includes its etcd member, so no separate etcd operation is needed.
  const isPartOfMasterChange = (name: string, { kind }: Operation<"etcd">): boolean => {
    if (kind === "rejoin") return isRemoval(masters[name]) || name in returns || !(name in settings.masters);
    const hasReturned =
      name in returns || (name in settings.masters && ledger.hosts[name]?.lines?.master === undefined);
    return name in settings.etcd.hosts || (hasReturned && !mastersWithoutEtcd(settings).includes(name));
  };
  const pastOperations = filterKeys(
    operationsOn(ledger, "etcd"),
    (name, operation) => !(name in rejoins) && !isPartOfMasterChange(name, operation),
  );
  const rejoiningNames = Object.keys(filterKeys(rejoins, (_name, { state }) => state === "open"));
  const removals = decideMemberRemovals(
    { ...input, change: withRejoining(change, rejoiningNames) },
    pastOperations,
    retiringMasters,
  );
  const earlier = mapValues(pastOperations, (operation, name): Operation<"etcd"> => {
    if (name in retiredMasters(change)) return { ...operation, state: "superseded" };
    return isUnfinished(operation) ? settleOperation(operation, input) : operation;
  });
  return { ...earlier, ...returnsWithoutMember(input, pastOperations), ...removals, ...rejoins };
}

/** If a master returns with `etcd: false`, records its etcd member as removed, so that the member can rejoin later. */
const returnsWithoutMember = (
  { ledger, world, change, newId }: DecisionInput,
  pastOperations: Operations<"etcd">,
): Operations<"etcd"> =>
  mapValues(returningHosts(change), ({ address }, name): Operation<"etcd"> | undefined => {
    const facts = ifReachable(world.hosts[name]);
    const hadMember =
      ledger.hosts[name]?.identity?.member !== undefined || (facts !== undefined && hasEtcdManifest(facts));
    if (
      !hadMember ||
      !mastersWithoutEtcd(change.settings).includes(name) ||
      pastOperations[name]?.roles.includes("etcd")
    )
      return undefined;
    return { ...newOperation("member removal", newId("etcd", name), address), state: "superseded" };
  });

function decideMemberRemovals(
  input: DecisionInput,
  pastOperations: Operations<"etcd">,
  retiringMasters: ClusterHosts,
): Operations<"etcd"> {
  const { ledger, world, change, isFirstRun, newId } = input;
  const earlier = filterKeys(removalsOn(ledger, "etcd"), (name) => name in pastOperations);
  const unfinished = filterKeys(earlier, (name, removal) => isUnfinished(removal) && !(name in retiredMasters(change)));
  const changeForHost = (name: string, hosts: ClusterHosts): Change =>
    withLeaving(
      change,
      mapValues(hosts, ({ address, roles }, other) => (other === name ? { address, roles } : undefined)),
    );
  const known = fieldByHost(ledger, "identity");
  const requestedHosts = {
    ...filterKeys(unfinished, (name) => shouldResumeRemoval(name, input, changeForHost(name, unfinished), known)),
    ...asEtcdMembers({
      ...etcdHostsKnownByIdOnly(world, change, ledger),
      ...deletedEtcdHosts(ledger, change.settings),
      ...mastersLeavingEtcd(world, change, earlier),
    }),
  };
  const hostsToRemove = filterKeys(
    requestedHosts,
    (name) => successorOf(name, changeForHost(name, requestedHosts)) === undefined,
  );
  const formerMemberHosts =
    isFirstRun || rejoiningMasters(change).length > 0
      ? {}
      : formerMembers(world, withLeaving(change, { ...hostsToRemove, ...retiringMasters }));
  return mapValues({ ...formerMemberHosts, ...hostsToRemove }, ({ address, roles }, name): Operation<"etcd"> => {
    const isListedAgain = roles.length === 0 && earlier[name]?.roles.includes("etcd") === true;
    const removal = newOperation("member removal", newId("etcd", name), address);
    const lostRoles = isListedAgain || roles.length > 0 ? removal.roles : [];
    if (unfinished[name]?.roles.length === lostRoles.length) return { ...unfinished[name], address, state: "open" };
    return { ...removal, roles: lostRoles, ...(isListedAgain && onlyListEdits) };
  });
}

function decideRejoin(name: string, address: string, input: DecisionInput): Operation<"etcd"> {
  const { ledger, world, change, plans, newId } = input;
  const lastOperation = ledger.hosts[name]?.operations?.etcd;
  const rejoinChange = withRejoining(change, [name]);
  /** Checks whether the rejoin's plan still has a step that `isRelevant` accepts. Returns true if planning fails. */
  const needsStep = (isRelevant: (step: Step) => boolean): boolean =>
    [...clusterPlanners(change, plans), planInventoryReturn].some(
      (plan) => undefinedIfRefused(() => plan(world, rejoinChange))?.some(isRelevant) ?? true,
    );
  const rejoin: Operation<"etcd"> =
    lastOperation?.kind === "rejoin" ? lastOperation : newOperation("rejoin", newId("etcd", name), address);
  // Re-enable a haproxy server only if this rejoin was interrupted. Otherwise an administrator may have disabled it.
  const isInterrupted = rejoin === lastOperation && !mayHaveFinished(rejoin);
  if (mayHaveFinished(rejoin) && needsStep((step) => step.do === "join-member" || step.do === "put-back")) {
    const isFinished = isHostFinished(rejoin) && !input.hasUnreachableHosts;
    const isMemberUp = !needsStep((step) => step.do === "join-member");
    if (!isMemberUp || !needsStep((step) => step.do !== "put-back"))
      return { ...rejoin, state: isFinished ? "done" : "waiting" };
  }
  return needsStep((step) => step.do !== "put-back" || isInterrupted)
    ? { ...rejoin, state: "open" }
    : settleOperation(rejoin, input);
}

/** Finds etcd hosts whose stored state has a member id but no address, and takes the address from the peer URL. */
function etcdHostsKnownByIdOnly(world: World, change: Change, ledger: Ledger): HostAddresses {
  const [masters, etcdHosts] = [declaredHostsIn(ledger, "master"), declaredHostsIn(ledger, "etcd")];
  const [known, removals] = [fieldByHost(ledger, "identity"), removalsOn(ledger, "etcd")];
  const members = stayingEtcd(world, change)?.etcd.members ?? [];
  // Compare member ids, because a renamed host may also be stored under its old name.
  const knownMemberIds = Object.keys({
    ...masters,
    ...etcdHosts,
    ...retiredMasters(change),
    ...returningHosts(change),
    ...removals,
  }).map((name) => known[name]?.member);
  const peerAddresses = mapValues(known, ({ member }) => {
    if (knownMemberIds.includes(member)) return undefined;
    const address = hostAndPort(members.find(({ id }) => id === member)?.peerURLs[0] ?? "")?.host;
    return address !== undefined && isAddress(address) ? address : undefined;
  });
  return filterKeys(peerAddresses, (name) => !(name in change.settings.etcd.hosts));
}

function mastersLeavingEtcd(world: World, change: Change, earlier: ClusterHosts): HostAddresses {
  const members = stayingEtcd(world, change)?.etcd.members ?? [];
  return filterKeys(stayingAs(change, "master"), (name) => {
    if (!mastersWithoutEtcd(change.settings).includes(name)) return false;
    const facts = ifReachable(world.hosts[name]);
    const hasEtcd =
      facts !== undefined && (runsEtcd(facts) || (hasEtcdManifest(facts) && !hasRole(earlier, name, "etcd")));
    return hasEtcd || matchingMembers(name, change, members).length > 0;
  });
}

/** Checks whether to resume an unfinished etcd member removal. It is dropped if the host now has a different member. */
function shouldResumeRemoval(
  name: string,
  { world, plans }: DecisionInput,
  change: Change,
  known: KnownIdentities,
): boolean {
  const members = matchingMembers(name, change, stayingEtcd(world, change)?.etcd.members ?? []);
  const isMemberToRemove = ({ id }: { readonly id: string }): boolean =>
    leavesAs(name, change, "etcd") && (id === known[name]?.member || stayingMasters(change).includes(name));
  return members.every(isMemberToRemove) && isStillReferenced(world, change, plans);
}
