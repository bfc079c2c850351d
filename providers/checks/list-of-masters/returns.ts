/**
 * Decides which masters return in this change.
 * - A master returns only if this state retired it at the same address, and it has not become an ordinary node.
 * - A declared master whose machine is empty is restored only if that machine's id is acknowledged.
 * - A master that openshift-ansible reinstalled, or that its retirement left intact, is adopted instead.
 * - A return continues until it is recorded as finished. Once the Node is restored, the host is not changed any more.
 */
import { hasEtcdManifest, isEmptyMachine, isManifestDisabled } from "../../cluster/master/facts.ts";
import { apiPod, controllersPod } from "../../cluster/paths.ts";
import { type DecisionInput, settleOperation } from "../../engine/ledger/decision.ts";
import {
  type Identity,
  type Removal,
  type ReturnOperation,
  isReturn,
  isUnfinished,
  masterRoles,
  forbidsStarts,
} from "../../engine/ledger/ledger.ts";
import { withReturning } from "../../engine/model/change-edits.ts";
import { staysAs } from "../../engine/model/change-hosts.ts";
import { clusterTraceOf, isTraceUnknown } from "../../engine/model/foreign-machines.ts";
import { describeMachineChange } from "../../engine/model/identity.ts";
import { hasMember } from "../../engine/model/members.ts";
import { isOutOfPool } from "../../engine/model/pools.ts";
import type { Step } from "../../engine/model/step.ts";
import { mapValues } from "../../formats/collections.ts";
import { ifReachable } from "../../formats/facts.ts";
import { haproxiesIn, mastersWithoutEtcd } from "../../formats/settings.ts";
import { undefinedIfRefused } from "../../formats/text/refusal.ts";
import { confirmedMachine } from "../host-identities.ts";
import { lacksCompletion } from "./adoptions.ts";
import { hasLeftCluster } from "./changed-list.ts";

type Returns = Readonly<Record<string, ReturnOperation>>;

/** Decides the returns that still have steps to run on the host itself. */
export const decideReturns = (situation: DecisionInput): Returns =>
  mapValues(situation.change.settings.masters, ({ address }, name) => {
    const { lines, operations: { master: last } = {} } = situation.ledger.hosts[name] ?? {};
    if (last?.direction === "out") return last.address === address ? reverse(name, last, situation) : undefined;
    if (!situation.isFirstRun && lines?.master !== address) return undefined;
    const goesOn = isReturn(last) && isUnfinished(last) && !forbidsStarts(last) && !isLate(name, last, situation);
    if (!goesOn) return replaceLostMachine(name, address, situation);
    const resumed = { ...last, state: "open", roles: rolesOf(name, last.roles.includes("etcd"), situation) } as const;
    return isEmpty(name, situation) ? onEmptyMachine(name, resumed, situation) : resumed;
  });

/** Decides the unfinished returns for which only host lists and load balancer pools may still need updating. */
export const decideLateReturns = (situation: DecisionInput, early: Returns): Returns =>
  mapValues(situation.change.settings.masters, (_line, name): ReturnOperation | undefined => {
    const last = situation.ledger.hosts[name]?.operations?.master;
    if (name in early || !isReturn(last) || !isUnfinished(last)) return undefined;
    const isServing = ifReachable(situation.world.hosts[name])?.readiness.ready === true;
    if (!forbidsStarts(last)) return { ...last, state: isServing ? "open" : "waiting" };
    const lacks = isMissingFromLists(name, situation);
    const isRestored = isLate(name, last, situation) && isServing && !isDisabledInPools(name, situation);
    if (isRestored && lacks) return { ...last, state: "open" };
    if (!lacks && (isRestored || last.followUp === true || isInService(name, situation)))
      return settleOperation(last, situation);
    return { ...last, state: "waiting" };
  });

/** Checks whether the last step on the host is done. Later changes to the host or its Node are the administrator's. */
const isLate = (name: string, { left }: ReturnOperation, { world, change }: DecisionInput): boolean =>
  clusterTraceOf(name, world, change).node?.returned === left;

function isEmpty(name: string, { world }: DecisionInput): boolean {
  const facts = ifReachable(world.hosts[name]);
  return facts !== undefined && isEmptyMachine(facts);
}

/** Decides the return of a retired or half-retired master that is declared again. */
function reverse(name: string, retirement: Removal, situation: DecisionInput): ReturnOperation | undefined {
  const { ledger, world, change } = situation;
  const { identity = {} } = ledger.hosts[name] ?? {};
  const hadMember = retirement.hadMember === true || identity.member !== undefined;
  const wasOut = hasLeftCluster(name, world, change, hadMember) || hasRegisteredAgain(name, identity, situation);
  if (wasOut && clusterTraceOf(name, world, change).node?.master === false) return undefined;
  const { address, left = "0", marks, egress } = retirement;
  const operation = {
    ...newReturn(name, address, hadMember, situation),
    left,
    wasOut,
    ...(marks && { marks }),
    ...(egress && { egress }),
  };
  const hasLostMember = clusterTraceOf(name, world, change).members.some((id) => id === retirement.lostMember);
  if (hasLostMember || isEmpty(name, situation)) return onEmptyMachine(name, operation, situation);
  if (wasOut) return operation;
  const isWhole = isInService(name, situation) && !isMissingFromLists(name, situation);
  return isWhole || isReinstalled(name, identity, situation) ? undefined : operation;
}

function newReturn(name: string, address: string, hadMember: boolean, situation: DecisionInput): ReturnOperation {
  const { identity, operations } = situation.ledger.hosts[name] ?? {};
  return {
    id: situation.newId("master", name),
    address,
    roles: rolesOf(name, hadMember || operations?.etcd !== undefined, situation),
    state: "open",
    direction: "in",
    source: "disk",
    left: "0",
    wasOut: true,
    machine: identity?.machine ?? "",
  };
}

/** Restores a master that was never retired. Returns undefined unless its machine is empty and acknowledged. */
function replaceLostMachine(name: string, address: string, situation: DecisionInput): ReturnOperation | undefined {
  const { ledger, world, change, isFirstRun } = situation;
  if (!isEmpty(name, situation) || confirmedMachine(name, world, change) === undefined) return undefined;
  const { node, members } = clusterTraceOf(name, world, change);
  // Without a state, only the cluster can show that this host was a master.
  if (isFirstRun && members.length === 0 && node?.master !== true) return undefined;
  const { identity, operations: { master: last } = {} } = ledger.hosts[name] ?? {};
  const earlier = isReturn(last) ? last : undefined;
  const hadMember = identity?.member !== undefined || earlier?.roles.includes("etcd") === true;
  const left = String(
    Math.max(Number(earlier?.left ?? 0), Number(/^\d{1,11}$/.exec(node?.returned ?? "")?.[0] ?? 0)) + 1,
  );
  const operation = {
    ...newReturn(name, address, hadMember, situation),
    left,
    ...(node?.marks && { marks: node.marks }),
  };
  return onEmptyMachine(name, operation, situation);
}

/** The new machine's id is stored only once it is acknowledged. Any existing etcd member of the host has lost its data. */
function onEmptyMachine(name: string, operation: ReturnOperation, { world, change }: DecisionInput): ReturnOperation {
  const [lostMember] = clusterTraceOf(name, world, change).members;
  const machine = confirmedMachine(name, world, change) ?? operation.machine;
  return { ...operation, source: "archive", wasOut: true, machine, ...(lostMember !== undefined && { lostMember }) };
}

function rolesOf(name: string, hadMember: boolean, { world, change }: DecisionInput): ReturnOperation["roles"] {
  const facts = ifReachable(world.hosts[name]);
  const couldHave = hadMember || (facts !== undefined && hasEtcdManifest(facts));
  const needsMember =
    hasMember(name, world, change) === true || (couldHave && !mastersWithoutEtcd(change.settings).includes(name));
  return masterRoles.filter((role) => role !== "etcd" || needsMember);
}

/** Checks whether the host is in the cluster with a different member, Node or machine than the retirement recorded. */
function isReinstalled(name: string, was: Identity, { world, change }: DecisionInput): boolean {
  if (isTraceUnknown(world, change)) return false;
  const { members, node } = clusterTraceOf(name, world, change);
  if (members.length > 0) return !members.includes(was.member ?? "");
  const isOtherNode = was.node !== undefined && String(node?.created) !== was.node;
  return isOtherNode || describeMachineChange(node?.machine ?? "", was.machine) !== undefined;
}

/** Detects a master without a member that was retired while it was down, and whose kubelet then registered a new Node. */
function hasRegisteredAgain(name: string, was: Identity, situation: DecisionInput): boolean {
  const { world, change } = situation;
  const facts = ifReachable(world.hosts[name]);
  if (facts === undefined || clusterTraceOf(name, world, change).members.length > 0) return false;
  const isDisabled = (manifest: string): boolean => isManifestDisabled(facts, manifest);
  return isReinstalled(name, was, situation) && [apiPod.manifest, controllersPod.manifest].some(isDisabled);
}

/** Checks that everything a retirement would stop is running, and that the host receives pods and traffic. */
function isInService(name: string, situation: DecisionInput): boolean {
  const { world, change } = situation;
  const facts = ifReachable(world.hosts[name]);
  return (
    facts?.readiness.ready === true &&
    [apiPod.manifest, controllersPod.manifest].every((manifest) => facts.pods.includes(manifest)) &&
    (!staysAs(name, change, "etcd") || facts.etcd?.healthy === true) &&
    facts.nodeService?.active === true &&
    clusterTraceOf(name, world, change).node?.unschedulable === false &&
    !isDisabledInPools(name, situation)
  );
}

export const isDisabledInPools = (name: string, { world, change }: DecisionInput): boolean =>
  Object.keys(haproxiesIn(change.settings)).some(
    (balancer) => undefinedIfRefused(() => isOutOfPool(world, change, balancer, name)) === true,
  );

/** Checks whether a pool, the inventory or a list on another host lacks the master. Returns true if that is unclear. */
export function isMissingFromLists(name: string, { world, change }: DecisionInput): boolean {
  const isListEdit = ({ do: what }: Step): boolean => ["edit", "balance", "restart-flannel"].includes(what);
  return (
    lacksCompletion(name, world, change, isListEdit) ||
    undefinedIfRefused(() => change.planners.inventoryReturn(world, withReturning(change, {})))?.length !== 0
  );
}
