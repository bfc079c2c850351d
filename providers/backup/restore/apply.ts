/** Restores a master's files from a local archive. Archive and host are checked first, and the result is verified. */
import { Readable } from "node:stream";
import { z } from "zod";
import { masterArchiveContent } from "../../cluster/archive/script.ts";
import { pluralize } from "../../engine/pages/layout.ts";
import { manifestEntrySchema, sha256Schema, type ArchiveEntry } from "../../formats/archive-entries.ts";
import { sumOf } from "../../formats/collections.ts";
import { type MachineIdentity, machineSchema, withoutHostname } from "../../formats/machines.ts";
import { messageOf } from "../../formats/text/explained-error.ts";
import { cliCommand } from "../../formats/text/own-command.ts";
import { escapeControls } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { sha256Hex } from "../../formats/text/sha256.ts";
import { RemoteError } from "../../remote/host/errors.ts";
import type { RemoteHost } from "../../remote/host/host.ts";
import { manifestPath, readManifest } from "../store/local-archive.ts";
import { type DecryptionOptions, isGzipped, openArchive, openTar } from "../store/open-archive.ts";
import { byteCounter } from "../store/receive.ts";
import { readEntries } from "../store/tar-entries.ts";
import { parseHostOutput } from "../store/verify-copy.ts";
import { type FileDifference, type FileOnHost, bulletList, compareFiles } from "./compare.ts";
import {
  cleanUpScript,
  parseFileStats,
  restoreFileList,
  restoreScript,
  statFilesScript,
  statInput,
  type RestoreLocation,
} from "./script.ts";
import { findArchiveProblems, isVolumeEntry } from "./validate.ts";

/** A backup archive whose hash matches its manifest, or the hash that the user gave. */
export interface VerifiedBackup {
  readonly archive: string;
  /** The archive's entries, except those in pod volumes. */
  readonly entries: readonly ArchiveEntry[];
  /** The number of archive entries in pod volumes. Only archives made by releases before 0.13.0 have any. */
  readonly volumeEntries: number;
  /** The size of the decrypted archive, as it is sent to the host. */
  readonly bytes: number;
  readonly compressed: boolean;
  /** The name of the backed-up host. Undefined if the archive has no manifest, as are `machine` and `takenAt`. */
  readonly host?: string;
  readonly machine?: MachineIdentity;
  readonly takenAt?: string;
}

const manifestSchema = z.object({
  host: z.string(),
  ...machineSchema.shape,
  takenAt: z.string(),
  sha256: sha256Schema,
  paths: z.array(z.string().regex(/^\/[^\0]*[^/\0]$/)),
  entries: z.array(manifestEntrySchema),
});

/**
 * Verifies an archive's hash and entries, in two passes. Without a manifest, `options.sha256` must give the hash of the
 * decrypted archive. Throws a Refusal that lists every problem found, or if the archive cannot be read.
 */
export async function readBackup(
  archive: string,
  options: DecryptionOptions & { sha256?: string | undefined },
): Promise<VerifiedBackup> {
  const manifestData = manifestSchema.safeParse(await readManifest(archive)).data;
  const expectedHash = options.sha256 ?? manifestData?.sha256;
  if (expectedHash === undefined)
    throw new Refusal("backup-altered", {
      summary: `Cannot verify the archive ${archive}.`,
      details: `Its manifest, ${manifestPath(archive)}, is missing or unreadable.`,
      fix: `Get the archive's SHA-256 hash from a source that you trust, and pass it to \`${cliCommand("restore")}\` with \`--sha256\`.`,
    });
  const refuseUnreadable = (error: unknown): never => {
    if (error instanceof Refusal) throw error;
    throw new Refusal("backup-altered", {
      summary: `Could not read the archive ${archive}.`,
      details: escapeControls(messageOf(error)),
      fix: "Check the path and the file's permissions, or use another archive.",
    });
  };
  const counter = byteCounter(true);
  const count = (stream: Readable) => Readable.from(counter.through(stream)).forEach(() => undefined);
  await openArchive(archive, options).then(count).catch(refuseUnreadable);
  const [sha256, bytes] = [counter.sha256(), counter.bytes()];
  if (sha256 !== expectedHash)
    throw new Refusal("backup-altered", {
      summary: `The archive ${archive} is damaged or was modified.`,
      details: `Its SHA-256 hash is ${sha256}, but should be ${expectedHash}.`,
      fix: "Use another archive.",
    });
  const entries: ArchiveEntry[] = [];
  let volumeEntryCount = 0;
  await readEntries(await openTar(archive, options), {
    each: (entry) => (isVolumeEntry(entry) ? (volumeEntryCount += 1) : entries.push(entry)),
  }).catch(refuseUnreadable);
  const listed = manifestData?.entries.filter((entry) => !isVolumeEntry(entry));
  const problems = findArchiveProblems({ entries, paths: manifestData?.paths ?? masterArchiveContent.paths, listed });
  if (problems.length > 0)
    throw new Refusal("backup-altered", {
      summary: `The archive ${archive} is not safe to restore.`,
      details: ["Nothing was restored, because these entries in the archive have problems:", ...bulletList(problems)],
      fix: "Use another archive.",
    });
  const metadata =
    manifestData === undefined
      ? {}
      : { host: manifestData.host, machine: withoutHostname(manifestData), takenAt: manifestData.takenAt };
  return { archive, entries, volumeEntries: volumeEntryCount, bytes, compressed: isGzipped(archive), ...metadata };
}

/** Queries the current state of the chosen paths on the host. `root` is a path prefix, used by tests. */
export async function probeFiles(
  host: RemoteHost,
  entries: readonly ArchiveEntry[],
  root = "",
): Promise<{ machine: MachineIdentity; seen: FileOnHost[] }> {
  const what = "comparing files with the backup archive";
  const limit = 65_536 + entries.length * 160;
  const { stdout } = await host.ask(statFilesScript(root), { what, deadline: 900, stdin: statInput(entries), limit });
  return parseHostOutput(host, what, () => parseFileStats(stdout, entries.length));
}

export interface RestoreRequest extends Omit<RestoreLocation, "root">, Partial<Pick<RestoreLocation, "root">> {
  readonly backup: VerifiedBackup;
  readonly decryption: DecryptionOptions;
  /** An in-memory tar to send instead of the backup's archive. */
  readonly tarBuffer?: Buffer;
  /** The result of `compareFiles`. Files that already match are not touched. */
  readonly differences: readonly FileDifference[];
}

/** The timeout for a restore's checks and renames. The upload time, computed from `minBytesPerSecond`, is added. */
const restoreTimeoutSeconds = 600;
const minBytesPerSecond = 2_000_000;

/**
 * Restores and verifies every file that is new or differs, and keeps each old file next to the new one. Nothing is
 * renamed until all files are uploaded, checked and staged. If a run is killed, the next one cleans up and finishes.
 * @throws RemoteError. After outcome `failed`, nothing changed unless it says so. After `unknown`, compare again.
 */
export async function restoreFiles(host: RemoteHost, options: RestoreRequest): Promise<void> {
  const { backup, root = "" } = options;
  const location = { root, folder: options.folder, run: options.run };
  const changes = options.differences.filter(({ state }) => state !== "same");
  if (changes.length === 0) {
    await host.run(cleanUpScript(location), {
      what: `removing temporary restore files in ${options.folder}`,
      deadline: restoreTimeoutSeconds,
    });
    return;
  }
  const scriptInput = { ...location, changes, compressed: backup.compressed && options.tarBuffer === undefined };
  const list = restoreFileList(scriptInput);
  const neededKiB = Math.ceil(sumOf(changes, ({ entry: { size } }) => size + 4096) / 1024);
  const metadata = { bytes: list.length, sha256: sha256Hex(list), kib: neededKiB };
  const what = "restoring files from the backup archive";
  const { stdout } = await host.run(restoreScript(scriptInput, metadata), {
    what,
    deadline: restoreTimeoutSeconds + Math.ceil(backup.bytes / minBytesPerSecond),
    stdin: () => Readable.from(restoreStdin(list, options), { objectMode: false }),
  });
  const restoreError = (seen: string) =>
    new RemoteError({
      host: host.name,
      what,
      outcome: "unknown",
      hostAnswered: true,
      seen,
      details: "Some files may have been restored, and others not.",
      remedy: "Repeat the openshift-masters command that you just ran. It restores only the files that still differ.",
    });
  if (!/^restored$/m.test(stdout)) throw restoreError("the host did not confirm that all files were restored");
  const entries = changes.map((change) => change.entry);
  const { seen } = await probeFiles(host, entries, root);
  const problems = compareFiles(entries, seen).filter(({ state }) => state !== "same");
  const [problem] = problems;
  if (problem !== undefined)
    throw restoreError(
      `afterwards, /${problem.entry.path} ${problem.state === "new" ? "was still missing" : `still differed from the archive (wrong on the host: ${problem.in.join(", ")})`}${problems.length > 1 ? `, and ${pluralize(problems.length - 1, "more path")} did not match either` : ""}`,
    );
}

async function* restoreStdin(list: Buffer, { backup, decryption, tarBuffer }: RestoreRequest): AsyncGenerator<Buffer> {
  yield list;
  yield* tarBuffer ? [tarBuffer] : ((await openArchive(backup.archive, decryption)) as AsyncIterable<Buffer>);
}
