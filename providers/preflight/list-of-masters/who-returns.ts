/**
 * Which masters come back by this change.
 * - a line brings a master back only if this state retired it, at that address, and it has not become a plain node
 * - a master that is declared, and whose machine is empty, comes back only if that machine's id is acknowledged
 * - one that was set up anew, or that its retirement has left whole, is adopted instead
 * - what an earlier run began goes on until its Node is put back; after that only while files lack it and it works
 */
import { planInventoryReturn } from "../../ansible-inventory/plan-return.ts";
import { withSeenNames } from "../../change/host-names.ts";
import { membersFitting, stayingEtcd } from "../../change/members.ts";
import { type Returns, afterReturn, returnsInInputs, stampsOf } from "../../change/returns.ts";
import type { Change, RememberedHost, ReturningMaster, ReturningMasters, World } from "../../change/world.ts";
import { filterKeys, mapValues } from "../../collections.ts";
import { isNodeRestored } from "../../master-return/plan-host.ts";
import { planReturn } from "../../master-return/plan.ts";
import { type HostAddresses, ifReachable } from "../../openshift/host/facts.ts";
import { hasEtcdManifest } from "../../openshift/master/facts.ts";
import { type Settings, mastersWithoutEtcd } from "../../settings.ts";
import { unlessRefused } from "../../text/refusal.ts";
import {
  acknowledgedMachines,
  clusterTraceOf,
  confirmedMachine,
  differingMachine,
  identitiesInState,
  isTraceUnknown,
} from "../host-identities.ts";
import { hasLeftCluster } from "./changed-list.ts";

type StoredInputs = Record<string, unknown>;

const mastersIn = (olds: StoredInputs): HostAddresses => (olds["masters"] ?? {}) as HostAddresses;

/** Declared masters that may come back, as far as the state tells. */
export function returnCandidates(olds: StoredInputs, settings: Settings): ReturningMasters {
  const retired = (olds["retired"] ?? {}) as HostAddresses;
  const known = identitiesInState(olds["known"]);
  const { begunReturns } = returnsInInputs(olds);
  return mapValues(settings.masters, ({ address }, name): ReturningMaster | undefined => {
    if (begunReturns[name]?.address === address) return begunReturns[name];
    const declared = mastersIn(olds)[name];
    const mayBeEmpty = declared === address && acknowledgedMachines(name, settings).length > 0;
    if (declared === undefined ? retired[name] !== address : !mayBeEmpty) return undefined;
    const { left = "0", machine = "", marks } = known[name] ?? {};
    return { address, roles: ["master", "etcd", "node"], left, wasOut: !mayBeEmpty, machine, ...(marks && { marks }) };
  });
}

interface Circumstances {
  /** Nobody leaves or joins. */
  readonly isAlone: boolean;
  /** Hosts that cannot be asked may still have to be edited. */
  readonly isOpen: boolean;
}

/** @param whole has the candidates as its returns */
export function judgeReturns(
  world: World,
  whole: Change,
  olds: StoredInputs,
  { isAlone, isOpen }: Circumstances,
): Returns {
  const before = returnsInInputs(olds);
  const known = identitiesInState(olds["known"]);
  const isBegun = (name: string): boolean => name in before.begunReturns;
  const change = { ...whole, leaves: {}, joins: [] };
  const candidates = mapValues(whole.returns ?? {}, (master, name): ReturningMaster | undefined => {
    const hadMember = isBegun(name) ? master.roles.includes("etcd") : known[name]?.member !== undefined;
    const roles = master.roles.filter((role) => role !== "etcd");
    const seen = {
      ...master,
      roles: needsMember(name, hadMember, world, change) ? [...roles, "etcd" as const] : roles,
    };
    const isEmpty = world.forReturn?.archives?.[name] !== undefined;
    if (isBegun(name) && !isNodeRestored(name, world, change))
      return isEmpty ? onEmptyMachine(name, seen, world, change) : seen;
    if (name in mastersIn(olds)) {
      const lost = isEmpty ? withLostMachine(name, seen, before.lastReturn[name], { world, change }) : undefined;
      return lost ?? (isBegun(name) ? seen : undefined);
    }
    const wasOut = hasLeftCluster(name, world, change, hadMember);
    const isPlainNode = wasOut && clusterTraceOf(name, world, change).node?.master === false;
    if (isPlainNode) return undefined;
    if (isEmpty) return onEmptyMachine(name, seen, world, change);
    return !wasOut && isSetUpAnew(name, known[name] ?? {}, world, change) ? undefined : { ...seen, wasOut };
  });
  const all = { ...change, returns: candidates };
  const isServing = (name: string): boolean => ifReachable(world.hosts[name])?.readiness.ready === true;
  const isLate = (name: string): boolean => isBegun(name) && isNodeRestored(name, world, all);
  const isDue = isAnythingDue(world, all, isBegun);
  const early = filterKeys(
    candidates,
    (name, { wasOut }) => !isLate(name) && (isBegun(name) || wasOut || (isDue && (isAlone || !isServing(name)))),
  );
  // one that is back counts among those that stay while another comes: what is due then is the other's
  const returning =
    Object.keys(early).length > 0
      ? early
      : filterKeys(candidates, (name) => isLate(name) && isDue && isAlone && isServing(name));
  return {
    returning,
    begunReturns: filterKeys(candidates, (name) => name in returning || (isBegun(name) && (isOpen || isDue))),
    lastReturn: { ...before.lastReturn, ...stampsOf(returning) },
  };
}

/** It is the new machine's only once that one's id is acknowledged. Any member in its place has lost its data. */
function onEmptyMachine(name: string, master: ReturningMaster, world: World, change: Change): ReturningMaster {
  const [lostMember] = clusterTraceOf(name, world, change).members;
  const machine = confirmedMachine(name, world, change) ?? master.machine;
  return { ...master, wasOut: true, anew: true, machine, ...(lostMember !== undefined && { lostMember }) };
}

/**
 * A master that was never retired; undefined unless its empty machine is acknowledged.
 * @param last the mark of its last return
 */
function withLostMachine(
  name: string,
  master: ReturningMaster,
  last: string | undefined,
  { world, change }: { readonly world: World; readonly change: Change },
): ReturningMaster | undefined {
  if (confirmedMachine(name, world, change) === undefined) return undefined;
  const { node } = clusterTraceOf(name, world, change);
  const left = String(Math.max(Number(last) || 0, Number(/^\d{1,11}$/.exec(node?.returned ?? "")?.[0]) || 0) + 1);
  return onEmptyMachine(name, { ...master, left, ...(node?.marks && { marks: node.marks }) }, world, change);
}

/** The change in which candidates that work as masters stay: who else leaves or joins is judged on that. */
export function withSettledReturns(world: World, whole: Change, olds: StoredInputs): Change {
  const { returns, ...others } = whole;
  if (returns === undefined) return whole;
  const { returning } = judgeReturns(world, whole, olds, { isAlone: false, isOpen: false });
  const { stays } = afterReturn({ ...whole, returns: filterKeys(returns, (name) => !(name in returning)) });
  return withSeenNames(world, { ...others, stays, ...(Object.keys(returning).length > 0 && { returns: returning }) });
}

function needsMember(name: string, hadMember: boolean, world: World, change: Change): boolean {
  if (membersFitting(name, change, stayingEtcd(world, change)?.etcd.members ?? []).length > 0) return true;
  const facts = ifReachable(world.hosts[name]);
  const couldHave = hadMember || (facts !== undefined && hasEtcdManifest(facts));
  return couldHave && !mastersWithoutEtcd(change.settings).includes(name);
}

/** The cluster has it, but not as the member, Node and machine that were to leave. */
function isSetUpAnew(name: string, was: RememberedHost, world: World, change: Change): boolean {
  if (isTraceUnknown(world, change)) return false;
  const { members, node } = clusterTraceOf(name, world, change);
  if (members.length > 0) return !members.includes(was.member ?? "");
  const isOtherNode = was.node !== undefined && String(node?.created) !== was.node;
  return isOtherNode || differingMachine(node?.machine ?? "", was.machine) !== undefined;
}

/** Doubt counts as yes. A Node that was never deleted lacks nothing, unless it is unschedulable. */
function isAnythingDue(world: World, change: Change, isBegun: (name: string) => boolean): boolean {
  if (Object.keys(change.returns ?? {}).length === 0) return false;
  const steps = unlessRefused(() => [...planReturn(world, change), ...planInventoryReturn(world, change)]);
  const isSchedulable = (name: string): boolean => clusterTraceOf(name, world, change).node?.unschedulable === false;
  return steps?.some((step) => step.do !== "restore-node" || isBegun(step.node) || !isSchedulable(step.node)) ?? true;
}
