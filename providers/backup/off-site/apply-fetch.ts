/** Brings off-site backups back to the backup folder, where they are used like any other. */
import { existsSync } from "node:fs";
import { chmod, open, rename } from "node:fs/promises";
import { dirname, join } from "node:path";
import type { ProbeContext } from "../../engine/lifecycle/probes.ts";
import { messageOf } from "../../formats/text/explained-error.ts";
import { namedSetFirst, type BackupSet, type ListedBackup } from "../sets.ts";
import { Catalogue, withNewestUsable } from "../store/catalogue.ts";
import { hashFile, makePrivateFolder, manifestPath, syncFolderOf } from "../store/local-archive.ts";
import { decryptionOptionsFor, openArchive, type DecryptionOptions } from "../store/open-archive.ts";
import { isIntactLocally } from "../store/stored-sets.ts";
import { adviceOnUnsigned, readUnsignedMarks, setUnsignedMark } from "../store/marks.ts";
import { requireLocalSpace, writeChunks } from "../store/receive.ts";
import { inWorkFolder } from "./apply-work-folder.ts";
import { isOffSiteDamage, tryOffSite, type OffSiteStore } from "./collect.ts";
import type { OffSiteFile, RemoteObject } from "./objects.ts";

/** In this order, a half-fetched set is not complete. */
export const snapshotLast = (files: readonly OffSiteFile[]): OffSiteFile[] =>
  files.toSorted((a, b) => Number(a.kind === "etcd-snapshot") - Number(b.kind === "etcd-snapshot"));

/**
 * Downloads the files of which this machine has no intact copy. Each gets its name only once it is verified.
 * @throws Refusal that names the newest usable set
 */
export async function fetchFiles(
  store: OffSiteStore,
  files: readonly OffSiteFile[],
  decryption: DecryptionOptions,
): Promise<void> {
  try {
    const isMarked = await readUnsignedMarks(store.folder.archive);
    for (const file of snapshotLast(files))
      if ((file.isSigned && isMarked(file.archive)) || !(await isIntactLocally({ files: [file] })))
        await inWorkFolder(store.folder.archive, "download", (work) => downloadFile(store, file, decryption, work));
  } catch (error) {
    throw await withNewestUsable(error, store.folder, store);
  }
}

async function downloadFile(
  store: OffSiteStore,
  file: OffSiteFile,
  decryption: DecryptionOptions,
  work: string,
): Promise<void> {
  const download = async (object: RemoteObject, into: string, staysEncrypted: boolean): Promise<void> => {
    const source = `${store.locationOf(object)}/${object.path}`;
    const path = staysEncrypted ? into : `${into}.age`;
    await requireLocalSpace(work, source, object.bytes);
    await store.rclone(["copyto", "--ignore-checksum", source, path], {
      what: `download ${source}`,
      bytes: object.bytes,
    });
    await store.requireHash(object, existsSync(path) ? await hashFile(path) : "");
    if (!staysEncrypted)
      return writeChunks(
        into,
        await openArchive(path, { ...decryption, shownAs: `${store.locationOf(object)}/${file.set}` }),
      );
    await chmod(path, 0o600);
    const handle = await open(path, "r+");
    await handle.sync().finally(() => handle.close());
  };
  const staged = join(work, "backup");
  // The manifest is small, so a wrong key shows before the long download.
  await download(file.manifest, manifestPath(staged), false);
  await download(file.data, staged, file.archive.endsWith(".age"));
  if (!(await isIntactLocally({ files: [{ ...file, archive: staged }] }))) throw await store.noteDamage(file.data);
  await makePrivateFolder(dirname(file.archive));
  if (!file.isSigned) await setUnsignedMark(store.folder.archive, file.archive);
  await rename(staged, file.archive);
  await rename(manifestPath(staged), manifestPath(file.archive));
  await syncFolderOf(file.archive);
  if (file.isSigned) await setUnsignedMark(store.folder.archive, file.archive, false);
}

/** Lists the remote once in a run, even if that fails. */
export const offSiteOf = (context: ProbeContext): ReturnType<typeof tryOffSite> =>
  context.once("off-site", () => tryOffSite(context));

/** Fetches a host's archives back to the last one that can rebuild it. Returns the problems instead of throwing. */
export async function fetchLastArchives(context: ProbeContext, host: string): Promise<string[]> {
  if (context.settings.backup.remote === undefined) return [];
  return context.once(`off-site archives of ${host}`, async () => {
    const { store, failure } = await offSiteOf(context);
    if (store === undefined) return failure ? [failure.message] : [];
    const problems: string[] = [];
    const catalogue = await Catalogue.open(context, { store, host });
    const ofHost = <T extends ListedBackup>(sets: readonly BackupSet<T>[]): T[] =>
      namedSetFirst(sets, context, ({ name }) => name).flatMap((set) => set.files.filter((file) => file.host === host));
    const files = ofHost(store.sets.filter(({ name }) => catalogue.ownerOf(name) !== "foreign"));
    const active = files.filter(({ isInactive }) => !isInactive);
    const best = active.find(({ kind }) => kind === "master") ?? active.find(({ kind }) => kind === "etcd-config");
    const isCovered = ofHost(catalogue.sets("possible")).some(
      ({ kind, set }) => kind === best?.kind && set >= best.set,
    );
    if (best && !isCovered) problems.push(adviceOnUnsigned(best.set));
    for (const kind of ["master", "etcd-config"])
      for (const file of files.filter((each) => each.kind === kind && (each.isSigned || each.set === context.namedSet)))
        try {
          await fetchFiles(store, [file], decryptionOptionsFor(context.settings.backup.identity));
          if (!file.isInactive) break;
        } catch (error) {
          problems.push(messageOf(error));
          if (!isOffSiteDamage(error)) return problems;
        }
    return problems;
  });
}
