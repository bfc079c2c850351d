/** The `restore` command restores a master's files from a backup. It lists them first, and needs a confirmation. */
import { randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { basename } from "node:path";
import { fetchFiles } from "../providers/backup/off-site/apply-fetch.ts";
import { tryOffSite } from "../providers/backup/off-site/collect.ts";
import { type VerifiedBackup, probeFiles, readBackup, restoreFiles } from "../providers/backup/restore/apply.ts";
import {
  type FileDifference,
  chooseEntries,
  compareFiles,
  formatFileDiff,
  restoreFileNames,
} from "../providers/backup/restore/compare.ts";
import type { ListedBackup } from "../providers/backup/sets.ts";
import { localFilesOfSet, withNewestUsable } from "../providers/backup/store/catalogue.ts";
import { decryptionOptionsFor } from "../providers/backup/store/open-archive.ts";
import { intactHostCopyOf, isIntactLocally } from "../providers/backup/store/stored-sets.ts";
import { describeUnsigned, readUnsignedMarks } from "../providers/backup/store/marks.ts";
import { restartAdvice } from "../providers/cluster/archive/master-files.ts";
import { pluralize } from "../providers/engine/pages/layout.ts";
import { backupLocation, isIncompleteArchive, parseBackupSetId } from "../providers/formats/backup-names.ts";
import {
  type MachineIdentity,
  describeMachineChange,
  isSameMachine,
  machineOf,
} from "../providers/formats/machines.ts";
import { setNamePattern } from "../providers/formats/recovery-record.ts";
import { type Settings, hostLoginSettings } from "../providers/formats/settings.ts";
import { cliCommand } from "../providers/formats/text/own-command.ts";
import { escapeControls } from "../providers/formats/text/quote.ts";
import { Refusal } from "../providers/formats/text/refusal.ts";
import type { RemoteHost } from "../providers/remote/host/host.ts";
import { lockAllHosts } from "../providers/remote/lock/take-lock.ts";
import { RunRecord } from "../providers/remote/record/run-record.ts";
import { ConnectionPool } from "../providers/remote/ssh/connections.ts";
import { withProgress } from "../tools/progress.ts";
import { backupFolderOf, folderWithMasters } from "./backup/sets.ts";
import { resolveUserPath, optionParser } from "./options.ts";
import { promptToConfirm } from "./prompts.ts";
import { openStack } from "./stack-settings.ts";

type RestoreOptions = ReturnType<typeof restoreOptions>;

export const restoreOptions = optionParser("restore", ({ host = "", from = "", ...options }) => {
  if (options.sha256 !== undefined && !/^[0-9a-f]{64}$/.test(options.sha256))
    throw new Error("The value of --sha256 must be 64 lower-case hexadecimal digits.");
  return { ...options, host, from: setNamePattern.test(from) ? from : resolveUserPath(from) };
});

export async function restoreCommand(args: readonly string[]): Promise<number> {
  const options = restoreOptions(args);
  const settings = await openStack(options);
  const address = options.address ?? (settings.masters[options.host] ?? settings.etcd.hosts[options.host])?.address;
  if (address === undefined)
    throw new Refusal("usage", {
      summary: `${options.host} is not a master or etcd host in the stack configuration.`,
      fix: "Check the value of --host, or pass the host's address with --address.",
    });
  const connections = new ConnectionPool(settings.ssh);
  try {
    const from = await locateArchive(settings, connections, options);
    if ((await readUnsignedMarks(backupFolderOf(settings).archive))(from))
      console.error(`Warning: ${describeUnsigned(parseBackupSetId(from))}`);
    const host = connections.host({ name: options.host, address, logIn: hostLoginSettings(settings, options.host) });
    return await restoreOnHost(connections, host, settings, { ...options, from });
  } finally {
    await connections.flushJournals();
    await connections.close();
  }
}

/** Finds the host's archive in a set, and fetches an archive that is only off-site. */
async function locateArchive(
  settings: Settings,
  connections: ConnectionPool,
  { from, host }: RestoreOptions,
): Promise<string> {
  const isSet = setNamePattern.test(from);
  if (!isSet && (existsSync(from) || settings.backup.remote === undefined)) return from;
  const folder = folderWithMasters(settings, connections);
  const kinds = host in settings.masters ? ["master"] : ["master", "etcd-config"];
  const find = <T extends ListedBackup>(files: readonly T[]): T | undefined =>
    isSet
      ? kinds.flatMap((kind) => files.filter((file) => file.host === host && file.kind === kind))[0]
      : files.find(({ archive }) => basename(archive) === basename(from));
  const set = isSet ? from : parseBackupSetId(from);
  const stored = find(await localFilesOfSet(folder, set));
  const local = stored && ((await intactHostCopyOf(stored)) ?? stored);
  if (local && (await isIntactLocally({ files: [local] }))) return local.archive;
  const { store, failure } = await tryOffSite(folder);
  if (failure) throw await withNewestUsable(failure, folder);
  const file = find(store?.setNamed(set)?.files ?? []);
  if (store === undefined || file === undefined)
    throw new Refusal("no-backup", {
      summary: isSet
        ? `Backup set ${from} has no intact archive of ${host}.`
        : `${from} exists neither on this machine nor off-site.`,
      fix: `Choose a set from \`${cliCommand("backup", "list")}\`.`,
    });
  await withProgress(`fetching ${basename(file.archive)}`, () =>
    fetchFiles(store, [file], decryptionOptionsFor(settings.backup.identity)),
  );
  return file.archive;
}

async function restoreOnHost(
  connections: ConnectionPool,
  host: RemoteHost,
  settings: Settings,
  options: RestoreOptions,
): Promise<number> {
  const { identity, directory } = settings.backup;
  const decryption = decryptionOptionsFor(identity);
  const backup = await withProgress(`reading ${options.from}`, () =>
    readBackup(options.from, { ...decryption, sha256: options.sha256 }),
  );
  if (isIncompleteArchive(options.from))
    console.error("Warning: This archive is incomplete. Its manifest lists the missing files under `unreadable`.");
  const choice = chooseEntries(backup.entries, options);
  const run = newRunId();
  const { machine, seen } = await probeFiles(host, choice.chosen);
  requireSameMachine(host, backup, machine, options.otherMachine);
  const differences = compareFiles(choice.chosen, seen);
  showDifferences(backup, host, differences, choice.leftOut);
  const changes = differences.filter(({ state }) => state !== "same");
  if (options.list) return 0;
  const needsPrompt = changes.length > 0 && !options.yes;
  const changed = pluralize(changes.length, "file or folder", "files and folders");
  if (needsPrompt && !process.stdin.isTTY)
    throw new Refusal("not-approved", {
      summary: `Without a terminal, restoring ${changed} on ${host.name} needs --yes. Nothing was changed.`,
      fix: "If the list above is correct, run the command again with --yes.",
    });
  if (needsPrompt && !(await promptToConfirm(`Restore ${changed} on ${host.name}?`))) return 1;
  const { folder } = backupLocation("master", host.name, { directory, run, date: run.slice(0, 8) });
  const record = new RunRecord(backupFolderOf(settings).archive, run);
  record.prepare();
  const lock = await lockAllHosts([host], run);
  connections.setGuard((decided) => lock.guard(decided));
  try {
    await record.begin({ leaves: [], stays: [host.name], accepted: options.otherMachine ? ["--other-machine"] : [] });
    const title = `restore ${changed} from ${options.from}`;
    await withProgress(`restoring ${changed} on ${host.name}`, () =>
      record.step({ resource: "restore", number: 1, of: 1 }, { do: "restore", host: host.name, title }, () =>
        restoreFiles(host, { backup, decryption, differences, folder, run }),
      ),
    );
    record.ended("restore");
  } catch (error) {
    record.ended("restore", error);
    throw error;
  } finally {
    record.end();
    lock.release();
  }
  if (changes.length > 0) reportRestored(host, changes, run);
  return 0;
}

/** Returns an id of the form `YYYYMMDD-HHMMSS-xxxxxx`. */
const newRunId = (): string =>
  `${new Date().toISOString().slice(0, 19).replaceAll(/[-:]/g, "").replace("T", "-")}-${randomBytes(3).toString("hex")}`;

const describeMachine = ({ machineId, systemUuid }: MachineIdentity = machineOf("")): string =>
  machineId === ""
    ? "no machine id"
    : `machine id ${machineId}${systemUuid === undefined ? "" : `, system UUID ${systemUuid}`}`;

/** @throws Refusal unless the backup was taken on this machine, or `--other-machine` was given */
function requireSameMachine(
  host: RemoteHost,
  backup: VerifiedBackup,
  machine: MachineIdentity,
  otherMachine: boolean,
): void {
  const [seen, known] = [
    { ...machine, hostname: host.name },
    backup.machine && { ...backup.machine, hostname: backup.host },
  ];
  if (otherMachine || isSameMachine(seen, known)) return;
  const canCompare = describeMachineChange(seen, known) !== undefined;
  const origin =
    backup.host === undefined ? "not recorded in the backup" : `${backup.host}, ${describeMachine(backup.machine)}`;
  throw new Refusal("restore-unsafe", {
    summary: canCompare
      ? `${host.name} is not the machine on which the backup was taken.`
      : `Could not verify that the backup was taken on the current ${host.name}.`,
    details: [
      `- Backed-up machine: ${escapeControls(origin)}`,
      `- Current machine: ${host.name}, ${describeMachine(machine)}`,
      "A host name can be reused for a different machine. Certificates and etcd.conf are specific to each machine. Nothing was changed.",
    ],
    fix: canCompare
      ? "If the current machine replaces the backed-up machine, add --other-machine. Otherwise, use a backup that was taken on the current machine."
      : `Make sure that the backup belongs to ${host.name}, or to the machine that ${host.name} replaces. Then add --other-machine to skip this check.`,
  });
}

function showDifferences(
  backup: VerifiedBackup,
  host: RemoteHost,
  differences: readonly FileDifference[],
  leftOut: readonly string[],
): void {
  const taken =
    backup.takenAt === undefined
      ? ""
      : `, taken ${escapeControls(backup.takenAt)} on ${escapeControls(backup.host ?? "")}`;
  console.log(`Archive: ${backup.archive}${taken}\nDifferences from the files on ${host.name}:`);
  const changes = differences.filter(({ state }) => state !== "same");
  if (changes.length > 0)
    console.log("  (Each line shows the mode and uid:gid that the file will have after the restore.)");
  if (changes.some(({ state }) => state === "new"))
    console.log('  ("new" means that the file is missing on the host.)');
  for (const change of changes) console.log(`  ${formatFileDiff(change)}`);
  for (const line of leftOut) console.log(`  skipped ${line}`);
  if (backup.volumeEntries > 0)
    console.log(
      `  skipped ${pluralize(backup.volumeEntries, "file or folder", "files and folders")} in pod volumes, which this command never restores`,
    );
  console.log(`  files and folders that already match the backup: ${differences.length - changes.length}`);
}

function reportRestored(host: RemoteHost, changes: readonly FileDifference[], run: string): void {
  console.log(`Restored on ${host.name}, and verified by checksum:`);
  for (const { entry, seen } of changes) {
    const kept =
      seen.is === "file" ? ` (previous version: /${escapeControls(restoreFileNames(entry.path, run).kept)})` : "";
    console.log(`  /${escapeControls(entry.path)}${kept}`);
  }
  const advice = restartAdvice(changes.map(({ entry }) => entry.path));
  console.log(`No service was restarted.${advice.length === 0 ? "" : " To make the restored files take effect:"}`);
  for (const line of advice) console.log(`  ${line}`);
}
