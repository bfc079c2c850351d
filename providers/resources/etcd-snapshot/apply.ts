/** Saves etcd's v3 snapshot and v2 store, and verifies their contents. On the host, only the backup folder changes. */
import { type BackupOptions, backupOptions, reportSingleCopy } from "../../backup/apply-archive.ts";
import { type SnapshotRecord, type StoredCopy, type TestRestore, untestedNotes } from "../../backup/snapshot-record.ts";
import { type BackupToFetch, fetchBackup } from "../../backup/store/fetch.ts";
import { gunzipStream } from "../../backup/store/open-archive.ts";
import { formatMB } from "../../backup/store/receive.ts";
import { readEntries } from "../../backup/store/tar-entries.ts";
import { checkCounts, discardOnFailure, parseHostOutput } from "../../backup/store/verify-copy.ts";
import { groupLinesByKey, parseArchiveCounts, parseBackupSize } from "../../cluster/archive/script.ts";
import { etcdctlCommand } from "../../cluster/etcd/command.ts";
import {
  type MemberAccess,
  snapshotRestoreCommands,
  snapshotScript,
  v2BackupScript,
} from "../../cluster/etcd/snapshot-script.ts";
import { etcdManifest } from "../../cluster/paths.ts";
import type { StepContext } from "../../engine/lifecycle/session.ts";
import { remoteHostOf } from "../../engine/lifecycle/step-context.ts";
import type { Step } from "../../engine/model/step.ts";
import { type BackupLocation, backupLocation } from "../../formats/backup-names.ts";
import {
  type EndpointStatus,
  parseEndpointStatus,
  parseKeyCount,
  parseMembers,
  parseSnapshotStatus,
} from "../../formats/etcd/etcdctl-output.ts";
import type { SetHistory } from "../../formats/recovery-record.ts";
import { cliCommand, manualPathInProject } from "../../formats/text/own-command.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { RemoteError, failedOn } from "../../remote/host/errors.ts";
import type { RemoteHost } from "../../remote/host/host.ts";
import type { TestRestoreOptions } from "./apply-test-restore.ts";
import { verifyAndRestore } from "./apply-verify.ts";

/** The number of revisions by which a snapshot may be behind the live member. */
const maxRevisionLag = 10_000n;

export interface SnapshotOptions extends BackupOptions, MemberAccess {
  /** The cluster's revision in decimal, read before the snapshot is taken. */
  liveRevision: string;
  /** Whether to back up etcd's v2 store in addition to the v3 snapshot. */
  v2: boolean;
  rehearsal: TestRestoreOptions["on"];
  /** `backup.programs`, which replaces the cluster's own etcd in a test restore. */
  programs?: string | undefined;
  history?: SetHistory;
}

/** Seconds to save and move the snapshot. This assumes at most 8 GB of data and at least 5 MB/s. */
const saveTimeoutSeconds = 1800;
const verifying = "verifying the etcd snapshot";

/**
 * Takes and verifies the snapshot, and copies it to this machine. A failure leaves no file under a final name, and
 * nothing in etcd's folder. @throws RemoteError on failure; Refusal for invalid options
 */
export async function takeSnapshot(host: RemoteHost, options: SnapshotOptions): Promise<SnapshotRecord> {
  const snapshotRefusal = (details: string, fix: string): Refusal =>
    new Refusal("snapshot-unsafe", { summary: `Cannot take an etcd snapshot on ${host.name}.`, details, fix });
  if (!/^https?:\/\/[^\s,/]+$/.test(options.endpoint))
    throw snapshotRefusal(
      `The etcd endpoint "${options.endpoint}" must be a single URL, such as https://192.0.2.1:2379.`,
      `On ${host.name}, correct the \`--endpoints\` option of the liveness probe in ${etcdManifest}. If the probe has no such option, correct the host's address in the stack configuration.`,
    );
  if (!/^\d+$/.test(options.liveRevision))
    throw snapshotRefusal(
      `etcd reported "${options.liveRevision}" as its revision, which is not a number. The revision is needed to verify that the snapshot is up to date.`,
      "Run the same command again.",
    );
  const location = backupLocation("etcd-snapshot", host.name, options);
  const memberStatus = await queryEndpointStatus(host, options);
  const v2 = options.v2 ? await takeV2Backup(host, options, saveTimeoutSeconds) : null;
  const takenAt = new Date().toISOString();
  const record = await discardOnFailure(host, location, async (): Promise<SnapshotRecord> => {
    options.log(
      `${host.name}: saving an etcd snapshot from ${options.endpoint}${options.via === "host" ? "" : ` (etcdctl runs in the etcd pod, through ${options.via})`}`,
    );
    const snapshot = await saveSnapshot(host, options, location);
    const { revision, keys, liveKeys } = snapshot;
    requireNoLag(host, options, revision, await queryEndpointStatus(host, options));
    // The member list is stored with the snapshot, because it is needed to rebuild the cluster.
    const listed = await askEtcdctl(host, options, "listing the etcd members", ["member", "list"], parseMembers);
    const members = listed.map(({ id, name, peerURLs }) => ({ id, name, peerURLs }));
    options.log(`${host.name}: saved revision ${revision} (${formatMB(snapshot.bytes)}); copying it to this machine`);
    let rehearsal: TestRestore = { rehearsed: false, why: "not yet" };
    const verify: BackupToFetch["verify"] = async (receivedFile, compare) => {
      const { clusterId, memberId, version } = memberStatus;
      const log = (text: string) => options.log(`${host.name}: ${text}`);
      const clusterEtcd = { ...options, hosts: { master: [], etcd: [host] } };
      const restoreOptions = {
        revision,
        on: options.rehearsal,
        clusterEtcd,
        keys: liveKeys,
        clusterVersion: version,
        log,
      };
      rehearsal = await verifyAndRestore(host, location, receivedFile, compare, restoreOptions);
      log(describeTestRestore(rehearsal));
      const metadata = { endpoint: options.endpoint, via: options.via, clusterId, memberId, version, members };
      return {
        ...metadata,
        ...options.history,
        revision,
        keys,
        liveKeys,
        rehearsal,
        v2,
        restore: snapshotRestoreCommands(await compare()),
      };
    };
    const { bytes } = snapshot;
    const copy = await fetchBackup(host, options, { kind: "etcd-snapshot", location, bytes, verify });
    return { ...copy, revision, keys, liveKeys, rehearsal, member: host.name, takenAt, v2 };
  });
  options.log(`${host.name}: verified ${record.archive}`);
  return record;
}

type SavedSnapshot = Pick<SnapshotRecord, "bytes" | "revision" | "keys" | "liveKeys">;

/** Saves the snapshot and counts the live keys at its revision. Repeats once if etcd compacted that revision. */
async function saveSnapshot(
  host: RemoteHost,
  options: SnapshotOptions,
  location: BackupLocation,
  isRetry = false,
): Promise<SavedSnapshot> {
  const what = `saving the etcd snapshot as ${location.path}`;
  const { stdout } = await host.run(snapshotScript(location, options), { what, deadline: saveTimeoutSeconds });
  const snapshot = parseHostOutput(host, what, () => {
    const { revision, keys } = parseSnapshotStatus(groupLinesByKey(stdout).get("status")?.[0] ?? "");
    return { bytes: parseBackupSize(stdout), revision, keys };
  });
  const liveKeys = await countLiveKeys(host, options, snapshot.revision);
  if (liveKeys !== undefined) return { ...snapshot, liveKeys };
  if (isRetry)
    throw failedOn(host, verifying, "etcd has already compacted (discarded) the revision of the snapshot", {
      details:
        "Without that revision, the snapshot cannot be compared with the live etcd. This happened twice in this run.",
      remedy:
        "Wait a few minutes, so that etcd has a newer revision. Then run the same command again. If the error repeats, look for a job that compacts etcd constantly, and pause that job.",
    });
  options.log(
    `${host.name}: taking the snapshot again, because etcd compacted its history before the first snapshot could be verified`,
  );
  return saveSnapshot(host, options, location, true);
}

/** Counts the keys that the running etcd had at `revision`. Returns undefined if etcd has compacted that revision. */
async function countLiveKeys(
  host: RemoteHost,
  options: SnapshotOptions,
  revision: string,
): Promise<number | undefined> {
  const what = `counting etcd's keys at revision ${revision}`;
  const args = ["get", "", "--prefix", `--rev=${revision}`, "--keys-only", "--limit=1", "-w", "json"];
  // A busy etcd can need longer than etcdctl's default of 5 s.
  const command = etcdctlCommand(options.via, 3, [...args, "--command-timeout=55s"], options);
  const { code, stdout, stderr } = await host.ask(command, { what, deadline: 60, ok: "any" });
  if (/revision has been compacted/.test(`${stdout}${stderr}`)) return undefined;
  if (code === 0) return parseHostOutput(host, what, () => parseKeyCount(stdout)).count;
  throw failedOn(host, what, `exit code ${code}`, { exit: code, output: stderr });
}

async function askEtcdctl<T>(
  host: RemoteHost,
  options: SnapshotOptions,
  what: string,
  args: string[],
  parse: (stdout: string) => T,
): Promise<T> {
  const { stdout } = await host.ask(etcdctlCommand(options.via, 3, args, options), { what, deadline: 30 });
  return parseHostOutput(host, what, () => parse(stdout));
}

/** Queries the etcd member's status. Unlike `snapshot save`, this fails quickly if the member is down. */
async function queryEndpointStatus(host: RemoteHost, options: SnapshotOptions): Promise<EndpointStatus> {
  const what = `querying the status of etcd at ${options.endpoint}`;
  const [status] = await askEtcdctl(host, options, what, ["endpoint", "status", "-w", "json"], parseEndpointStatus);
  if (status !== undefined) return status;
  const remedy = `Check that etcd is running on ${host.name}, then run the same command again.`;
  throw failedOn(host, what, "etcdctl returned no status", { remedy });
}

function describeTestRestore(rehearsal: TestRestore): string {
  if (!rehearsal.rehearsed) return `SKIPPED the test restore of the snapshot: ${rehearsal.why}`;
  const { where, etcd, keys, revision, seconds } = rehearsal;
  return `test restore passed on ${where} with etcd ${etcd} in ${seconds} s: ${keys} keys at revision ${revision}, the same as in the live cluster`;
}

/** The snapshot must include everything written before it was requested, and must not be far behind the live member. */
function requireNoLag(host: RemoteHost, options: SnapshotOptions, revision: string, liveStatus: EndpointStatus): void {
  const lagError = (seen: string, remedy: string) => failedOn(host, verifying, seen, { remedy });
  if (BigInt(revision) < BigInt(options.liveRevision))
    throw lagError(
      `the snapshot is at revision ${revision}, but the cluster was already at revision ${options.liveRevision}`,
      `The etcd member on ${host.name} is behind the other members. Run the same command again. The next run takes the snapshot from the member with the highest revision.`,
    );
  if (BigInt(liveStatus.revision) - BigInt(revision) > maxRevisionLag)
    throw lagError(
      `the new snapshot (revision ${revision}) is already more than ${maxRevisionLag} revisions behind the live etcd (revision ${liveStatus.revision})`,
      "Find out what causes so many writes to etcd, then run the same command again.",
    );
}

const diskErrorPattern =
  /not enough disk space|could not (?:create|write|move|flush)|no space left|read-only file system|quota exceeded/i;

export async function applySnapshot(context: StepContext, step: Step<"snapshot">): Promise<SnapshotRecord> {
  const { endpoint, via, folders, pod, revision, v2 } = step;
  if (step.alarms !== undefined)
    context.session.pages.log.warn(
      `etcd has the alarm ${step.alarms.join(", ")}, which blocks writes and is saved in the snapshot. \`${cliCommand("recover")}\` clears it; after a manual restore, you must.`,
    );
  try {
    const record = await takeSnapshot(remoteHostOf(context, step.host), {
      ...(await backupOptions(context, step.host)),
      endpoint,
      via,
      folders,
      ...(pod === undefined ? {} : { pod }),
      rehearsal: testRestoreTarget(context),
      programs: context.change.settings.backup.programs,
      liveRevision: revision,
      history: { recovery: step.recovery, earlierRecoveries: step.earlierRecoveries },
      v2,
    });
    return reportSnapshot(context, step, record);
  } catch (error) {
    const [next, ...fallbacks] = step.fallbacks ?? [];
    const output = error instanceof RemoteError && error.host === step.host ? error.lastLines : [];
    const cause = output.find((line) => diskErrorPattern.test(line));
    if (next === undefined || cause === undefined) throw error;
    context.session.pages.log.warn(
      `${step.host} cannot store the etcd snapshot, so ${next.host} takes it. Cause: ${cause}`,
    );
    return applySnapshot(context, { ...step, ...next, fallbacks });
  }
}

/** Reports what the snapshot lacks: a test restore, or a copy on its host. */
export function reportSnapshot(context: StepContext, step: Step<"snapshot">, record: SnapshotRecord): SnapshotRecord {
  const [{ pages }, { backup }] = [context.session, context.change.settings];
  // Outside Pulumi, each command puts this into its own result.
  if (pages.log.hasEngine && backup.rehearsal !== false)
    for (const note of untestedNotes(record.rehearsal)) pages.addFinding(note);
  if (record.v2 !== null) reportSingleCopy(context, step, record.v2);
  return reportSingleCopy(context, step, record);
}

function testRestoreTarget({ session, change }: StepContext): TestRestoreOptions["on"] {
  const { rehearsal } = change.settings.backup;
  if (typeof rehearsal === "boolean") return rehearsal ? "this machine" : "nowhere";
  return session.host(rehearsal.host, rehearsal.address);
}

export type V2BackupOptions = BackupOptions & Omit<MemberAccess, "endpoint">;

/** Instructions for reading the keys of a v2 backup without this program. */
const v2RestoreCommands = [
  "tar -xzf <file> -C <folder>   # <file> is this v2 backup; <folder> is a new, empty folder",
  '[ -f "<folder>/member/snap/db" ] || head -c -32 "<etcd-snapshot of the same run>" > "<folder>/member/snap/db"   # if the db file is missing, create it from the snapshot',
  "etcd --force-new-cluster --enable-v2 --data-dir <folder>   # a temporary etcd; give it ports that the cluster's etcd does not use",
  `# Copy the v2 keys from the temporary etcd into the cluster, then stop the temporary etcd. For a script that does all this, see ${manualPathInProject("docs/restore-files.md#restore-etcd")}.`,
];

/**
 * Backs up etcd's v2 store, which is used by flannel and by clusters that were upgraded from older releases. Call it
 * before the v3 snapshot, which must not be the older one. `deadline` is in seconds.
 */
async function takeV2Backup(host: RemoteHost, options: V2BackupOptions, deadline: number): Promise<StoredCopy> {
  const location = backupLocation("etcd-v2", host.name, options);
  options.log(`${host.name}: backing up etcd's v2 store`);
  const what = `backing up etcd's v2 store as ${location.path}`;
  return discardOnFailure(host, location, async () => {
    const { stdout } = await host.run(v2BackupScript(location, options), { what, deadline });
    const bytes = parseHostOutput(host, what, () => parseBackupSize(stdout));
    const countsOnHost = parseHostOutput(host, what, () => parseArchiveCounts(stdout));
    const verify: BackupToFetch["verify"] = async (receivedFile, compare) => {
      await compare();
      const localCounts = { entries: 0, files: 0 };
      await readEntries(gunzipStream(await receivedFile.open()), {
        each: ({ type }) => {
          localCounts.entries += 1;
          if (type !== "folder") localCounts.files += 1;
        },
      });
      checkCounts(host, location, localCounts, countsOnHost);
      return { entries: localCounts.entries, restore: v2RestoreCommands };
    };
    return fetchBackup(host, options, { kind: "etcd-v2", location, bytes, verify });
  });
}
