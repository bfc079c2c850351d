/** Uploads each of the cluster's local backups that the remote lacks, newest first, and then applies `backup.remoteKeep`. */
import { randomBytes, type KeyObject } from "node:crypto";
import { createReadStream } from "node:fs";
import { rename, rm, stat, symlink, writeFile } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { hasApiManifest, manifestPaths } from "../../cluster/archive/master-files.ts";
import type { BackupFolder } from "../../engine/lifecycle/probes.ts";
import { groupBy, sumOf } from "../../formats/collections.ts";
import { explanationText } from "../../formats/text/explained-error.ts";
import { manualPathInProject } from "../../formats/text/own-command.ts";
import { truncatedList } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { encryptBytes, loadEncryptionKeys, type EncryptionKeys } from "../../remote/machine/encryption.ts";
import { keyFilesIn } from "../last-keys.ts";
import type { BackupSet } from "../sets.ts";
import { Catalogue, withNewestUsable } from "../store/catalogue.ts";
import { hashFile, makePrivateFolder, manifestPath, readManifest } from "../store/local-archive.ts";
import { fileHashesIn } from "../store/set-contents.ts";
import { checkBackups, storedFileSchema } from "../store/stored-sets.ts";
import { requireLocalSpace, writeChunks } from "../store/receive.ts";
import { markerContent, writeMarker, writeMissingMarkers } from "./apply-markers.ts";
import { inWorkFolder } from "./apply-work-folder.ts";
import { OffSiteStore } from "./collect.ts";
import {
  clusterMarker,
  isUsableOffSite,
  keyMarkers,
  offSiteName,
  ownerMarker,
  pathPartsOf,
  signatureMarker,
  uploadOf,
  verifiedMarker,
  type LabelledBackup,
  type OffSiteSet,
  type RemoteObject,
} from "./objects.ts";
import { offSiteExpiry, type OffSitePolicy } from "./retention.ts";

export interface UploadRequest extends BackupFolder {
  /** The set that this run has taken. */
  readonly current: string;
  /** True if that set has only one host that the user named, which says nothing about the stack's cluster. */
  readonly isOneHost?: boolean;
  /** Undefined if no master has answered. */
  readonly signingKey: KeyObject | undefined;
  readonly log: (text: string) => void;
  readonly warn: (text: string) => void;
}

export interface UploadResult {
  readonly location: string;
  readonly uploaded: string[];
  readonly deleted: string[];
  readonly foreign: string[];
}

interface UploadContext extends UploadRequest {
  readonly catalogue: Catalogue;
  readonly store: OffSiteStore;
  readonly keys: EncryptionKeys;
  readonly work: string;
}

/** Returns undefined if no remote is configured. @throws Refusal that names the newest usable set */
export async function uploadBackups(request: UploadRequest): Promise<UploadResult | undefined> {
  const { archive, settings, log } = request;
  if (settings.backup.remote === undefined) return undefined;
  const keys = await loadEncryptionKeys(settings.backup.encrypt ?? "");
  let store: OffSiteStore | undefined;
  const upload = async (work: string): Promise<UploadResult | undefined> => {
    store = await OffSiteStore.open(request);
    await store?.trust(request.signingKey);
    const catalogue = await Catalogue.open(request, { store, set: request.isOneHost ? undefined : request.current });
    return store && synchronize({ ...request, catalogue, store, keys, work });
  };
  return inWorkFolder(archive, "upload", upload, () => log("waiting for another upload")).catch(
    async (error: unknown) => {
      throw await withNewestUsable(error, request, store);
    },
  );
}

async function synchronize(context: UploadContext): Promise<UploadResult> {
  const { settings, catalogue, store, current, signingKey, log, warn } = context;
  const policy = { keep: settings.backup.remoteKeep ?? Infinity, current, keptSets: await catalogue.keptSets() };
  const present = new Set(
    store.sets.flatMap(({ files }) =>
      files.flatMap((file) => (file.isDamaged || (signingKey && !file.isSigned) ? [] : file.archive)),
    ),
  );
  const uploaded: string[] = [];
  for (const local of catalogue.localSets()) {
    // What came from the remote without a signature never gets one.
    const lacking = local.files.filter(({ archive }) => !present.has(archive) && !catalogue.isMarkedUnsigned(archive));
    if (lacking.length === 0) continue;
    const [set, offSite] = [await withLabels(local, catalogue), ownSetsOf(context)];
    // With `keep` above `remoteKeep`, the same sets would otherwise be uploaded and deleted every night.
    const newest = offSite.find(isUsableOffSite)?.name ?? current;
    if (
      offSiteExpiry([...offSite.filter(({ name }) => name !== set.name), set], { ...policy, current: newest })(set.name)
    )
      continue;
    const files = await intactFiles(
      context,
      set.files.filter((file) => lacking.some(({ archive }) => archive === file.archive)),
    );
    if (files.length === 0) continue;
    log(`uploading backup set ${set.name} to ${store.location}`);
    await uploadSet(context, { ...set, files });
    uploaded.push(set.name);
  }
  if (uploaded.length > 0 && signingKey === undefined)
    warn("The upload is not signed, because the key could not be read from any master. The next backup tries again.");
  await writeMissingMarkers(catalogue, context.keys);
  const foreign = store.projectSets.flatMap(({ name }) => (catalogue.ownerOf(name) === "foreign" ? name : []));
  if (foreign.length > 0) warn(describeForeignSets(store.location, foreign));
  for (const text of catalogue.describeUnclear(store.projectSets)) warn(`${store.location}: ${text}`);
  const { passed, damaged } = catalogue.drills.last;
  const mayDelete = damaged === undefined && (!settings.backup.drill || passed?.set === current);
  const deleted = mayDelete ? await deleteExpired(context, policy) : [];
  return { location: store.location, uploaded, deleted, foreign };
}

const ownSetsOf = ({ store, catalogue }: UploadContext): OffSiteSet[] =>
  store.projectSets.filter(({ name }) => catalogue.claimedOwnerOf(name) === "own");

const describeForeignSets = (location: string, sets: readonly string[]): string =>
  explanationText({
    summary: `${location} has backup sets of another cluster: ${truncatedList(sets, 3)}.`,
    details: "They contain that cluster's keys, and never expire here.",
    fix: `If a copy of this stack uploads them, delete \`backup.remoteId\` from the copy. Otherwise see ${manualPathInProject("docs/back-up.md#another-clusters-sets")}.`,
  });

async function withLabels(set: BackupSet, catalogue: Catalogue): Promise<OffSiteSet<LabelledBackup>> {
  const files: LabelledBackup[] = [];
  for (const file of set.files) {
    const hashes = file.kind === "master" ? await fileHashesIn(file) : undefined;
    files.push({
      ...file,
      isSigned: true,
      keyIds: keyFilesIn(await readManifest(file.archive)).map(({ id }) => id.slice(0, 8)),
      isInactive: !!hashes && !hasApiManifest(manifestPaths.filter((path) => hashes.has(path))),
    });
  }
  const { ca = "none", snapshot: { revision, recovery } = {} } = catalogue.contentsOf(set.name) ?? {};
  return { ...set, files, ca, revision, recovery, isDamaged: false, isSigned: true, keptBy: [] };
}

/** An old damaged file must not fail every later backup. */
async function intactFiles(
  { current, warn }: UploadContext,
  files: readonly LabelledBackup[],
): Promise<LabelledBackup[]> {
  const checked = await checkBackups(files);
  for (const { archive, set } of checked.filter(({ verified }) => !verified)) {
    const summary = `${archive} was not uploaded, because it does not match its manifest.`;
    if (set === current) throw new Refusal("backup-altered", { summary, fix: "Check this machine's disk for errors." });
    warn(summary);
  }
  return files.filter((_file, index) => checked[index]?.verified);
}

async function uploadSet(context: UploadContext, set: OffSiteSet<LabelledBackup>): Promise<void> {
  const { catalogue, store, keys, signingKey, work } = context;
  const upload = `${set.name}/${randomBytes(4).toString("hex")}-${set.ca}`;
  const objects: RemoteObject[] = [];
  for (const file of set.files) {
    const { stored } = storedFileSchema.parse(await readManifest(file.archive));
    for (const source of [file.archive, manifestPath(file.archive)]) {
      const staged = join(work, "next");
      const knownHash = source.endsWith(".age") ? stored?.sha256 : undefined;
      if (knownHash !== undefined) await symlink(source, staged);
      else {
        await requireLocalSpace(work, source, (await stat(source)).size, "Encrypting");
        await writeChunks(staged, encryptBytes(createReadStream(source), keys));
      }
      const path = `${upload}/${offSiteName(file, basename(source), knownHash ?? (await hashFile(staged)))}`;
      objects.push({ path, bytes: (await stat(staged)).size });
      await makePrivateFolder(dirname(join(work, path)));
      await rename(staged, join(work, path));
    }
  }
  // A marker is permanent, so it needs more evidence than a host's name.
  const {
    id = set.ca === "none" ? undefined : catalogue.ownKeys[0],
    stack,
    snapshot,
  } = catalogue.contentsOf(set.name) ?? {};
  const markers = [
    id && ownerMarker(id, stack),
    snapshot?.clusterId && clusterMarker(snapshot.clusterId),
    ...keyMarkers(set.files),
  ].flatMap((name) => (name && uploadOf({ path: `${upload}/${name}`, bytes: 0 }) ? `${upload}/${name}` : []));
  const verified = `${upload}/${verifiedMarker(objects, set)}`;
  if (signingKey)
    markers.push(
      `${upload}/${signatureMarker([...objects.map(({ path }) => path), ...markers, verified], signingKey)}`,
    );
  for (const path of markers) await writeFile(join(work, path), await markerContent(path, keys));
  // With KMS encryption, S3 reports checksums that rclone takes for damage. `verify` reads everything back instead.
  await store.rclone(["copy", "--copy-links", "--ignore-checksum", join(work, upload), `${store.location}/${upload}`], {
    what: `upload backup set ${set.name} to ${store.location}`,
    bytes: sumOf(objects, ({ bytes }) => bytes),
    needsHashes: true,
  });
  await rm(join(work, upload), { recursive: true });
  await store.verify(objects);
  await writeMarker(store, verified, keys);
  await store.list();
}

/** A failure is only a warning, because the new set is safe, and a bucket may forbid deletion. */
async function deleteExpired(context: UploadContext, policy: OffSitePolicy): Promise<string[]> {
  const { catalogue, store, warn } = context;
  const isExpired = offSiteExpiry(ownSetsOf(context), policy);
  const expired = store.objects.filter((object) => {
    // An unfinished upload is no set, and has only its CA to show whose it is.
    const { set = "", ca = "" } = pathPartsOf(object);
    return (
      (store.setNamed(set) ? catalogue.claimedOwnerOf(set) === "own" : catalogue.ownKeys.includes(ca)) && isExpired(set)
    );
  });
  const deleted: string[] = [];
  const call = { what: `delete the old sets in ${store.location}`, bytes: 0 };
  try {
    // The oldest go first, because a bucket may protect its objects for a time.
    for (const [set, objects] of groupBy(
      expired.sort((a, b) => (a.path < b.path ? -1 : 1)),
      (object) => pathPartsOf(object).set ?? "",
    )) {
      // Without its markers, a half-deleted set is no longer listed.
      for (const isMarker of [true, false]) {
        const paths = objects.filter((object) => (pathPartsOf(object).hash === undefined) === isMarker);
        const stdin = paths.map(({ path }) => `${path}\n`).join("");
        if (paths.length > 0)
          await store.rclone(["delete", "--files-from-raw", "-", store.location], { ...call, stdin });
      }
      const folder = `${store.location}/${set}`;
      await store.rclone(["rmdirs", folder], { ...call, mayBeMissing: folder });
      deleted.push(set);
    }
  } catch (error) {
    if (!(error instanceof Refusal)) throw error;
    warn(explanationText({ ...error.explanation, fix: "If the bucket forbids deletion, remove `backup.remoteKeep`." }));
  }
  return deleted;
}
