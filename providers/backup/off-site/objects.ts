/**
 * Names the objects on the remote, and finds the sets in a listing. No object is ever changed, and the names carry what
 * has to be known without the secret key. CONTRIBUTING.md describes the layout.
 */
import type { KeyObject } from "node:crypto";
import { groupBy, splitIntoChunks } from "../../formats/collections.ts";
import { isHostName } from "../../formats/settings.ts";
import { sha256Hex } from "../../formats/text/sha256.ts";
import type { SetDrill } from "../drill/report.ts";
import type { SetOwner, StackMark } from "../owner.ts";
import { type BackupSet, type ListedBackup, backupFilesIn, backupSetsOf, isCompleteSet } from "../sets.ts";
import { isSignatureOf, signatureOf } from "./signatures.ts";

export interface RemoteObject {
  /** The path below the project's ID. */
  readonly path: string;
  readonly bytes: number;
  /** The folder of the earlier project that uploaded the object, if this one did not. */
  readonly formerLocation?: string;
}

export interface SetLabels {
  /** The short hash of etcd's CA certificate, or `none`. */
  readonly ca: string;
  readonly revision?: string | undefined;
  readonly recovery?: string | undefined;
}

export interface LabelledBackup extends ListedBackup {
  /** True for the archive of a master that was out of service. It may lack keys that an older one has. */
  readonly isInactive: boolean;
  /** True if its upload has a valid signature of this cluster. Anybody who can write to the remote can make the others. */
  readonly isSigned: boolean;
  /** Identifies the CA keys and encryption keys in the file or, off-site, in its whole upload. */
  readonly keyIds?: readonly string[];
}

/** `archive` is the path that the file has on this machine once it is fetched. */
export interface OffSiteFile extends LabelledBackup, SetLabels {
  readonly data: RemoteObject;
  readonly manifest: RemoteObject;
  /** True if any object of the file's upload is missing or altered. This file may still be intact. */
  readonly isDamaged: boolean;
}

export interface OffSiteSet<T extends LabelledBackup = OffSiteFile> extends BackupSet<T>, SetLabels {
  readonly isDamaged: boolean;
  /** True if all of its files are signed. */
  readonly isSigned: boolean;
  /** When the set last passed a drill, in milliseconds since the epoch. */
  readonly drilledAt?: number | undefined;
  /** Its last drill, whether that passed or failed. */
  readonly drill?: SetDrill | undefined;
  readonly owner?: SetOwner | undefined;
  readonly clusterId?: string | undefined;
  /** The recoveries that keep the set. */
  readonly keptBy: readonly string[];
}

export const isUsableOffSite = (set: OffSiteSet<LabelledBackup>): boolean =>
  isCompleteSet(set) && set.isSigned && !set.isDamaged && !set.isFutureDated;

/** It tells things apart and reveals accidents, but is too short to resist a forger. */
export const shortHash = (sha256: string): string => sha256.slice(0, 16);

const encryptedName = (name: string): string => (name.endsWith(".age") ? name : `${name}.age`);

export const offSiteName = ({ host, isInactive }: LabelledBackup, localName: string, sha256: string): string =>
  `${host}/${sha256}${isInactive ? "-inactive" : ""}_${encryptedName(localName)}`;

const listingOf = (lines: readonly string[]): string => `${lines.toSorted().join("\n")}\n`;

const digestOf = (objects: readonly RemoteObject[]): string =>
  shortHash(sha256Hex(listingOf(objects.map(({ path, bytes }) => `${path} ${bytes}`))));

/** @param paths all objects of an upload. They name the hash of each file, and every label of the set. */
export const signatureMarker = (paths: readonly string[], key: KeyObject): string =>
  `signed-${signatureOf(listingOf(paths), key)}.age`;

/** This marker is written last. Its digest shows later whether the upload still has all of its objects. */
export const verifiedMarker = (objects: readonly RemoteObject[], { revision, recovery }: SetLabels): string =>
  `verified-${digestOf(objects)}${revision ? `-r${revision}` : ""}${recovery ? `-after-${recovery}` : ""}.age`;

export const drillMarker = ({ at, result }: SetDrill): string =>
  `${result === "passed" ? "drilled" : "failed"}-${Date.parse(at)}.age`;

export const keptMarker = (recovery: string): string => `kept-${recovery}.age`;

export const clusterMarker = (clusterId: string): string => `cluster-${clusterId}.age`;

/** A name may have 255 characters. */
export const keyMarkers = (files: readonly LabelledBackup[]): string[] =>
  splitIntoChunks([...new Set(files.flatMap(({ keyIds = [] }) => keyIds))], 20).map(
    (ids) => `keys-${ids.join("-")}.age`,
  );

export const ownerMarker = (id: string, stack: StackMark | undefined): string =>
  `${["owner", id, ...(stack ? [stack.route, ...stack.masters] : [])].join("-")}.age`;

const setPattern = String.raw`\d{8}-\d{6}-[0-9a-f]{6}`;
const pathPattern = new RegExp(
  String.raw`^(?<upload>(?<set>${setPattern})/[0-9a-f]{8}-(?<ca>[0-9a-f]{16}|none))/(?:` +
    String.raw`(?<host>[\w.-]+)/(?<hash>[0-9a-f]{64}|[0-9a-f]{16})(?<inactive>-inactive)?_(?<name>[\w.-]+)|` +
    String.raw`verified-(?<digest>[0-9a-f]{16})(?:-r(?<revision>\d{1,19}))?(?:-after-(?<recovery>${setPattern}))?|` +
    String.raw`drilled-(?<drilled>\d{1,13})|failed-(?<failed>\d{1,13})|kept-(?<kept>${setPattern})|` +
    String.raw`signed-(?<signature>[0-9a-f]{128})|keys(?<keys>(?:-[0-9a-f]{8})+)|` +
    String.raw`cluster-(?<cluster>[0-9a-f]{1,16})|owner-(?<owner>[0-9a-f]{16}(?:-[0-9a-f]{8})*))\.age$`,
);

type MarkerPart =
  "digest" | "revision" | "recovery" | "drilled" | "failed" | "kept" | "owner" | "cluster" | "signature" | "keys";
type PathParts = Partial<Record<"upload" | "set" | "ca" | "host" | "hash" | "inactive" | "name" | MarkerPart, string>>;

/** The result is empty for an object that this program did not write. */
export const pathPartsOf = ({ path }: RemoteObject): PathParts => pathPattern.exec(path)?.groups ?? {};

export const uploadOf = (object: RemoteObject): string => pathPartsOf(object).upload ?? "";

/** The markers of drills and recoveries are added later, so the signature does not cover them. */
function isSignedUpload(objects: readonly RemoteObject[], signers: readonly string[]): boolean {
  const covered = objects.filter((object) => {
    const { drilled, failed, kept, signature } = pathPartsOf(object);
    return (drilled ?? failed ?? kept ?? signature) === undefined;
  });
  const text = listingOf(covered.map(({ path }) => path));
  const signatures = objects.flatMap((object) => pathPartsOf(object).signature ?? []);
  return signatures.some((signature) => signers.some((signer) => isSignatureOf(text, signature, signer)));
}

function filesOfUpload(
  objects: readonly RemoteObject[],
  archive: string,
  isKnownDamaged: boolean,
  isSigned: boolean,
): OffSiteFile[] {
  const marker = objects.map(pathPartsOf).find(({ digest }) => digest !== undefined);
  if (marker === undefined) return [];
  const { set, ca = "none", revision, recovery } = marker;
  const contents = objects.filter((object) => pathPartsOf(object).hash !== undefined);
  const isDamaged = isKnownDamaged || digestOf(contents) !== marker.digest;
  const keyIds = objects.flatMap((object) => pathPartsOf(object).keys?.slice(1).split("-") ?? []);
  const byName = new Map(contents.map((object) => [`${pathPartsOf(object).name ?? ""}.age`, object]));
  return contents.flatMap((manifest) => {
    const { host = "", name = "", inactive } = pathPartsOf(manifest);
    const localName = name.replace(/\.json$/, "");
    const data = byName.get(encryptedName(localName));
    if (localName === name || data === undefined || !isHostName(host)) return [];
    return backupFilesIn([localName], `${archive}/${host}`, host)
      .filter((file) => file.set === set)
      .map((file) => ({
        ...file,
        ca,
        revision,
        recovery,
        data,
        manifest,
        isDamaged,
        isSigned,
        keyIds,
        isInactive: inactive !== undefined,
      }));
  });
}

function recordsIn(
  objects: readonly PathParts[],
  signedUploads: ReadonlySet<string>,
): Pick<OffSiteSet, "drilledAt" | "drill" | "owner" | "keptBy" | "clusterId"> {
  const all = (part: MarkerPart): string[] => objects.flatMap((parts) => parts[part] ?? []);
  const [passed, failed] = [Math.max(0, ...all("drilled").map(Number)), Math.max(0, ...all("failed").map(Number))];
  const at = new Date(Math.max(passed, failed)).toISOString();
  const signed = objects.filter(({ upload = "" }) => signedUploads.has(upload));
  const claim = (part: MarkerPart) => (signed.length > 0 ? signed : objects).flatMap((parts) => parts[part] ?? [])[0];
  const [id, route, ...masters] = claim("owner")?.split("-") ?? [];
  return {
    drilledAt: passed || undefined,
    drill: passed + failed === 0 ? undefined : { at, result: passed > failed ? "passed" : "failed" },
    owner: id === undefined ? undefined : { id, stack: route === undefined ? undefined : { route, masters } },
    keptBy: all("kept"),
    clusterId: claim("cluster"),
  };
}

/**
 * Returns the sets, newest first. A set consists of its finished uploads, and a good upload replaces a damaged one.
 * Unsigned uploads replace no signed file, and add nothing to a set that is complete without them.
 * @param damagedUploads the uploads in which an object was found to have the wrong hash
 */
export function offSiteSetsIn(
  objects: readonly RemoteObject[],
  archive: string,
  damagedUploads: ReadonlySet<string>,
  signers: readonly string[],
  now: number,
): OffSiteSet[] {
  const uploads = [...groupBy(objects, uploadOf)];
  const signedUploads = new Set(uploads.flatMap(([upload, own]) => (isSignedUpload(own, signers) ? upload : [])));
  const copies = uploads
    .flatMap(([upload, own]) => filesOfUpload(own, archive, damagedUploads.has(upload), signedUploads.has(upload)))
    .sort((a, b) => Number(b.isSigned) - Number(a.isSigned) || Number(a.isDamaged) - Number(b.isDamaged));
  const best = [...groupBy(copies, (file) => file.archive).values()].map(([file]) => file);
  const files = [...groupBy(best, ({ set }) => set).values()].flatMap((all) => {
    const signed = all.filter(({ isSigned }) => isSigned);
    return isCompleteSet({ files: signed }) ? signed : all;
  });
  const parts = groupBy(objects.map(pathPartsOf), ({ set }) => set);
  return backupSetsOf(files, now).map((set) => {
    const {
      ca = "none",
      revision,
      recovery,
    } = set.files.find(({ kind }) => kind === "etcd-snapshot") ?? set.files[0] ?? {};
    const isDamaged = set.files.some((file) => file.isDamaged);
    const records = recordsIn(parts.get(set.name) ?? [], signedUploads);
    return {
      ...set,
      ca,
      revision,
      recovery,
      isDamaged,
      isSigned: set.files.every((file) => file.isSigned),
      ...records,
    };
  });
}
