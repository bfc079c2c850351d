/**
 * Whose member alone leaves etcd by this change, and whose is joined again.
 * - it leaves when its line is deleted from `etcd.hosts`, or its master's line says `etcd: false`
 * - a member that somebody removed by hand is taken out of the files that still name it; its host is not touched
 * - only a master whose member this program took out is joined
 * - what an earlier run began goes on while the cluster shows it undone, and is forgotten then
 */
import { planInventoryReturn } from "../../ansible-inventory/plan-return.ts";
import { successorOf } from "../../change/declared-hosts.ts";
import type { MemberChanges } from "../../change/member-inputs.ts";
import { membersFitting, stayingEtcd } from "../../change/members.ts";
import { clusterPlans, isLeftInCluster } from "../../change/planner.ts";
import type { Change, RememberedHosts, World } from "../../change/world.ts";
import { filterKeys, mapValues } from "../../collections.ts";
import { hostAndPort } from "../../openshift/etcd/conf.ts";
import { type HostAddresses, ifReachable } from "../../openshift/host/facts.ts";
import type { HostNames } from "../../openshift/host/identity.ts";
import { type ClusterHosts, asMembers, hasRole, stayingMasters, withRole } from "../../openshift/host/roles.ts";
import { hasEtcdManifest, runsEtcd } from "../../openshift/master/facts.ts";
import { isAddress, mastersWithoutEtcd } from "../../settings.ts";
import { unlessRefused } from "../../text/refusal.ts";
import { formerMembers } from "./former-members.ts";

/** What the state has of the last `up`. */
export interface MembersBefore extends Pick<MemberChanges, "out" | "begun"> {
  /** Undefined when the cluster is adopted. */
  readonly masters: HostAddresses | undefined;
  /** Empty in states of earlier releases. */
  readonly etcdHosts: HostAddresses;
  readonly known: RememberedHosts;
  readonly called: Readonly<Record<string, HostNames>>;
}

/**
 * @param whole has the masters that may leave, and the candidates for a join
 * @param isOpen hosts that cannot be asked may still have to be edited
 */
export function judgeMemberChanges(world: World, whole: Change, before: MembersBefore, isOpen: boolean): MemberChanges {
  const { joins: candidates = [], settings, retired = {} } = whole;
  const change = { ...whole, leaves: {}, called: { ...before.called, ...whole.called } };
  const isBack = (name: string): boolean =>
    name in settings.etcd.hosts ||
    candidates.includes(name) ||
    (name in settings.masters && !(name in (before.masters ?? {})) && !mastersWithoutEtcd(settings).includes(name));
  const earlier = filterKeys(before.out, (name) => !isBack(name));
  const begun = filterKeys(earlier, (name) => before.begun.includes(name) && !(name in retired));
  const alone = (name: string, hosts: ClusterHosts): Change => ({
    ...change,
    leaves: filterKeys(hosts, (other) => other === name),
  });
  const asked = {
    ...filterKeys(begun, (name) => isUnfinished(name, world, alone(name, begun), before.known)),
    ...asMembers({ ...deletedEtcdHosts(world, whole, before), ...mastersGivingUpEtcd(world, change, earlier) }),
  };
  const wanted = filterKeys(asked, (name) => successorOf(name, alone(name, asked)) === undefined);
  const joins = candidates.filter((name) => isJoinUnfinished(world, { ...change, joins: [name] }));
  const byHand =
    before.masters === undefined || joins.length > 0
      ? {}
      : formerMembers(world, { ...change, leaves: { ...wanted, ...whole.leaves } });
  const leaves = { ...byHand, ...wanted };
  const open = isOpen ? [...Object.keys(begun), ...candidates] : [];
  return {
    leaves,
    joins,
    out: { ...byHand, ...earlier, ...wanted },
    begun: [...new Set([...Object.keys(leaves), ...joins, ...open])],
  };
}

/** A state of an earlier release knows such a host by its member's id alone: the peer URL tells where it is. */
function deletedEtcdHosts(
  world: World,
  change: Change,
  { masters = {}, etcdHosts, known, out }: MembersBefore,
): HostAddresses {
  const members = stayingEtcd(world, change)?.etcd.members ?? [];
  // by its id, since a member may be known under the name of a line that was renamed too
  const listed = Object.keys({ ...masters, ...etcdHosts, ...change.retired, ...change.returns, ...out }).map(
    (name) => known[name]?.member,
  );
  const byMember = mapValues(known, ({ member }) => {
    if (listed.includes(member)) return undefined;
    const address = hostAndPort(members.find(({ id }) => id === member)?.peerURLs[0] ?? "")?.host;
    return address !== undefined && isAddress(address) ? address : undefined;
  });
  return filterKeys({ ...byMember, ...etcdHosts }, (name) => !(name in change.settings.etcd.hosts));
}

/** Masters with `etcd: false` that have a member, run etcd, or have its manifest and were not taken out yet. */
function mastersGivingUpEtcd(world: World, change: Change, earlier: ClusterHosts): HostAddresses {
  const members = stayingEtcd(world, change)?.etcd.members ?? [];
  return filterKeys(withRole(change.stays, "master"), (name) => {
    if (!mastersWithoutEtcd(change.settings).includes(name)) return false;
    const facts = ifReachable(world.hosts[name]);
    const hasEtcd =
      facts !== undefined && (runsEtcd(facts) || (hasEtcdManifest(facts) && !hasRole(earlier, name, "etcd")));
    return hasEtcd || membersFitting(name, change, members).length > 0;
  });
}

/** Another member in its place belongs to a host that was set up since. */
function isUnfinished(name: string, world: World, change: Change, known: RememberedHosts): boolean {
  const members = membersFitting(name, change, stayingEtcd(world, change)?.etcd.members ?? []);
  const isOwn = ({ id }: { readonly id: string }): boolean =>
    hasRole(change.leaves, name, "etcd") && (id === known[name]?.member || stayingMasters(change).includes(name));
  return members.every(isOwn) && isLeftInCluster(world, change);
}

/** A server that is out of its pools may be an administrator's doing; doubt counts as yes. */
const isJoinUnfinished = (world: World, change: Change): boolean =>
  [...clusterPlans(change), planInventoryReturn].some(
    (plan) => unlessRefused(() => plan(world, change))?.some((step) => step.do !== "put-back") ?? true,
  );
