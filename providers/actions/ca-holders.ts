/**
 * Finds the hosts that hold the etcd CA and the serial file of OpenShift's CA, and the hosts that take them over.
 * The copy with the highest serial is used. On a tie, the inventory's order decides, and live hosts precede archives.
 * The etcd CA goes to the first remaining etcd host. OpenShift's serial goes to all masters, as the vendor advises.
 */
import type { ArchivedCa, CaName } from "../cluster/archive/archived-ca.ts";
import { caDetails } from "../cluster/master/ca-transfer.ts";
import type { CaFacts, MasterFacts } from "../cluster/master/facts.ts";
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
import type { Change, World } from "../engine/model/world.ts";
import { type HostAddresses, isReachable } from "../formats/facts.ts";
import { hostsInGroupOrder } from "../formats/inventory/files.ts";
import { quote } from "../formats/text/quote.ts";
import { undefinedIfRefused } from "../formats/text/refusal.ts";
import { sha256Hex } from "../formats/text/sha256.ts";

/** One copy of a CA, either on a host or in a backup archive of that host. */
export interface CaCopy extends CaFacts {
  readonly host: string;
  readonly archive?: ArchivedCa;
  /** True if the serial number was newly generated, because the old one was lost with a dead host. */
  readonly made?: true;
}

export interface CaHandover {
  readonly source: CaCopy;
  readonly target: string;
  /** The target host's current copy of the CA, if it has one. */
  readonly replaces: CaCopy | undefined;
}

/** The hosts that have one CA before a change, and the hosts to which the change must copy that CA. */
export interface CaHolders {
  readonly name: CaName;
  /** The host names, sorted as in the CA's Ansible inventory group. Hosts that the group does not list come last. */
  readonly hostOrder: readonly string[];
  /** The copies of the CA on reachable hosts. */
  readonly liveCopies: readonly CaCopy[];
  /** The copy of the CA with the highest serial. It may be in the backup archive of an unreachable host. */
  readonly holder: CaCopy | undefined;
  readonly handOvers: readonly CaHandover[];
  /** The remaining host that takes over the CA from a leaving host. It stays set after the CA has been copied. */
  readonly newHolder: string | undefined;
}

/** Returns the remaining hosts that can hold the CA: masters for OpenShift's CA, etcd hosts for the etcd CA. */
export const eligibleCaHosts = (change: Change, name: CaName): HostAddresses => stayingAs(change, caDetails[name].role);

export const serialNumberOf = ({ serial }: CaFacts): bigint | undefined =>
  /^[0-9a-f]{1,128}$/i.test(serial) ? BigInt(`0x${serial}`) : undefined;
const serialForSorting = (copy: CaFacts): bigint => serialNumberOf(copy) ?? -1n;

export const hasSameCertificate = (a: readonly string[], b: readonly string[]): boolean =>
  a.some((hash) => b.includes(hash));
export const hasCertificateAndKey = ({ certificate, key }: CaFacts): boolean => key && certificate.length > 0;
/** Checks that the CA's files have a SHA-256 digest, which is needed to verify a copy. */
export const hasValidDigest = ({ digest }: CaFacts): boolean => /^[0-9a-f]{64}$/.test(digest);
const isUsableCopy = (copy: CaCopy): boolean => hasCertificateAndKey(copy) && serialNumberOf(copy) !== undefined;
export const isAsNewAs = (copy: CaCopy, other: CaCopy): boolean =>
  hasSameCertificate(copy.certificate, other.certificate) && serialForSorting(copy) >= serialForSorting(other);

/** Limits the change to the hosts whose removal affects this CA. Leaving only etcd does not affect OpenShift's CA. */
export const changeForCa = (change: Change, name: CaName): Change => onlyLeavingAs(change, caDetails[name].role);

export function findCaHolders(world: World, fullChange: Change, name: CaName): CaHolders {
  const change = changeForCa(fullChange, name);
  const eligibleHosts = eligibleCaHosts(change, name);
  const hostOrder = caHostOrder(world, change, name);
  const liveCopies = hostOrder.flatMap((host) => caCopiesOn(world, host, name));
  const usableCopies = liveCopies.filter(isUsableCopy);
  const stayingCopies = usableCopies.filter(({ host }) => host in eligibleHosts);
  const backupCopies = leavingHostNames(change).flatMap((host) => archivedCaCopies(world, change, host, name));
  // An archive is outdated if its CA certificate differs from the one on the remaining hosts.
  const validBackups = backupCopies.filter(
    (copy) =>
      stayingCopies.length === 0 ||
      stayingCopies.some((other) => hasSameCertificate(copy.certificate, other.certificate)),
  );
  const usableBackups = validBackups.filter(isUsableCopy);
  const newest = newestCopy([...usableCopies, ...usableBackups]);
  const deadHost = validBackups.length === 0 ? findDeadCaHost(world, change) : undefined;
  const isLost = deadHost !== undefined;
  const needsSerial = isLost && liveCopies.length === 0 && name === "openshift";
  const holder = needsSerial ? generateSerial(world, change, deadHost) : newest;
  const leavingCopies = [...usableCopies.filter(({ host }) => isLeaving(host, change)), ...usableBackups];
  const handOvers =
    holder === undefined ? [] : planHandovers(change, name, { hostOrder, liveCopies, leavingCopies, holder, isLost });
  const hasNewHolder =
    holder !== undefined &&
    (isLost || isLeaving(hostOrder[0] ?? "", change) || leavingCopies.some((copy) => isAsNewAs(copy, holder)));
  const newHolder = hasNewHolder ? hostOrder.find((host) => host in eligibleHosts) : undefined;
  return { name, hostOrder, liveCopies, holder, handOvers, newHolder };
}
export const caLostRisk = "authority-lost";

/** Returns an unreachable leaving host, but only if the user has acknowledged that the CA is lost. */
const findDeadCaHost = (world: World, change: Change): string | undefined =>
  change.settings.acknowledge.includes(caLostRisk)
    ? leavingHostNames(change).find((host) => !isReachable(world.hosts[host]))
    : undefined;

/**
 * Generates a CA serial number to replace the one lost with the first master. (The CA's key is on every master.)
 * Serials count up from 1, so ten digits exceed all issued ones. A later date gives a higher generated number.
 */
function generateSerial(world: World, change: Change, deadHost: string): CaCopy | undefined {
  const facts = stayingMasters(change)
    .map((host) => world.hosts[host])
    .find(isReachable<MasterFacts>);
  if (facts === undefined) return undefined;
  const epochDay = Math.floor(facts.identity.time / 86_400);
  const serial = (epochDay * 2 ** 20).toString(16).toUpperCase().padStart(10, "0");
  const digest = sha256Hex(`${serial}\n`);
  const path = masterPaths.caSerial;
  return { host: deadHost, path, serial, certificate: facts.trust.openshift, key: true, digest, made: true };
}

const newestCopy = (copies: readonly CaCopy[]): CaCopy | undefined =>
  copies.toSorted((a, b) => Number(serialForSorting(b) - serialForSorting(a)))[0];

const caCopiesOn = (world: World, host: string, name: CaName): CaCopy[] => {
  const facts = world.hosts[host];
  if (!isReachable(facts)) return [];
  return facts.authority.filter((copy) => caDetails[name].serial.test(copy.path)).map((copy) => ({ ...copy, host }));
};

export const isReadableArchive = ({ stored }: ArchivedCa, change: Change): boolean =>
  stored === undefined || change.settings.backup.identity !== undefined;

/** Returns an unreachable host's copies of the CA, taken from its newest readable archive that contains the CA. */
function archivedCaCopies(world: World, change: Change, host: string, name: CaName): CaCopy[] {
  if (isReachable(world.hosts[host])) return [];
  const readableArchives = (world.archives?.[host] ?? []).filter((archive) => isReadableArchive(archive, change));
  for (const archive of readableArchives) {
    const caCopies = archive.places.filter(
      (copy) => caDetails[name].serial.test(copy.path) && hasCertificateAndKey(copy),
    );
    if (caCopies.length > 0) return caCopies.map((caFacts) => ({ ...caFacts, host, archive }));
  }
  return [];
}

/** Sorts the hosts by their position in the CA's inventory group. Unlisted hosts follow in the configuration's order. */
function caHostOrder(world: World, change: Change, name: CaName): string[] {
  const { role, group } = caDetails[name];
  const hosts = [...Object.keys(allWithRole(change, role)), ...(name === "etcd" ? membersDown(change) : [])];
  const { inventory } = world;
  if (!isReachable(inventory)) return hosts;
  const identities = hosts.map((host) => identityOf(host, change));
  const listedHosts = undefinedIfRefused(() => hostsInGroupOrder(inventory.texts.read(), group, identities)) ?? [];
  return [...listedHosts, ...hosts.filter((host) => !listedHosts.includes(host))];
}

interface FoundCaCopies {
  readonly hostOrder: readonly string[];
  readonly liveCopies: readonly CaCopy[];
  /** The copies of the CA on leaving hosts and in their backup archives. */
  readonly leavingCopies: readonly CaCopy[];
  readonly holder: CaCopy;
  /** True if the CA's serial file was lost. All masters then get the generated serial, even after an interrupted run. */
  readonly isLost: boolean;
}

function planHandovers(
  change: Change,
  name: CaName,
  { hostOrder, liveCopies, leavingCopies, holder, isLost }: FoundCaCopies,
): CaHandover[] {
  const eligibleHosts = eligibleCaHosts(change, name);
  const remainingHosts = hostOrder.filter((host) => host in eligibleHosts);
  const firstHost = remainingHosts[0];
  if (firstHost === undefined) return [];
  const newest = (host: string) => newestCopy(liveCopies.filter((copy) => copy.host === host && isUsableCopy(copy)));
  const isUpToDate = (copy: CaCopy | undefined) => copy !== undefined && isAsNewAs(copy, holder);
  const hasNewestCopy = (host: string) => isUpToDate(newest(host));
  const copyTo = (target: string): CaHandover => ({ source: holder, target, replaces: newest(target) });
  const isFirstHostLeaving = isLeaving(hostOrder[0] ?? "", change);
  if (name === "openshift") {
    // Check the leaving hosts' copies too, so that a handover that was interrupted halfway is completed.
    const isNeeded = isLost || leavingCopies.some(isUpToDate) || (isFirstHostLeaving && !hasNewestCopy(firstHost));
    return isNeeded ? remainingHosts.filter((host) => !hasNewestCopy(host)).map(copyTo) : [];
  }
  const hasSameFiles = !hasValidDigest(holder) || newest(firstHost)?.digest === holder.digest;
  return (isLeaving(holder.host, change) || isFirstHostLeaving) && !(hasNewestCopy(firstHost) && hasSameFiles)
    ? [copyTo(firstHost)]
    : [];
}

/** Returns the remaining host that holds the CA now, or "" if there is none. */
export function currentCaHolder(world: World, change: Change, name: CaName): string {
  const { holder } = findCaHolders(world, withLeaving(change, {}), name);
  return holder?.host ?? "";
}

/** Returns the remaining host that will hold the CA after the change, or undefined if that is unknown. */
export function caHolderAfter(world: World, change: Change, name: CaName): string | undefined {
  const remainingHosts = eligibleCaHosts(change, name);
  if (Object.keys(remainingHosts).some((host) => !isReachable(world.hosts[host]))) return undefined;
  const { hostOrder, handOvers } = findCaHolders(world, change, name);
  if (handOvers.length > 0) return hostOrder.find((host) => host in remainingHosts);
  // An etcd host that is down may have a copy of the CA with a higher serial, so the holder is unknown.
  if (name === "etcd" && membersDown(change).length > 0) return undefined;
  return currentCaHolder(world, change, name) || undefined;
}

/** Formats a CA copy as `/etc/etcd/ca on master-0 (ca.crt hash 0123456789ab)`. */
export function describeCaCopy({ host, path, archive, certificate: [hash] }: CaCopy): string {
  const location = archive === undefined ? `on ${host}` : `in the backup ${archive.archive} of ${host}`;
  return `${path.replace(/\/serial$/, "")} ${location} (${hash === undefined ? "no ca.crt" : `ca.crt hash ${hash.slice(0, 12)}`})`;
}

export const caTitles: Readonly<Record<CaName, string>> = { openshift: "OpenShift's CA", etcd: "etcd's CA" };

/** What only the holder of a CA has. The certificate and the key of OpenShift's CA are on every master. */
export const caHolderFiles: Readonly<Record<CaName, string>> = {
  openshift: "ca.serial.txt, the serial number file of OpenShift's CA",
  etcd: caDetails.etcd.what,
};

/** If the hosts have different certificates for this CA, returns one message that lists every copy of the CA. */
export function describeCaConflicts(holders: CaHolders): string[] {
  const conflict = findCaConflict(holders);
  return conflict === undefined
    ? []
    : [`${conflict.summary} The copies are: ${conflict.copies.join("; ")}. ${caConflictFix(holders.name)}`];
}

export function caConflictFix(name: CaName): string {
  const certificate =
    name === "etcd" ? `${masterPaths.etcdFolder}/peer.crt` : `${masterPaths.masterFolder}/master.server.crt`;
  const removal = name === "etcd" ? "move its folder elsewhere" : "move its ca.serial.txt to another folder";
  return `Test the ca.crt in the folder of each copy: on a remaining host, run \`openssl verify -CAfile <ca.crt> ${quote(certificate)}\`. Keep the copies that pass. For each copy that fails, ${removal}.`;
}

export function findCaConflict({ name, liveCopies }: CaHolders): { summary: string; copies: string[] } | undefined {
  const copies = liveCopies.filter(hasCertificateAndKey);
  if (copies.every((copy) => hasSameCertificate(copy.certificate, copies[0]?.certificate ?? []))) return undefined;
  return {
    summary: `The copies of ${caTitles[name]} have different certificates.`,
    copies: copies.map(describeCaCopy),
  };
}

/** Reports CA problems that `pulumi up` cannot repair: a host has lost the CA that it held, or hosts' CAs differ. */
export function caDriftNotes(
  world: World,
  change: Change,
  storedHolders: unknown,
  skipped: readonly string[] = [],
): string[] {
  const recordedHosts = (storedHolders ?? {}) as Readonly<Partial<Record<CaName, string>>>;
  return (["openshift", "etcd"] as const).flatMap((name) => {
    const holders = findCaHolders(world, withLeaving(change, {}), name);
    const host = recordedHosts[name] ?? "";
    const wasQueried =
      !skipped.includes(host) && host in eligibleCaHosts(change, name) && isReachable(world.hosts[host]);
    const isLost = wasQueried && !holders.liveCopies.some((copy) => copy.host === host && hasCertificateAndKey(copy));
    const incompleteCopy = holders.liveCopies.find((copy) => copy.host === host);
    const lostFile = incompleteCopy && `the ${incompleteCopy.key ? "ca.crt" : "ca.key"} of ${caTitles[name]}`;
    const advice =
      holders.holder === undefined
        ? "No other configured host has a complete copy. Restore what is missing from a backup."
        : `${holders.holder.host} has the newest copy. Before you run an openshift-ansible playbook, make sure that the first host of [${caDetails[name].group}] in the inventory has the newest copy.`;
    return [
      ...(isLost ? [`${host} no longer has ${lostFile ?? caHolderFiles[name]}. ${advice}`] : []),
      ...describeCaConflicts(holders),
    ];
  });
}
