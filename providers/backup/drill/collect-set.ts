/** Verifies the files of a backup set against their manifests, and reads what is needed to boot from its archives. */
import { stat } from "node:fs/promises";
import { Readable } from "node:stream";
import { z } from "zod";
import { type ArchivedFiles, archivedFilesOf } from "../../cluster/drill/archived-files.ts";
import { isUnpackedForBoot } from "../../cluster/drill/boot-scripts.ts";
import type { ArchiveEntry } from "../../formats/archive-entries.ts";
import { sumOf } from "../../formats/collections.ts";
import { escapeControls } from "../../formats/text/quote.ts";
import { Refusal, messageOf } from "../../formats/text/refusal.ts";
import type { ListedBackup } from "../sets.ts";
import { hashFile, manifestPath, readManifest } from "../store/local-archive.ts";
import { type DecryptionOptions, openArchive, plainTar } from "../store/open-archive.ts";
import { storedFileSchema } from "../store/stored-sets.ts";
import { readEntries } from "../store/tar-entries.ts";

const texts = z.array(z.string()).default([]);
const drillManifest = storedFileSchema.extend({
  absent: texts,
  leftOut: texts,
  serials: z.record(z.string(), z.string()).default({}),
});

export type CheckedDrillFile = ListedBackup & z.infer<typeof drillManifest>;

const damaged = (archive: string, seen: string): Refusal =>
  new Refusal("backup-altered", `${archive} is damaged: ${seen}; take a fresh backup, and look at this machine's disk`);

/** Checks a backup file's size and hash. @throws Refusal if they do not match its manifest */
export async function verifyDrillFile(file: ListedBackup): Promise<CheckedDrillFile> {
  const { data } = drillManifest.safeParse(await readManifest(file.archive));
  if (data === undefined)
    throw damaged(file.archive, `its manifest ${manifestPath(file.archive)} is missing or cannot be read`);
  const { sha256, bytes } = data.stored ?? data;
  const [found, { size }] = await Promise.all([hashFile(file.archive), stat(file.archive)]).catch((error: unknown) => {
    throw damaged(file.archive, `it cannot be read (${messageOf(error)})`);
  });
  if (found !== sha256) throw damaged(file.archive, `its sha256 is ${found}, and was ${sha256} when it was taken`);
  if (size !== bytes) throw damaged(file.archive, `it has ${size} bytes, and its manifest says ${bytes}`);
  return { ...data, ...file };
}

/** Streams a decrypted backup. Fails unless it has the manifest's size, as the sandbox waits for that many bytes. */
export async function openDrillFile(
  { archive, bytes }: CheckedDrillFile,
  decryption: DecryptionOptions,
): Promise<Readable> {
  const plain = await openArchive(archive, decryption);
  async function* counted(source: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
    let read = 0;
    for await (const chunk of source) {
      read += chunk.length;
      if (read > bytes) break;
      yield chunk;
    }
    if (read !== bytes) throw damaged(archive, `its content does not have the ${bytes} bytes that its manifest says`);
  }
  return Readable.from(counted(plain), { objectMode: false });
}

export interface OpenedArchive {
  readonly backup: CheckedDrillFile;
  readonly files: ArchivedFiles;
  /** The bytes of memory that the archive needs when it is unpacked. */
  readonly unpacked: number;
}

/** The limits in bytes for files that are kept in memory: per file, and in total. */
const [maxFileSize, maxTotalSize] = [2 ** 20, 2 ** 26];
const capturedNames = /\.(?:crt|cer|cert|pem|key|yaml|conf|kubeconfig)$|^packages\.txt$/;

/** Reads an archive's configuration files into memory. @throws Refusal if it is incomplete or cannot be decrypted */
export async function openForBoot(backup: CheckedDrillFile, decryption: DecryptionOptions): Promise<OpenedArchive> {
  const entries: ArchiveEntry[] = [];
  const kept = new Map<string, string>();
  let bytes = 0;
  await readEntries(await plainTar(backup.archive, decryption), {
    each: (entry) => isUnpackedForBoot(entry.path) && entries.push(entry),
    most: maxFileSize + 1,
    capture: (path) => bytes < maxTotalSize && capturedNames.test(path) && isUnpackedForBoot(path),
    captured: (path, text) => {
      bytes += text.length;
      if (text.length <= maxFileSize) kept.set(path, Buffer.from(text, "latin1").toString("utf8"));
    },
  }).catch((error: unknown) => {
    throw damaged(backup.archive, `it is no whole archive (${escapeControls(messageOf(error))})`);
  });
  const unpacked = sumOf(entries, ({ size }) => size + 4096);
  return { backup, files: archivedFilesOf(backup.host, entries, kept), unpacked };
}
