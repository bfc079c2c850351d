/**
 * Decides which masters return in this change.
 * - A master returns only if this stack retired it at the same address, and it has not become an ordinary node.
 * - A declared master is restored on a freshly installed machine only if that machine's id is acknowledged.
 * - A master that openshift-ansible reinstalled, or that its retirement left intact, is adopted instead.
 * - A return continues until it is recorded as finished. Once the Node is restored, the host is not changed any more.
 */
import { planInventoryReturn } from "../../actions/inventory/plan-return.ts";
import { hasEtcdManifest, isFreshInstall, isManifestDisabled } from "../../cluster/master/facts.ts";
import { apiPod, controllersPod } from "../../cluster/paths.ts";
import { type DecisionInput, settleOperation } from "../../engine/ledger/decision.ts";
import {
  type Identity,
  type Retirement,
  type ReturnOperation,
  isHostFinished,
  isReturn,
  isUnfinished,
  masterRoles,
  mayHaveFinished,
  newOperation,
  onlyListEdits,
} from "../../engine/ledger/ledger.ts";
import { withAdoptions, withReturning, withStaying } from "../../engine/model/change-edits.ts";
import { stayingHosts, staysAs } from "../../engine/model/change-hosts.ts";
import { clusterTraceOf, isTraceUnknown } from "../../engine/model/foreign-machines.ts";
import { hasMember } from "../../engine/model/members.ts";
import { isOutOfPool } from "../../engine/model/pools.ts";
import { isCutOff } from "../../engine/model/recovered-cluster.ts";
import type { Step } from "../../engine/model/step.ts";
import { observedNode } from "../../engine/model/world.ts";
import { filterKeys, mapValues } from "../../formats/collections.ts";
import { ifReachable } from "../../formats/facts.ts";
import { type MachineIdentity, describeMachineChange, machineOf } from "../../formats/machines.ts";
import { haproxiesIn, mastersWithoutEtcd } from "../../formats/settings.ts";
import { undefinedIfRefused } from "../../formats/text/refusal.ts";
import { confirmedMachine } from "../host-identities.ts";
import { decideAddition } from "./additions.ts";
import { needsAdoptionStep } from "./adoptions.ts";
import { hasLeftCluster } from "./changed-list.ts";

type ReturnsByHost = Readonly<Record<string, ReturnOperation>>;

/** Decides which masters return to the cluster and still need steps on their own host. */
export function decideReturns(whole: DecisionInput): ReturnsByHost {
  const { masters } = whole.change.settings;
  const additions = mapValues(masters, ({ address }, name) => decideAddition(name, address, whole));
  // A master that is not built yet has no lists from which another could be missing.
  const built = filterKeys(stayingHosts(whole.change), (name) => !(name in additions));
  const input = { ...whole, change: withStaying(whole.change, built) };
  return mapValues(masters, ({ address }, name) => {
    const { lines, operations: { master: last } = {} } = input.ledger.hosts[name] ?? {};
    if (name in additions) return additions[name];
    if (last?.kind === "retirement")
      return last.address === address ? decideRetiredReturn(name, last, input) : undefined;
    if (!input.isFirstRun && lines?.master !== address) return undefined;
    const isResumed = isReturn(last) && isUnfinished(last) && !mayHaveFinished(last) && !isNodeBack(name, last, input);
    if (!isResumed) return replaceLostMachine(name, address, input);
    const resumedReturn = {
      ...last,
      state: "open",
      machine: machineOfDisk(name, last.machine, input),
      roles: rolesOf(name, last.roles.includes("etcd"), input),
    } as const;
    return isFreshMachine(name, input) ? asArchiveRestore(name, resumedReturn, input) : resumedReturn;
  });
}

/** Finds the masters whose return is unfinished, but needs at most edits to host lists and load balancer pools. */
export const decideUnfinishedReturns = (input: DecisionInput, activeReturns: ReturnsByHost): ReturnsByHost =>
  mapValues(input.change.settings.masters, (_line, name): ReturnOperation | undefined => {
    const stored = input.ledger.hosts[name]?.operations?.master;
    if (name in activeReturns || !isReturn(stored) || !isUnfinished(stored)) return undefined;
    // A new master has no former lines to restore, so it is always added to the lists as an adopted one.
    const last = stored.kind === "addition" ? { ...stored, ...onlyListEdits } : stored;
    const isServing = ifReachable(input.world.hosts[name])?.readiness.ready === true;
    if (!mayHaveFinished(last)) return { ...last, state: isServing ? "open" : "waiting" };
    const isUnlisted = isMissingFromLists(name, input);
    const isRestored = isNodeBack(name, last, input) && isServing && !isDisabledInPools(name, input);
    if (isRestored && isUnlisted) return { ...last, state: "open" };
    if (!isUnlisted && (isRestored || isHostFinished(last) || isInService(name, input)))
      return settleOperation(last, input);
    return { ...last, state: "waiting" };
  });

/** Checks whether a returning master's Node has been restored. That is the last step of a return on the host. */
const isNodeBack = (name: string, { left: retiredAt }: ReturnOperation, { world }: DecisionInput): boolean =>
  observedNode(name, world)?.returned === retiredAt;

function isFreshMachine(name: string, { world }: DecisionInput): boolean {
  const facts = ifReachable(world.hosts[name]);
  return facts !== undefined && isFreshInstall(facts);
}

function decideRetiredReturn(name: string, retirement: Retirement, input: DecisionInput): ReturnOperation | undefined {
  const { ledger, world, change } = input;
  const { identity = {} } = ledger.hosts[name] ?? {};
  const hadMember = retirement.hadMember === true || identity.member !== undefined;
  const wasOut = hasLeftCluster(name, world, change, hadMember) || hasRegisteredAgain(name, identity, input);
  if (wasOut && observedNode(name, world)?.master === false) return undefined;
  const { address, left: retiredAt = "0", marks, egress, deviations } = retirement;
  const operation: ReturnOperation = {
    ...newReturn(name, address, hadMember, input),
    kind: wasOut ? "return" : "reversal",
    left: retiredAt,
    ...(marks && { marks }),
    ...(egress && { egress }),
    ...(deviations && { deviations }),
  };
  const { members } = clusterTraceOf(name, world, change);
  // The retirement interrupted a replacement, so the new machine is no longer empty.
  const isHalfReplaced =
    retirement.lostMember !== undefined &&
    (members.length > 0
      ? members.includes(retirement.lostMember)
      : describeMachineChange(confirmedMachine(name, input), identity.machine) !== undefined);
  if (isHalfReplaced || isFreshMachine(name, input)) return asArchiveRestore(name, operation, input);
  if (wasOut) return operation;
  const isIntact = isInService(name, input) && !isMissingFromLists(name, input);
  return isIntact || isReinstalled(name, identity, input) ? undefined : operation;
}

function newReturn(name: string, address: string, hadMember: boolean, input: DecisionInput): ReturnOperation {
  const { identity, operations } = input.ledger.hosts[name] ?? {};
  return {
    ...newOperation("return", input.newId("master", name), address),
    roles: rolesOf(name, hadMember || operations?.etcd !== undefined, input),
    left: "0",
    machine: machineOfDisk(name, identity?.machine ?? machineOf(""), input),
  };
}

/** A master's disk may be in other hardware after a repair. Only the user can tell that from a clone. */
function machineOfDisk(name: string, stored: MachineIdentity, input: DecisionInput): MachineIdentity {
  const confirmed = confirmedMachine(name, input);
  return confirmed?.machineId === stored.machineId ? confirmed : stored;
}

/** Restores a master that was lost rather than retired. Its new machine must be freshly installed and acknowledged. */
function replaceLostMachine(name: string, address: string, input: DecisionInput): ReturnOperation | undefined {
  const { ledger, world, change, isFirstRun } = input;
  if (!isFreshMachine(name, input) || confirmedMachine(name, input) === undefined) return undefined;
  const { node, members } = clusterTraceOf(name, world, change);
  // In the first run nothing is stored yet, so only the cluster can show that this host was a master.
  if (isFirstRun && members.length === 0 && node?.master !== true) return undefined;
  const { identity, operations: { master: last } = {} } = ledger.hosts[name] ?? {};
  const earlierReturn = isReturn(last) ? last : undefined;
  const hadMember = identity?.member !== undefined || earlierReturn?.roles.includes("etcd") === true;
  const retiredAt = String(
    Math.max(Number(earlierReturn?.left ?? 0), Number(/^\d{1,11}$/.exec(node?.returned ?? "")?.[0] ?? 0)) + 1,
  );
  const operation = {
    ...newReturn(name, address, hadMember, input),
    left: retiredAt,
    ...(node?.marks && { marks: node.marks }),
  };
  return asArchiveRestore(name, operation, input);
}

/** Makes a master's return restore it from its backup archive. Its old etcd member, if any, is recorded as lost. */
function asArchiveRestore(name: string, operation: ReturnOperation, input: DecisionInput): ReturnOperation {
  const [lostMember] = clusterTraceOf(name, input.world, input.change).members;
  const machine = confirmedMachine(name, input) ?? operation.machine;
  return { ...operation, kind: "replacement", machine, ...(lostMember !== undefined && { lostMember }) };
}

function rolesOf(name: string, hadMember: boolean, { world, change }: DecisionInput): ReturnOperation["roles"] {
  const facts = ifReachable(world.hosts[name]);
  // A state that is newer than the recovery has never seen the member.
  const wasMember = hadMember || (isCutOff(name, world) && Object.keys(change.settings.etcd.hosts).length === 0);
  const canRunEtcd = wasMember || (facts !== undefined && hasEtcdManifest(facts));
  const needsMember =
    hasMember(name, world, change) === true || (canRunEtcd && !mastersWithoutEtcd(change.settings).includes(name));
  return masterRoles.filter((role) => role !== "etcd" || needsMember);
}

/** Checks whether the host's etcd member, Node or machine id differs from the one stored at its retirement. */
function isReinstalled(name: string, storedIdentity: Identity, { world, change }: DecisionInput): boolean {
  if (isTraceUnknown(world, change)) return false;
  const { members, node } = clusterTraceOf(name, world, change);
  if (members.length > 0) return !members.includes(storedIdentity.member ?? "");
  const isOtherNode = storedIdentity.node !== undefined && String(node?.created) !== storedIdentity.node;
  return isOtherNode || describeMachineChange(node?.machine, storedIdentity.machine) !== undefined;
}

/** Detects a retired master whose kubelet registered a new Node after the machine was started again. */
function hasRegisteredAgain(name: string, storedIdentity: Identity, input: DecisionInput): boolean {
  const { world, change } = input;
  const facts = ifReachable(world.hosts[name]);
  if (facts === undefined || clusterTraceOf(name, world, change).members.length > 0) return false;
  const isDisabled = (manifest: string): boolean => isManifestDisabled(facts, manifest);
  return isReinstalled(name, storedIdentity, input) && [apiPod.manifest, controllersPod.manifest].some(isDisabled);
}

/** Checks that everything a retirement would stop is running, and that the host receives pods and traffic. */
function isInService(name: string, input: DecisionInput): boolean {
  const { world, change } = input;
  const facts = ifReachable(world.hosts[name]);
  return (
    facts?.readiness.ready === true &&
    [apiPod.manifest, controllersPod.manifest].every((manifest) => facts.pods.includes(manifest)) &&
    (!staysAs(name, change, "etcd") || facts.etcd?.healthy === true) &&
    facts.nodeService?.active === true &&
    observedNode(name, world)?.unschedulable === false &&
    !isDisabledInPools(name, input)
  );
}

export const isDisabledInPools = (name: string, { world, change }: DecisionInput): boolean =>
  Object.keys(haproxiesIn(change.settings)).some(
    (balancer) => undefinedIfRefused(() => isOutOfPool(world, change, balancer, name)) === true,
  );

/** Checks whether the master is missing from a pool, the inventory or another host's files. True if that is unknown. */
export function isMissingFromLists(name: string, input: DecisionInput): boolean {
  const isListEdit = ({ do: what }: Step): boolean => ["edit", "balance", "restart-flannel"].includes(what);
  const isNew = input.ledger.hosts[name]?.operations?.master?.kind === "addition";
  const change = withAdoptions(withReturning(input.change, {}), isNew ? { [name]: { after: "addition" } } : {});
  return (
    needsAdoptionStep(name, input, isListEdit) ||
    undefinedIfRefused(() => planInventoryReturn(input.world, change))?.length !== 0
  );
}
