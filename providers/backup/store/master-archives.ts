/** Lists a master's local archives, and reads files from an archive into memory. */
import { buffer } from "node:stream/consumers";
import tar from "tar-stream";
import { z } from "zod";
import { maxFileBytes } from "../../cluster/host/framed-output.ts";
import { masterPaths } from "../../cluster/paths.ts";
import { filePathsIn, type ArchiveEntry } from "../../formats/archive-entries.ts";
import { isIncompleteArchive, parseBackupSetId } from "../../formats/backup-names.ts";
import { type MachineIdentity, machineSchema, withoutHostname } from "../../formats/machines.ts";
import type { Settings } from "../../formats/settings.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { sha256Hex } from "../../formats/text/sha256.ts";
import { type VerifiedBackup, readBackup } from "../restore/apply.ts";
import { isInFuture, newestFirst, backupSetTime } from "../sets.ts";
import type { Catalogue } from "./catalogue.ts";
import { readManifest } from "./local-archive.ts";
import { decryptionOptionsFor, openTar } from "./open-archive.ts";
import { readEntries } from "./tar-entries.ts";

const manifestSchema = z.object({
  ...machineSchema.shape,
  takenAt: z.string(),
  entries: z.array(z.object({ path: z.string(), type: z.string() })),
});

export interface ListedArchive {
  readonly archive: string;
  readonly machine: MachineIdentity;
  readonly takenAt: string;
  /** The absolute paths of the archive's files and hard links. */
  readonly listed: readonly string[];
}

/** Picks the complete archives that contain master-config.yaml, newest first. */
export async function archivesOfMaster(archives: readonly string[]): Promise<ListedArchive[]> {
  const listings = await Promise.all(
    archives.map(async (archive) => {
      const { data } = manifestSchema.safeParse(await readManifest(archive));
      if (data === undefined || isIncompleteArchive(archive)) return [];
      return { archive, machine: withoutHostname(data), takenAt: data.takenAt, listed: [...filePathsIn(data.entries)] };
    }),
  );
  const masterArchives = listings.flat().filter(({ listed }) => listed.includes(masterPaths.masterConfig));
  return newestFirst(masterArchives, ({ takenAt }) => Date.parse(takenAt), Date.now());
}

/** Explains why archives newer than the chosen archive were skipped: an unusable manifest, or a date in the future. */
export async function skippedArchives(catalogue: Catalogue, host: string, chosenArchive: string): Promise<string[]> {
  const newerArchives = catalogue
    .localSets("possible")
    .flatMap(({ files }) => files)
    .filter((file) => file.host === host && file.kind === "master" && file.set > parseBackupSetId(chosenArchive));
  const messages = newerArchives.map(async ({ archive, set }) => {
    if (!manifestSchema.safeParse(await readManifest(archive)).success)
      return `The manifest of ${archive} is missing or damaged.`;
    return isInFuture(backupSetTime(set), Date.now()) ? `${archive} is dated in the future.` : [];
  });
  return (await Promise.all(messages)).flat();
}

export interface ArchivedFile {
  readonly entry: ArchiveEntry;
  readonly bytes: Buffer;
}

/**
 * Reads files from an archive into memory. Hard links, which openshift-ansible often creates, become separate files.
 * @throws Refusal if the archive is altered or cannot be decrypted
 */
export async function readArchivedFiles(
  archive: string,
  paths: readonly string[],
  settings: Settings,
): Promise<{ backup: VerifiedBackup; files: ArchivedFile[] }> {
  const backup = await readBackup(archive, decryptionOptionsFor(settings.backup.identity));
  return { backup, files: await readVerifiedFiles(backup, paths, settings) };
}

/** Like `readArchivedFiles`, but skips the paths that the archive's manifest does not list. */
export async function readListedFiles(archive: string, paths: readonly string[], settings: Settings) {
  const listed = (await archivesOfMaster([archive])).flatMap((each) => each.listed);
  return readArchivedFiles(
    archive,
    paths.filter((path) => listed.includes(path)),
    settings,
  );
}

/** Reads files from an already verified archive into memory, and checks each file's hash again. */
export async function readVerifiedFiles(
  backup: VerifiedBackup,
  paths: readonly string[],
  settings: Settings,
  maxBytes = maxFileBytes,
): Promise<ArchivedFile[]> {
  const { archive } = backup;
  const filesByPath = new Map(backup.entries.filter(({ type }) => type === "file").map((entry) => [entry.path, entry]));
  const linkTargets = new Map(
    backup.entries.map(({ path, type, target }) => [path, type === "link" ? target : undefined]),
  );
  const wantedFiles = paths
    .map((path) => path.slice(1))
    .map((path) => ({ path, source: filesByPath.get(path) ?? filesByPath.get(linkTargets.get(path) ?? "") }));
  const sourcePaths = new Set(wantedFiles.map(({ source }) => source?.path));
  const contents = new Map<string, Buffer>();
  await readEntries(await openTar(archive, decryptionOptionsFor(settings.backup.identity)), {
    each: () => undefined,
    most: maxBytes,
    capture: (path) => sourcePaths.has(path),
    captured: (path, content) => contents.set(path, content),
  });
  return wantedFiles.map(({ path, source }): ArchivedFile => {
    const bytes = contents.get(source?.path ?? "");
    if (source === undefined || bytes === undefined || sha256Hex(bytes) !== source.sha256)
      throw new Refusal("backup-altered", {
        summary: `Could not read an intact copy of /${path} from ${archive}.`,
        ...explainUnreadFile(source, maxBytes),
      });
    return { entry: { ...source, path }, bytes };
  });
}

function explainUnreadFile(source: ArchiveEntry | undefined, maxBytes: number): { details: string; fix: string } {
  const fix = "To use an older archive instead, move this archive and its .json manifest out of the backup folder.";
  if (source === undefined) return { details: "The archive does not contain that file.", fix };
  if (source.size > maxBytes) return { details: `That file is larger than the limit of ${maxBytes} bytes.`, fix };
  return { details: "The archive changed after this run verified it.", fix: "Run the same command again." };
}

export function packAsTar(files: readonly ArchivedFile[]): Promise<Buffer> {
  const pack = tar.pack();
  for (const { entry, bytes } of files)
    pack.entry({ name: entry.path, mode: Number.parseInt(entry.mode, 8), uid: entry.uid, gid: entry.gid }, bytes);
  pack.finalize();
  return buffer(pack);
}
