/** Who the hosts were at the last `up`, and who they are now: machine ids, etcd members and Nodes. */
import {
  type Identity,
  type Ledger,
  fieldOf,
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
import { hostsOfMembers } from "../engine/model/identity.ts";
import { memberOfHost, stayingEtcd } from "../engine/model/members.ts";
import type { Change, RememberedHosts, World } from "../engine/model/world.ts";
import { mapValues } from "../formats/collections.ts";
import { type HostAddresses, ifReachable, isReachable } from "../formats/facts.ts";
import { undefinedIfRefused } from "../formats/text/refusal.ts";

/** The risks that accept a host whose machine or member has changed. */
export const changedRisk = { machine: "machine-changed", member: "member-changed" } as const;
export type IdentityKind = keyof typeof changedRisk;

/** The acknowledgement that accepts whatever is there now. */
export const changedRiskOf = (what: IdentityKind, name: string): string => `${changedRisk[what]}:${name}`;

/**
 * Is a host's new identity accepted? The risk's plain name accepts one change, and is spent by the next `up`. Followed
 * by the start of an id, it accepts that id only, for good.
 * @param spent what was acknowledged at the last `up`
 */
export function isChangeAccepted(
  { settings }: Change,
  { what, name, is }: { readonly what: IdentityKind; readonly name: string; readonly is: string | undefined },
  spent: readonly string[],
): boolean {
  const risk = changedRiskOf(what, name);
  if (settings.acknowledge.includes(risk) && !spent.includes(risk)) return true;
  return settings.acknowledge.some(
    (entry) => entry.startsWith(`${risk}:`) && is?.startsWith(entry.slice(risk.length + 1)),
  );
}

/** The id of the machine that answers for a host, if that very one is acknowledged. */
export function confirmedMachine(name: string, { hosts }: World, { settings }: Change): string | undefined {
  const id = ifReachable(hosts[name])?.identity.machineId ?? "";
  return acknowledgedMachines(name, settings).some((start) => id.startsWith(start)) ? id : undefined;
}

/** Load balancers of earlier runs that are no longer declared. */
export const undeclaredBalancers = (world: World, change: Change, known: RememberedHosts): string[] => [
  ...new Set([...undeclaredBalancerHosts(world, change, known), ...deletedSharedBalancers(change)]),
];

/** Those that are known only as load balancers; a renamed one is known by its machine id. */
function undeclaredBalancerHosts(world: World, change: Change, known: RememberedHosts): string[] {
  const { settings } = change;
  const machines = new Set(Object.values(currentIdentities(world, change)).map(({ machine }) => machine));
  return Object.keys(known).filter(
    (name) =>
      ![
        stayingAs(change, "master"),
        leavingHosts(change),
        retiredMasters(change),
        removedMembers(change),
        returningHosts(change),
        settings.loadBalancers,
      ].some((hosts) => name in hosts) &&
      // a master had a member
      known[name]?.member === undefined &&
      !machines.has(known[name]?.machine),
  );
}

/** Keeps the fields that are well-formed, so that a host's answer cannot make the state unreadable. */
const validIdentity = (fields: Identity): Identity =>
  mapValues(identitySchema.shape, (schema, key) => schema.safeParse(fields[key as keyof Identity]).data);

export function currentIdentities(world: World, change: Change): RememberedHosts {
  const hosts = { ...allWithRole(change, "master"), ...hostsOfMembers(change), ...returningMasters(change) };
  const members = stayingEtcd(world, change)?.etcd.members ?? [];
  const nodes = new Map(
    (isReachable(world.cluster) ? world.cluster.nodes : []).map(({ name, created = 0 }) => [name, created]),
  );
  const all = [
    ...Object.entries<object>(world.hosts).filter(([name]) => name in hosts),
    ...Object.entries<object>(world.balancers),
  ];
  return Object.fromEntries(
    all.map(([name, facts]) => {
      const machine =
        isReachable(facts) && "identity" in facts ? (facts.identity as { machineId: string }).machineId : "";
      const member = name in hosts ? undefinedIfRefused(() => memberOfHost(name, change, members)?.id) : undefined;
      const node = name in hosts ? (nodes.get(name) ?? 0) : 0;
      return [name, validIdentity({ machine, member, node: node > 0 ? String(node) : undefined })];
    }),
  );
}

/** What the state has of the last `up`. */
export interface LastUp {
  readonly known: RememberedHosts;
  /** Its masters; undefined when the cluster is adopted. */
  readonly before?: HostAddresses | undefined;
  /** What was acknowledged then. */
  readonly acknowledged: readonly string[];
}

/**
 * The identities for the state: the first ones seen, until others are acknowledged; only a Node may change freely.
 * Unreachable and retired hosts are kept; a master that is declared again starts anew.
 */
export function identitiesToKeep(
  world: World,
  change: Change,
  { known, before, acknowledged }: LastUp,
): RememberedHosts {
  const current = currentIdentities(world, change);
  const { acknowledge } = change.settings;
  const gone = undeclaredBalancerHosts(world, change, known).filter((name) =>
    acknowledge.includes(forgottenBalancerRisk(name)),
  );
  const names = Object.keys({ ...known, ...current }).filter((name) => !gone.includes(name));
  const kept = names.map((name): [string, Identity] => {
    // the member and the Node of an arriving host may still be replaced, and are bound after the operation
    const isArriving = name in returningHosts(change) || rejoiningMasters(change).includes(name);
    const is = isArriving ? { machine: current[name]?.machine } : (current[name] ?? {});
    const was = isNewMaster(name, change, before) ? {} : (known[name] ?? {});
    const keptId = (what: IdentityKind) =>
      was[what] === undefined || isChangeAccepted(change, { what, name, is: is[what] }, acknowledged)
        ? (is[what] ?? was[what])
        : was[what];
    const isRetired = leavesAs(name, change, "master");
    const node = isRetired ? (was.node ?? is.node) : (is.node ?? was.node);
    return [name, validIdentity({ machine: keptId("machine"), member: keptId("member"), node })];
  });
  return Object.fromEntries(kept);
}

/** A master whose replacement is given up is the machine that its Node reports, which may be the old or the new one. */
export function identityOfRetiring(name: string, ledger: Ledger, { cluster }: World): Identity {
  const { identity = {}, operations: { master } = {} } = ledger.hosts[name] ?? {};
  if (!isReturn(master) || !isUnfinished(master) || master.source !== "archive") return identity;
  const node = ifReachable(cluster)?.nodes.find((candidate) => candidate.name === name);
  return validIdentity({ ...identity, machine: node?.machine ?? identity.machine });
}

/**
 * The identities without what the decided operations replace. A member that joins again has a new id, a master that
 * comes back a new Node too, and a host of etcd that is declared again may be another machine.
 */
export const releaseIdentities = (
  before: Ledger,
  decided: Ledger,
  world: World,
  { settings }: Change,
): RememberedHosts =>
  mapValues(fieldOf(before, "identity"), (identity, name) => {
    const { master, etcd } = decided.hosts[name]?.operations ?? {};
    if (master?.direction === "out") return identityOfRetiring(name, before, world);
    if (isReturn(master) && master.state === "open" && master.followUp !== true)
      return validIdentity({ machine: master.source === "archive" ? master.machine : identity.machine });
    const wasOut = before.hosts[name]?.operations?.etcd?.direction === "out";
    if (etcd?.direction === "in" && (wasOut || etcd.state === "open"))
      return validIdentity({ ...identity, member: undefined });
    return wasOut && name in settings.etcd.hosts ? undefined : identity;
  });

/** A master that the last `up` did not have: what is known under its name is of one that left. */
export const isNewMaster = (name: string, change: Change, before: HostAddresses | undefined): boolean =>
  before !== undefined && staysAs(name, change, "master") && !(name in before);
