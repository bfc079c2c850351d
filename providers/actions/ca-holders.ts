/**
 * Finds the hosts that hold the serial file of OpenShift's CA and the etcd CA, and the hosts that take them over.
 * - The highest serial wins. On a tie, the inventory's order decides, and a live host comes before an archive.
 * - The etcd CA goes to the first remaining etcd host. OpenShift's serial goes to all masters, as the vendor advises.
 */
import type { ArchivedCa, CaName } from "../cluster/archive/archived-ca.ts";
import { caDetails } from "../cluster/master/ca-transfer.ts";
import type { AuthorityFacts, MasterFacts } from "../cluster/master/facts.ts";
import { masterPaths } from "../cluster/paths.ts";
import { onlyLeavingAs, withLeaving } from "../engine/model/change-edits.ts";
import {
  allWithRole,
  isLeaving,
  leavingHostNames,
  membersDown,
  stayingAs,
  stayingMasters,
} from "../engine/model/change-hosts.ts";
import { identityOf } from "../engine/model/identity.ts";
import { noHostLeaves } from "../engine/model/planner.ts";
import type { Change, World } from "../engine/model/world.ts";
import { type HostAddresses, isReachable } from "../formats/facts.ts";
import { hostsInGroupOrder } from "../formats/inventory/files.ts";
import { undefinedIfRefused } from "../formats/text/refusal.ts";
import { sha256Hex } from "../formats/text/sha256.ts";

/** One copy of a CA, either on a host or in an archive of that host. */
export interface Holding extends AuthorityFacts {
  readonly host: string;
  readonly archive?: ArchivedCa;
  /** True for a newly generated serial, which replaces one that was lost with a dead host. */
  readonly made?: true;
}

export interface HandOver {
  readonly source: Holding;
  readonly target: string;
  /** The target's current copy of the CA, if it has one. */
  readonly replaces: Holding | undefined;
}

/** Where one CA is before a change, and where the change has to copy it. */
export interface CaHolders {
  readonly name: CaName;
  /** The declared hosts in the order of the inventory's group, followed by those that the group does not list. */
  readonly order: readonly string[];
  /** The copies on reachable hosts. */
  readonly held: readonly Holding[];
  /** The newest copy, which may be in the archive of an unreachable host. */
  readonly holder: Holding | undefined;
  readonly handOvers: readonly HandOver[];
  /** The remaining host that takes over the CA from a leaving host, even if the copy has already been made. */
  readonly newHolder: string | undefined;
}

/** Returns the remaining hosts that can hold the CA: masters for OpenShift's CA, etcd hosts for the etcd CA. */
export const keepersOf = (change: Change, name: CaName): HostAddresses => stayingAs(change, caDetails[name].role);

export const serialNumberOf = ({ serial }: AuthorityFacts): bigint | undefined =>
  /^[0-9a-f]{1,128}$/i.test(serial) ? BigInt(`0x${serial}`) : undefined;
const serialOrLowest = (holding: AuthorityFacts): bigint => serialNumberOf(holding) ?? -1n;

export const hasSameCertificate = (a: readonly string[], b: readonly string[]): boolean =>
  a.some((hash) => b.includes(hash));
export const hasCertificateAndKey = ({ certificate, key }: AuthorityFacts): boolean => key && certificate.length > 0;
/** Checks that the CA's files have a SHA-256 digest, which is needed to verify a copy. */
export const isDigest = ({ digest }: AuthorityFacts): boolean => /^[0-9a-f]{64}$/.test(digest);
const isUsableHolding = (holding: Holding): boolean =>
  hasCertificateAndKey(holding) && serialNumberOf(holding) !== undefined;
const isAsNewAs = (holding: Holding, other: Holding): boolean =>
  hasSameCertificate(holding.certificate, other.certificate) && serialOrLowest(holding) >= serialOrLowest(other);

/** Keeps only the removals that affect this CA. For example, a master that only leaves etcd keeps OpenShift's CA. */
export const changeForAuthority = (change: Change, name: CaName): Change => onlyLeavingAs(change, caDetails[name].role);

export function findCaHolders(world: World, whole: Change, name: CaName): CaHolders {
  const change = changeForAuthority(whole, name);
  const keepers = keepersOf(change, name);
  const order = authorityOrder(world, change, name);
  const held = order.flatMap((host) => holdingsOn(world, host, name));
  const kept = held.filter(({ host }) => host in keepers);
  const good = held.filter(isUsableHolding);
  const archived = leavingHostNames(change).flatMap((host) => archivedHoldings(world, change, host, name));
  // An archive is outdated if its CA certificate differs from the one on the remaining hosts.
  const useful = archived.filter(
    (holding) =>
      !kept.some(isUsableHolding) ||
      kept.some((other) => isUsableHolding(other) && hasSameCertificate(holding.certificate, other.certificate)),
  );
  const newest = newestOf([...good, ...useful.filter(isUsableHolding)]);
  const isLost = useful.length === 0 && deadHolderOf(world, change) !== undefined;
  const made = isLost && held.length === 0 && name === "openshift" ? newSerial(world, change) : [];
  const holder = newest ?? made[0];
  const leaving = [...held.filter(({ host }) => isLeaving(host, change)), ...useful, ...made].filter(isUsableHolding);
  const handOvers = holder === undefined ? [] : neededHandOvers(change, name, { order, held, leaving, holder, isLost });
  const changesHands =
    holder !== undefined &&
    (isLost || isLeaving(order[0] ?? "", change) || leaving.some((holding) => isAsNewAs(holding, holder)));
  return {
    name,
    order,
    held,
    holder,
    handOvers,
    newHolder: changesHands ? order.find((host) => host in keepers) : undefined,
  };
}
export const authorityLost = "authority-lost";

/** Returns the unreachable leaving host with which the CA was lost, if the user has acknowledged the loss. */
const deadHolderOf = (world: World, change: Change): string | undefined =>
  change.settings.acknowledge.includes(authorityLost)
    ? leavingHostNames(change).find((host) => !isReachable(world.hosts[host]))
    : undefined;

/**
 * Generates a serial to replace the one lost with the first master; all masters have the CA's key. Serials count up
 * from 1, so ten digits exceed every issued serial. The value grows with the date, so it also exceeds earlier generated
 * ones.
 */
function newSerial(world: World, change: Change): Holding[] {
  const facts = stayingMasters(change)
    .map((host) => world.hosts[host])
    .find(isReachable<MasterFacts>);
  const dead = deadHolderOf(world, change);
  if (facts === undefined || dead === undefined) return [];
  const day = Math.floor(facts.identity.time / 86_400);
  const serial = (day * 2 ** 20).toString(16).toUpperCase().padStart(10, "0");
  const digest = sha256Hex(`${serial}\n`);
  const path = masterPaths.caSerial;
  return [{ host: dead, path, serial, certificate: facts.trust.openshift, key: true, digest, made: true }];
}

/** The sort is stable, so on a tie the inventory's order decides, and archives come last. */
const newestOf = (some: readonly Holding[]): Holding | undefined =>
  some.toSorted((a, b) =>
    serialOrLowest(a) > serialOrLowest(b) ? -1 : serialOrLowest(a) < serialOrLowest(b) ? 1 : 0,
  )[0];

const holdingsOn = (world: World, host: string, name: CaName): Holding[] => {
  const facts = world.hosts[host];
  if (!isReachable(facts)) return [];
  return facts.authority
    .filter((holding) => caDetails[name].serial.test(holding.path))
    .map((holding) => ({ ...holding, host }));
};

/** Checks that the archive is unencrypted, or that a decryption key is configured. */
export const isReadableArchive = ({ stored }: ArchivedCa, change: Change): boolean =>
  stored === undefined || change.settings.backup.identity !== undefined;

/** For an unreachable host, returns the copies of the CA in the newest readable archive that has any. */
function archivedHoldings(world: World, change: Change, host: string, name: CaName): Holding[] {
  if (isReachable(world.hosts[host])) return [];
  const usable = (world.archives?.[host] ?? []).filter((archive) => isReadableArchive(archive, change));
  for (const archive of usable) {
    const places = archive.places.filter(
      (holding) => caDetails[name].serial.test(holding.path) && hasCertificateAndKey(holding),
    );
    if (places.length > 0) return places.map((place) => ({ ...place, host, archive }));
  }
  return [];
}

/** Sorts the declared hosts in the inventory's order. Hosts that it does not list follow in the declared order. */
function authorityOrder(world: World, change: Change, name: CaName): string[] {
  const { role, group } = caDetails[name];
  const hosts = [...Object.keys(allWithRole(change, role)), ...(name === "etcd" ? membersDown(change) : [])];
  const listed = listedHosts(world, group, hosts, change);
  return [...listed, ...hosts.filter((host) => !listed.includes(host))];
}
function listedHosts({ inventory }: World, group: string, hosts: readonly string[], change: Change): string[] {
  if (!isReachable(inventory)) return [];
  const identities = hosts.map((host) => identityOf(host, change));
  return undefinedIfRefused(() => hostsInGroupOrder(inventory.texts.read(), group, identities)) ?? [];
}

interface HoldingsFound {
  readonly order: readonly string[];
  readonly held: readonly Holding[];
  /** The copies on leaving hosts and in their archives. */
  readonly leaving: readonly Holding[];
  readonly holder: Holding;
  /** True if the old serial is lost. If an interrupted run generated a new one, the other masters get it too. */
  readonly isLost: boolean;
}

function neededHandOvers(
  change: Change,
  name: CaName,
  { order, held, leaving, holder, isLost }: HoldingsFound,
): HandOver[] {
  const keepers = keepersOf(change, name);
  const staying = order.filter((host) => host in keepers);
  const first = staying[0];
  if (first === undefined || noHostLeaves(change)) return [];
  const newest = (host: string) =>
    newestOf(held.filter((holding) => holding.host === host && isUsableHolding(holding)));
  const isAsNew = (holding: Holding | undefined) => holding !== undefined && isAsNewAs(holding, holder);
  const has = (host: string) => isAsNew(newest(host));
  const to = (target: string): HandOver => ({ source: holder, target, replaces: newest(target) });
  const wasFirst = isLeaving(order[0] ?? "", change);
  if (name === "openshift") {
    // Check the leaving hosts' copies too, so that a handover that was interrupted halfway is completed.
    const due = isLost || leaving.some(isAsNew) || (wasFirst && !has(first));
    return due ? staying.filter((host) => !has(host)).map(to) : [];
  }
  const isEqual = holder.host in keepers || !isDigest(holder) || newest(first)?.digest === holder.digest;
  return (isLeaving(holder.host, change) || wasFirst) && !(has(first) && isEqual) ? [to(first)] : [];
}

/** Returns the remaining host that holds the CA now, or "" if there is none. */
export function keeperOf(world: World, change: Change, name: CaName): string {
  const { holder } = findCaHolders(world, withLeaving(change, {}), name);
  return holder?.host ?? "";
}

/** Returns the remaining host that will hold the CA after the change, or undefined if that is unknown. */
export function keeperAfter(world: World, change: Change, name: CaName): string | undefined {
  const staying = keepersOf(change, name);
  if (Object.keys(staying).some((host) => !isReachable(world.hosts[host]))) return undefined;
  const { order, handOvers } = findCaHolders(world, change, name);
  if (handOvers.length > 0) return order.find((host) => host in staying);
  // An etcd host that is down may have a newer copy.
  if (name === "etcd" && membersDown(change).length > 0) return undefined;
  return keeperOf(world, change, name) || undefined;
}

/** Formats a copy as `master-0: /etc/etcd/ca, ca.crt 0123456789ab`. For an archive, its local path comes first. */
export const holdingInWords = ({ host, path, archive, certificate }: Holding): string =>
  `${archive === undefined ? host : `${archive.archive} (of ${host})`}: ${path.replace(/\/serial$/, "")}, ${certificate[0] === undefined ? "no ca.crt" : `ca.crt ${certificate[0].slice(0, 12)}`}`;

/** Returns a message that lists all copies of the CA if their certificates differ, and otherwise nothing. */
export function doubledAuthorities({ name, held }: CaHolders): string[] {
  const whole = held.filter(hasCertificateAndKey);
  const others = whole.filter((holding) => !hasSameCertificate(holding.certificate, whole[0]?.certificate ?? []));
  return others.length === 0
    ? []
    : [`${caDetails[name].what} is not one but several: ${whole.map(holdingInWords).join("; ")}`];
}

/** Describes drift that `pulumi up` cannot repair: the recorded holder has lost the CA, or hosts have different CAs. */
export function authorityNotes(world: World, change: Change, recorded: unknown): string[] {
  const before = (recorded ?? {}) as Readonly<Partial<Record<CaName, string>>>;
  return (["openshift", "etcd"] as const).flatMap((name) => {
    const custody = findCaHolders(world, withLeaving(change, {}), name);
    const host = before[name] ?? "";
    const isAsked = host in keepersOf(change, name) && isReachable(world.hosts[host]);
    const isLost = isAsked && !custody.held.some((holding) => holding.host === host && hasCertificateAndKey(holding));
    const now = custody.holder === undefined ? "no declared master has it" : `it is on ${custody.holder.host} now`;
    return [
      ...(isLost ? [`${host} held ${caDetails[name].what} and has it no more: ${now}`] : []),
      ...doubledAuthorities(custody),
    ];
  });
}
