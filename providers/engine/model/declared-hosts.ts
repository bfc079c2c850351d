/** Ensures that retiring a host never removes a name or address that another host in the configuration now uses. */
import { canonicalAddress } from "../../formats/addresses.ts";
import { filterKeys, mapValues } from "../../formats/collections.ts";
import { withRole } from "../../formats/roles.ts";
import { withLeaving } from "./change-edits.ts";
import { leavingHostNames, leavingHosts, loginsOf, returningHosts, sharesRole, stayingHosts } from "./change-hosts.ts";
import { stayingEtcdHosts } from "./identity.ts";
import { type RetiredRoles, controlPlaneRoles, forRoles } from "./nodes.ts";
import type { Change } from "./world.ts";

/** A declared host that has the name or address of a leaving host. */
export interface Successor {
  readonly name: string;
  /** The configuration key that declares the host, such as `masters` or `nodes`. */
  readonly role: string;
  /** The name or address that both hosts have, as text such as `the address 10.0.0.1`. */
  readonly sharedText: string;
}

interface DeclaredEntry {
  readonly address?: string | undefined;
  readonly sshAddress?: string | undefined;
}

export function declaredEntries(change: Change): [role: string, name: string, DeclaredEntry][] {
  const toEntry = (address: string, name: string) => ({ address, sshAddress: loginsOf(change)[name]?.sshAddress });
  const { nodes, loadBalancers, etcd } = change.settings;
  const hostsByRole = {
    masters: mapValues(withRole({ ...stayingHosts(change), ...returningHosts(change) }, "master"), toEntry),
    "etcd.hosts": etcd.hosts,
    nodes,
    loadBalancers,
  };
  return Object.entries(hostsByRole).flatMap(([role, hosts]) =>
    Object.entries<object>(hosts).map(([name, entry]): [string, string, DeclaredEntry] => [role, name, entry]),
  );
}

/** Finds the declared host that now uses this leaving host's name or address. A second role of the host is ignored. */
export function successorOf(name: string, change: Change): Successor | undefined {
  const addresses = new Set(
    [leavingHosts(change)[name]?.address ?? name, loginsOf(change)[name]?.sshAddress ?? name].map(canonicalAddress),
  );
  for (const [role, otherName, { address, sshAddress }] of declaredEntries(change)) {
    if (otherName === name && role === "loadBalancers" && sharesRole(name, change, "balancer")) continue;
    if (otherName === name && role !== "etcd.hosts" && onlyLeavesEtcd(name, address, change)) continue;
    if (otherName === name) return { name: otherName, role, sharedText: `the name ${name}` };
    const sharedAddress = [address, sshAddress].find(
      (candidate) => candidate !== undefined && addresses.has(canonicalAddress(candidate)),
    );
    if (sharedAddress !== undefined) return { name: otherName, role, sharedText: `the address ${sharedAddress}` };
  }
  return undefined;
}

function onlyLeavesEtcd(name: string, newAddress: string | undefined, change: Change): boolean {
  const removal = leavingHosts(change)[name];
  if (removal === undefined || removal.roles.includes("master")) return false;
  const isSameAddress = newAddress === undefined || canonicalAddress(newAddress) === canonicalAddress(removal.address);
  return isSameAddress && !(name in stayingEtcdHosts(change));
}

/** Omits each leaving host whose name or address was reused, because its steps would affect the new host. */
function withoutReplacedHosts(change: Change): Change {
  const hostsToRemove = filterKeys(leavingHosts(change), (name) => successorOf(name, change) === undefined);
  return Object.keys(hostsToRemove).length === leavingHostNames(change).length
    ? change
    : withLeaving(change, hostsToRemove);
}

/** Returns the change that a resource with these roles plans for. */
export const changeToPlan = ({ roles }: { readonly roles: RetiredRoles }, change: Change): Change =>
  forRoles(roles, withoutReplacedHosts(forRoles(controlPlaneRoles, change)));

/** Returns a sentence to add to any advice to shut this host down. Empty unless a declared haproxy runs on the host. */
export const balancerWarning = (name: string, { settings }: Pick<Change, "settings">): string =>
  settings.loadBalancers[name]?.kind === "haproxy"
    ? `${name} also runs a load balancer. If you decide to power ${name} off, first move the clients to another load balancer.`
    : "";
