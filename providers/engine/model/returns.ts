/** Derives the Change and the facts that apply while a retired or lost master is brought back, and afterwards. */
import type { ArchivedCredentials, MasterArchive } from "../../cluster/master/return-facts.ts";
import { filterKeys, mapValues } from "../../formats/collections.ts";
import { type FileFacts, ifKnown, ifReachable, isReachable } from "../../formats/facts.ts";
import { asEtcdMembers, withRole } from "../../formats/roles.ts";
import { withLeaving, withRejoining, withReturning, withStaying } from "./change-edits.ts";
import { returningHosts, returningMasters, stayingHosts } from "./change-hosts.ts";
import { stayingEtcd } from "./members.ts";
import type { Change, World } from "./world.ts";

/** Returns `on 2026-12-01`, or `earlier` if the time is unknown. */
export const formatRetirementDate = (retiredAt = "0"): string =>
  retiredAt === "0" ? "earlier" : `on ${new Date(Number(retiredAt) * 1000).toISOString().slice(0, 10)}`;

/** Returns a copy of the change in which the returning masters are already back, as ordinary masters. */
export function afterReturn(change: Change): Change {
  const returnedHosts = mapValues(returningHosts(change), ({ address, roles }) => ({ address, roles }));
  return withStaying(withReturning(change, {}), { ...stayingHosts(change), ...returnedHosts });
}

/** Returns a copy of the change in which the returning masters are back, but still have to rejoin etcd. */
export const asRejoining = (change: Change): Change =>
  withRejoining(afterReturn(change), Object.keys(withRole(returningHosts(change), "etcd")));

/** Returns the backup archive that still has to be restored on this host. */
export const pendingArchive = (name: string, { returnFacts }: World): MasterArchive | undefined =>
  ifKnown(returnFacts?.archives?.[name]);

/** Returns the id of the etcd member of the master's lost machine. Undefined once etcd no longer lists that member. */
export function lostMemberOf(name: string, world: World, change: Change): string | undefined {
  const lostMemberId = returningHosts(change)[name]?.lostMember;
  return stayingEtcd(world, change)?.etcd.members.find(({ id }) => id === lostMemberId)?.id;
}

export function withoutLostMember(name: string, world: World, change: Change): World {
  const lostMemberId = lostMemberOf(name, world, change);
  if (lostMemberId === undefined) return world;
  const hosts = mapValues(world.hosts, (facts) =>
    isReachable(facts) && facts.etcd !== undefined
      ? { ...facts, etcd: { ...facts.etcd, members: facts.etcd.members.filter(({ id }) => id !== lostMemberId) } }
      : facts,
  );
  return { ...world, hosts };
}

/** Returns a change that removes a lost machine's etcd member. Any member count is allowed, as it is replaced. */
export function lostMemberRemoval(name: string, change: Change): Change {
  const acknowledge = [...change.settings.acknowledge, "below-three-masters", "even-members"];
  const leavingMember = asEtcdMembers(filterKeys(returningMasters(change), (otherName) => otherName === name));
  // A half-retired master that returns in the same run still has its member, which counts for the quorum.
  const halfRetiredHosts = mapValues(returningHosts(change), ({ address, roles, wasOut }) =>
    wasOut ? undefined : { address, roles },
  );
  const baseChange = withStaying(withReturning(change, {}), { ...stayingHosts(change), ...halfRetiredHosts });
  return withLeaving({ ...baseChange, settings: { ...change.settings, acknowledge } }, leavingMember);
}

export const missingCredentials = (name: string, { returnFacts }: World): ArchivedCredentials | undefined =>
  ifKnown(returnFacts?.credentials[name]);

/** Returns the host's master-config.yaml or, if it is missing, the archived one that will be restored. */
export const ownMasterConfig = (name: string, world: World): FileFacts | undefined =>
  ifReachable(world.hosts[name])?.files.masterConfig ?? missingCredentials(name, world)?.masterConfig;
