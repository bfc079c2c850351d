/** Runs a backup drill: chooses a backup set, verifies it, boots it, and compares it with the live cluster. */
import { existsSync, lstatSync } from "node:fs";
import { withProgramsInPath } from "../../cluster/drill/boot-scripts.ts";
import { readApiSettings, readMemberSettings, urlOfMember } from "../../cluster/drill/boot-settings.ts";
import { requireMatchingCas } from "../../cluster/drill/certificates.ts";
import {
  type CountedObjects,
  countTimeoutSeconds,
  objectCountsProbe,
  parseObjectCounts,
} from "../../cluster/drill/objects.ts";
import { testRestoreExitCodes, testRestoreLimits } from "../../cluster/etcd/test-restore-script.ts";
import { etcdManifest } from "../../cluster/paths.ts";
import { type Unreachable, ifReachable, isReachable } from "../../formats/facts.ts";
import type { Settings } from "../../formats/settings.ts";
import { messageOf } from "../../formats/text/explained-error.ts";
import { cliCommand } from "../../formats/text/own-command.ts";
import { escapeAsOneLine, escapeControls, sh } from "../../formats/text/quote.ts";
import type { RefusalCode } from "../../formats/text/refusal-codes.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { type RemoteHost, type ScriptRunner, queryHost } from "../../remote/host/host.ts";
import { fetchFiles } from "../off-site/apply-fetch.ts";
import { isOffSiteFile } from "../off-site/collect.ts";
import { type BackupSet, chooseBackupSet } from "../sets.ts";
import type { Catalogue } from "../store/catalogue.ts";
import type { DecryptionOptions } from "../store/open-archive.ts";
import { type BootInput, bootBackups, checkPrograms, requireMemory } from "./apply-boot.ts";
import { type ProgramSources, findPrograms, programsInFolder } from "./apply-programs.ts";
import { inSandbox, requireDrillKernel } from "./apply-sandbox.ts";
import { type CheckedDrillFile, openForBoot, verifyDrillFile } from "./collect-set.ts";
import {
  type BootedBackupSet,
  type DrillReport,
  certificateExpiries,
  drillSummaryOf,
  findRestoreGaps,
} from "./report.ts";

export interface DrillRequest extends ProgramSources {
  /** The name of the backup set to boot. The default is the cluster's newest complete one. */
  readonly set?: string | undefined;
  /** The master whose API is booted. The default is the snapshot's host, or else the backup set's first master. */
  readonly master?: string | undefined;
  readonly decryption: DecryptionOptions;
  /** Its remote has the files which this machine lacks. */
  readonly catalogue: Catalogue;
  readonly warn: (text: string) => void;
}

export interface DrillOutcome {
  readonly report: DrillReport;
  /** The reason why the backup drill did not pass, as a code that refers to a section of the manual. */
  readonly code?: RefusalCode;
}

/** These refusals mean that the backup drill could not run, not that the backups are bad. */
const couldNotRunCodes: readonly RefusalCode[] = [
  "drill-impossible",
  "backup-identity",
  "no-backup",
  "off-site-failed",
  "off-site-damaged",
  "disk-space",
];

/**
 * Runs a backup drill, and saves its result for the `doctor` command. Changes nothing on the hosts.
 * @returns a report whose result is "failed" if the backups are at fault, or "not tried" for any other failure
 */
export async function drillBackups(drill: DrillRequest): Promise<DrillOutcome> {
  const outcome = await chooseAndBoot(drill);
  // A drill that failed on a mistyped backup set or master name did not test any backup, so its result is not saved.
  const isMistyped = outcome.code === "no-backup" && (drill.set ?? drill.master) !== undefined;
  // A failure to save the result is only a warning, so that backups on read-only media can still be tested.
  if (!isMistyped && existsSync(drill.archive))
    await drill.catalogue
      .saveDrill(drillSummaryOf(outcome.report))
      .catch((error: unknown) =>
        drill.warn(
          `Could not save the result of this drill (test boot). \`${cliCommand("doctor")}\` and the cleanup of old backups will not see the result. Cause: ${messageOf(error)}`,
        ),
      );
  return outcome;
}

async function chooseAndBoot(drill: DrillRequest): Promise<DrillOutcome> {
  let selection: { set: BackupSet; passedOver: string[] } | undefined;
  const verifiedFiles: CheckedDrillFile[] = [];
  const buildReport = (outcome: Pick<DrillReport, "result" | "cause" | "booted">): DrillReport => ({
    format: 1,
    made: new Date().toISOString(),
    set: selection?.set.name ?? "",
    ...outcome,
    passedOver: selection?.passedOver ?? [],
    files: verifiedFiles.map(({ host, archive, sha256, bytes }) => ({ host, archive, sha256, bytes })),
  });
  try {
    requireDrillKernel();
    const { catalogue } = drill;
    const sets = catalogue.sets(drill.set === undefined ? "own" : "all");
    selection = chooseBackupSet(sets, drill.archive, drill.set);
    const [{ set }, { store }] = [selection, catalogue];
    const missing = set.files.filter(isOffSiteFile);
    if (store && missing.length > 0) {
      drill.log(`fetching backup set ${set.name} from ${store.location}`);
      await fetchFiles(store, missing, drill.decryption);
    }
    drill.log(`verifying the ${set.files.length} files of backup set ${set.name}`);
    for (const file of set.files) verifiedFiles.push(await verifyDrillFile(file));
    return { report: buildReport({ result: "passed", booted: await bootBackupSet(drill, set, verifiedFiles) }) };
  } catch (error) {
    const deletedFile = selection?.set.files.find(
      (file) => !isOffSiteFile(file) && lstatSync(file.archive, { throwIfNoEntry: false }) === undefined,
    );
    if (deletedFile !== undefined) {
      const cause = `${deletedFile.archive} was deleted during the drill, perhaps by a newer backup run. Run the drill again.`;
      return { report: buildReport({ result: "not tried", cause }), code: "no-backup" };
    }
    if (!(error instanceof Refusal)) throw error;
    const result = couldNotRunCodes.includes(error.code) ? "not tried" : "failed";
    return { report: buildReport({ result, cause: error.message }), code: error.code };
  }
}

async function bootBackupSet(
  drill: DrillRequest,
  set: BackupSet,
  verifiedFiles: readonly CheckedDrillFile[],
): Promise<BootedBackupSet> {
  const { decryption, log } = drill;
  const selection = await chooseHosts(drill, set, verifiedFiles);
  const { master, member, snapshot } = selection;
  requireMatchingCas(master, member, Date.now());
  const programs = await findPrograms(drill);
  const liveQuery = countLiveObjects(drill.hosts.master);
  log(`restoring the snapshot in a sandbox on this machine, with the etcd configuration of ${member.backup.host}`);
  const { objects, ...bootResult } = await bootBackups({
    ...selection,
    programs,
    decryption,
    log,
    liveCounts: liveQuery.then(ifReachable),
  });
  const liveObjects = await liveQuery;
  if (isReachable(liveObjects) && liveObjects.cluster !== objects.cluster)
    throw new Refusal("backup-other-cluster", {
      summary: "The etcd snapshot works, but belongs to another cluster.",
      details: `The UID of the kube-system namespace identifies a cluster. It is ${objects.cluster} in ${snapshot.archive}, but ${liveObjects.cluster} in the live cluster.`,
      fix: `Choose one of this cluster's sets from \`${cliCommand("backup", "list")}\`, or take a new backup.`,
    });
  const serialPaths = verifiedFiles.flatMap((file) => Object.keys(file.serials));
  const masterNames = drill.hosts.master.map(({ name }) => name);
  return {
    master: master.backup.host,
    member: member.backup.host,
    takenAt: snapshot.takenAt,
    ...bootResult,
    programsFrom: programs.origin,
    objects: Object.entries(objects.counts).map(([kind, backup]) => ({
      kind,
      backup,
      today: ifReachable(liveObjects)?.counts[kind],
    })),
    ...(isReachable(liveObjects) ? {} : { todayUnknown: liveObjects.unreachable }),
    certificates: certificateExpiries(master.files, member.files),
    lacks: findRestoreGaps({ master: master.files, manifest: master.backup, set, serialPaths, masterNames }),
  };
}

/** Chooses the master and the etcd member to boot. It prefers a member on that master, then on the snapshot's host. */
async function chooseHosts(
  { master: wantedMaster, decryption }: DrillRequest,
  set: BackupSet,
  verifiedFiles: readonly CheckedDrillFile[],
): Promise<Pick<BootInput, "master" | "member" | "memberUrl" | "snapshot">> {
  const backupsOfKind = (
    wantedKind: CheckedDrillFile["kind"],
    ...first: readonly (string | undefined)[]
  ): CheckedDrillFile[] => {
    const rank = ({ host }: CheckedDrillFile): number => [...first, host].indexOf(host);
    return verifiedFiles.filter(({ kind }) => kind === wantedKind).sort((a, b) => rank(a) - rank(b));
  };
  const [snapshot] = backupsOfKind("etcd-snapshot");
  const masters = backupsOfKind("master", snapshot?.host);
  const backup = masters.find(({ host }) => wantedMaster === undefined || host === wantedMaster);
  if (snapshot === undefined || backup === undefined)
    throw new Refusal("no-backup", {
      summary: `Backup set ${set.name} has no archive of ${escapeControls(wantedMaster ?? "")}.`,
      fix: `Set \`--master\` to one of these masters: ${masters.map(({ host }) => host).join(", ")}.`,
    });
  const masterArchive = await openForBoot(backup, decryption);
  const master = { ...masterArchive, ...readApiSettings(masterArchive.files) };
  const members = backupsOfKind("etcd-config", backup.host, snapshot.host);
  for (const candidate of members) {
    const archive = await openForBoot(candidate, decryption);
    const isInPod =
      candidate.host === backup.host
        ? masterArchive.files.read(etcdManifest) !== undefined
        : masters.some(({ host }) => host === candidate.host);
    const member = { ...archive, ...readMemberSettings(archive.files, isInPod ? "shell" : "systemd") };
    const memberUrl = urlOfMember(master, member);
    if (memberUrl !== undefined) return { master, member, memberUrl, snapshot };
  }
  throw new Refusal("backup-other-cluster", {
    summary: `The etcd backups in backup set ${set.name} belong to another cluster.`,
    details: `They come from ${members.map(({ host }) => host).join(", ")}. But ${backup.host} uses only the etcd at ${master.etcd.urls.join(", ")} (etcdClientInfo.urls in its master-config.yaml).`,
    fix: `In the stack configuration, list only the etcd hosts that ${backup.host} uses. Then take a new backup.`,
  });
}

/** Counts the live cluster's objects on the first master that responds. Never throws. */
async function countLiveObjects(masters: readonly RemoteHost[]): Promise<CountedObjects | Unreachable> {
  let first: Unreachable | undefined;
  for (const host of masters) {
    const options = { what: "counting the cluster's objects", deadline: countTimeoutSeconds };
    const objects = await queryHost(host, objectCountsProbe(), options, parseObjectCounts);
    if (isReachable(objects)) return objects;
    first ??= objects;
  }
  return first ?? { unreachable: "The stack configuration lists no master." };
}

/** Returns the reason why this machine cannot run a backup drill, or undefined if it can. */
export async function findDrillProblem({ backup: { programs } }: Settings): Promise<string | undefined> {
  try {
    const files = programs === undefined ? {} : (await programsInFolder(programs)).files;
    await inSandbox({ bytes: 2 ** 20, addresses: [], programs: files }, () => Promise.resolve());
    return undefined;
  } catch (error) {
    return messageOf(error);
  }
}

/** With any other exit code, the test restore has ended before it ran etcd. */
const verdicts: readonly number[] = [0, ...Object.values(testRestoreExitCodes)];

/**
 * Lets a test restore use the cluster's own etcd binaries. They are not trusted, so they run in a drill's sandbox.
 * @param bytes the size of the snapshot, which is the only input that a script can have
 * @throws Refusal with the code `drill-impossible` if the binaries or the sandbox cannot start
 */
export async function withClusterEtcd<T>(
  sources: ProgramSources,
  bytes: number,
  work: (runner: ScriptRunner) => Promise<T>,
): Promise<T> {
  requireDrillKernel();
  requireMemory(2 * bytes);
  const programs = await findPrograms(sources, ["etcd", "etcdctl"]);
  const layout = { bytes: testRestoreLimits(bytes).room + 2 ** 20, addresses: [], programs: programs.files };
  return inSandbox(layout, async (sandbox) => {
    await checkPrograms(sandbox, programs);
    const run: ScriptRunner["run"] = async (script, { what, deadline, stdin }) => {
      const [started, data] = [performance.now(), typeof stdin === "function" && { data: stdin() }];
      const piped = withProgramsInPath(sh`head -c ${data ? bytes : 0} <&4 | sh -c ${script}`);
      const { code, output } = await sandbox(piped, { what, deadline, ...data });
      if (!verdicts.includes(code))
        throw new Refusal("drill-impossible", { summary: escapeAsOneLine(output.slice(-300)) });
      return { code, stdout: output, stderr: output, bytes: Buffer.from(output), took: performance.now() - started };
    };
    return work({ name: "this machine (sandbox)", ask: run, run });
  });
}
