/** Adds a rejoining, returning or adopted master to config files that list the etcd members or the masters. */
import { applyPatch, structuredPatch } from "diff";
import { etcdPod, masterPaths } from "../../cluster/paths.ts";
import { type HostIdentity, bracketIpv6, canonicalAddress, isAddressOf, isIpLiteral } from "../../formats/addresses.ts";
import { filterKeys } from "../../formats/collections.ts";
import { type EtcdPeer, hostAndPort, hostOfUrl, parseOwnMember } from "../../formats/etcd/conf.ts";
import type { FileFacts, HostAddresses } from "../../formats/facts.ts";
import { withRole } from "../../formats/roles.ts";
import { isHostName } from "../../formats/settings.ts";
import { escapeControls } from "../../formats/text/quote.ts";
import { FactsUnavailable, Refusal, undefinedIfRefused, withRefusalContext } from "../../formats/text/refusal.ts";
import {
  adoptedMasters,
  aliasesByHost,
  allWithRole,
  leavingAs,
  rejoiningMasters,
  returningHosts,
  stayingAs,
  stayingHosts,
  staysAs,
} from "./change-hosts.ts";
import { capitalizeReason } from "./check-result.ts";
import { wasUnlisted } from "./deviations.ts";
import { identityOf, nodeNameOf, stayingEtcdHosts } from "./identity.ts";
import { type ListEditor, editOfHostFile, fileEditStep, requireMasterFacts } from "./planner.ts";
import type { Step } from "./step.ts";
import { type Change, type World, observedNode } from "./world.ts";

/** Reads a host's member name and URLs from its etcd.conf. @throws Refusal if that is missing or for another host */
export function joiningMember(name: string, world: World, change: Change): EtcdPeer {
  const etcdConf = requireMasterFacts(world, name).files.etcdConf;
  return withRefusalContext(`${name}: ${masterPaths.etcdConf}`, () => {
    if (etcdConf === undefined)
      throw new Refusal("etcd-conf-missing", {
        summary: "The file does not exist.",
        details: `${name} needs this file to rejoin etcd.`,
        fix: "Restore the file from a backup.",
      });
    const member = parseOwnMember(etcdConf.text);
    const other = member.peerURLs.find((url) => !isAddressOf(identityOf(name, change), hostOfUrl(url)));
    if (other === undefined) return member;
    throw new Refusal("initial-member-elsewhere", {
      summary: "The etcd peer URL in this file points to another host.",
      details: `ETCD_INITIAL_ADVERTISE_PEER_URLS contains ${escapeControls(other)}.`,
      fix: `Change that URL to use the name or address of ${name}.`,
    });
  });
}

/**
 * Returns a host's etcd client URL in the style of `urls` (by name or by address). Undefined if `urls` already lists
 * the host, or if it lists no etcd member at all, which means that clients reach etcd in another way.
 */
export function clientUrlToAdd(
  urls: readonly string[],
  name: string,
  world: World,
  change: Change,
): string | undefined {
  const listedHosts = urls.flatMap((url) => hostAndPort(url) ?? []);
  const entryOf = (member: string) => listedHosts.find(({ host }) => isAddressOf(identityOf(member, change), host));
  const [sampleEntry] = Object.keys(allWithRole(change, "etcd")).flatMap((member) => entryOf(member) ?? []);
  if (sampleEntry === undefined || entryOf(name) !== undefined) return undefined;
  // The URL may use the member's name or its address, because the member's certificate is valid for both.
  const memberName = joiningMember(name, world, change).name;
  const usesHostName =
    !isIpLiteral(sampleEntry.host) && isAddressOf(identityOf(name, change), memberName) && isHostName(memberName);
  return `https://${usesHostName ? memberName : bracketIpv6(stayingHosts(change)[name]?.address ?? name)}:${sampleEntry.port || etcdPod.port}`;
}

/** Returns the rejoining and adopted masters that must be added to other hosts' lists of etcd members. */
export const incomingMembers = (change: Change): string[] => [
  ...rejoiningMasters(change),
  ...adoptedMasters(change).filter((name) => staysAs(name, change, "etcd")),
];

/** Returns the remaining masters, except those that this change newly adds to the stack. */
export const establishedMasters = (change: Change): HostAddresses =>
  filterKeys(stayingAs(change, "master"), (name) => !adoptedMasters(change).includes(name));

/** Groups a host's names by kind, such as FQDN or address. Kinds may overlap or be empty. */
function namesByKind(name: string, change: Change) {
  const [address = name] = identityOf(name, change).addresses;
  const node = nodeNameOf(name, change);
  // `others` omits a name that equals the Node's name, the declared name or the address, so fall back to those three.
  const reportedNames = (isOfKind: (value: string) => boolean): string[] => {
    const others = (aliasesByHost(change)[name]?.others ?? []).filter(isOfKind);
    return others.length > 0 ? others : [node, name, address].filter(isOfKind).slice(0, 1);
  };
  return {
    declared: [name],
    node: [node],
    fullHostName: reportedNames((value) => !isIpLiteral(value) && value.includes(".")),
    shortHostName: reportedNames((value) => !isIpLiteral(value) && !value.includes(".")),
    declaredAddress: [address],
    nodeAddress: reportedNames(isIpLiteral),
  };
}

/** Returns a master's missing NO_PROXY entries. It needs each form (FQDN, address, …) that all other masters have. */
export function noProxyItems(items: readonly string[], name: string, change: Change): string[] {
  const peers = establishedMasters(change);
  const masters = Object.keys(Object.keys(peers).length > 0 ? peers : leavingAs(change, "master"));
  if (masters.length === 0) return [];
  const peerValues = masters.map((master) => namesByKind(master, change));
  const own = namesByKind(name, change);
  const listedHosts = new Set(items.map(canonicalAddress));
  const isAnyListed = (values: readonly string[]): boolean =>
    values.some((value) => listedHosts.has(canonicalAddress(value)));
  const missingItems = (Object.keys(own) as (keyof typeof own)[])
    .filter((kind) => !isAnyListed(own[kind]) && peerValues.every((names) => isAnyListed(names[kind])))
    .flatMap((kind) => own[kind].slice(0, 1));
  return [...new Set(missingItems)];
}

/** True once a returning master's Node has been restored. The Node is then left alone, even if someone edits it. */
export const isNodeRestored = (name: string, world: World, change: Change): boolean =>
  observedNode(name, world)?.returned === (returningHosts(change)[name]?.left ?? "");

/**
 * Undoes a retirement's edit of a file, using the newest saved copy that lists the retired hosts. Returns that copy if
 * the file has no other edits. Otherwise adds the deleted lines to `fileText`, or leaves it as is if that fails.
 * @param copies the copies that runs saved before editing the file, newest first
 * @param removeHosts applies the retirement's edit
 */
export function restoreFromSavedCopy(
  fileText: string,
  copies: readonly string[],
  removeHosts: (text: string) => string,
): string {
  if (removeHosts(fileText) !== fileText) return fileText;
  for (const copy of copies) {
    const editedCopy = undefinedIfRefused(() => removeHosts(copy)) ?? copy;
    if (editedCopy === copy) continue;
    if (editedCopy === fileText) return copy;
    const patch = structuredPatch("", "", editedCopy, copy, "", "", { context: 1 });
    const mergedText = applyPatch(fileText, patch);
    return mergedText !== false && undefinedIfRefused(() => removeHosts(mergedText)) === fileText
      ? mergedText
      : fileText;
  }
  return fileText;
}

/** Returns the copies that earlier runs saved of a file, newest first. @throws FactsUnavailable if unreadable */
export function savedCopiesOf(host: string, path: string, { returnFacts }: World): readonly string[] {
  const copies = returnFacts?.kept[host];
  if (copies === undefined || "texts" in copies) return copies?.texts[path] ?? [];
  throw new FactsUnavailable(
    {
      summary: `Could not read the saved copies of ${path} on ${host}.`,
      details: [
        "A copy of this file was saved before a master was retired. The copy is needed to restore that master.",
        `Cause: ${capitalizeReason(copies.unknown)}`,
      ],
      fix: `Try again. If the error repeats, check that the SSH connection to ${host} is stable.`,
    },
    { about: host },
  );
}

/** Adds returning masters to a list in a config file. `add` is used if no saved copy of the file has the entry. */
export interface ReturnListEditor extends ListEditor {
  /** The name of the list, for the step's title. */
  readonly listName: string;
  readonly role: "master" | "etcd";
  /** Another edit of the file, which is made even if no master is added. */
  readonly prepare?: (text: string) => string;
  readonly prepareTitle?: string;
}

/** Plans the edit that adds the returning masters to another host's file. Undefined if none is needed. */
export function planListRestore(
  host: string,
  file: FileFacts | undefined,
  { listName, role, drop, add, prepare = (text) => text, prepareTitle = "" }: ReturnListEditor,
  world: World,
  change: Change,
): Step | undefined {
  if (file === undefined) return undefined;
  const names = Object.keys(withRole(returningHosts(change), role)).filter(
    (name) => !wasUnlisted(name, change, file.path, host),
  );
  const removeHosts = (text: string): string => names.reduce((result, name) => drop(result, name).text, text);
  const copies = savedCopiesOf(host, file.path, world).flatMap((copy) => undefinedIfRefused(() => prepare(copy)) ?? []);
  const edit = editOfHostFile(host, file, (text) =>
    names.reduce((result, name) => add(result, name), restoreFromSavedCopy(prepare(text), copies, removeHosts)),
  );
  const title = names.length === 0 ? prepareTitle : `add ${names.join(", ")} back to ${listName}`;
  return edit && fileEditStep(host, edit, title, []);
}

/** The input for updating the lists of hosts in a returning master's config files, which became outdated meanwhile. */
export interface ListUpdateInput {
  readonly name: string;
  /** A remaining master whose config files are up to date. */
  readonly peer: string;
  readonly world: World;
  /** The change in which the returning masters count as staying hosts. */
  readonly change: Change;
}

/** Compares a master's etcd URLs with another master's. Returns the URLs to add (`lacking`) and hosts to remove. */
export function urlDifferences(
  path: string,
  own: readonly string[],
  peerUrls: readonly string[],
  { name, change }: ListUpdateInput,
) {
  const members = Object.keys(stayingEtcdHosts(change)).map((member) => identityOf(member, change));
  const memberAt = (url: string) => members.find((member) => isAddressOf(member, hostOfUrl(url)))?.name;
  // If either list has no URL of an etcd member, that master reaches etcd in another way, so nothing is compared.
  if (![own, peerUrls].every((urls) => urls.some((url) => memberAt(url) !== undefined)))
    return { lacking: [], stale: [] };
  const isListed = (url: string): boolean => own.some((other) => memberAt(other) === memberAt(url));
  const isStale = (url: string): boolean =>
    memberAt(url) === undefined && !peerUrls.map(hostOfUrl).includes(hostOfUrl(url));
  // A list that loses a member gets all current ones, so that it does not become too short.
  const staysUnlisted = (url: string): boolean =>
    !own.some(isStale) && wasUnlisted(memberAt(url) ?? "", change, path, name);
  return {
    lacking: peerUrls.filter(
      (url) => ![undefined, name].includes(memberAt(url)) && !isListed(url) && !staysUnlisted(url),
    ),
    stale: own.filter(isStale).map((url): HostIdentity => ({ name: hostOfUrl(url), addresses: [] })),
  };
}
