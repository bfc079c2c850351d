/** Stores the project in a backup set, and reads it back. No host gets a copy. */
import { rename, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { gunzipSync, gzipSync } from "node:zlib";
import { imagesOf } from "../../cluster/master/pod-mounts.ts";
import type { StepContext } from "../../engine/lifecycle/session.ts";
import { remoteHostOf } from "../../engine/lifecycle/step-context.ts";
import { stayingAs } from "../../engine/model/change-hosts.ts";
import { backupLocation } from "../../formats/backup-names.ts";
import { parseConfigValue } from "../../formats/check-settings.ts";
import { filterKeys, mapValues } from "../../formats/collections.ts";
import { ifReachable } from "../../formats/facts.ts";
import { messageOf } from "../../formats/text/explained-error.ts";
import { escapeAsOneLine } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { sha256Hex } from "../../formats/text/sha256.ts";
import { encryptBytes } from "../../remote/machine/encryption.ts";
import { backupOptions, type BackupOptions } from "../apply-archive.ts";
import { collectImagesToSave } from "../new-machine/collect-prerequisites.ts";
import { fetchFiles } from "../off-site/apply-fetch.ts";
import { isOffSiteDamage, isOffSiteFile } from "../off-site/collect.ts";
import { namedSetFirst, type ListedBackup } from "../sets.ts";
import type { SnapshotRecord } from "../snapshot-record.ts";
import type { Catalogue, Scope } from "../store/catalogue.ts";
import { makePrivateFolder, partPath, syncFolderOf, writeManifest } from "../store/local-archive.ts";
import { openArchive, type DecryptionOptions } from "../store/open-archive.ts";
import { compareWithManifest, isIntactLocally } from "../store/stored-sets.ts";
import { formatMB, writeChunks } from "../store/receive.ts";
import { collectProject } from "./collect.ts";
import { maxProjectBytes, savedProjectSchema, type SavedImages, type SavedProject } from "./format.ts";

/** Writes the project into the local folder of `host`. */
export async function writeSavedProject(
  project: SavedProject,
  host: string,
  options: Omit<BackupOptions, "log">,
): Promise<void> {
  const { encryption, owner } = options;
  const json = Buffer.from(JSON.stringify({ ...project, recipient: encryption?.recipient }));
  if (json.length > maxProjectBytes) throw new Error(`It is larger than ${formatMB(maxProjectBytes)}.`);
  const plain = gzipSync(json);
  const stored = encryption && (await buffer(encryptBytes(Readable.from([plain]), encryption)));
  const archive = join(
    options.archive,
    host,
    `${backupLocation("project", host, options).file}${stored ? ".age" : ""}`,
  );
  const part = partPath(archive, owner);
  const measure = (bytes: Buffer) => ({ sha256: sha256Hex(bytes), bytes: bytes.length });
  const manifest = {
    format: 1,
    kind: "project",
    path: "",
    takenAt: new Date().toISOString(),
    ...measure(plain),
    stored: stored && measure(stored),
  };
  await makePrivateFolder(dirname(archive));
  try {
    await writeChunks(part, Readable.from([stored ?? plain]));
    await writeManifest(archive, manifest, () => rename(part, archive), owner);
    await syncFolderOf(archive);
  } finally {
    await rm(part, { force: true });
  }
}

async function imagesOfCluster(context: StepContext): Promise<SavedImages | undefined> {
  const masters = mapValues(await context.session.hosts(stayingAs(context.change, "master")), ifReachable);
  const [name] = Object.keys(filterKeys(masters, (_name, { readiness }) => readiness.ready));
  const images = imagesOf(Object.values(masters).flatMap(({ manifests }) => manifests));
  return name === undefined ? undefined : collectImagesToSave(remoteHostOf(context, name), images);
}

/** Adds the project to the set whose snapshot is being taken. If only that fails, the run continues with a warning. */
export async function withSavedProject(
  context: StepContext,
  snapshot: Promise<SnapshotRecord>,
): Promise<SnapshotRecord> {
  const { session } = context;
  const collecting = collectProject(session, imagesOfCluster(context));
  const [record, project] = [await snapshot.finally(() => collecting), await collecting];
  const warn = (text: string): void =>
    session.pages.log.warn(`The copy of the project in backup set ${session.set} ${escapeAsOneLine(text)}`);
  try {
    await writeSavedProject(project, record.member, await backupOptions(context, record.member));
    // A single file may be left out on purpose, which must not cause a mail from cron every night.
    if (project.inventory === undefined || project.knownHosts === undefined)
      warn(`is incomplete. ${project.gaps.slice(0, 5).join(" ")}`);
  } catch (error) {
    warn(`could not be saved. ${messageOf(error)}`);
  }
  return record;
}

export interface ProjectSource {
  readonly catalogue: Catalogue;
  readonly decryption: DecryptionOptions;
}

async function readSavedProject(
  file: ListedBackup,
  { catalogue: { store }, decryption }: ProjectSource,
): Promise<SavedProject> {
  const bytes = isOffSiteFile(file) ? file.data.bytes + file.manifest.bytes : (await compareWithManifest(file)).bytes;
  if ((bytes ?? 0) > maxProjectBytes) throw new Error(`It is larger than ${formatMB(maxProjectBytes)}.`);
  if (store && isOffSiteFile(file)) await fetchFiles(store, [file], decryption);
  if (!(await isIntactLocally({ files: [file] }))) throw new Error("It does not match its manifest.");
  const gzipped = await buffer(await openArchive(file.archive, { ...decryption, shownAs: `backup set ${file.set}` }));
  const text = gunzipSync(gzipped, { maxOutputLength: maxProjectBytes }).toString();
  const { data } = savedProjectSchema.safeParse(parseConfigValue(text));
  if (data === undefined) throw new Error("It is from a newer release, or this program did not write it.");
  return data;
}

/**
 * Returns the cluster's newest project that can be read, and why each newer one was skipped.
 * @throws Refusal if the key or the remote fails, because an older project would then be a wrong answer
 */
export async function newestSavedProject(
  source: ProjectSource,
  {
    set: wantedSet,
    needsImages = false,
    scope = "possible",
  }: { readonly set?: string | undefined; readonly needsImages?: boolean; readonly scope?: Scope },
): Promise<{ found?: { readonly set: string; readonly project: SavedProject }; skipped: string[] }> {
  const skipped: string[] = [];
  const { catalogue } = source;
  const sets = namedSetFirst(catalogue.sets(scope), catalogue, ({ name }) => name);
  for (const file of sets.flatMap(({ files }) => files)) {
    if (file.kind !== "project" || file.set !== (wantedSet ?? file.set)) continue;
    try {
      const project = await readSavedProject(file, source);
      if (!needsImages || project.images) return { found: { set: file.set, project }, skipped };
    } catch (error) {
      if (error instanceof Refusal && !isOffSiteDamage(error)) throw error;
      const reason = error instanceof Refusal ? error.explanation.summary : messageOf(error);
      skipped.push(`Skipped the project in set ${file.set}. ${reason}`);
    }
  }
  return { skipped };
}
