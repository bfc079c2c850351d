/** Verifies the files of a backup set against their manifests, and reads what is needed to boot from its archives. */
import { stat } from "node:fs/promises";
import { Readable } from "node:stream";
import { z } from "zod";
import { type ArchivedFiles, archivedFilesOf } from "../../cluster/drill/archived-files.ts";
import { shouldExtract } from "../../cluster/drill/boot-scripts.ts";
import type { ArchiveEntry } from "../../formats/archive-entries.ts";
import { sumOf } from "../../formats/collections.ts";
import { decodeText } from "../../formats/text/encoding.ts";
import { messageOf } from "../../formats/text/explained-error.ts";
import { escapeControls } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import type { ListedBackup } from "../sets.ts";
import { hashFile, manifestPath, readManifest } from "../store/local-archive.ts";
import { type DecryptionOptions, openArchive, openTar } from "../store/open-archive.ts";
import { storedFileSchema } from "../store/stored-sets.ts";
import { readEntries } from "../store/tar-entries.ts";

const stringsSchema = z.array(z.string()).default([]);
const drillManifestSchema = storedFileSchema.extend({
  absent: stringsSchema,
  leftOut: stringsSchema,
  serials: z.record(z.string(), z.string()).default({}),
});

export type CheckedDrillFile = ListedBackup & z.infer<typeof drillManifestSchema>;

const damagedBackup = (archive: string, details: string): Refusal =>
  new Refusal("backup-altered", {
    summary: `The backup file ${archive} is damaged.`,
    details,
    fix: "Check this machine's disk for errors, then take a new backup.",
  });

const unverifiableBackup = (archive: string, details: string): Refusal =>
  new Refusal("backup-altered", {
    summary: `Could not verify the backup file ${archive}.`,
    details,
    fix: "Check that the file and its .json manifest exist and are readable. If you cannot repair them, take a new backup.",
  });

/** Checks a backup file's size and hash. @throws Refusal if they do not match the file's manifest */
export async function verifyDrillFile(file: ListedBackup): Promise<CheckedDrillFile> {
  const { data } = drillManifestSchema.safeParse(await readManifest(file.archive));
  if (data === undefined)
    throw unverifiableBackup(file.archive, `Its manifest, ${manifestPath(file.archive)}, is missing or unreadable.`);
  const { sha256, bytes } = data.stored ?? data;
  const [hash, { size }] = await Promise.all([hashFile(file.archive), stat(file.archive)]).catch((error: unknown) => {
    throw unverifiableBackup(file.archive, `Could not read the file: ${messageOf(error)}`);
  });
  if (hash !== sha256)
    throw damagedBackup(file.archive, `Its SHA-256 hash is ${hash}, but was ${sha256} when the backup was taken.`);
  if (size !== bytes)
    throw damagedBackup(file.archive, `Its size is ${size} bytes, but its manifest lists ${bytes} bytes.`);
  return { ...data, ...file };
}

/** Streams a decrypted backup. Fails if its size differs from the manifest's, as the sandbox expects that many bytes. */
export async function openDrillFile(
  { archive, bytes }: CheckedDrillFile,
  decryption: DecryptionOptions,
): Promise<Readable> {
  const decryptedStream = await openArchive(archive, decryption);
  async function* checkLength(source: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
    let bytesRead = 0;
    for await (const chunk of source) {
      bytesRead += chunk.length;
      if (bytesRead > bytes) break;
      yield chunk;
    }
    if (bytesRead !== bytes)
      throw damagedBackup(archive, `The size of its content differs from the ${bytes} bytes that its manifest lists.`);
  }
  return Readable.from(checkLength(decryptedStream), { objectMode: false });
}

export interface OpenedArchive {
  readonly backup: CheckedDrillFile;
  readonly files: ArchivedFiles;
  readonly unpackedBytes: number;
}

const [maxBytesPerFile, maxBytesInMemory] = [2 ** 20, 2 ** 26];
const bootFilePattern = /\.(?:crt|cer|cert|pem|key|yaml|conf|kubeconfig)$|^packages\.txt$/;

/** Reads an archive's configuration files into memory. @throws Refusal if it is incomplete or cannot be decrypted */
export async function openForBoot(backup: CheckedDrillFile, decryption: DecryptionOptions): Promise<OpenedArchive> {
  const entries: ArchiveEntry[] = [];
  const fileTexts = new Map<string, string>();
  let bytes = 0;
  await readEntries(await openTar(backup.archive, decryption), {
    each: (entry) => shouldExtract(entry.path) && entries.push(entry),
    most: maxBytesPerFile + 1,
    capture: (path) => bytes < maxBytesInMemory && bootFilePattern.test(path) && shouldExtract(path),
    captured: (path, content) => {
      bytes += content.length;
      if (content.length <= maxBytesPerFile) fileTexts.set(path, decodeText(content));
    },
  }).catch((error: unknown) => {
    throw damagedBackup(backup.archive, `It is not a complete tar archive: ${escapeControls(messageOf(error))}`);
  });
  const unpackedBytes = sumOf(entries, ({ size }) => size + 4096);
  return { backup, files: archivedFilesOf(backup.host, entries, fileTexts), unpackedBytes };
}
