/** What a Change records about each host, and the functions that planners use to read it. */
import type { HostEgress } from "../../cluster/api/egress.ts";
import type { LabelsAndTaints } from "../../cluster/api/node-labels.ts";
import type { CredentialPaths } from "../../cluster/credentials/table.ts";
import { mapValues, ownValue } from "../../formats/collections.ts";
import type { HostAddresses } from "../../formats/facts.ts";
import type { MachineIdentity } from "../../formats/machines.ts";
import { type ClusterHost, type Role, addressesOf, hasRole, withRole } from "../../formats/roles.ts";
import type { LogInSettings } from "../../formats/settings.ts";
import type { Deviations, NodeBinding } from "../ledger/ledger.ts";

export interface KnownHosts {
  /** The hosts by declared name. The staying hosts come first, in the order in which they are queried. */
  readonly hosts: Readonly<Record<string, ChangeHost>>;
}

/** A role that the state records beside `master` or `node`, so that a reused name is not mistaken for it. */
type SharedRole = Extract<Role, "balancer">;

export interface ChangeHost {
  /** The host's address and remaining roles. Undefined if the host is not declared, or is a returning master. */
  readonly keeps?: ClusterHost;
  readonly operations?: HostOperations;
  /** The roles that the host has lost, in this change or earlier. For information only: it causes no steps. */
  readonly lost?: LostRoles;
  /** The other roles of a master or a node, which its retirement leaves alone. */
  readonly sharedRoles?: readonly SharedRole[];
  /** Descriptions of what depends on a host that is being retired, as recorded by Preflight. */
  readonly dependents?: readonly string[];
  /** The paths that the configuration of a host being retired adds to the list of credentials. */
  readonly credentialPaths?: CredentialPaths;
  /** Where a master that is being retired wrote its audit logs. */
  readonly auditLogs?: readonly string[];
  /** What an undo leaves as it was. Set while a master is being retired or restored. */
  readonly deviations?: Deviations;
  /** Set if a retired or leaving host may still be listed in /etc/hosts files, and `etcHosts` is `clean`. */
  readonly uncleaned?: UncleanedHost;
  /** Set if the host's etcd member is acknowledged as down. The host then lacks the role `etcd`. */
  readonly isMemberDown?: true;
  readonly isAdoptedLater?: true;
  /** The stored machine of a host that is being retired, used to detect a different machine at its address. */
  readonly machine?: MachineIdentity;
  /** The addresses of a host that is being retired which are known to belong to another machine. */
  readonly reusedAddresses?: readonly string[];
  readonly names?: HostNames;
  readonly logIn?: LogInSettings;
}

export interface HostOperations {
  /** The host's address and the roles it gives up. No roles means that it has left, but config files still list it. */
  readonly removal?: ClusterHost;
  /** Set if the host was deleted from `nodes`. `forRoles` makes it the `removal` for the role `node`. */
  readonly nodeRemoval?: ClusterHost;
  readonly return?: ReturningMaster;
  /** Set if the host's member rejoins etcd. Until then, the host lacks the role `etcd`. */
  readonly rejoin?: true;
  /** Set if a running master must be added to haproxy or config files, after it was set up or restored. */
  readonly adoption?: { readonly after: "scale-up" | "addition" | "return" };
}

export interface LostRoles {
  /** The address that the host had as a master. */
  readonly master?: string;
  readonly etcd?: ClusterHost;
  readonly node?: NodeBinding;
  /** Set if a load balancer on a master or a node was deleted from `loadBalancers`. */
  readonly balancer?: true;
}

export interface UncleanedHost {
  /** The id of the operation that retires the host. */
  readonly id: string;
  readonly host: ClusterHost;
  readonly names?: HostNames;
  readonly logIn?: LogInSettings;
}

export interface HostNames {
  /** The name of the host's Node, if it differs from the declared name. */
  readonly node?: string | undefined;
  /** The host's other names and addresses, without those that another declared host has too. */
  readonly others: readonly string[];
  /** The port of the host's API. Undefined means 8443. */
  readonly apiPort?: number | undefined;
}

/** A master that is restored after it was retired or lost its machine. `returnSchema` explains the fields. */
export interface ReturningMaster extends ClusterHost {
  readonly left: string;
  readonly wasOut: boolean;
  readonly machine: MachineIdentity;
  readonly marks?: LabelsAndTaints | undefined;
  readonly egress?: HostEgress | undefined;
  /** Set if the machine is freshly installed, so the master's files are restored from a backup. */
  readonly isReinstalled?: true | undefined;
  /** Set if the host was never a master. It is then built from another master's files, like a reinstalled one. */
  readonly isNew?: true | undefined;
  readonly lostMember?: string | undefined;
}

/** Builds a function that maps each host to one of its fields. It is cached, as planners call it for every node. */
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
/** Returns the hosts that give up a role. One that keeps another role, such as `balancer`, is in `stayingHosts` too. */
export const leavingHosts = selector(({ operations }) => operations?.removal);
export const leavingNodes = selector(({ operations }) => operations?.nodeRemoval);
export const returningHosts = selector(({ operations }) => operations?.return);
export const rejoiningMasters = nameSelector(({ operations }) => operations?.rejoin);
export const adoptedMasters = nameSelector(({ operations }) => operations?.adoption);
/** These masters work again, but their restore stopped before it added them to all lists. An adoption's steps do that. */
export const halfRestoredMasters = nameSelector(
  ({ operations }) => operations?.adoption?.after === "return" || undefined,
);
/** The masters that this program builds on empty machines. Each is a returning host first, and then an adopted one. */
export const newMasters = nameSelector(
  ({ operations }) => operations?.return?.isNew ?? (operations?.adoption?.after === "addition" || undefined),
);
export const membersDown = nameSelector(({ isMemberDown }) => isMemberDown);
export const deletedSharedBalancers = nameSelector(({ lost }) => lost?.balancer);
export const retiredMasters = selector(({ lost }) => lost?.master);
export const removedMembers = selector(({ lost }) => lost?.etcd);
export const retiredNodeBindings = selector(({ lost }) => lost?.node);
export const aliasesByHost = selector(({ names }) => names);
export const recordedDependents = selector(({ dependents }) => dependents);
export const uncleanedHosts = selector(({ uncleaned }) => uncleaned);
export const loginsOf = selector(({ logIn }) => logIn);

const operationKindsCache = new WeakMap<KnownHosts["hosts"], ReadonlySet<string>>();

export function hasOperation({ hosts }: KnownHosts, ...kinds: readonly (keyof HostOperations)[]): boolean {
  const openKinds =
    operationKindsCache.get(hosts) ??
    new Set(Object.values(hosts).flatMap(({ operations = {} }) => Object.keys(operations)));
  operationKindsCache.set(hosts, openKinds);
  return kinds.some((kind) => openKinds.has(kind));
}

/** Returns a host's address. If a new host has reused a leaving host's name, returns the leaving host's address. */
export function addressInChange(name: string, { hosts }: KnownHosts): string | undefined {
  const { keeps, operations = {} } = ownValue(hosts, name) ?? {};
  return (operations.removal ?? keeps ?? operations.return ?? operations.nodeRemoval)?.address;
}

export const stayingAs = (change: KnownHosts, ...roles: readonly Role[]): HostAddresses =>
  withRole(stayingHosts(change), ...roles);

export const leavingAs = (change: KnownHosts, ...roles: readonly Role[]): HostAddresses =>
  withRole(leavingHosts(change), ...roles);

export const staysAs = (name: string, change: KnownHosts, ...roles: readonly Role[]): boolean =>
  hasRole(stayingHosts(change), name, ...roles);

export const leavesAs = (name: string, change: KnownHosts, ...roles: readonly Role[]): boolean =>
  hasRole(leavingHosts(change), name, ...roles);

/** True if the machine has this role too, and continues in it after it is retired as a master or a node. */
export const sharesRole = (name: string, { hosts }: KnownHosts, role: SharedRole): boolean =>
  ownValue(hosts, name)?.sharedRoles?.includes(role) === true;

export const leavingHostNames = (change: KnownHosts): string[] => Object.keys(leavingHosts(change));

export const isLeaving = (name: string, change: KnownHosts): boolean => Object.hasOwn(leavingHosts(change), name);

export const stayingMasters = (change: KnownHosts): string[] => Object.keys(stayingAs(change, "master"));

export const leavingMasters = (change: KnownHosts): string[] => Object.keys(leavingAs(change, "master"));

export const returningMasters = (change: KnownHosts): HostAddresses => addressesOf(returningHosts(change));

/** Returns the hosts that leave etcd without being retired as masters. */
export const leavingMembers = (change: KnownHosts): string[] =>
  Object.keys(leavingAs(change, "etcd")).filter((name) => !leavesAs(name, change, "master"));

/** Returns the masters and etcd hosts that were deleted from the configuration. */
export const retiringHosts = (change: KnownHosts): string[] =>
  Object.keys(leavingAs(change, "master", "etcd")).filter(
    (name) => leavesAs(name, change, "master") || !staysAs(name, change, "master"),
  );

/** Returns the leaving hosts that are not declared in any other role. */
export const fullyLeavingHosts = (change: KnownHosts): string[] =>
  Object.keys(leavingHosts(change)).filter(
    (name) =>
      (leavesAs(name, change, "master") && !sharesRole(name, change, "balancer")) || !(name in stayingHosts(change)),
  );

/** Returns the address of each host that has one of the roles, with staying hosts before leaving hosts. */
export function allWithRole(change: KnownHosts, ...roles: readonly Role[]): HostAddresses {
  const stayingAddresses = stayingAs(change, ...roles);
  // If a staying host has reused the name of a leaving host, the staying host takes precedence.
  return { ...stayingAddresses, ...leavingAs(change, ...roles), ...stayingAddresses };
}
