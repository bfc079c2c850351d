/** Boots an etcd member and a master's API from their backups in a sandbox, and counts the objects in the API. */
import { freemem } from "node:os";
import {
  apiStartScript,
  etcdStartScript,
  isFaultOfMachine,
  lateExitCode,
  linkMountedFilesScript,
  memoryUsedScript,
  programVersionScript,
  publishedCasScript,
  snapshotRestoreScript,
  unpackScript,
  withProgramsInPath,
  writeHostsFileScript,
} from "../../cluster/drill/boot-scripts.ts";
import { type ApiSettings, type MemberSettings, planSandboxNetwork } from "../../cluster/drill/boot-settings.ts";
import { requireSameCluster } from "../../cluster/drill/certificates.ts";
import {
  type CountedObjects,
  countTimeoutSeconds,
  describeUnreadKinds,
  objectCountsProbe,
  parseObjectCounts,
} from "../../cluster/drill/objects.ts";
import { drillProgramNames } from "../../cluster/drill/programs.ts";
import { lastErrorIn } from "../../cluster/master/crash-log.ts";
import { masterPaths } from "../../cluster/paths.ts";
import { sumOf } from "../../formats/collections.ts";
import { parseKeyCount } from "../../formats/etcd/etcdctl-output.ts";
import { orUnreachable } from "../../formats/facts.ts";
import { escapeControls, truncatedList } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { waitSeconds } from "../../remote/machine/clock.ts";
import { type DecryptionOptions, isGzipped } from "../store/open-archive.ts";
import type { FoundPrograms } from "./apply-programs.ts";
import { type Sandbox, type SandboxCommand, type SandboxResult, inSandbox } from "./apply-sandbox.ts";
import { type CheckedDrillFile, type OpenedArchive, openDrillFile } from "./collect-set.ts";
import type { BootedBackupSet } from "./report.ts";

export interface BootInput {
  readonly master: ApiSettings & OpenedArchive;
  readonly member: MemberSettings & OpenedArchive;
  /** The URL at which the master connects to the etcd member. */
  readonly memberUrl: string;
  readonly snapshot: CheckedDrillFile;
  readonly programs: FoundPrograms;
  readonly decryption: DecryptionOptions;
  /** The object counts of the live cluster, if it is reachable. */
  readonly liveCounts: Promise<CountedObjects | undefined>;
  readonly log: (text: string) => void;
}

export interface BootResult extends Pick<BootedBackupSet, "seconds" | "revision" | "memory" | "versions"> {
  readonly objects: CountedObjects;
}

const mebibyte = 2 ** 20;

/** Starts etcd and the API from the backups. @throws Refusal if they do not start, or if this machine is unsuitable */
export function bootBackups(input: BootInput): Promise<BootResult> {
  const { master, member, memberUrl, snapshot, programs } = input;
  const fileBytes = master.unpackedBytes + member.unpackedBytes + 2 * snapshot.bytes;
  requireMemory(fileBytes);
  const { addresses, hosts: hostsFile } = planSandboxNetwork(master, member, memberUrl);
  // The sandbox's extra space covers the 128 MiB that etcd preallocates for its log.
  return inSandbox({ bytes: fileBytes + 512 * mebibyte, addresses, programs: programs.files }, async (sandbox) => {
    const versions = await checkPrograms(sandbox, programs);
    const startTime = performance.now();
    const unpack = async (backup: CheckedDrillFile, replacedPaths?: readonly string[]): Promise<string> =>
      runOrFail(sandbox, unpackScript(backup.bytes, isGzipped(backup.archive), replacedPaths), {
        what: `unpacking ${backup.archive}`,
        deadline: timeoutFor(120, backup),
        data: await openDrillFile(backup, input.decryption),
      });
    await unpack(master.backup);
    await unpack(member.backup, [masterPaths.etcdFolder]);
    await runOrFail(sandbox, linkMountedFilesScript(master.mountedFiles), {
      what: "linking the mounted files",
      deadline: 60,
    });
    await runOrFail(sandbox, writeHostsFileScript(hostsFile), { what: "writing /etc/hosts", deadline: 60 });
    const revision = await restoreEtcd(sandbox, input);
    input.log(
      `restored etcd at revision ${revision}, starting the API server from the backup of ${master.backup.host}`,
    );
    await startProgram(sandbox, "the API server", master.backup.host, timeoutFor(300, snapshot), (timeout) =>
      apiStartScript(master, timeout),
    );
    const seconds = Math.round((performance.now() - startTime) / 100) / 10;
    input.log(`the API server became ready after ${seconds} s; now counting the objects that it serves`);
    const objects = await readObjects(sandbox, input);
    const memoryOutput = await runOrFail(sandbox, memoryUsedScript, { what: "measuring memory usage", deadline: 60 });
    const memory = 1024 * sumOf(memoryOutput.match(/-?\d{1,12}/g) ?? [], Number);
    return { seconds, revision, objects, memory, versions };
  });
}

/** @param fileBytes the size of the sandbox's files, which are held in memory */
export function requireMemory(fileBytes: number): void {
  const neededBytes = fileBytes + 768 * mebibyte;
  const freeMemory = Math.min(freemem(), process.constrainedMemory() || Infinity);
  if (freeMemory < neededBytes)
    throw new Refusal("drill-impossible", {
      summary: "This machine has too little free memory to test-boot the backup.",
      details: `The drill needs at least ${Math.ceil(neededBytes / mebibyte)} MiB, but only ${Math.floor(freeMemory / mebibyte)} MiB are free.`,
      fix: "Free some memory, or run the drill on another machine.",
    });
}

const timeoutFor = (base: number, { bytes }: CheckedDrillFile): number => base + Math.ceil(bytes / (5 * mebibyte));

/** Runs a script and returns its output. @throws Refusal with the last lines of output if the script fails */
async function runOrFail(sandbox: Sandbox, script: string, command: SandboxCommand): Promise<string> {
  const { code, output } = await sandbox(script, command);
  if (code === 0) return output;
  throw new Refusal(isFaultOfMachine(code, output) ? "drill-impossible" : "drill-failed", {
    summary: `The drill failed while ${command.what}.`,
    details: describeFailure({ code, output }),
    fix: "Check that this machine has free memory and disk space, then run the drill again. If it fails again, take a new backup and test that backup.",
  });
}

const describeFailure = ({ code, output }: SandboxResult): string => {
  const lastError = lastErrorIn(output);
  return lastError === ""
    ? `No error message was printed, and the exit status was ${code}.`
    : `The last error message was: ${lastError}`;
};

const otherProgramsFix = "Or set `--programs` or `backup.programs` to a folder with binaries that run on this machine.";

export async function checkPrograms(sandbox: Sandbox, { files, origin }: FoundPrograms): Promise<string[]> {
  const versions: string[] = [];
  for (const name of drillProgramNames.filter((each) => each in files)) {
    const { code, output } = await sandbox(programVersionScript(name), {
      what: `checking that ${name} runs`,
      deadline: 120,
    });
    if (code !== 0)
      throw new Refusal("drill-impossible", {
        summary: `The drill cannot run the ${name} binary on this machine.`,
        details: [describeFailure({ code, output }), `The binaries are from ${origin}.`],
        fix: ["Check that this machine has the shared libraries that the binary needs.", otherProgramsFix],
      });
    if (name === "openshift" || name === "etcd")
      versions.push(`${name} ${escapeControls(/v?\d+\.\d+\S{0,40}/.exec(output)?.[0] ?? "of unknown version")}`);
  }
  return versions;
}

/** Restores the snapshot, starts etcd, and returns etcd's revision. */
async function restoreEtcd(sandbox: Sandbox, input: BootInput): Promise<string> {
  const { master, member, memberUrl, snapshot } = input;
  const deadline = timeoutFor(120, snapshot);
  const data = await openDrillFile(snapshot, input.decryption);
  await runOrFail(sandbox, snapshotRestoreScript(member, snapshot.bytes), {
    what: `restoring ${snapshot.archive}`,
    deadline,
    data,
  });
  const { revision, count } = parseKeyCount(
    await startProgram(sandbox, "etcd", member.backup.host, deadline, (timeout) =>
      etcdStartScript(master, member, memberUrl, timeout),
    ),
  );
  if (count === 0)
    throw new Refusal("backup-other-cluster", {
      summary: "The etcd snapshot is empty, or belongs to another cluster.",
      details: `${master.backup.host} stores its objects in etcd under ${escapeControls(master.prefix)}, but ${snapshot.archive} has no key with that prefix.`,
      fix: `The snapshot is from the etcd member on ${snapshot.host}. Check that this member is listed in etcdClientInfo.urls in master-config.yaml on ${master.backup.host}. Then take a new backup.`,
    });
  const command = { what: "reading the CA certificates in the snapshot", deadline };
  requireSameCluster(
    master,
    await runOrFail(sandbox, publishedCasScript(master, memberUrl), command),
    snapshot.archive,
  );
  return revision;
}

/** A backup is a copy of the host's files, so a program that fails in the drill probably has a fault on that host. */
const bootFailureFix = (program: string, host: string): string =>
  `Check the configuration and certificates of ${program} on the live host ${host}. The host probably has the same fault as its backup. Then take a new backup and run the drill again.`;

/** Starts a program in the sandbox and returns its first response. @throws Refusal if it does not become ready */
async function startProgram(
  sandbox: Sandbox,
  program: string,
  host: string,
  seconds: number,
  script: (seconds: number) => string,
): Promise<string> {
  const what = `starting ${program} from the backup of ${host}`;
  const { code, output } = await sandbox(script(seconds), { what, deadline: seconds + 120 });
  if (code === 0) return output;
  if (isFaultOfMachine(code, output))
    throw new Refusal("drill-impossible", {
      summary: `The drill cannot run ${program} on this machine.`,
      details: describeFailure({ code, output }),
      fix: ["Check that this machine has free memory, and the files that the binary needs.", otherProgramsFix],
    });
  const failure = code === lateExitCode ? `was not ready after ${seconds} s` : "did not start";
  const lastError = lastErrorIn(output);
  throw new Refusal("drill-failed", {
    summary: `In the drill (test boot), ${program} from the backup of ${host} ${failure}.`,
    details: lastError === "" ? "Its log is empty." : `The last error in its log was: ${lastError}`,
    fix: bootFailureFix(program, host),
  });
}

/** Reading the objects is retried, because the API reports ready shortly before it serves the OpenShift API groups. */
const maxReadAttempts = 3;

async function readObjects(sandbox: Sandbox, { master, liveCounts }: BootInput): Promise<CountedObjects> {
  const what = `counting the objects in the API server from the backup of ${master.backup.host}`;
  for (let attempt = 1; ; attempt += 1) {
    const script = withProgramsInPath(objectCountsProbe(master.server));
    const { output } = await sandbox(script, { what, deadline: countTimeoutSeconds });
    const objects = orUnreachable(() => parseObjectCounts(output));
    const unreadKinds = "unreachable" in objects ? [] : describeUnreadKinds(objects, await liveCounts);
    if (unreadKinds.length === 0 && "counts" in objects) return objects;
    if (attempt === maxReadAttempts)
      throw new Refusal("drill-failed", {
        summary: `In the drill (test boot), the API server from the backup of ${master.backup.host} started, but could not list its objects.`,
        details:
          "unreachable" in objects
            ? `The first query to that API server failed: ${objects.unreachable}`
            : `These kinds of object could not be listed: ${truncatedList(unreadKinds, 3)}.`,
        fix: bootFailureFix("the API server", master.backup.host),
      });
    await waitSeconds(5);
  }
}
