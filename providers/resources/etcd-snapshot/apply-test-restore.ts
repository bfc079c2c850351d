/** Verifies a snapshot by restoring it into a temporary etcd and comparing its key count with the live cluster's. */
import type { Readable } from "node:stream";
import type { Rehearsal } from "../../backup/snapshot-record.ts";
import {
  type RehearsalPrograms,
  chooseEtcd,
  etcdBinariesScript,
  parseEtcdBinaries,
} from "../../cluster/etcd/binaries.ts";
import {
  parseRehearsed,
  rehearsalExitCodes,
  rehearsalLimits,
  rehearsalScript,
} from "../../cluster/etcd/test-restore-script.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { RemoteError } from "../../remote/host/errors.ts";
import type { CommandResult, ScriptRunner } from "../../remote/host/host.ts";
import { thisMachine } from "../../remote/machine/local-host.ts";

export interface RehearsalOptions {
  /** Where the test restore runs. `nowhere` means that it is disabled in the configuration. */
  on: "this machine" | ScriptRunner | "nowhere";
  /** Opens the local copy of the snapshot, decrypted. */
  open: () => Readable;
  bytes: number;
  /** The hash of the decrypted snapshot, in hexadecimal. */
  sha256: string;
  /** The snapshot's revision, in decimal. */
  revision: string;
  /** The number of keys in the live cluster at that revision. */
  keys: number;
  clusterVersion: string;
  say: (text: string) => void;
}

/**
 * Restores the snapshot and counts its keys. If this machine has no suitable etcd, the result's `why` explains the fix.
 * @throws RemoteError if the restore fails or differs, or a configured host lacks etcd; Refusal for invalid options
 */
export async function rehearse(options: RehearsalOptions): Promise<Rehearsal> {
  if (options.on === "nowhere") return { rehearsed: false, why: "backup.rehearsal is false" };
  const runner = options.on === "this machine" ? thisMachine : options.on;
  const looked = await runner.ask(etcdBinariesScript, { what: "looking for an etcd", deadline: 120 });
  const etcd = chooseEtcd(parseEtcdBinaries(looked.stdout), options.clusterVersion, runner.name);
  if ("why" in etcd) return withoutEtcd(runner, etcd.why);
  options.say(`restoring the snapshot into a scratch etcd ${etcd.version} on ${runner.name}`);
  const result = await runRehearsal(runner, etcd, options);
  const restored = { ...readRehearsed(runner, result), where: runner.name };
  mustEqualLive(runner, options, restored);
  return { rehearsed: true, ...restored, seconds: Math.round(result.took / 100) / 10 };
}

/** A missing etcd is an error only on a host that the user configured for the test restore. */
function withoutEtcd(runner: ScriptRunner, why: string): Rehearsal {
  if (runner === thisMachine)
    return { rehearsed: false, why: `${why}, or set backup.rehearsal.host to a machine that has it` };
  throw rehearsalError(runner, why, "or take backup.rehearsal out, to rehearse on this machine, or set it to false");
}

const rehearsalTask = "rehearsing the restore of the snapshot";

function rehearsalError(
  runner: ScriptRunner,
  seen: string,
  remedy: string,
  more: { output?: string; exit?: number } = {},
): RemoteError {
  return new RemoteError({ host: runner.name, what: rehearsalTask, outcome: "failed", seen, remedy, ...more });
}

async function runRehearsal(
  runner: ScriptRunner,
  etcd: RehearsalPrograms,
  options: RehearsalOptions,
): Promise<CommandResult> {
  const script = rehearsalScript({ ...etcd, bytes: options.bytes, sha256: options.sha256, revision: options.revision });
  const deadline = rehearsalLimits(options.bytes).whole;
  const result = await runner.run(script, { what: rehearsalTask, deadline, stdin: options.open, ok: "any" });
  if (result.code === 0) return result;
  const remedy = rehearsalRemedy(result.code, etcd.version, options.clusterVersion);
  throw rehearsalError(runner, `exit ${result.code}`, remedy, { output: result.stderr, exit: result.code });
}

function rehearsalRemedy(code: number, version: string, cluster: string): string {
  if (code !== rehearsalExitCodes.restore && code !== rehearsalExitCodes.serve)
    return "mend what the last line says, or set backup.rehearsal to false";
  const later = version.split(".")[1] !== cluster.split(".")[1];
  return later
    ? `etcd ${version} did not restore the snapshot of an etcd ${cluster}: put an etcd ${cluster.split(".").slice(0, 2).join(".")} there, or set backup.rehearsal to false`
    : `etcd ${version} did not restore the snapshot of an etcd ${cluster}: take the snapshot again; if it happens again, look at the member's disk`;
}

function readRehearsed(runner: ScriptRunner, { stdout }: CommandResult): ReturnType<typeof parseRehearsed> {
  try {
    return parseRehearsed(stdout);
  } catch (cause) {
    if (!(cause instanceof Refusal)) throw cause;
    throw rehearsalError(runner, cause.message, "look at that machine's etcd and etcdctl");
  }
}

function mustEqualLive(
  runner: ScriptRunner,
  options: RehearsalOptions,
  restored: { revision: string; keys: number },
): void {
  const remedy =
    "this snapshot would not bring the cluster back; take it again, from another member if it happens again";
  const differs = (text: string): RemoteError => rehearsalError(runner, text, remedy);
  if (restored.revision !== options.revision)
    throw differs(`the restored etcd is at revision ${restored.revision}, the snapshot at ${options.revision}`);
  if (restored.keys !== options.keys)
    throw differs(
      `the restored etcd has ${restored.keys} keys at revision ${options.revision}, the live cluster had ${options.keys}`,
    );
}
