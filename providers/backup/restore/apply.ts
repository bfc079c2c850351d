/**
 * Puts a master's files back from an archive of this machine: proves the archive, checks everything on the host before
 * the first write, and reads it back.
 */
import { createHash } from "node:crypto";
import { Readable } from "node:stream";
import { z } from "zod";
import { masterContent } from "../../cluster/archive/script.ts";
import type { ArchiveEntry } from "../../formats/archive-entries.ts";
import { sumOf } from "../../formats/collections.ts";
import { escapeControls } from "../../formats/text/quote.ts";
import { Refusal, messageOf } from "../../formats/text/refusal.ts";
import { sha256Hex } from "../../formats/text/sha256.ts";
import { RemoteError } from "../../remote/host/errors.ts";
import type { RemoteHost } from "../../remote/host/host.ts";
import { manifestPath, readManifest } from "../store/local-archive.ts";
import { type DecryptionOptions, isGzipped, openArchive, plainTar } from "../store/open-archive.ts";
import { readEntries } from "../store/tar-entries.ts";
import { parseAnswer } from "../store/verify-copy.ts";
import { type FileDifference, type FileOnHost, bulletList, compareFiles, differenceLine } from "./compare.ts";
import { clearUpScript, lookList, lookScript, parseLook, putBackList, putBackScript } from "./script.ts";
import { archiveObjections, isVolumeEntry } from "./validate.ts";

/** An archive that is what its manifest says. */
export interface VerifiedBackup {
  readonly archive: string;
  /** Without the pods' volumes. */
  readonly entries: readonly ArchiveEntry[];
  /** How many entries of pods' volumes the archive has; releases before 0.13.0 saved them. */
  readonly volumeEntries: number;
  /** Bytes of the plain archive, as it is sent. */
  readonly bytes: number;
  readonly compressed: boolean;
  /** From the manifest; undefined without one. */
  readonly host?: string;
  readonly machineId?: string;
  readonly takenAt?: string;
}

const entry = z.object({
  path: z.string(),
  type: z.enum(["file", "folder", "symlink", "link", "other"]),
  mode: z.string(),
  uid: z.number(),
  gid: z.number(),
  size: z.number(),
  sha256: z.string().exactOptional(),
  target: z.string().exactOptional(),
});
const manifest = z.object({
  host: z.string(),
  machineId: z.string(),
  takenAt: z.string(),
  sha256: z.string().regex(/^[0-9a-f]{64}$/),
  paths: z.array(z.string().regex(/^\/[^\0]*[^/\0]$/)),
  entries: z.array(entry),
});

/**
 * Reads an archive twice: for its hash, and for what is in it.
 * @param options.sha256 of the plain archive, for one that has no manifest
 * @throws Refusal with every objection, or when it cannot be read
 */
export async function readBackup(
  archive: string,
  options: DecryptionOptions & { sha256?: string | undefined },
): Promise<VerifiedBackup> {
  const read = manifest.safeParse(await readManifest(archive));
  const known = read.success ? read.data : undefined;
  const wanted = options.sha256 ?? known?.sha256;
  if (wanted === undefined)
    throw new Refusal(
      "backup-altered",
      `${archive} has no manifest that can be read (${manifestPath(archive)}): give the sha256 it must have with --sha256, from a place you trust`,
    );
  const unreadable = (error: unknown): never => {
    if (error instanceof Refusal) throw error;
    const why = escapeControls(messageOf(error));
    throw new Refusal("backup-altered", `cannot read the archive ${archive} (${why}): check its name, or take another`);
  };
  const { sha256, bytes } = await openArchive(archive, options).then(hashStream).catch(unreadable);
  if (sha256 !== wanted)
    throw new Refusal(
      "backup-altered",
      `${archive} is not what was backed up: its sha256 is ${sha256}, and must be ${wanted}; take another archive`,
    );
  const entries: ArchiveEntry[] = [];
  let volumeEntries = 0;
  await readEntries(await plainTar(archive, options), {
    each: (entry) => (isVolumeEntry(entry) ? (volumeEntries += 1) : entries.push(entry)),
  }).catch(unreadable);
  const listed = known?.entries.filter((entry) => !isVolumeEntry(entry));
  const wrong = archiveObjections({ entries, paths: known?.paths ?? masterContent.paths, listed });
  if (wrong.length > 0)
    throw new Refusal(
      "backup-altered",
      `refusing the whole archive ${archive}, nothing was touched:\n${bulletList(wrong)}`,
    );
  const about = known === undefined ? {} : { host: known.host, machineId: known.machineId, takenAt: known.takenAt };
  return { archive, entries, volumeEntries, bytes, compressed: isGzipped(archive), ...about };
}

async function hashStream(stream: Readable): Promise<{ sha256: string; bytes: number }> {
  const hash = createHash("sha256");
  let bytes = 0;
  for await (const chunk of stream as AsyncIterable<Buffer>) {
    hash.update(chunk);
    bytes += chunk.length;
  }
  return { sha256: hash.digest("hex"), bytes };
}

/**
 * What the host has under the chosen names; reads only.
 * @param root in front of every path, for tests
 * @throws RemoteError
 */
export async function lookAtFiles(
  host: RemoteHost,
  chosen: readonly ArchiveEntry[],
  root = "",
): Promise<{ machineId: string; seen: FileOnHost[] }> {
  const what = `comparing ${chosen.length} files and folders`;
  const limit = 65_536 + chosen.length * 160;
  const { stdout } = await host.ask(lookScript(root), { what, deadline: 900, stdin: lookList(chosen), limit });
  return parseAnswer(host, what, () => parseLook(stdout, chosen.length));
}

export interface Restoration {
  readonly backup: VerifiedBackup;
  readonly opening: DecryptionOptions;
  /** A tar in memory that is sent in place of the backup's archive. */
  readonly packed?: Buffer;
  /** As `compareFiles` gave them; what is the same is not touched. */
  readonly differences: readonly FileDifference[];
  /** The host's backup folder, absolute. */
  readonly folder: string;
  /** Run id, `YYYYMMDD-HHMMSS-` and six hexadecimal digits: in the names of what is kept. */
  readonly run: string;
  /** In front of every path, for tests. */
  readonly root?: string;
}

/** Seconds for checks and renames, and bytes a second that the way there has at least. */
const putBackSeconds = 600;
const slowestBytes = 2_000_000;

/**
 * Puts everything that is new or differs in its place, and reads it back; clears up after a killed run, also when
 * nothing has changed. Each old file is kept beside the new one. Nothing is renamed before all files have arrived, were
 * checked and lie beside their places; after a kill in the middle, another run does the rest.
 * @throws RemoteError: `failed` = nothing was changed, or the message says what was; `unknown` = list again
 */
export async function putBackFiles(host: RemoteHost, options: Restoration): Promise<void> {
  const { backup, root = "" } = options;
  const place = { root, folder: options.folder, run: options.run };
  const changes = options.differences.filter(({ state }) => state !== "same");
  if (changes.length === 0) {
    await host.run(clearUpScript(place), { what: `clearing up ${options.folder}`, deadline: putBackSeconds });
    return;
  }
  const order = { ...place, changes, compressed: backup.compressed && options.packed === undefined };
  const list = putBackList(order);
  const kib = Math.ceil(sumOf(changes, ({ entry: { size } }) => size + 4096) / 1024);
  const about = { bytes: list.length, sha256: sha256Hex(list), kib };
  const what = `putting back ${changes.length} files and folders`;
  const { stdout } = await host.run(putBackScript(order, about), {
    what,
    deadline: putBackSeconds + Math.ceil(backup.bytes / slowestBytes),
    stdin: () => Readable.from(listThenArchive(list, options), { objectMode: false }),
  });
  const failed = (seen: string) =>
    new RemoteError({ host: host.name, what, outcome: "unknown", seen, remedy: "list it again" });
  if (!/^restored$/m.test(stdout)) throw failed("it did not say that everything is in place");
  const chosen = changes.map((change) => change.entry);
  const { seen } = await lookAtFiles(host, chosen, root);
  const wrong = compareFiles(chosen, seen).filter(({ state }) => state !== "same");
  const [first] = wrong;
  if (first !== undefined)
    throw failed(`read back, ${wrong.length} are not as in the archive, first ${differenceLine(first)}`);
}

async function* listThenArchive(list: Buffer, { backup, opening, packed }: Restoration): AsyncGenerator<Buffer> {
  yield list;
  yield* packed ? [packed] : ((await openArchive(backup.archive, opening)) as AsyncIterable<Buffer>);
}
