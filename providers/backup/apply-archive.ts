/**
 * Backs up a master's files, or a member's configuration: one pass of tar writes the copy on the host and the one here.
 * Both are verified, and every file's hash is listed. On the host only the backup folder changes.
 */
import { join } from "node:path";
import { PassThrough } from "node:stream";
import { createGunzip } from "node:zlib";
import { z } from "zod";
import {
  type ArchiveContent,
  type ArchiveCounts,
  type Prepared,
  etcdConfigContent,
  masterContent,
  parseCounted,
  parsePrepared,
  prepareScript,
  streamScript,
} from "../cluster/archive/script.ts";
import { probeDestroyableFiles } from "../cluster/credentials/collect.ts";
import { destroyableCredentials } from "../cluster/credentials/table.ts";
import { pathsBeyond } from "../cluster/master/pod-mounts.ts";
import type { StoredFile } from "../engine/lifecycle/probes.ts";
import type { StepContext } from "../engine/lifecycle/session.ts";
import { remoteHostOf } from "../engine/lifecycle/step-context.ts";
import type { Step } from "../engine/model/step.ts";
import { serialFiles } from "../formats/archive-entries.ts";
import { type BackupKind, type BackupPlace, backupPlace } from "../formats/backup-names.ts";
import { RemoteError } from "../remote/host/errors.ts";
import type { RemoteHost } from "../remote/host/host.ts";
import type { Encryption } from "../remote/machine/encryption.ts";
import { noteBackupAfterHandOver } from "./in-service.ts";
import { laterSetName } from "./sets.ts";
import { RawJson } from "./store/local-archive.ts";
import { type ReceivedFile, megabytes, receiveFile } from "./store/receive.ts";
import { storedFileSchema, successorOfLost } from "./store/stored-sets.ts";
import { readEntries } from "./store/tar-entries.ts";
import { checkCounts, orDiscard, parseAnswer, sealOnHost, storedBackup } from "./store/verify-copy.ts";

/** A backup that was verified on both sides. */
export interface BackupRecord extends StoredFile {
  /** On the host. */
  path: string;
  /** Entries that are no folders. */
  files: number;
  /** ISO, UTC. */
  takenAt: string;
}

export interface BackupOptions {
  /** Absolute folder on the host, `/backup`; the archive goes into one in it named after the host, made 0700. */
  directory: string;
  /** Local folder; the archive goes into one named after the host, made 0700. */
  archive: string;
  /** Run id, `[a-z0-9-]+`. */
  run: string;
  /** YYYYMMDD. */
  date: string;
  /** Encrypts the copies on this machine. */
  encryption?: Encryption | undefined;
  say: (text: string) => void;
}

/** Seconds for counting and listing; `rpm -qa` alone may take ten. */
const preparationSeconds = 300;

/** `leftOut`: paths that were skipped on purpose, for the manifest. */
export interface ArchiveOptions extends BackupOptions {
  kind: Extract<BackupKind, "master" | "etcd-config">;
  content: ArchiveContent;
  leftOut?: readonly string[];
}

/**
 * Takes one archive: prepares, streams, verifies and seals it.
 * @throws RemoteError on failure, which leaves no partial file under a final name; Refusal for an invalid name or too
 * little room here
 */
export async function takeArchive(host: RemoteHost, options: ArchiveOptions): Promise<BackupRecord> {
  const started = Date.now();
  const first = backupPlace(options.kind, host.name, options);
  options.say(`${host.name}: counting ${options.content.paths.join(", ")}`);
  const what = `preparing ${first.path}`;
  const { stdout } = await host.run(prepareScript(first, options.content), {
    what,
    deadline: preparationSeconds,
    limit: 2 ** 24,
  });
  const prepared = parseAnswer(host, what, () => parsePrepared(stdout));
  const place = backupPlace(options.kind, host.name, options, prepared.ending);
  return orDiscard(host, place, async () => {
    options.say(
      `${host.name}: ${prepared.count} entries, at most ${megabytes(prepared.announced)}; packing and copying them here`,
    );
    const listing = listWhilePassing(prepared.ending === "tar.gz");
    let sha256 = "";
    const arrival = await receiveFile(
      host,
      deliveryOf(host, options, place, prepared, listing.tap),
      async (arrived) => {
        const counted = parseAnswer(host, `packing ${place.path}`, () => parseCounted(arrived.said));
        for (const note of counted.notes) options.say(`${host.name}: ${note}`);
        const listed = await listing.done;
        checkCounts(host, place, listed, counted);
        sha256 = await sealOnHost(host, arrived, place);
        return manifest(host, options, place, prepared, counted, listed, { ...arrived, sha256 }, started);
      },
    ).catch(async (error: unknown) => {
      // if the tar was unreadable, report the reader's error and not the broken stream
      throw await listing.failure(host, place, error);
    });
    const { entries, files } = await listing.done;
    options.say(`${host.name}: ${arrival.archive} is verified: ${entries} entries, ${megabytes(arrival.bytes)}`);
    return backupRecord(place, { ...arrival, sha256 }, files, new Date(started).toISOString());
  });
}

const deliveryOf = (
  host: RemoteHost,
  options: ArchiveOptions,
  place: BackupPlace,
  prepared: Prepared,
  tap: PassThrough,
) => ({
  script: streamScript(place, prepared.ending),
  what: `packing ${options.content.paths.join(", ")} into ${place.path}`,
  announced: prepared.announced,
  into: join(options.archive, host.name, place.file),
  encryption: options.encryption,
  say: options.say,
  tap,
});

interface TarListing {
  readonly entries: number;
  /** Entries that are not folders. */
  readonly files: number;
  /** One JSON text an entry: a third of the memory that the objects would take. */
  readonly lines: readonly string[];
  readonly serials: Readonly<Record<string, string>>;
}

/** Reads the archive while it passes. */
function listWhilePassing(compressed: boolean) {
  const tap = new PassThrough({ highWaterMark: 1 << 17 });
  const lines: string[] = [];
  let files = 0;
  const serials: Record<string, string> = {};
  const plain = compressed ? tap.pipe(createGunzip()) : tap;
  if (plain !== tap) tap.once("error", (error) => plain.destroy(error));
  let broken: unknown;
  const done: Promise<TarListing> = readEntries(plain, {
    each: (entry) => {
      if (entry.type !== "folder") files += 1;
      lines.push(JSON.stringify(entry));
    },
    capture: (path) => serialFiles.includes(path),
    captured: (path, text) => (serials[path] = text.trim().slice(0, 200)),
  }).then(() => ({ entries: lines.length, files, lines, serials }));
  done.catch((error: unknown) => {
    broken ??= error;
    tap.destroy(error instanceof Error ? error : new Error(String(error)));
  });
  /** The reader's own complaint, if it came first. */
  const failure = async (host: RemoteHost, place: BackupPlace, error: unknown): Promise<unknown> => {
    tap.destroy(new Error("the transfer broke"));
    await done.catch(() => undefined);
    const isReaders = error === broken || (error instanceof RemoteError && error.cause === broken);
    if (broken === undefined || !isReaders) return error;
    return new RemoteError({
      host: host.name,
      what: `reading the copy of ${place.path}`,
      outcome: "failed",
      seen: `it is no whole archive (${broken instanceof Error ? broken.message : "unreadable"})`,
      remedy: "try again; if it happens again, look at that host",
      cause: broken,
    });
  };
  return { tap, done, failure };
}

type Hashed = Omit<ReceivedFile, "sha256"> & { readonly sha256: string };

const backupRecord = (place: BackupPlace, arrival: Hashed, files: number, takenAt: string): BackupRecord => ({
  ...storedBackup(place, arrival, arrival.sha256),
  files,
  takenAt,
});

function manifest(
  host: RemoteHost,
  options: ArchiveOptions,
  place: BackupPlace,
  prepared: Prepared,
  counted: ArchiveCounts,
  listed: TarListing,
  arrival: Hashed,
  started: number,
): object {
  return {
    format: 1,
    kind: options.kind,
    host: host.name,
    machineId: prepared.machineId,
    run: options.run,
    ...backupRecord(place, arrival, counted.files, new Date(started).toISOString()),
    seconds: (Date.now() - started) / 1000,
    encrypted: options.encryption === undefined ? undefined : { recipient: options.encryption.recipient },
    restore: manualRestore(place, arrival),
    paths: prepared.paths,
    absent: prepared.absent,
    leftOut: options.leftOut ?? [],
    notes: counted.notes,
    packages: prepared.packages,
    tools: [...prepared.tools, `node: ${process.version}`],
    serials: listed.serials,
    entries: listed.lines.map((json) => new RawJson(json)),
  };
}

/** How to restore without this program. */
function manualRestore(place: BackupPlace, arrival: Hashed): string[] {
  const z = place.file.endsWith(".gz") ? "z" : "";
  const open = arrival.stored === undefined ? "" : `age -d -i <identity file> ${place.file}.age >${place.file} && `;
  return [
    `${open}sha256sum ${place.file}   # must be ${arrival.sha256}`,
    `tar -t${z}vf ${place.file}   # look first: paths are relative to /`,
    `mkdir -m 700 /root/restore && tar -x${z}pf ${place.file} -C /root/restore --numeric-owner --xattrs --xattrs-include='*' --acls --selinux`,
    "cp -a /root/restore/etc/<what is wanted> /etc/<where it was>   # as root, on the host it came from",
    "restorecon -R /etc   # where SELinux is on; then restart what reads those files, and remove /root/restore",
  ];
}

/** What all backups of this run have in common. */
export const backupOptions = async ({ session, change, say }: StepContext): Promise<BackupOptions> => ({
  directory: change.settings.backup.directory,
  archive: session.archive,
  run: session.run,
  date: session.date,
  encryption: await session.encryption(),
  say,
});

/** A backup after a hand-over never replaces a file of the run's set, which the state and a drill have verified. */
export const setOfBackup = ({ session }: StepContext, step: Step<"backup">): string =>
  step.afterHandOver ? laterSetName(session.set, session.driver.clock.now()) : session.set;

/** @param root in front of every path on the host, for tests */
export async function contentOfBackup(context: StepContext, step: Step<"backup">, root = ""): Promise<ArchiveContent> {
  if (step.what !== "master") return etcdConfigContent;
  const paths = [...masterContent.paths, ...(step.mounted ?? [])];
  if (!step.withCredentials) return { ...masterContent, paths };
  const table = destroyableCredentials(step.host, context.change.settings.backup.directory);
  const files = await probeDestroyableFiles(remoteHostOf(context, step.host), table, root);
  const elsewhere = files.filter(({ path, listedAs = path }) => pathsBeyond(paths, [listedAs]).length > 0);
  return { ...masterContent, paths: [...paths, ...elsewhere.map(({ path }) => path)] };
}

/** The step of a plan. A run takes each archive of its set once: a drill waits for the same ones, or takes them. */
export async function backUp(context: StepContext, step: Step<"backup">): Promise<BackupRecord> {
  const { session } = context;
  const { what: kind, leftOut = [] } = step;
  const take = async (name: Partial<Pick<BackupOptions, "date" | "run">> = {}): Promise<BackupRecord> =>
    takeArchive(remoteHostOf(context, step.host), {
      ...(await backupOptions(context)),
      ...name,
      kind,
      content: await contentOfBackup(context, step),
      leftOut,
    });
  if (!step.afterHandOver) return session.once(`backup ${kind} ${step.host}`, () => take());
  const set = setOfBackup(context, step);
  const record = await take({ date: set.slice(0, 8), run: set.slice(9) });
  noteBackupAfterHandOver(session, step.host);
  return record;
}

const archiveManifest = storedFileSchema.extend({ files: z.number() });

export const orLaterBackup = async (record: StoredFile, kind: ArchiveOptions["kind"]): Promise<StoredFile> =>
  (await successorOfLost(record, kind, archiveManifest)) ?? record;
