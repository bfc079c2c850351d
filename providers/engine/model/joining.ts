/** How a master that joins etcd, comes back or is adopted is written into the lists of members and masters. */
import { applyPatch, structuredPatch } from "diff";
import { etcdPod, masterPaths } from "../../cluster/paths.ts";
import { type HostIdentity, bracketIpv6, canonicalAddress, isAddressOf, isIpLiteral } from "../../formats/addresses.ts";
import { filterKeys } from "../../formats/collections.ts";
import { type NamedMember, hostAndPort, ownMember } from "../../formats/etcd/conf.ts";
import { type FileFacts, type HostAddresses, ifReachable } from "../../formats/facts.ts";
import { withRole } from "../../formats/roles.ts";
import { isHostName } from "../../formats/settings.ts";
import { escapeControls } from "../../formats/text/quote.ts";
import { Refusal, FactsUnavailable, withRefusalContext, undefinedIfRefused } from "../../formats/text/refusal.ts";
import {
  adoptedMasters,
  allWithRole,
  hostNamesOf,
  leavingAs,
  rejoiningMasters,
  returningHosts,
  returningMasters,
  stayingAs,
  stayingHosts,
  staysAs,
} from "./change-hosts.ts";
import { hostsOfStayingMembers, identityOf, nodeNameOf } from "./identity.ts";
import { type ListEditor, editOfHostFile, fileEditStep, requireMasterFacts } from "./planner.ts";
import type { Step } from "./step.ts";
import type { Change, World } from "./world.ts";

/** The member as the host's own etcd.conf describes it. @throws Refusal when that is missing, or another host's */
export function joiningMember(name: string, world: World, change: Change): NamedMember {
  const conf = requireMasterFacts(world, name).files.etcdConf;
  return withRefusalContext(`${name}: ${masterPaths.etcdConf}`, () => {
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
  return `https://${isByName ? called : bracketIpv6(stayingHosts(change)[name]?.address ?? name)}:${like.port || etcdPod.port}`;
}

/** The masters whose members the lists are to have from now on. */
export const incomingMembers = (change: Change): string[] => [
  ...rejoiningMasters(change),
  ...adoptedMasters(change).filter((name) => staysAs(name, change, "etcd")),
];

/** The masters that stay, and that pools and lists had before this change. */
export const establishedMasters = (change: Change): HostAddresses =>
  filterKeys(stayingAs(change, "master"), (name) => !adoptedMasters(change).includes(name));

/** A host's names of each kind. One name can be of several kinds, and a host can lack a kind. */
function namesByKind(name: string, change: Change) {
  const [address = name] = identityOf(name, change).addresses;
  const node = nodeNameOf(name, change);
  // `others` omits what is also its Node's name, its declared name or its declared address
  const reported = (isOfKind: (word: string) => boolean): string[] => {
    const others = (hostNamesOf(change)[name]?.others ?? []).filter(isOfKind);
    return others.length > 0 ? others : [node, name, address].filter(isOfKind).slice(0, 1);
  };
  return {
    declared: [name],
    node: [node],
    fullHostName: reported((word) => !isIpLiteral(word) && word.includes(".")),
    shortHostName: reported((word) => !isIpLiteral(word) && !word.includes(".")),
    declaredAddress: [address],
    nodeAddress: reported(isIpLiteral),
  };
}

/** What NO_PROXY lacks of a master: each kind of name or address under which the list has all the other masters. */
export function noProxyItems(items: readonly string[], name: string, change: Change): string[] {
  const staying = establishedMasters(change);
  const masters = Object.keys(Object.keys(staying).length > 0 ? staying : leavingAs(change, "master"));
  const theirs = masters.map((master) => namesByKind(master, change));
  const own = namesByKind(name, change);
  const listed = new Set(items.map(canonicalAddress));
  const hasAny = (words: readonly string[]): boolean => words.some((word) => listed.has(canonicalAddress(word)));
  const lacking = (Object.keys(own) as (keyof typeof own)[])
    .filter((kind) => !hasAny(own[kind]) && theirs.every((names) => hasAny(names[kind])))
    .flatMap((kind) => own[kind].slice(0, 1));
  return [...new Set(lacking)];
}

/** The last step on the host is done: what happens to the host or its Node after that is the administrator's doing. */
export const isNodeRestored = (name: string, { cluster }: World, change: Change): boolean =>
  ifReachable(cluster)?.nodes.some(
    (node) => node.name === name && node.returned === (returningHosts(change)[name]?.left ?? ""),
  ) === true;

/**
 * The newest copy that has the hosts, byte for byte, if nothing else has changed since. Otherwise their lines are put
 * into the present text where those around them still fit; and where they do not, the text stays as it is.
 * @param copies the newest first
 * @param without the retirement's edit
 */
export function undoByCopy(present: string, copies: readonly string[], without: (text: string) => string): string {
  if (without(present) !== present) return present;
  for (const copy of copies) {
    const cut = undefinedIfRefused(() => without(copy)) ?? copy;
    if (cut === copy) continue;
    if (cut === present) return copy;
    const patch = structuredPatch("", "", cut, copy, "", "", { context: 1 });
    const merged = applyPatch(present, patch);
    return merged !== false && undefinedIfRefused(() => without(merged)) === present ? merged : present;
  }
  return present;
}

/** The copies that earlier runs kept of a file, the newest first. @throws Unanswered if they could not be read */
export function keptTextsOf(host: string, path: string, { forReturn }: World): readonly string[] {
  const kept = forReturn?.kept[host];
  if (kept === undefined || "texts" in kept) return kept?.texts[path] ?? [];
  throw new FactsUnavailable(`${host}: the copies kept of ${path} could not be read: ${kept.unknown}`, { about: host });
}

/** How returning masters are put back into one kind of list. `add` is for what no kept copy restores. */
export interface ListReturn extends ListEditor {
  /** The list, for the step's title. */
  readonly where: string;
  /** The list has the hosts with this role. */
  readonly role: "master" | "etcd";
  /** Applied to the file and to its copies first. */
  readonly prepare?: (text: string) => string;
}

/** The edit that puts the returning masters back into another host's file; undefined if it has them. */
export function listReturnStep(
  host: string,
  file: FileFacts | undefined,
  { where, role, drop, add, prepare = (text) => text }: ListReturn,
  world: World,
  change: Change,
): Step | undefined {
  if (file === undefined) return undefined;
  const names = Object.keys(withRole(returningHosts(change), role));
  const without = (text: string): string => names.reduce((now, name) => drop(now, name).text, text);
  const copies = keptTextsOf(host, file.path, world).flatMap((copy) => undefinedIfRefused(() => prepare(copy)) ?? []);
  const edit = editOfHostFile(host, file, (text) =>
    names.reduce((now, name) => add(now, name), undoByCopy(prepare(text), copies, without)),
  );
  const title = `put ${Object.keys(returningMasters(change)).join(", ")} back into ${where}`;
  return edit && fileEditStep(host, edit, title, []);
}

/** What is needed to update a returning master's own lists, which have missed every change since it left. */
export interface OwnLists {
  readonly name: string;
  /** A master that stays, whose lists are current. */
  readonly peer: string;
  readonly world: World;
  /** With the returning masters among those that stay. */
  readonly change: Change;
}

const hostOfUrl = (url: string): string => hostAndPort(url)?.host ?? "";

/** The peer's URLs of members that the list lacks, and the list's hosts that neither have a member nor are the peer's. */
export function urlDifferences(own: readonly string[], theirs: readonly string[], { name, change }: OwnLists) {
  const members = Object.keys(hostsOfStayingMembers(change)).map((member) => identityOf(member, change));
  const memberAt = (url: string) => members.find((member) => isAddressOf(member, hostOfUrl(url)))?.name;
  // a list without any member leads to etcd in a way of its own
  if (![own, theirs].every((urls) => urls.some((url) => memberAt(url) !== undefined)))
    return { lacking: [], stale: [] };
  const isListed = (url: string): boolean => own.some((other) => memberAt(other) === memberAt(url));
  const isStale = (url: string): boolean =>
    memberAt(url) === undefined && !theirs.map(hostOfUrl).includes(hostOfUrl(url));
  return {
    lacking: theirs.filter((url) => ![undefined, name].includes(memberAt(url)) && !isListed(url)),
    stale: own.filter(isStale).map((url): HostIdentity => ({ name: hostOfUrl(url), addresses: [] })),
  };
}
