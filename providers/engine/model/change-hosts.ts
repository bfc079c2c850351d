/** The hosts of a change, one record for each, and the questions that planners ask about them. */
import type { HostEgress } from "../../cluster/api/egress.ts";
import type { NodeMarks } from "../../cluster/api/node-labels.ts";
import { mapValues, ownValue } from "../../formats/collections.ts";
import type { HostAddresses } from "../../formats/facts.ts";
import { type ClusterHost, type Role, addressesOf, hasRole, withRole } from "../../formats/roles.ts";
import type { LogInSettings } from "../../formats/settings.ts";
import type { NodeBinding } from "../ledger/ledger.ts";

export interface KnownHosts {
  /** By declared name. The remaining hosts come first, in the order in which they are queried. */
  readonly hosts: Readonly<Record<string, ChangeHost>>;
}

export interface ChangeHost {
  /** The roles that it keeps. Absent if it has no line, or is a master that returns. */
  readonly keeps?: ClusterHost;
  /** What this change does to it. */
  readonly operations?: HostOperations;
  /** The roles that it has lost, in this change or earlier. Nothing is done to a host because of these. */
  readonly lost?: LostRoles;
  /** It was declared as a load balancer while it was a master or a node: whether that line is still there. */
  readonly sharedBalancer?: "declared" | "deleted";
  /** What depends on a host that is being retired, as Preflight has recorded it. */
  readonly dependents?: readonly string[];
  /** With `etcHosts: clean`: it is retired, by this change or earlier, and /etc/hosts may still have its entries. */
  readonly uncleaned?: UncleanedHost;
  /** Its member is down, as acknowledged. It lacks the role `etcd`, so nothing is done to that member. */
  readonly isMemberDown?: true;
  /** Its adoption waits for a later run. */
  readonly isAdoptedLater?: true;
  /** The machine id of a host that is being retired. Another machine at its address is somebody else. */
  readonly machine?: string;
  readonly names?: HostNames;
  readonly logIn?: LogInSettings;
}

export interface HostOperations {
  /** The roles that it gives up. Without any role it has left already, and is only taken out of files. */
  readonly removal?: ClusterHost;
  /** Its line in `nodes` was deleted. Only resources that retire nodes see this as a removal. */
  readonly nodeRemoval?: ClusterHost;
  readonly return?: ReturningMaster;
  /** Its member is joined again. Until that is done it lacks the role `etcd`. */
  readonly rejoin?: true;
  /** It is a master that works, but its scale-up or an interrupted return has left it out of pools or lists. */
  readonly adoption?: { readonly after: "scale-up" | "return" };
}

export interface LostRoles {
  /** The address that it had as a master. */
  readonly master?: string;
  readonly etcd?: ClusterHost;
  readonly node?: NodeBinding;
}

export interface UncleanedHost {
  /** Of the operation that retires it. */
  readonly id: string;
  readonly host: ClusterHost;
  readonly names?: HostNames;
  readonly logIn?: LogInSettings;
}

/** What a declared host is called elsewhere. */
export interface HostNames {
  /** Its Node's name, if that is not the declared one. */
  readonly node?: string | undefined;
  /** Further names and addresses, which no other declared host has. */
  readonly others: readonly string[];
  /** Where its API listens; absent: on 8443. */
  readonly apiPort?: number | undefined;
}

/** A master that comes back: it was retired, or has lost its machine. `returnSchema` explains the fields. */
export interface ReturningMaster extends ClusterHost {
  readonly left: string;
  readonly wasOut: boolean;
  readonly machine: string;
  readonly marks?: NodeMarks | undefined;
  readonly egress?: HostEgress | undefined;
  /** Its machine was empty: its files come from an archive. */
  readonly anew?: true | undefined;
  readonly lostMember?: string | undefined;
}

export type ReturningMasters = Readonly<Record<string, ReturningMaster>>;

/** Selects one value of every host that has it. Planners ask in loops over all nodes, so the result is cached. */
function selector<T>(select: (host: ChangeHost) => T | undefined): (change: KnownHosts) => Readonly<Record<string, T>> {
  const cache = new WeakMap<KnownHosts["hosts"], Record<string, T>>();
  return ({ hosts }) => {
    const selected = cache.get(hosts) ?? mapValues(hosts, select);
    cache.set(hosts, selected);
    return selected;
  };
}

function nameSelector(select: (host: ChangeHost) => unknown): (change: KnownHosts) => string[] {
  const selected = selector(select);
  return (change) => Object.keys(selected(change));
}

export const stayingHosts = selector(({ keeps }) => keeps);
/** A host that keeps another role, such as `balancer`, is among those that stay too. */
export const leavingHosts = selector(({ operations }) => operations?.removal);
export const leavingNodes = selector(({ operations }) => operations?.nodeRemoval);
export const returningHosts = selector(({ operations }) => operations?.return);
export const rejoiningMasters = nameSelector(({ operations }) => operations?.rejoin);
export const adoptedMasters = nameSelector(({ operations }) => operations?.adoption);
export const membersDown = nameSelector(({ isMemberDown }) => isMemberDown);
export const deletedSharedBalancers = nameSelector(({ sharedBalancer }) => sharedBalancer === "deleted" || undefined);
export const retiredMasters = selector(({ lost }) => lost?.master);
export const removedMembers = selector(({ lost }) => lost?.etcd);
export const retiredNodeBindings = selector(({ lost }) => lost?.node);
export const hostNamesOf = selector(({ names }) => names);
export const recordedDependents = selector(({ dependents }) => dependents);
export const uncleanedHosts = selector(({ uncleaned }) => uncleaned);
export const loginsOf = selector(({ logIn }) => logIn);

const operationKinds = new WeakMap<KnownHosts["hosts"], ReadonlySet<string>>();

/** Some host has an operation of one of these kinds. */
export function hasOperation({ hosts }: KnownHosts, ...kinds: readonly (keyof HostOperations)[]): boolean {
  const present =
    operationKinds.get(hosts) ??
    new Set(Object.values(hosts).flatMap(({ operations = {} }) => Object.keys(operations)));
  operationKinds.set(hosts, present);
  return kinds.some((kind) => present.has(kind));
}

/** A host that leaves may have given its name to another since: the address is the leaving host's. */
export function addressInChange(name: string, { hosts }: KnownHosts): string | undefined {
  const { keeps, operations = {} } = ownValue(hosts, name) ?? {};
  return (operations.removal ?? keeps ?? operations.return ?? operations.nodeRemoval)?.address;
}

/** Name → address of the hosts that keep one of the roles. */
export const stayingAs = (change: KnownHosts, ...roles: readonly Role[]): HostAddresses =>
  withRole(stayingHosts(change), ...roles);

/** Name → address of the hosts that give up one of the roles. */
export const leavingAs = (change: KnownHosts, ...roles: readonly Role[]): HostAddresses =>
  withRole(leavingHosts(change), ...roles);

export const staysAs = (name: string, change: KnownHosts, ...roles: readonly Role[]): boolean =>
  hasRole(stayingHosts(change), name, ...roles);

export const leavesAs = (name: string, change: KnownHosts, ...roles: readonly Role[]): boolean =>
  hasRole(leavingHosts(change), name, ...roles);

/** Its line in `loadBalancers` is for its own haproxy, which keeps running when the master or node is retired. */
export const keepsBalancer = (name: string, { hosts }: KnownHosts): boolean =>
  ownValue(hosts, name)?.sharedBalancer === "declared";

export const leavingHostNames = (change: KnownHosts): string[] => Object.keys(leavingHosts(change));

export const isLeaving = (name: string, change: KnownHosts): boolean => Object.hasOwn(leavingHosts(change), name);

/** Names of the masters that stay, in the declared order. */
export const stayingMasters = (change: KnownHosts): string[] => Object.keys(stayingAs(change, "master"));

export const leavingMasters = (change: KnownHosts): string[] => Object.keys(leavingAs(change, "master"));

/** Name → address of the masters that come back. */
export const returningMasters = (change: KnownHosts): HostAddresses => addressesOf(returningHosts(change));

/** Names of the hosts that leave etcd, and stay what else they are. */
export const leavingMembers = (change: KnownHosts): string[] =>
  Object.keys(leavingAs(change, "etcd")).filter((name) => !leavesAs(name, change, "master"));

/** Names of the masters and hosts of etcd whose lines were deleted. */
export const retiringHosts = (change: KnownHosts): string[] =>
  Object.keys(leavingAs(change, "master", "etcd")).filter(
    (name) => leavesAs(name, change, "master") || !staysAs(name, change, "master"),
  );

/** Names of the hosts that leave, and are not declared as anything else. */
export const undeclaredLeaving = (change: KnownHosts): string[] =>
  Object.keys(leavingHosts(change)).filter(
    (name) => (leavesAs(name, change, "master") && !keepsBalancer(name, change)) || !(name in stayingHosts(change)),
  );

/** Name → address of the hosts with one of the roles: those that stay, then those that leave. */
export function allWithRole(change: KnownHosts, ...roles: readonly Role[]): HostAddresses {
  const staying = stayingAs(change, ...roles);
  // a name that a staying host has taken over means the staying host
  return { ...staying, ...leavingAs(change, ...roles), ...staying };
}
