/** Tracks the identity of each host (machine id, etcd member id and Node) from one `up` to the next. */
import {
  type Identity,
  type Ledger,
  fieldByHost,
  identitySchema,
  isReturn,
  isUnfinished,
} from "../engine/ledger/ledger.ts";
import { acknowledgedMachines } from "../engine/ledger/requests.ts";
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
import type { Change, KnownIdentities, World } from "../engine/model/world.ts";
import { mapValues } from "../formats/collections.ts";
import { type HostAddresses, ifReachable, isReachable } from "../formats/facts.ts";
import { undefinedIfRefused } from "../formats/text/refusal.ts";

export const identityChangeRisks = { machine: "machine-changed", member: "member-changed" } as const;
export type IdentityKind = keyof typeof identityChangeRisks;

/** Returns the name of the risk, such as `machine-changed:<host>`. Without an id suffix, it accepts any new id. */
export const identityRiskOf = (what: IdentityKind, name: string): string => `${identityChangeRisks[what]}:${name}`;

/**
 * Checks whether a host's new machine id or member id is acknowledged. An acknowledgement without an id is valid for
 * one `up` only. An acknowledgement that ends with an id prefix accepts only that id, and stays valid.
 * @param earlierRisks the risks that were already acknowledged at the last `up`
 */
export function isNewIdAccepted(
  { settings }: Change,
  { what, name, is: observed }: { readonly what: IdentityKind; readonly name: string; readonly is: string | undefined },
  earlierRisks: readonly string[],
): boolean {
  const risk = identityRiskOf(what, name);
  if (settings.acknowledge.includes(risk) && !earlierRisks.includes(risk)) return true;
  return settings.acknowledge.some(
    (entry) => entry.startsWith(`${risk}:`) && observed?.startsWith(entry.slice(risk.length + 1)),
  );
}

export function confirmedMachineId(name: string, { hosts }: World, { settings }: Change): string | undefined {
  const id = ifReachable(hosts[name])?.identity.machineId ?? "";
  return acknowledgedMachines(name, settings).some((prefix) => id.startsWith(prefix)) ? id : undefined;
}

export const undeclaredBalancers = (world: World, change: Change, storedIds: KnownIdentities): string[] => [
  ...new Set([...undeclaredBalancerHosts(world, change, storedIds), ...deletedSharedBalancers(change)]),
];

/** Returns the dedicated load balancer hosts that were deleted from the configuration. Renamed hosts are left out. */
function undeclaredBalancerHosts(world: World, change: Change, storedIds: KnownIdentities): string[] {
  const { settings } = change;
  const machineIds = new Set(Object.values(currentIdentities(world, change)).map(({ machine }) => machine));
  return Object.keys(storedIds).filter(
    (name) =>
      ![
        stayingAs(change, "master"),
        leavingHosts(change),
        retiredMasters(change),
        removedMembers(change),
        returningHosts(change),
        settings.loadBalancers,
      ].some((hosts) => name in hosts) &&
      // A stored etcd member id shows that the host was not just a load balancer.
      storedIds[name]?.member === undefined &&
      !machineIds.has(storedIds[name]?.machine),
  );
}

/** Keeps only the well-formed fields, so that bad output from a host cannot make the state unreadable. */
const validIdentity = (fields: Identity): Identity =>
  mapValues(identitySchema.shape, (schema, key) => schema.safeParse(fields[key as keyof Identity]).data);

export function currentIdentities(world: World, change: Change): KnownIdentities {
  const hosts = { ...allWithRole(change, "master"), ...allEtcdHosts(change), ...returningMasters(change) };
  const members = stayingEtcd(world, change)?.etcd.members ?? [];
  const nodes = new Map(
    (isReachable(world.cluster) ? world.cluster.nodes : []).map(({ name, created = 0 }) => [name, created]),
  );
  const hostFacts = [
    ...Object.entries<object>(world.hosts).filter(([name]) => name in hosts),
    ...Object.entries<object>(world.balancers),
  ];
  return Object.fromEntries(
    hostFacts.map(([name, facts]) => {
      const machine =
        isReachable(facts) && "identity" in facts ? (facts.identity as { machineId: string }).machineId : "";
      const member = name in hosts ? undefinedIfRefused(() => memberOfHost(name, change, members)?.id) : undefined;
      const node = name in hosts ? (nodes.get(name) ?? 0) : 0;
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
  const forgottenBalancers = undeclaredBalancerHosts(world, change, storedIds).filter((name) =>
    acknowledge.includes(forgottenBalancerRisk(name)),
  );
  const names = Object.keys({ ...storedIds, ...currentIds }).filter((name) => !forgottenBalancers.includes(name));
  const identities = names.map((name): [string, Identity] => {
    // A returning or rejoining host may still get a new etcd member and Node, so only its machine id is stored now.
    const isJoining = name in returningHosts(change) || rejoiningMasters(change).includes(name);
    const observed = isJoining ? { machine: currentIds[name]?.machine } : (currentIds[name] ?? {});
    const storedIdentity = isNewMaster(name, change, before) ? {} : (storedIds[name] ?? {});
    const idToStore = (what: IdentityKind) =>
      storedIdentity[what] === undefined ||
      isNewIdAccepted(change, { what, name, is: observed[what] }, acknowledgedRisks)
        ? (observed[what] ?? storedIdentity[what])
        : storedIdentity[what];
    const isRetired = leavesAs(name, change, "master");
    const node = isRetired ? (storedIdentity.node ?? observed.node) : (observed.node ?? storedIdentity.node);
    return [name, validIdentity({ machine: idToStore("machine"), member: idToStore("member"), node })];
  });
  return Object.fromEntries(identities);
}

/** Returns a leaving master's identity. If its machine was being replaced, the machine id is taken from its Node. */
export function retiringIdentity(name: string, ledger: Ledger, { cluster }: World): Identity {
  const { identity = {}, operations: { master } = {} } = ledger.hosts[name] ?? {};
  if (!isReturn(master) || !isUnfinished(master) || master.source !== "archive") return identity;
  const node = ifReachable(cluster)?.nodes.find((candidate) => candidate.name === name);
  return validIdentity({ ...identity, machine: node?.machine ?? identity.machine });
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
    if (master?.direction === "out") return retiringIdentity(name, before, world);
    if (isReturn(master) && master.state === "open" && master.followUp !== true)
      return validIdentity({ machine: master.source === "archive" ? master.machine : identity.machine });
    const wasMemberRemoved = before.hosts[name]?.operations?.etcd?.direction === "out";
    if (etcd?.direction === "in" && (wasMemberRemoved || etcd.state === "open"))
      return validIdentity({ ...identity, member: undefined });
    return wasMemberRemoved && name in settings.etcd.hosts ? undefined : identity;
  });

/** Checks whether a master was added since the last `up`. Anything stored under its name belongs to a retired master. */
export const isNewMaster = (name: string, change: Change, before: HostAddresses | undefined): boolean =>
  before !== undefined && staysAs(name, change, "master") && !(name in before);
