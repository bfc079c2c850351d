/** Finds etcd members that were removed manually but are still listed in the API servers' configuration. */
import { leavingHosts, retiredMasters, stayingHosts, stayingMasters } from "../../engine/model/change-hosts.ts";
import { allEtcdHosts, identityOf, stayingEtcdHosts } from "../../engine/model/identity.ts";
import { stayingEtcd } from "../../engine/model/members.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { isAddressOf } from "../../formats/addresses.ts";
import { type ClusterHost, type ClusterHosts, addressesOf } from "../../formats/roles.ts";
import { isAddress, isHostName } from "../../formats/settings.ts";
import { pulumiCli } from "../../formats/text/own-command.ts";
import { type UndeclaredHost, describeSightings, findContradictions } from "../list-of-masters/undeclared/hosts.ts";
import {
  firstAddressOf,
  isFormerMember,
  isListedAsMaster,
  undeclaredHosts,
} from "../list-of-masters/undeclared/verdicts.ts";
import { listsEtcdHost } from "./members.ts";

interface FormerMember {
  readonly name: string;
  readonly address: string;
  readonly host: UndeclaredHost;
}

/** Returns the manually removed etcd members, with no roles, so that they are only removed from configuration files. */
export const formerMembers = (world: World, change: Change): ClusterHosts =>
  Object.fromEntries(
    findFormerMembers(world, change).map(({ name, address }): [string, ClusterHost] => [name, { address, roles: [] }]),
  );

/** Returns the notes that `pulumi refresh` shows about etcd members that were removed manually. */
export const formerMemberNotes = (world: World, change: Change, skipped: readonly string[] = []): string[] =>
  findFormerMembers(world, change).flatMap(({ name, host }) => {
    if (skipped.includes(name)) return [];
    const places = host.sightings.filter(({ place }) => ["client-url", "initial-cluster", "etcd"].includes(place));
    return `${name} is no longer an etcd member. Run \`${pulumiCli("up")}\` to remove it from the places that still list it as a member: in ${describeSightings(places)}.`;
  });

function findFormerMembers(world: World, change: Change): FormerMember[] {
  if (stayingEtcd(world, change) === undefined) return [];
  const knownHosts = { ...retiredMasters(change), ...addressesOf(leavingHosts(change)), ...allEtcdHosts(change) };
  const candidates = undeclaredHosts(world, change, knownHosts).filter(
    (host) => isFormerMember(host) && findContradictions(host).length === 0,
  );
  if (candidates.length === 0 || !areAllMembersListed(world, change)) return [];
  return candidates.flatMap((host) => {
    const aliases = [host.name, ...host.addresses];
    const declaredHost = Object.entries(addressesOf(stayingHosts(change))).find(([name]) =>
      aliases.some((alias) => isAddressOf(identityOf(name, change), alias)),
    );
    // An undeclared master must be removed from more than etcd's member lists, so it is not handled here.
    if (declaredHost === undefined && isListedAsMaster(host)) return [];
    const [name, address] = declaredHost ?? [host.name, firstAddressOf(host)];
    return isHostName(name) && isAddress(address) ? [{ name, address, host }] : [];
  });
}

/** Checks that every API lists every remaining etcd member. If not, an unknown URL may be an alias of a live member. */
function areAllMembersListed(world: World, change: Change): boolean {
  const members = Object.keys(stayingEtcdHosts(change)).map((name) => identityOf(name, change));
  return stayingMasters(change).every((master) => members.every((host) => listsEtcdHost(world.hosts[master], host)));
}
