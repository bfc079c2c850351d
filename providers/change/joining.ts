/** How a master that joins etcd, comes back or is adopted is written into the lists of members and masters. */
import { filterKeys } from "../collections.ts";
import { type NamedMember, hostAndPort, ownMember } from "../openshift/etcd/conf.ts";
import { bracketed, isAddressOf, isIpLiteral } from "../openshift/host/addresses.ts";
import type { HostAddresses } from "../openshift/host/facts.ts";
import { identityOf } from "../openshift/host/identity.ts";
import { masterPaths } from "../openshift/host/paths.ts";
import { allWithRole, hasRole, withRole } from "../openshift/host/roles.ts";
import { isHostName } from "../settings.ts";
import { escapeControls } from "../text/quote.ts";
import { Refusal, refusedAt } from "../text/refusal.ts";
import { stayingMasterFacts } from "./planner.ts";
import type { Change, World } from "./world.ts";

/** The member as the host's own etcd.conf describes it. @throws Refusal when that is missing, or another host's */
export function joiningMember(name: string, world: World, change: Change): NamedMember {
  const conf = stayingMasterFacts(world, name).files.etcdConf;
  return refusedAt(`${name}: ${masterPaths.etcdConf}`, () => {
    if (conf === undefined) throw new Refusal("etcd-conf-missing", "it is not there; put it back from a backup");
    const member = ownMember(conf.text);
    const other = member.peerURLs.find((url) => !isAddressOf(identityOf(name, change), hostAndPort(url)?.host ?? ""));
    if (other === undefined) return member;
    const text = `ETCD_INITIAL_ADVERTISE_PEER_URLS has ${escapeControls(other)}, which is not this host; correct it`;
    throw new Refusal("initial-member-elsewhere", text);
  });
}

/**
 * Its client URL, by name or by address as a list has the other members. Undefined where the list has it already, or
 * has none of the others: such a list leads to etcd in a way of its own.
 */
export function clientUrlBeside(
  urls: readonly string[],
  name: string,
  world: World,
  change: Change,
): string | undefined {
  const listed = urls.flatMap((url) => hostAndPort(url) ?? []);
  const entryOf = (member: string) => listed.find(({ host }) => isAddressOf(identityOf(member, change), host));
  const [like] = Object.keys(allWithRole(change, "etcd")).flatMap((member) => entryOf(member) ?? []);
  if (like === undefined || entryOf(name) !== undefined) return undefined;
  // its certificate is valid for the member's name, and for the address
  const called = joiningMember(name, world, change).name;
  const isByName = !isIpLiteral(like.host) && isAddressOf(identityOf(name, change), called) && isHostName(called);
  return `https://${isByName ? called : bracketed(change.stays[name]?.address ?? name)}:${like.port || "2379"}`;
}

/** The masters whose members the lists are to have from now on. */
export const comingMembers = ({ joins = [], adopts = [], stays }: Change): string[] => [
  ...joins,
  ...adopts.filter((name) => hasRole(stays, name, "etcd")),
];

/** The masters that stay, and that pools and lists had before this change. */
export const establishedMasters = ({ stays, adopts = [] }: Change): HostAddresses =>
  filterKeys(withRole(stays, "master"), (name) => !adopts.includes(name));

/** What NO_PROXY lacks of a master: its name, its address or both, as the list has every other master. */
export function noProxyItems(items: readonly string[], name: string, change: Change): string[] {
  const identity = identityOf(name, change);
  if (items.some((item) => isAddressOf(identity, item))) return [];
  const staying = establishedMasters(change);
  const masters = Object.keys(staying).length > 0 ? staying : withRole(change.leaves, "master");
  const hasAll = (words: readonly string[]): boolean => words.every((word) => items.includes(word));
  return [
    ...(hasAll(Object.keys(masters)) ? [name] : []),
    ...(hasAll(Object.values(masters)) ? identity.addresses.slice(0, 1) : []),
  ];
}
