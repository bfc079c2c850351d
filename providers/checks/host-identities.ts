/** Tracks the identity of each host (machine id, etcd member id and Node) from one `up` to the next. */
import type { DecisionInput } from "../engine/ledger/decision.ts";
import {
  type Identity,
  type Ledger,
  fieldByHost,
  isReturn,
  isUnderWay,
  isUnfinished,
} from "../engine/ledger/ledger.ts";
import { acknowledgedMachines } from "../engine/ledger/requests.ts";
import { identitySchema } from "../engine/ledger/schema.ts";
import { forgottenBalancerRisk } from "../engine/ledger/shared-balancers.ts";
import {
  allWithRole,
  deletedSharedBalancers,
  leavesAs,
  leavingHosts,
  rejoiningMasters,
  removedMembers,
  retiredMasters,
  returningHosts,
  returningMasters,
  stayingAs,
  staysAs,
} from "../engine/model/change-hosts.ts";
import { allEtcdHosts } from "../engine/model/identity.ts";
import { memberOfHost, stayingEtcd } from "../engine/model/members.ts";
import { type Change, type KnownIdentities, type World, observedNode, observedNodes } from "../engine/model/world.ts";
import { filterKeys, mapValues } from "../formats/collections.ts";
import { type HostAddresses, type Unreachable, ifReachable, isReachable } from "../formats/facts.ts";
import {
  type MachineIdentity,
  confirmsMachine,
  describeMachineChange,
  isCloneOf,
  isSameMachine,
  wellFormedMachine,
  withoutHostname,
} from "../formats/machines.ts";
import { undefinedIfRefused } from "../formats/text/refusal.ts";

export const identityChangeRisks = { machine: "machine-changed", member: "member-changed" } as const;
export type IdentityKind = keyof typeof identityChangeRisks;

/** Returns the name of the risk, such as `machine-changed:<host>`. Without an id suffix, it accepts any new id. */
export const identityRiskOf = (what: IdentityKind, name: string): string => `${identityChangeRisks[what]}:${name}`;

export interface ComparedIdentity {
  readonly name: string;
  readonly what: IdentityKind;
  readonly seen: Identity;
  readonly stored: Identity;
}

/** Describes how a host's machine or etcd member differs from the stored one. Undefined if either is unknown. */
export function describeIdChange({ what, seen, stored }: ComparedIdentity): string | undefined {
  if (what === "machine") return describeMachineChange(seen.machine, stored.machine);
  return seen.member === undefined || stored.member === undefined || seen.member === stored.member
    ? undefined
    : `its member id is ${seen.member} instead of ${stored.member}`;
}

/**
 * Checks whether a host's new machine id or member id is acknowledged. An acknowledgement without an id is valid for
 * one `up` only. An acknowledgement that ends with an id prefix accepts only that id, and stays valid.
 * @param earlierRisks the risks that were already acknowledged at the last `up`
 */
export function isNewIdAccepted(
  { settings }: Change,
  { what, name, seen, stored }: ComparedIdentity,
  earlierRisks: readonly string[],
): boolean {
  const risk = identityRiskOf(what, name);
  if (settings.acknowledge.includes(risk) && !earlierRisks.includes(risk)) return true;
  const confirms = (id: string) =>
    what === "member"
      ? seen.member?.startsWith(id)
      : seen.machine && confirmsMachine(id, seen.machine, [stored.machine]);
  return settings.acknowledge.some((entry) => entry.startsWith(`${risk}:`) && confirms(entry.slice(risk.length + 1)));
}

/** Returns the machine at a master's address, if the user has acknowledged exactly that machine. */
export function confirmedMachine(
  name: string,
  { ledger, world, change }: Pick<DecisionInput, "ledger" | "world" | "change">,
): MachineIdentity | undefined {
  const machine = ifReachable(world.hosts[name])?.identity;
  if (machine === undefined) return undefined;
  const others = [
    ledger.hosts[name]?.identity?.machine,
    ...Object.values(world.hosts).map((facts) => ifReachable(facts)?.identity),
  ];
  const isConfirmed = acknowledgedMachines(name, change.settings).some((id) => confirmsMachine(id, machine, others));
  return isConfirmed ? withoutHostname(machine) : undefined;
}

/** Returns the machine of each host that answered. */
export const observedMachines = ({ nodes, hosts, balancers }: World): Record<string, MachineIdentity> =>
  Object.fromEntries(
    [nodes, hosts, balancers]
      .flatMap((byName) => Object.entries<{ readonly identity: MachineIdentity } | Unreachable>(byName))
      .flatMap(([name, facts]) => (isReachable(facts) ? [[name, facts.identity]] : [])),
  );

/** Finds the hosts that run on a stored machine. If only its id is stored, a host known beside it may be a clone. */
export function newNamesOf(stored: MachineIdentity | undefined, world: World, storedIds: KnownIdentities): string[] {
  const tellsClonesApart = (stored?.systemUuid ?? stored?.hostname) !== undefined;
  return Object.keys(
    filterKeys(
      observedMachines({ ...world, nodes: {} }),
      (name, seen) => isSameMachine(seen, stored) && (tellsClonesApart || !(name in storedIds)),
    ),
  );
}

export const deletedBalancers = (world: World, change: Change, storedIds: KnownIdentities): string[] => [
  ...new Set([
    ...undeclaredBalancerHosts(change, storedIds).filter((name) => !isRenamed(name, world, storedIds)),
    ...deletedSharedBalancers(change),
  ]),
];

export const isRenamed = (name: string, world: World, storedIds: KnownIdentities): boolean =>
  newNamesOf(storedIds[name]?.machine, world, storedIds).length > 0;

/** Returns the dedicated load balancer hosts that were deleted from the configuration. */
function undeclaredBalancerHosts(change: Change, storedIds: KnownIdentities): string[] {
  const { settings } = change;
  return Object.keys(storedIds).filter(
    (name) =>
      ![
        stayingAs(change, "master"),
        leavingHosts(change),
        retiredMasters(change),
        removedMembers(change),
        returningHosts(change),
        settings.loadBalancers,
        settings.etcd.hosts,
      ].some((hosts) => name in hosts) &&
      // A stored etcd member id shows that the host was not just a load balancer.
      storedIds[name]?.member === undefined,
  );
}

/** Keeps only the well-formed fields, so that bad output from a host cannot make the state unreadable. */
const validIdentity = (fields: Identity): Identity =>
  mapValues(identitySchema.shape, (schema, key) => schema.safeParse(fields[key as keyof Identity]).data);

export function currentIdentities(world: World, change: Change): KnownIdentities {
  const hosts = { ...allWithRole(change, "master"), ...allEtcdHosts(change), ...returningMasters(change) };
  const members = stayingEtcd(world, change)?.etcd.members ?? [];
  const machines = observedMachines(world);
  const names = [...Object.keys(world.hosts).filter((name) => name in hosts), ...Object.keys(world.balancers)];
  return Object.fromEntries(
    names.map((name) => {
      const machine = wellFormedMachine(machines[name]);
      const member = name in hosts ? undefinedIfRefused(() => memberOfHost(name, change, members)?.id) : undefined;
      const node = name in hosts ? (observedNode(name, world)?.created ?? 0) : 0;
      return [name, validIdentity({ machine, member, node: node > 0 ? String(node) : undefined })];
    }),
  );
}

export interface LastUpState {
  readonly identities: KnownIdentities;
  /** The masters at the last `up`. Undefined in the first run, which adopts the cluster. */
  readonly before?: HostAddresses | undefined;
  readonly acknowledgedRisks: readonly string[];
}

/**
 * Returns the host identities to store. A stored machine id or etcd member id is replaced only if the user acknowledges
 * the new id. Unreachable and retired hosts keep their identity. A newly declared master gets a new one.
 */
export function identitiesToKeep(
  world: World,
  change: Change,
  { identities: storedIds, before, acknowledgedRisks }: LastUpState,
): KnownIdentities {
  const currentIds = currentIdentities(world, change);
  const { acknowledge } = change.settings;
  const forgottenBalancers = undeclaredBalancerHosts(change, storedIds).filter(
    (name) => isRenamed(name, world, storedIds) || acknowledge.includes(forgottenBalancerRisk(name)),
  );
  const names = Object.keys({ ...storedIds, ...currentIds }).filter((name) => !forgottenBalancers.includes(name));
  const identities = names.map((name): [string, Identity] => {
    // A returning or rejoining host may still get a new etcd member and Node, so only its machine id is stored now.
    const isJoining = name in returningHosts(change) || rejoiningMasters(change).includes(name);
    const observed = isJoining ? { machine: currentIds[name]?.machine } : (currentIds[name] ?? {});
    const storedIdentity = isNewMaster(name, change, before) ? {} : (storedIds[name] ?? {});
    const [keptMachine, keptMember] = (["machine", "member"] as const).map((what) => {
      const compared = { name, what, seen: observed, stored: storedIdentity };
      return describeIdChange(compared) === undefined || isNewIdAccepted(change, compared, acknowledgedRisks)
        ? observed
        : storedIdentity;
    });
    const machine = machineToStore(keptMachine?.machine, storedIdentity.machine, world);
    const isRetired = leavesAs(name, change, "master");
    const node = isRetired ? (storedIdentity.node ?? observed.node) : (observed.node ?? storedIdentity.node);
    return [name, validIdentity({ machine, member: keptMember?.member ?? storedIdentity.member, node })];
  });
  return Object.fromEntries(identities);
}

/** A host name is stored only if nothing else tells a clone apart, so that other hosts can be renamed freely. */
function machineToStore(
  seen: MachineIdentity | undefined,
  stored: MachineIdentity | undefined,
  world: World,
): MachineIdentity | undefined {
  if (seen === undefined) return stored;
  const ids = withoutHostname(seen);
  const hasTwin =
    Object.values(observedMachines(world)).some((other) => isCloneOf(seen, other) && isSameMachine(other, ids)) ||
    observedNodes(world).filter(({ machine }) => isSameMachine(machine, ids)).length > 1;
  return { ...(describeMachineChange(seen, stored) === undefined && stored), ...(hasTwin ? seen : ids) };
}

/** Returns a leaving master's identity. If its machine was being replaced, the machine id is taken from its Node. */
export function retiringIdentity(name: string, ledger: Ledger, world: World): Identity {
  const { identity = {}, operations: { master } = {} } = ledger.hosts[name] ?? {};
  if (master?.kind !== "replacement" || !isUnfinished(master)) return identity;
  return validIdentity({ ...identity, machine: observedNode(name, world)?.machine ?? identity.machine });
}

/**
 * Returns the stored host identities without the ids that this run will change. A rejoining etcd member gets a new id,
 * a returning master also gets a new Node, and an etcd host that is declared again may be another machine.
 */
export const clearReplacedIdentities = (
  before: Ledger,
  newLedger: Ledger,
  world: World,
  { settings }: Change,
): KnownIdentities =>
  mapValues(fieldByHost(before, "identity"), (identity, name) => {
    const { master, etcd } = newLedger.hosts[name]?.operations ?? {};
    if (master?.kind === "retirement") return retiringIdentity(name, before, world);
    if (isReturn(master) && isUnderWay(master))
      return validIdentity({
        machine: ["replacement", "addition"].includes(master.kind) ? master.machine : identity.machine,
      });
    const wasMemberRemoved = before.hosts[name]?.operations?.etcd?.kind === "member removal";
    if (etcd?.kind === "rejoin" && (wasMemberRemoved || etcd.state === "open"))
      return validIdentity({ ...identity, member: undefined });
    return wasMemberRemoved && name in settings.etcd.hosts ? undefined : identity;
  });

/** Checks whether a master was added since the last `up`. Anything stored under its name belongs to a retired master. */
export const isNewMaster = (name: string, change: Change, before: HostAddresses | undefined): boolean =>
  before !== undefined && staysAs(name, change, "master") && !(name in before);
