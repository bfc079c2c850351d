/** Uploads every local backup that the remote lacks, newest first, and then applies `backup.remoteKeep`. */
import { randomBytes } from "node:crypto";
import { createReadStream } from "node:fs";
import { rename, rm, stat, symlink } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { hasApiManifest, manifestPaths } from "../../cluster/archive/master-files.ts";
import { masterPaths } from "../../cluster/paths.ts";
import { groupBy, sumOf } from "../../formats/collections.ts";
import { explanationText } from "../../formats/text/explained-error.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { encryptBytes, loadEncryptionKeys, type EncryptionKeys } from "../../remote/machine/encryption.ts";
import { fileHashesIn, snapshotManifestOf } from "../collect-snapshot-sets.ts";
import { lastDrillsIn } from "../drill/collect-last-drills.ts";
import type { DrillSummary } from "../drill/report.ts";
import { backupSetsOf, type BackupSet } from "../sets.ts";
import { keptSetsIn } from "../store/kept-sets.ts";
import { hashFile, makePrivateFolder, manifestPath, readManifest } from "../store/local-archive.ts";
import { checkBackups, storedBackups, storedFileSchema } from "../store/stored-sets.ts";
import { requireLocalSpace, writeChunks } from "../store/write-file.ts";
import { inWorkFolder } from "./apply-work-folder.ts";
import { OffSiteStore, withNewestUsable, type BackupFolder } from "./collect.ts";
import {
  drilledMarker,
  isUsableOffSite,
  offSiteName,
  pathPartsOf,
  shortHash,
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
  readonly log: (text: string) => void;
  readonly warn: (text: string) => void;
}

export interface UploadResult {
  readonly location: string;
  readonly uploaded: string[];
  readonly deleted: string[];
}

interface UploadContext extends UploadRequest {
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
    return store && synchronize({ ...request, store, keys, work });
  };
  return inWorkFolder(archive, "upload", upload, () => log("waiting for another upload")).catch(
    async (error: unknown) => {
      throw await withNewestUsable(error, archive, store);
    },
  );
}

async function synchronize(context: UploadContext): Promise<UploadResult> {
  const { archive, settings, store, current, log, warn } = context;
  const { passed, damaged } = await lastDrillsIn(archive);
  const keptSets = [...(passed ? [passed.set] : []), ...(await keptSetsIn(archive))];
  const policy = { keep: settings.backup.remoteKeep ?? Infinity, current, keptSets };
  const present = new Set(
    store.sets.flatMap(({ files }) => files.flatMap((file) => (file.isDamaged ? [] : file.archive))),
  );
  const uploaded: string[] = [];
  for (const local of backupSetsOf(await storedBackups(archive), Date.now())) {
    if (local.files.every((file) => present.has(file.archive))) continue;
    const set = await withLabels(local);
    // With `keep` above `remoteKeep`, the same sets would otherwise be uploaded and deleted every night.
    const newest = store.ownSets.find((each) => each.ca === set.ca && isUsableOffSite(each))?.name ?? current;
    if (offSiteExpiry([...store.ownSets, set], { ...policy, current: newest })(set.name, set.ca)) continue;
    const files = await intactFiles(
      context,
      set.files.filter((file) => !present.has(file.archive)),
    );
    if (files.length === 0) continue;
    log(`uploading backup set ${set.name} to ${store.location}`);
    await uploadSet(context, { ...set, files });
    uploaded.push(set.name);
  }
  if (passed) await markDrilled(store, passed, context.keys);
  if (sharesIdWithOtherCluster(store.ownSets, current))
    warn(
      `Another cluster also uploads to ${store.location}. Delete \`backup.remoteId\` from the stack configuration that was copied, so that it gets its own ID.`,
    );
  const mayDelete = damaged === undefined && (!settings.backup.drill || passed?.set === current);
  return { location: store.location, uploaded, deleted: mayDelete ? await deleteExpired(context, policy) : [] };
}

/** The set before this one has another CA, and an older one has ours again. A renewed CA changes only once. */
function sharesIdWithOtherCluster(sets: readonly OffSiteSet[], current: string): boolean {
  const [own, previous, ...older] = sets.filter(({ name, ca }) => name <= current && ca !== "none").map(({ ca }) => ca);
  return previous !== own && older.some((ca) => ca === own);
}

async function withLabels(set: BackupSet): Promise<OffSiteSet<LabelledBackup>> {
  const files: LabelledBackup[] = [];
  let ca: string | undefined;
  for (const file of set.files) {
    const hashes = await fileHashesIn(file);
    ca ??= hashes.get(masterPaths.etcdCa);
    const isInactive = file.kind === "master" && !hasApiManifest(manifestPaths.filter((path) => hashes.has(path)));
    files.push({ ...file, isInactive });
  }
  const { revision, recovery } = (await snapshotManifestOf(set)) ?? {};
  return { ...set, files, ca: shortHash(ca ?? "none"), revision, recovery, isDamaged: false };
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

async function uploadSet({ store, keys, work }: UploadContext, set: OffSiteSet<LabelledBackup>): Promise<void> {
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
  await store.rclone(["copy", "--copy-links", join(work, upload), `${store.location}/${upload}`], {
    what: `upload backup set ${set.name} to ${store.location}`,
    bytes: sumOf(objects, ({ bytes }) => bytes),
  });
  await rm(join(work, upload), { recursive: true });
  await store.verify(objects);
  await writeMarker(store, `${upload}/${verifiedMarker(objects, set)}`, keys);
}

async function writeMarker(store: OffSiteStore, path: string, keys: EncryptionKeys): Promise<void> {
  const stdin = await buffer(encryptBytes(Readable.from([Buffer.from(path)]), keys));
  const target = `${store.location}/${path}`;
  await store.rclone(["rcat", target], { what: `write ${target}`, stdin, bytes: stdin.length });
  await store.list();
}

/** Records a passed drill on the remote, where it protects the set even after the loss of this machine. */
export async function markDrilled(
  store: OffSiteStore,
  { set, at }: Pick<DrillSummary, "set" | "at">,
  keys: EncryptionKeys,
): Promise<void> {
  const { files: [file] = [], drilledAt = 0 } = store.ownSets.find(({ name }) => name === set) ?? {};
  if (file !== undefined && drilledAt < Date.parse(at))
    await writeMarker(store, `${uploadOf(file.data)}/${drilledMarker(Date.parse(at))}`, keys);
}

/** A failure is only a warning, because the new set is safe, and a bucket may forbid deletion. */
async function deleteExpired({ store, warn }: UploadContext, policy: OffSitePolicy): Promise<string[]> {
  const isExpired = offSiteExpiry(store.ownSets, policy);
  const expired = store.objects.filter((object) =>
    isExpired(pathPartsOf(object).set ?? "", pathPartsOf(object).ca ?? ""),
  );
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
      await store.rclone(["rmdirs", `${store.location}/${set}`], { ...call, mayBeMissing: true });
      deleted.push(set);
    }
  } catch (error) {
    if (!(error instanceof Refusal)) throw error;
    warn(explanationText({ ...error.explanation, fix: "If the bucket forbids deletion, remove `backup.remoteKeep`." }));
  }
  return deleted;
}
