/**
 * Backs up a master's files or an etcd member's configuration. One tar pass writes both the host's copy and the local
 * copy. Both are verified, and every file's hash is listed. On the host, only the backup folder is changed.
 * If the host cannot store its copy, the local copy is the only one.
 */
import { join } from "node:path";
import { PassThrough } from "node:stream";
import { createGunzip } from "node:zlib";
import {
  type ArchiveContent,
  type ArchiveMode,
  etcdConfigContent,
  masterArchiveContent,
  parseArchiveCounts,
  parsePreparedArchive,
  prepareArchiveScript,
  streamArchiveScript,
} from "../cluster/archive/script.ts";
import { memoryDirectory, unsafeFolderStatus } from "../cluster/archive/shell.ts";
import { probeDestroyableFiles } from "../cluster/credentials/collect.ts";
import { destroyableCredentials } from "../cluster/credentials/table.ts";
import { pathsOutside } from "../cluster/master/pod-mounts.ts";
import { masterPaths } from "../cluster/paths.ts";
import type { StepContext } from "../engine/lifecycle/session.ts";
import { remoteHostOf } from "../engine/lifecycle/step-context.ts";
import { stayingAs } from "../engine/model/change-hosts.ts";
import type { Step } from "../engine/model/step.ts";
import { caSerialFiles } from "../formats/archive-entries.ts";
import { type BackupLocation, type BackupRun, backupLocation, incompleteFileName } from "../formats/backup-names.ts";
import type { DataPosition } from "../formats/recovery-record.ts";
import { probeMemberDisk } from "../cluster/recovery/collect.ts";
import { ifKnown, ifReachable } from "../formats/facts.ts";
import { quote, sh } from "../formats/text/quote.ts";
import { RemoteError, failedOn } from "../remote/host/errors.ts";
import { type RemoteHost, queryHost } from "../remote/host/host.ts";
import type { EncryptionKeys } from "../remote/machine/encryption.ts";
import { noteBackupAfterHandOver, singleCopyNote } from "./plan.ts";
import { type SetOwner, stackMarkOf } from "./owner.ts";
import { laterSetName } from "./sets.ts";
import type { StoredCopy } from "./snapshot-record.ts";
import { RawJson } from "./store/local-archive.ts";
import { formatMB, receiveFile } from "./store/receive.ts";
import { readEntries } from "./store/tar-entries.ts";
import {
  checkCounts,
  compareWithHost,
  discardOnFailure,
  finalizeBackup,
  parseHostOutput,
  verifyStreamed,
} from "./store/verify-copy.ts";

/** A verified backup. */
export interface BackupRecord extends StoredCopy {
  /** The files and folders that the archive lacks, because they could not be read. */
  unreadable?: readonly string[];
  /** The number of archive entries that are not folders. */
  files: number;
  /** The time of the backup, in ISO 8601 (UTC). */
  takenAt: string;
}

export interface BackupOptions extends BackupRun {
  /** The local backup folder. Archives go in a subfolder per host (mode 0700). */
  archive: string;
  /** If set, the local copies are encrypted. */
  encryption?: EncryptionKeys | undefined;
  owner?: SetOwner | undefined;
  log: (text: string) => void;
}

const prepareTimeoutSeconds = 300;
/** A failing disk may retry each damaged file for a long time. */
const scanTimeoutSeconds = 1800;

/** `leftOut` lists the paths that were deliberately not backed up. The list is written to the archive's manifest. */
export interface ArchiveOptions extends BackupOptions, ArchiveMode {
  kind: Step<"backup">["what"];
  content: ArchiveContent;
  leftOut?: readonly string[];
  encryptionFiles?: readonly string[] | undefined;
  position?: DataPosition | undefined;
}

/**
 * Creates one archive: prepares, streams and verifies it, and only then gives it its final name.
 * @throws RemoteError if a stage fails; Refusal for an invalid name or too little local disk space
 */
export async function takeArchive(host: RemoteHost, options: ArchiveOptions): Promise<BackupRecord> {
  let { noHostCopy } = options;
  if (noHostCopy === undefined || options.isFolderUsable)
    try {
      return await streamArchive(host, options);
    } catch (error) {
      // A full disk can make any command fail, so the second attempt shows whether the backup folder was the cause.
      if (!(error instanceof RemoteError) || error.outcome !== "failed") throw error;
      if (error.exit === null || error.exit === unsafeFolderStatus) throw error;
      noHostCopy = error.lastLines.at(-1)?.replace(/\.$/, "") ?? `could not write to ${options.directory}`;
    }
  return streamArchive(host, { ...options, noHostCopy, directory: memoryDirectory });
}

async function streamArchive(host: RemoteHost, options: ArchiveOptions): Promise<BackupRecord> {
  const takenAt = new Date().toISOString();
  const initialPlace = backupLocation(options.kind, host.name, options);
  options.log(`${host.name}: counting the files in ${options.content.paths.join(", ")}`);
  const what = `preparing the backup ${initialPlace.path}`;
  const { stdout } = await host.run(prepareArchiveScript(initialPlace, options.content, options), {
    what,
    deadline: options.skipsUnreadable ? scanTimeoutSeconds : prepareTimeoutSeconds,
    limit: 2 ** 24,
  });
  const prepared = parseHostOutput(host, what, () => parsePreparedArchive(stdout));
  const location = backupLocation(options.kind, host.name, options, prepared.ending);
  const place = prepared.unreadable.length === 0 ? location : { ...location, file: incompleteFileName(location.file) };
  return discardOnFailure(host, place, async () => {
    options.log(
      `${host.name}: archiving and downloading ${prepared.count} files and folders (at most ${formatMB(prepared.announced)})`,
    );
    const listing = listWhileStreaming(prepared.ending === "tar.gz");
    const transfer = {
      ...options,
      script: streamArchiveScript(place, prepared.ending, options),
      what: `creating the backup ${place.path}`,
      announced: prepared.announced,
      into: join(options.archive, host.name, place.file),
      tap: listing.tap,
    };
    const record = await receiveFile(host, transfer, async (download) => {
      const hostCounts = parseHostOutput(host, `creating ${place.path}`, () => parseArchiveCounts(download.stderr));
      for (const note of hostCounts.notes) options.log(`${host.name}: ${note}`);
      const tarListing = await listing.done;
      checkCounts(host, place, tarListing, hostCounts);
      const { noHostCopy } = options;
      const comparison =
        noHostCopy === undefined
          ? await compareWithHost(host, download, place)
          : { sha256: await verifyStreamed(host, download), noHostCopy };
      const result: BackupRecord = {
        ...(await finalizeBackup(host, place, download, comparison)),
        files: tarListing.files,
        takenAt,
        ...(prepared.unreadable.length > 0 && { unreadable: prepared.unreadable }),
      };
      const manifest = {
        format: 1,
        kind: options.kind,
        host: host.name,
        ...prepared.machine,
        run: options.run,
        position: options.position,
        ...result,
        seconds: (Date.now() - Date.parse(result.takenAt)) / 1000,
        encrypted: options.encryption === undefined ? undefined : { recipient: options.encryption.recipient },
        restore: manualRestoreCommands(place, result),
        paths: prepared.paths,
        absent: prepared.absent,
        leftOut: options.leftOut ?? [],
        encryptionFiles: options.encryptionFiles,
        notes: hostCounts.notes,
        packages: prepared.packages,
        tools: [...prepared.tools, `node: ${process.version}`],
        serials: tarListing.serials,
        entries: tarListing.lines.map((json) => new RawJson(json)),
      };
      return { result, manifest };
    }).catch(async (error: unknown) => {
      // If the tar was unreadable, report the tar parser's error instead of the broken stream.
      throw await listing.failure(host, place, error);
    });
    const { entries } = await listing.done;
    options.log(`${host.name}: verified ${record.archive} (${entries} files and folders, ${formatMB(record.bytes)})`);
    return record;
  });
}

interface TarListing {
  readonly entries: number;
  readonly files: number;
  /** One JSON string per archive entry. Strings take a third of the memory that objects would. */
  readonly lines: readonly string[];
  readonly serials: Readonly<Record<string, string>>;
}

function listWhileStreaming(isCompressed: boolean) {
  const tap = new PassThrough({ highWaterMark: 1 << 17 });
  const lines: string[] = [];
  let files = 0;
  const serials: Record<string, string> = {};
  const tarStream = isCompressed ? tap.pipe(createGunzip()) : tap;
  if (tarStream !== tap) tap.once("error", (error) => tarStream.destroy(error));
  let parseError: unknown;
  const listingDone: Promise<TarListing> = readEntries(tarStream, {
    each: (entry) => {
      if (entry.type !== "folder") files += 1;
      lines.push(JSON.stringify(entry));
    },
    capture: (path) => caSerialFiles.includes(path),
    captured: (path, content) => (serials[path] = content.toString().trim().slice(0, 200)),
  }).then(() => ({ entries: lines.length, files, lines, serials }));
  listingDone.catch((error: unknown) => {
    parseError ??= error;
    tap.destroy(error instanceof Error ? error : new Error(String(error)));
  });
  /** Returns the error to report: the tar parser's error if that caused the failure, or else `error`. */
  const errorToReport = async (host: RemoteHost, place: BackupLocation, error: unknown): Promise<unknown> => {
    tap.destroy(new Error("the download was interrupted"));
    await listingDone.catch(() => undefined);
    const isParseError = error === parseError || (error instanceof RemoteError && error.cause === parseError);
    if (parseError === undefined || !isParseError) return error;
    const seen = `the copy that was downloaded to the local machine is incomplete or damaged (${parseError instanceof Error ? parseError.message : "unreadable"})`;
    const remedy = `Start the backup again. If the error repeats, check ${host.name} for disk or network problems.`;
    return failedOn(host, `creating the backup ${place.path}`, seen, { remedy, cause: parseError });
  };
  return { tap, done: listingDone, failure: errorToReport };
}

/** Returns the commands for restoring the archive without this program. */
function manualRestoreCommands(place: BackupLocation, received: StoredCopy): string[] {
  const gzipFlag = place.file.endsWith(".gz") ? "z" : "";
  const decryptCommand =
    received.stored === undefined ? "" : `age -d -i <identity file> ${quote(place.file)}.age >${quote(place.file)} && `;
  return [
    `${decryptCommand}sha256sum ${quote(place.file)}   # must be ${received.sha256}`,
    `tar -t${gzipFlag}vf ${quote(place.file)}   # list the contents first; the paths are relative to /`,
    `mkdir -m 700 /root/restore && tar -x${gzipFlag}pf ${quote(place.file)} -C /root/restore --numeric-owner --xattrs --xattrs-include='*' --acls --selinux`,
    // Root's shell aliases cp to `cp -i`. A backslash would bypass that too, but JSON doubles it.
    "command cp -a /root/restore/etc/<path> /etc/<path>   # for each file that you need; run as root on the host that was backed up",
    "restorecon -R /etc   # only if SELinux is enabled; then restart the services that read the restored files, and delete /root/restore",
  ];
}

/** Asks a remaining master for the cluster's ID. Without an answer, the set is judged by its contents. */
async function collectOwner(context: StepContext, preferredHost: string): Promise<SetOwner> {
  const masters = Object.keys(stayingAs(context.change, "master"));
  const name = masters.includes(preferredHost) ? preferredHost : masters[0];
  const stack = stackMarkOf(context.session.settings);
  if (name === undefined) return { stack };
  const options = { what: "reading the cluster's ID", deadline: 20 };
  const parse = (stdout: string) => ({ id: /^([0-9a-f]{16})[0-9a-f]{48} /m.exec(stdout)?.[1] });
  const answer = await queryHost(remoteHostOf(context, name), sh`sha256sum ${masterPaths.accountKey}`, options, parse);
  return { id: ifReachable(answer)?.id, stack };
}

/** @param host the host that is being backed up. Without it, no owner is recorded. */
export async function backupOptions(context: StepContext, host: string | undefined): Promise<BackupOptions> {
  const { session, change, log } = context;
  return {
    directory: change.settings.backup.directory,
    archive: session.archive,
    run: session.run,
    date: session.date,
    encryption: await session.encryption(),
    owner: host === undefined ? undefined : await session.once("owner", () => collectOwner(context, host)),
    log,
  };
}

/** Returns the backup set's name. A backup after a CA handover starts a new set, so it overwrites no earlier backup. */
export const backupSetNameOf = ({ session }: StepContext, step: Step<"backup">): string =>
  step.afterHandOver ? laterSetName(session.set, session.driver.clock.now()) : session.set;

/** Returns the paths to archive for this step. `root` is a prefix for every path on the host, used by tests. */
export async function contentOfBackup(context: StepContext, step: Step<"backup">, root = ""): Promise<ArchiveContent> {
  const standard = step.what === "master" ? masterArchiveContent : etcdConfigContent;
  const paths = [...standard.paths, ...(step.mounted ?? [])];
  const content = { ...standard, paths, auditLogs: step.auditLogs ?? [] };
  if (!step.withCredentials) return content;
  const credentials = destroyableCredentials(step.host, context.change.settings.backup.directory);
  const files = await probeDestroyableFiles(remoteHostOf(context, step.host), credentials, root);
  const extraFiles = files.filter(({ path, listedAs = path }) => pathsOutside(paths, [listedAs]).length > 0);
  return { ...content, paths: [...paths, ...extraFiles.map(({ path }) => path)] };
}

/** Reports a backup that the host could not store, in the run's summary or as a warning of the `backup` command. */
export function reportSingleCopy<T extends StoredCopy>(
  { session }: StepContext,
  { host, what }: { readonly host: string; readonly what?: string },
  record: T,
): T {
  if (record.noHostCopy === undefined || what === "etcd-data") return record;
  const note = singleCopyNote(host, record.noHostCopy);
  if (session.pages.log.hasEngine) session.pages.addFinding(note);
  else session.pages.log.warn(note);
  return record;
}

async function positionOfData(context: StepContext, { host, data }: Step<"backup">): Promise<DataPosition | undefined> {
  const disk = data && ifKnown(await probeMemberDisk(remoteHostOf(context, host), data.folders));
  return disk && { revision: disk.revision, clusterId: disk.clusterId, recovery: data.recovery };
}

/** Runs a `backup` step. Each archive is created once per run, even if a backup drill also requests it. */
export async function backUp(context: StepContext, step: Step<"backup">): Promise<BackupRecord> {
  const { session } = context;
  const { what: kind, leftOut = [], noHostCopy, isFolderUsable, skipsUnreadable } = step;
  const createArchive = async (name: Partial<Pick<BackupOptions, "date" | "run">> = {}): Promise<BackupRecord> =>
    takeArchive(remoteHostOf(context, step.host), {
      // `backup --host` saves a host that may be neither declared nor healthy.
      ...(await backupOptions(context, skipsUnreadable ? undefined : step.host)),
      ...name,
      kind,
      content: await contentOfBackup(context, step),
      position: await positionOfData(context, step),
      leftOut,
      encryptionFiles: step.encryptionFiles,
      noHostCopy,
      isFolderUsable,
      skipsUnreadable,
    }).then((record) => reportSingleCopy(context, step, record));
  if (!step.afterHandOver) return session.once(`backup ${kind} ${step.host}`, () => createArchive());
  const set = backupSetNameOf(context, step);
  const record = await createArchive({ date: set.slice(0, 8), run: set.slice(9) });
  noteBackupAfterHandOver(session, step.host);
  return record;
}
