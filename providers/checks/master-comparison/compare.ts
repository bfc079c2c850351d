/** Compares the masters' certificates, secrets and versions. The majority counts as correct, but nothing is discarded. */
import {
  type ComparedItemName,
  type FileItemName,
  comparedItems,
  findConfiguredFiles,
} from "../../cluster/master/configured-files.ts";
import type { MasterFacts } from "../../cluster/master/facts.ts";
import { repositoryOfImage } from "../../cluster/master/pod-mounts.ts";
import type { MasterProfile } from "../../cluster/master/profile.ts";
import { groupBy, mapValues } from "../../formats/collections.ts";
import { escapeControls, truncatedList } from "../../formats/text/quote.ts";

type Profiles = Readonly<Record<string, MasterProfile>>;

/** How some masters differ from their peers. It contains no file hashes, so it is safe to display. */
export interface MasterDifference {
  readonly item: ComparedItemName;
  readonly masters: readonly string[];
  readonly peers: readonly string[];
  /** The files that differ, or the two versions. */
  readonly details: readonly string[];
  /** All the files to copy together from a peer to fix the difference. Empty for images and packages. */
  readonly files: readonly string[];
  readonly isHarmful: boolean;
  /** Whether `masters` have something that `peers` lack, which a copy from a peer would overwrite. */
  readonly hasOwnContent: boolean;
}

/** A file, a certificate, key or user in a file, or a version. Entries are compared only by `value`. */
export interface ComparedValue {
  /** The name of a key or a user. */
  readonly name?: string;
  readonly label: string;
  readonly value: string;
  readonly expires?: number;
}

interface Comparison {
  readonly item: ComparedItemName;
  /** Returns the values to compare on one master, or undefined to leave that master out. */
  readonly entriesOf: (profile: MasterProfile) => ComparedValue[] | undefined;
}

/** The items that administrators add to after the installation, often on one master only. */
export const siteItems = ["encryption-config", "identity-files", "named-certificates"] as const;

export function configuredSiteItems(facts: MasterFacts | undefined): FileItemName[] {
  if (facts?.files.masterConfig === undefined) return [];
  const { items } = findConfiguredFiles(facts.files.masterConfig.text, facts.manifests);
  return siteItems.filter((item) => items[item].certificates.length + items[item].secrets.length > 0);
}

export function fileEntries(item: FileItemName, profile: MasterProfile): ComparedValue[] {
  const { certificates, secrets } = profile.files.items[item];
  return [
    ...certificates.flatMap((label) =>
      (profile.certificates[label] ?? []).map(({ fingerprint, expires }) => ({ label, value: fingerprint, expires })),
    ),
    ...secrets.flatMap((label) => {
      const value = profile.hashes[label];
      return value === undefined ? [] : (profile.entries?.[label] ?? [{ value }]).map((entry) => ({ ...entry, label }));
    }),
    ...(item === "front-proxy-ca" ? staleProxyCerts(profile) : []),
  ];
}

/** Finds front-proxy client certificates that the master's CA did not issue, as when only the CA file was copied. */
function staleProxyCerts({ files, certificates }: MasterProfile): ComparedValue[] {
  const issuers = files.items["front-proxy-ca"].certificates.flatMap((path) => certificates[path] ?? []);
  return files.proxyClient.certificates.flatMap((label) => {
    const [client] = certificates[label] ?? [];
    const isIssuedByCa = client !== undefined && issuers.some(({ subject }) => subject === client.issuer);
    return isIssuedByCa ? [] : { label, value: "not issued by the CA" };
  });
}

function imageEntries(repository: string, { images }: MasterProfile): ComparedValue[] | undefined {
  const own = Object.entries(images).filter(([image]) => repositoryOfImage(image) === repository);
  return own.length === 0
    ? undefined
    : own.map(([image, id]) => ({ label: `${image} with image ID ${id.slice(0, 12)}`, value: id }));
}

const isFileItem = (item: string): item is FileItemName => item !== "image" && item !== "node-package";

function comparisonsFor(profiles: readonly MasterProfile[]): Comparison[] {
  const repositories = new Set(profiles.flatMap(({ images }) => Object.keys(images).map(repositoryOfImage)));
  return [
    ...Object.keys(comparedItems)
      .filter(isFileItem)
      .map((item): Comparison => ({ item, entriesOf: (profile) => fileEntries(item, profile) })),
    ...[...repositories].map((name): Comparison => ({
      item: "image",
      entriesOf: (profile) => imageEntries(name, profile),
    })),
    {
      item: "node-package",
      entriesOf: ({ nodePackage: value }) => (value === "" ? undefined : [{ label: value, value }]),
    },
  ];
}

interface MasterGroup {
  readonly key: string;
  readonly masters: readonly string[];
  readonly entries: readonly ComparedValue[];
  readonly profile: MasterProfile;
}

function groupMasters({ entriesOf }: Comparison, profiles: Profiles): MasterGroup[] {
  const members = mapValues(profiles, (profile, name) => {
    const entries = entriesOf(profile);
    return entries && { name, profile, entries, key: [...new Set(entries.map(({ value }) => value))].sort().join() };
  });
  return [...groupBy(Object.values(members), ({ key }) => key).values()]
    .map((group) => ({ ...group[0], masters: group.map(({ name }) => name) }))
    .toSorted((a, b) => b.masters.length - a.masters.length);
}

function entriesOnlyIn(group: MasterGroup, otherGroup: MasterGroup): ComparedValue[] {
  const values = new Set(otherGroup.entries.map(({ value }) => value));
  return group.entries.filter(({ value }) => !values.has(value));
}

function differenceBetween({ item }: Comparison, own: MasterGroup, peers: MasterGroup, now: number): MasterDifference {
  const [missing, extraEntries] = [entriesOnlyIn(peers, own), entriesOnlyIn(own, peers)];
  const labels = (entries: readonly ComparedValue[]): string[] => [
    ...new Set(entries.map(({ label }) => escapeControls(label))),
  ];
  const commonFields = { item, masters: own.masters, peers: peers.masters, hasOwnContent: extraEntries.length > 0 };
  if (!isFileItem(item)) {
    const versionOf = ({ masters: [name = ""], entries }: MasterGroup): string =>
      `${name} has ${labels(entries).join(", ")}`;
    const details = [`${versionOf(own)}, but ${versionOf(peers)}`];
    return { ...commonFields, details, files: [], isHarmful: false };
  }
  const { items, proxyClient } = peers.profile.files;
  const files = [items[item], ...(item === "front-proxy-ca" ? [proxyClient] : [])];
  return {
    ...commonFields,
    details: labels([...missing, ...extraEntries]),
    files: files
      .flatMap(({ certificates, secrets }) => [...certificates, ...secrets])
      .map((path) => escapeControls(path)),
    isHarmful: item === "ca-bundle" ? missing.some(({ expires = 0 }) => expires > now) : "harm" in comparedItems[item],
  };
}

/** Finds the drift between running masters. `now` is in seconds since the epoch. */
export const findDifferences = (profiles: Profiles, now: number): MasterDifference[] =>
  comparisonsFor(Object.values(profiles)).flatMap((comparison) => {
    const [majority, ...others] = groupMasters(comparison, profiles);
    return majority === undefined ? [] : others.map((group) => differenceBetween(comparison, group, majority, now));
  });

/** Compares one master with the majority of its peers. In a tie, either group is accepted. `now` is in Unix seconds. */
export const compareWithPeers = (
  name: string,
  profile: MasterProfile,
  peers: Profiles,
  now: number,
): MasterDifference[] =>
  comparisonsFor([profile]).flatMap((comparison) => {
    const [own] = groupMasters(comparison, { [name]: profile });
    const groups = groupMasters(comparison, peers);
    const [majority] = groups;
    if (own === undefined || majority === undefined) return [];
    const isInSync = groups.some(({ key, masters }) => key === own.key && masters.length === majority.masters.length);
    return isInSync ? [] : differenceBetween(comparison, own, majority, now);
  });

export function formatDifference(difference: MasterDifference): string {
  const { item, masters, peers, details, isHarmful } = difference;
  const itemInfo = comparedItems[item];
  const harmText = isHarmful && "harm" in itemInfo ? `. The risk is that ${itemInfo.harm}` : "";
  const verb = masters.length === 1 ? "differs" : "differ";
  return `${masters.join(", ")} ${verb} from ${peers.join(", ")} in ${itemInfo.title}. Details: ${truncatedList(details, 3)}${harmText}`;
}

export const mergeKeysAdvice =
  "Keep every existing key, and append each missing key to the `keys` of the provider of the same type. If a master has no such file, give it a copy whose providers include `identity: {}`, and add the setting `experimental-encryption-provider-config` to its master-config.yaml";

export function formatDifferenceFix({ item, masters, peers, files, details, hasOwnContent }: MasterDifference): string {
  const [hosts, [peer = ""]] = [masters.join(", "), peers];
  const merge = `merge ${details.join(", ")} of ${hosts} and of ${peer}, so that all masters have`;
  if (hasOwnContent && item === "encryption-config")
    return `${merge} the same keys. ${mergeKeysAdvice}. Then run \`master-restart api\` on each running master that you changed, one at a time`;
  if (hasOwnContent && (item === "identity-files" || item === "named-certificates"))
    return `${merge} the same files and settings. Keep every ${item === "identity-files" ? "user and credential" : "certificate and key"} that is still needed, because either side may have the only copy`;
  if (item === "image")
    return `look up the image's digest on ${peer}, for example with \`docker images --digests\`, and pull the image by that digest on ${hosts}`;
  if (item === "node-package") return `on ${hosts}, install the same package version as on ${peer}`;
  if (files.length === 0)
    return `compare master-config.yaml on ${hosts} with the one on ${peer}, and remove the setting for ${comparedItems[item].title} that ${peer} does not have`;
  return `copy ${files.join(", ")} from ${peer} to ${hosts}, and check that master-config.yaml on ${hosts} refers to the copied ${files.length === 1 ? "file" : "files"}${hasOwnContent ? ". Keep each replaced file under another name" : ""}`;
}
