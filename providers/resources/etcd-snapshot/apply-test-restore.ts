/** Verifies a snapshot by restoring it into a temporary etcd and comparing its key count with the live cluster's. */
import type { Readable } from "node:stream";
import { withClusterEtcd } from "../../backup/drill/apply-drill.ts";
import type { ProgramSources } from "../../backup/drill/apply-programs.ts";
import type { TestRestore } from "../../backup/snapshot-record.ts";
import { parseHostOutput } from "../../backup/store/verify-copy.ts";
import { chooseEtcd, etcdBinariesScript, parseEtcdBinaries } from "../../cluster/etcd/binaries.ts";
import {
  parseTestRestoreOutput,
  testRestoreExitCodes,
  testRestoreLimits,
  testRestoreScript,
} from "../../cluster/etcd/test-restore-script.ts";
import { joinSentences } from "../../formats/text/explained-error.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { RemoteError, failedOn } from "../../remote/host/errors.ts";
import type { ScriptRunner } from "../../remote/host/host.ts";
import { localRunner } from "../../remote/machine/local-host.ts";

export interface TestRestoreOptions {
  /** Where the test restore runs. `nowhere` means that it is disabled in the configuration. */
  on: "this machine" | ScriptRunner | "nowhere";
  /** Where to get the cluster's own etcd, if this machine has no suitable one. */
  clusterEtcd: ProgramSources;
  /** Opens the local copy of the snapshot, decrypted. */
  open: () => Readable;
  bytes: number;
  /** The snapshot's revision, in decimal. */
  revision: string;
  /** The number of keys that the live etcd cluster had at the snapshot's revision. */
  keys: number;
  clusterVersion: string;
  log: (text: string) => void;
}

/**
 * Restores the snapshot and counts its keys. If no etcd can run on this machine, the result's `why` explains the fix.
 * It does not check the snapshot's checksum: call it through `verifyAndRestore`, which does.
 * @throws RemoteError if the restore fails or differs, or a configured host lacks etcd; Refusal for invalid options
 */
export async function testRestore(options: TestRestoreOptions): Promise<TestRestore> {
  if (options.on === "nowhere") return { rehearsed: false, why: "backup.rehearsal is false" };
  const result = await restoreOn(options.on === "this machine" ? localRunner : options.on, options);
  if (result.rehearsed) return result;
  if (options.on !== "this machine") throw failedOn(options.on, what, result.why, { remedy: missingEtcdRemedy });
  const second = await restoreInSandbox(options);
  if (second.rehearsed) return second;
  const why = `${result.why}, or set backup.rehearsal.host to a machine that has a suitable etcd. The test restore also tried the cluster's own etcd, in a drill's sandbox: ${second.why}`;
  return { rehearsed: false, why };
}

const restoreInSandbox = (options: TestRestoreOptions): Promise<TestRestore> =>
  withClusterEtcd(options.clusterEtcd, options.bytes, (runner) => restoreOn(runner, options)).catch(
    (error: unknown) => {
      if (!(error instanceof Refusal) || error.code !== "drill-impossible") throw error;
      return {
        rehearsed: false,
        why: joinSentences([error.explanation.summary, error.explanation.details ?? []].flat()),
      };
    },
  );

async function restoreOn(runner: ScriptRunner, options: TestRestoreOptions): Promise<TestRestore> {
  const binaryListing = await runner.ask(etcdBinariesScript, { what: "searching for etcd binaries", deadline: 120 });
  const etcd = chooseEtcd(parseEtcdBinaries(binaryListing.stdout), options.clusterVersion, runner.name);
  if ("why" in etcd) return { rehearsed: false, why: etcd.why };
  options.log(`restoring the snapshot into a temporary etcd ${etcd.version} on ${runner.name}, as a test`);
  const script = testRestoreScript({ ...etcd, bytes: options.bytes, revision: options.revision });
  const deadline = testRestoreLimits(options.bytes).whole;
  const { code, stdout, stderr, took } = await runner.run(script, { what, deadline, stdin: options.open, ok: "any" });
  if (code !== 0) {
    const remedy = testRestoreRemedy(runner, code, etcd.version, options.clusterVersion);
    throw failedOn(runner, what, `exit code ${code}`, { remedy, output: stderr, exit: code });
  }
  const remedy = `Check that etcd and etcdctl work on ${runner.name}.`;
  const restoredEtcd = {
    ...parseHostOutput(runner, what, () => parseTestRestoreOutput(stdout), remedy),
    where: runner.name,
  };
  requireMatchesCluster(runner, options, restoredEtcd);
  return { rehearsed: true, ...restoredEtcd, seconds: Math.round(took / 100) / 10 };
}

/** A missing etcd is an error only on a host that the user configured for the test restore. */
const missingEtcdRemedy =
  "Alternatively, remove `backup.rehearsal` from the stack configuration. The test then runs in its default place, the machine on which you run openshift-masters. To skip the test, set `backup.rehearsal` to `false`.";

const what = "test-restoring the etcd snapshot";

function testRestoreRemedy(runner: ScriptRunner, code: number, version: string, liveVersion: string): string {
  if (code !== testRestoreExitCodes.restore && code !== testRestoreExitCodes.serve)
    return "Fix the problem in the last line of the output, or set `backup.rehearsal` to `false` to skip the test restore.";
  const isOtherVersion = version.split(".")[1] !== liveVersion.split(".")[1];
  return isOtherVersion
    ? `etcd ${version} could not restore a snapshot from etcd ${liveVersion}. Install etcd ${liveVersion.split(".").slice(0, 2).join(".")} on ${runner.name}, or set \`backup.rehearsal\` to \`false\` to skip the test restore.`
    : "The snapshot may be damaged. Run the same openshift-masters command again to take a new snapshot. If the error repeats, check the disk of the etcd host on which the snapshot was taken.";
}

function requireMatchesCluster(
  runner: ScriptRunner,
  options: TestRestoreOptions,
  restoredEtcd: { revision: string; keys: number },
): void {
  const remedy =
    "This snapshot is not usable for restoring the cluster. Run the same openshift-masters command again to take a new snapshot. If the error repeats, check the health of the etcd members.";
  const mismatchError = (text: string): RemoteError => failedOn(runner, what, text, { remedy });
  if (restoredEtcd.revision !== options.revision)
    throw mismatchError(
      `the restored etcd is at revision ${restoredEtcd.revision}, but the snapshot was taken at revision ${options.revision}`,
    );
  if (restoredEtcd.keys !== options.keys)
    throw mismatchError(
      `the restored etcd has ${restoredEtcd.keys} keys at revision ${options.revision}, but the live cluster had ${options.keys}`,
    );
}
