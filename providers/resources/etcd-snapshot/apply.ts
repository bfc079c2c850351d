/**
 * Saves etcd's data from a healthy staying member: the v3 snapshot, and the v2 store where it is used. Each is verified
 * by its content, never by an exit status. On the host only the backup folder changes.
 */
import { createHash } from "node:crypto";
import { PassThrough, type Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { type BackupOptions, backupOptions } from "../../backup/apply-archive.ts";
import type { Rehearsal, SnapshotRecord } from "../../backup/snapshot-record.ts";
import { fetchBackup } from "../../backup/store/fetch.ts";
import { type ReceivedFile, megabytes } from "../../backup/store/receive.ts";
import { orDiscard, parseAnswer } from "../../backup/store/verify-copy.ts";
import { linesByWord, parseSizeAndHash } from "../../cluster/archive/script.ts";
import { type EtcdctlVia, etcdctlCommand } from "../../cluster/etcd/command.ts";
import { snapshotRestoreCommands, snapshotScript } from "../../cluster/etcd/snapshot-script.ts";
import type { StepContext } from "../../engine/lifecycle/session.ts";
import { remoteHostOf } from "../../engine/lifecycle/step-context.ts";
import type { Step } from "../../engine/model/step.ts";
import { type BackupPlace, backupPlace } from "../../formats/backup-names.ts";
import {
  type EndpointStatus,
  parseCount,
  parseEndpointStatus,
  parseMembers,
  parseSnapshotStatus,
} from "../../formats/etcd/etcdctl-output.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { RemoteError } from "../../remote/host/errors.ts";
import type { RemoteHost } from "../../remote/host/host.ts";
import { takeV2Backup } from "./apply-etcd-v2.ts";
import { type RehearsalOptions, rehearse } from "./apply-test-restore.ts";

export interface SnapshotOptions extends BackupOptions {
  /** Exactly one, `https://ip:2379`, of that host's member. */
  endpoint: string;
  via: EtcdctlVia;
  /** For `oc-exec`. */
  pod?: string;
  /** Decimal; read from the cluster before this call. */
  liveRevision: string;
  /** Take the v2 store too. */
  v2: boolean;
  /** Where the copy is restored on trial. */
  rehearsal: RehearsalOptions["on"];
  /** Revisions the cluster may have moved on by the time the snapshot is taken; default 10 000. */
  maximumLag?: number;
}

/** Seconds for saving, moving and hashing: at most 8 GB of data, at no less than 5 MB/s. */
const savingDeadline = 1800;

/**
 * Takes the snapshot, proves it, and copies it here.
 * @throws RemoteError on failure, which leaves no file under a final name and nothing in /var/lib/etcd; Refusal for
 * invalid options
 */
export async function takeSnapshot(host: RemoteHost, options: SnapshotOptions): Promise<SnapshotRecord> {
  const unsafe = (why: string): Refusal => new Refusal("snapshot-unsafe", `refusing to take a snapshot: ${why}`);
  if (!/^https?:\/\/[^\s,/]+$/.test(options.endpoint))
    throw unsafe(`"${options.endpoint}" is not exactly one endpoint like https://192.0.2.1:2379`);
  if (!/^\d+$/.test(options.liveRevision)) throw unsafe(`"${options.liveRevision}" is no revision to compare it with`);
  const place = backupPlace("etcd-snapshot", host.name, options);
  const member = await askEndpointStatus(host, options);
  const v2 = options.v2 ? await takeV2Backup(host, options, savingDeadline) : null;
  const takenAt = new Date().toISOString();
  const record = await orDiscard(host, place, async (): Promise<SnapshotRecord> => {
    options.say(`${host.name}: saving etcd's snapshot from ${options.endpoint} (${options.via})`);
    const taken = (await saveSnapshot(host, options, place)) ?? (await saveSnapshotAgain(host, options, place));
    const { revision, keys, liveKeys } = taken;
    mustNotLag(host, options, revision, await askEndpointStatus(host, options));
    const members = await listSnapshotMembers(host, options);
    options.say(`${host.name}: revision ${revision} saved, ${megabytes(taken.bytes)}; copying it here`);
    let rehearsal: Rehearsal = { rehearsed: false, why: "not yet" };
    const copy = await fetchBackup(host, options, "etcd-snapshot", place, taken, async (arrival) => {
      await proveSnapshot(host, place.path, arrival);
      const { clusterId, memberId, version } = member;
      const snapshot = { open: () => openWhenRead(arrival.open), bytes: arrival.bytes, sha256: taken.sha256, revision };
      const say = (text: string) => options.say(`${host.name}: ${text}`);
      rehearsal = await rehearse({ ...snapshot, on: options.rehearsal, keys: liveKeys, clusterVersion: version, say });
      say(describeRehearsal(rehearsal));
      const from = { endpoint: options.endpoint, via: options.via, clusterId, memberId, version, members };
      return { ...from, revision, keys, liveKeys, rehearsal, v2, restore: snapshotRestoreCommands(taken.sha256) };
    });
    return { ...copy, revision, keys, liveKeys, rehearsal, member: host.name, takenAt, v2 };
  });
  options.say(`${host.name}: ${record.archive} is verified`);
  return record;
}

/** A stream that is opened when somebody reads it. */
function openWhenRead(open: () => Promise<Readable>): Readable {
  const through = new PassThrough();
  open()
    .then((source) => pipeline(source, through))
    .catch((error: unknown) => through.destroy(error instanceof Error ? error : new Error(String(error))));
  return through;
}

interface SavedSnapshot {
  bytes: number;
  sha256: string;
  revision: string;
  keys: number;
  liveKeys: number;
}

/** Saves it, and counts the live keys at its revision; undefined when that revision was compacted meanwhile. */
async function saveSnapshot(
  host: RemoteHost,
  options: SnapshotOptions,
  place: BackupPlace,
): Promise<SavedSnapshot | undefined> {
  const what = `saving etcd's snapshot as ${place.path}`;
  const { stdout } = await host.run(snapshotScript(place, options), { what, deadline: savingDeadline });
  const taken = parseAnswer(host, what, () => parseSaved(stdout));
  const liveKeys = await countLiveKeys(host, options, taken.revision);
  return liveKeys === undefined ? undefined : { ...taken, liveKeys };
}

async function saveSnapshotAgain(
  host: RemoteHost,
  options: SnapshotOptions,
  place: BackupPlace,
): Promise<SavedSnapshot> {
  options.say(`${host.name}: etcd has compacted the snapshot's revision before its keys were counted; taking it again`);
  const again = await saveSnapshot(host, options, place);
  if (again !== undefined) return again;
  const seen = "the snapshot's revision was compacted before it could be done, twice";
  const remedy = "see what compacts etcd all the time, or has written nothing since, and take it again later";
  throw new RemoteError({ host: host.name, what: "counting etcd's keys", outcome: "failed", seen, remedy });
}

/** Keys of the live cluster at a revision; undefined when it was compacted. */
async function countLiveKeys(
  host: RemoteHost,
  options: SnapshotOptions,
  revision: string,
): Promise<number | undefined> {
  const what = `counting etcd's keys at revision ${revision}`;
  const args = ["get", "", "--prefix", `--rev=${revision}`, "--keys-only", "--limit=1", "-w", "json"];
  const { code, stdout, stderr } = await host.ask(etcdctlCommand(options.via, 3, args, options), {
    what,
    deadline: 60,
    ok: "any",
  });
  if (/revision has been compacted/.test(`${stdout}${stderr}`)) return undefined;
  if (code === 0) return parseAnswer(host, what, () => parseCount(stdout)).count;
  throw new RemoteError({ host: host.name, what, outcome: "failed", seen: `exit ${code}`, exit: code, output: stderr });
}

/** Who was a member, for whoever rebuilds the cluster. */
async function listSnapshotMembers(
  host: RemoteHost,
  options: SnapshotOptions,
): Promise<{ id: string; name: string; peerURLs: string[] }[]> {
  const what = "listing etcd's members";
  const { stdout } = await host.ask(etcdctlCommand(options.via, 3, ["member", "list"], options), {
    what,
    deadline: 30,
  });
  const members = parseAnswer(host, what, () => parseMembers(stdout));
  return members.map(({ id, name, peerURLs }) => ({ id, name, peerURLs }));
}

function describeRehearsal(rehearsal: Rehearsal): string {
  if (!rehearsal.rehearsed) return `the restore is NOT rehearsed: ${rehearsal.why}`;
  const { where, etcd, keys, revision, seconds } = rehearsal;
  return `restored on ${where} by etcd ${etcd} in ${seconds} s: ${keys} keys at revision ${revision}, as in the live cluster`;
}

function parseSaved(stdout: string): { bytes: number; sha256: string; revision: string; keys: number } {
  const { revision, keys } = parseSnapshotStatus(linesByWord(stdout).get("status")?.[0] ?? "");
  return { ...parseSizeAndHash(stdout), revision, keys };
}

/** What the member says of itself. `snapshot save` would wait for a dead one until its deadline; this does not. */
async function askEndpointStatus(host: RemoteHost, options: SnapshotOptions): Promise<EndpointStatus> {
  const what = `asking etcd at ${options.endpoint} for its status`;
  const { stdout } = await host.ask(etcdctlCommand(options.via, 3, ["endpoint", "status", "-w", "json"], options), {
    what,
    deadline: 30,
  });
  const [status] = parseAnswer(host, what, () => parseEndpointStatus(stdout));
  if (status !== undefined) return status;
  const remedy = "see whether its etcd runs, and take the snapshot from a healthy member";
  throw new RemoteError({ host: host.name, what, outcome: "failed", seen: "it gave none", remedy });
}

/** The snapshot must hold all that was live before it was asked for, and must not be far behind what is live now. */
function mustNotLag(host: RemoteHost, options: SnapshotOptions, revision: string, now: EndpointStatus): void {
  const wrong = (seen: string, remedy: string) =>
    new RemoteError({ host: host.name, what: "verifying etcd's snapshot", outcome: "failed", seen, remedy });
  if (BigInt(revision) < BigInt(options.liveRevision))
    throw wrong(
      `it holds revision ${revision}, the cluster was already at ${options.liveRevision}`,
      "this member lags; take the snapshot from the one with the highest revision",
    );
  if (BigInt(now.revision) - BigInt(revision) > BigInt(options.maximumLag ?? 10_000))
    throw wrong(
      `it holds revision ${revision}, the member is at ${now.revision} by now`,
      "see what writes so much, and run this again",
    );
}

/** The step of a plan. */
export async function applySnapshot(context: StepContext, step: Step<"snapshot">): Promise<SnapshotRecord> {
  const { endpoint, via, pod, revision, v2 } = step;
  return takeSnapshot(remoteHostOf(context, step.host), {
    ...(await backupOptions(context)),
    endpoint,
    via,
    ...(pod === undefined ? {} : { pod }),
    rehearsal: rehearsalPlace(context),
    liveRevision: revision,
    v2,
  });
}

function rehearsalPlace({ session, change }: StepContext): RehearsalOptions["on"] {
  const { rehearsal } = change.settings.backup;
  if (typeof rehearsal === "boolean") return rehearsal ? "this machine" : "nowhere";
  return session.host(rehearsal.host, rehearsal.address);
}

/** What is wrong with a snapshot, if anything. It must be whole pages, followed by their sha256. */
export async function snapshotFlaw(bytes: AsyncIterable<Buffer>): Promise<string | undefined> {
  const hash = createHash("sha256");
  let size = 0;
  let end = Buffer.alloc(0);
  for await (const chunk of bytes) {
    size += chunk.length;
    const known = Buffer.concat([end, chunk]);
    end = known.subarray(Math.max(0, known.length - 32));
    hash.update(known.subarray(0, known.length - end.length));
  }
  if (size < 1024 || size % 512 !== 32) return `${size} bytes are not whole pages and a 32-byte sha256`;
  const [stated, counted] = [end.toString("hex"), hash.digest("hex")];
  return stated === counted ? undefined : `its last 32 bytes say sha256 ${stated}, its content has ${counted}`;
}

/** @throws RemoteError when the copy of that file of the host is no whole snapshot */
async function proveSnapshot(host: RemoteHost, path: string, arrival: ReceivedFile): Promise<void> {
  const flaw = await snapshotFlaw((await arrival.open()) as AsyncIterable<Buffer>);
  if (flaw === undefined) return;
  const remedy = "take it again; if it happens again, look at that host's disk";
  const what = `verifying the copy of ${path}`;
  throw new RemoteError({ host: host.name, what, outcome: "failed", seen: flaw, remedy });
}
