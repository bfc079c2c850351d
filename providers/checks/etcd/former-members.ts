/** Members that somebody removed by hand, and that the APIs' lists of etcd still have. */
import { leavingHosts, retiredMasters, stayingHosts, stayingMasters } from "../../engine/model/change-hosts.ts";
import { hostsOfMembers, hostsOfStayingMembers, identityOf } from "../../engine/model/identity.ts";
import { stayingEtcd } from "../../engine/model/members.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { isAddressOf } from "../../formats/addresses.ts";
import { filterKeys } from "../../formats/collections.ts";
import { hostAndPort } from "../../formats/etcd/conf.ts";
import { ifReachable } from "../../formats/facts.ts";
import { clientUrls } from "../../formats/master-config.ts";
import { type ClusterHost, type ClusterHosts, addressesOf } from "../../formats/roles.ts";
import { isAddress, isHostName } from "../../formats/settings.ts";
import { undefinedIfRefused } from "../../formats/text/refusal.ts";
import { type UndeclaredHost, contradictions, sightingsInWords } from "../list-of-masters/undeclared/hosts.ts";
import {
  firstAddressOf,
  isFormerMember,
  isNamedMaster,
  undeclaredHosts,
} from "../list-of-masters/undeclared/verdicts.ts";

interface FormerMember {
  readonly name: string;
  readonly address: string;
  readonly seen: UndeclaredHost;
}

/** They leave without any role. */
export const formerMembers = (world: World, change: Change): ClusterHosts =>
  Object.fromEntries(
    findFormerMembers(world, change).map(({ name, address }): [string, ClusterHost] => [name, { address, roles: [] }]),
  );

/** What `pulumi refresh` tells of each. */
export const formerMemberNotes = (world: World, change: Change): string[] =>
  findFormerMembers(world, change).map(({ name, seen }) => {
    const places = seen.sightings.filter(({ place }) => ["client-url", "initial-cluster", "etcd"].includes(place));
    return `${name} is no member of etcd, and is still named as one in ${sightingsInWords(places)}: \`pulumi up\` takes it out`;
  });

function findFormerMembers(world: World, change: Change): FormerMember[] {
  if (stayingEtcd(world, change) === undefined) return [];
  const accounted = { ...retiredMasters(change), ...addressesOf(leavingHosts(change)), ...hostsOfMembers(change) };
  const found = undeclaredHosts(world, change, accounted).filter(
    (seen) => isFormerMember(seen) && contradictions(seen).length === 0,
  );
  if (found.length === 0 || !areAllMembersListed(world, change)) return [];
  return found.flatMap((seen) => {
    const words = [seen.name, ...seen.addresses];
    const [declared] = Object.entries(
      filterKeys(addressesOf(stayingHosts(change)), (name) =>
        words.some((word) => isAddressOf(identityOf(name, change), word)),
      ),
    );
    // what is left of an undeclared master is not a matter of etcd alone
    if (declared === undefined && isNamedMaster(seen)) return [];
    const [name, address] = declared ?? [seen.name, firstAddressOf(seen)];
    return isHostName(name) && isAddress(address) ? [{ name, address, seen }] : [];
  });
}

/** Otherwise a URL that fits no member may be a member's under a name that is not known here. */
function areAllMembersListed(world: World, change: Change): boolean {
  const members = Object.keys(hostsOfStayingMembers(change)).map((name) => identityOf(name, change));
  return stayingMasters(change).every((master) => {
    const text = ifReachable(world.hosts[master])?.files.masterConfig?.text ?? "";
    const listed = (undefinedIfRefused(() => clientUrls(text)) ?? []).map((url) => hostAndPort(url)?.host ?? "");
    return members.every((member) => listed.some((host) => isAddressOf(member, host)));
  });
}
