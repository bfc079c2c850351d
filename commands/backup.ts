/** The `backup` command takes a new set and uploads it. It needs neither pulumi nor its state. */
import type { KeyObject } from "node:crypto";
import { parseArgs } from "node:util";
import { defaultMaxAgeHours } from "../providers/backup/collect-status.ts";
import { uploadBackups, type UploadResult } from "../providers/backup/off-site/apply-upload.ts";
import { collectSigningKey } from "../providers/backup/off-site/collect.ts";
import { isCompleteSet, type ListedBackup } from "../providers/backup/sets.ts";
import { type TestRestore, untestedNotes } from "../providers/backup/snapshot-record.ts";
import { localFilesOfSet } from "../providers/backup/store/catalogue.ts";
import type { Session } from "../providers/engine/lifecycle/session.ts";
import { pluralize } from "../providers/engine/pages/layout.ts";
import { ownValue } from "../providers/formats/collections.ts";
import { messageOf } from "../providers/formats/text/explained-error.ts";
import { escapeControls } from "../providers/formats/text/quote.ts";
import { Refusal } from "../providers/formats/text/refusal.ts";
import { combinedError } from "../providers/remote/machine/concurrently.ts";
import { showProgress, withProgress } from "../tools/progress.ts";
import { backUpCluster } from "./backup/cluster.ts";
import { parseHostToSave, saveHost, settingsForHost, type HostToSave } from "./backup/host.ts";
import { ensureRemoteId } from "./backup/remote-id.ts";
import {
  backupFolderOf,
  checkSets,
  fetchSet,
  folderWithMasters,
  listSets,
  printJson,
  type SetsOptions,
} from "./backup/sets.ts";
import {
  UnknownSubcommand,
  flagOption,
  pathOption,
  stackOptions,
  stackOptionsOf,
  textOption,
  withUsage,
} from "./command-line.ts";
import { inSession } from "./own-session.ts";
import { requireRealHosts } from "./project.ts";
import { needingBackupSettings, openStack } from "./stack-settings.ts";

interface BackupCommandOptions extends SetsOptions {
  readonly run: (options: BackupCommandOptions) => Promise<number>;
  readonly host: HostToSave | undefined;
}

const subcommands: Readonly<Record<string, { run: BackupCommandOptions["run"]; accepts: readonly string[] }>> = {
  "": { run: createBackup, accepts: ["host", "login", "json"] },
  list: { run: listSets, accepts: ["json"] },
  check: { run: checkSets, accepts: ["max-age", "quick", "json"] },
  fetch: { run: fetchSet, accepts: ["identity"] },
};

function parseAge(text: string): number {
  const [, count, unit] = /^([1-9]\d{0,5})([mhd])$/.exec(text) ?? [];
  if (count === undefined)
    throw new Error(`The value of --max-age must look like 90m, 26h or 8d, but is "${escapeControls(text)}".`);
  return Number(count) * (unit === "m" ? 60 : unit === "h" ? 3600 : 86_400);
}

export const backupCommandOptions = (args: readonly string[]): BackupCommandOptions =>
  withUsage("backup", () => {
    const own = {
      host: textOption,
      login: textOption,
      identity: textOption,
      "max-age": textOption,
      json: flagOption,
      quick: flagOption,
    };
    const { values, positionals, tokens } = parseArgs({
      args: [...args],
      options: { ...stackOptions, ...own },
      allowPositionals: true,
      tokens: true,
    });
    const [name = "", ...operands] = positionals;
    const subcommand = ownValue(subcommands, name);
    if (subcommand === undefined) throw new UnknownSubcommand(name);
    if (operands.length !== (name === "fetch" ? 1 : 0))
      throw new Error(
        name === "fetch" ? "Specify one backup set." : `Unexpected argument "${escapeControls(operands[0] ?? "")}".`,
      );
    for (const token of tokens)
      if (token.kind === "option" && token.name in own && !subcommand.accepts.includes(token.name))
        throw new Error(`The option --${token.name} does not apply to \`${`backup ${name}`.trim()}\`.`);
    return {
      ...stackOptionsOf(values),
      run: subcommand.run,
      host: parseHostToSave(values),
      json: values.json,
      quick: values.quick,
      maxAgeSeconds: parseAge(values["max-age"] ?? `${defaultMaxAgeHours}h`),
      set: operands[0],
      identity: pathOption(values.identity),
    };
  });

export async function backupCommand(args: readonly string[]): Promise<number> {
  const options = backupCommandOptions(args);
  // A simulated project's backups are not files.
  if (options.run !== createBackup || options.json) requireRealHosts(`backup ${args.join(" ")}`);
  return options.run(options);
}

async function createBackup(options: BackupCommandOptions): Promise<number> {
  const { host, quiet, json } = options;
  const log = quiet ? () => undefined : showProgress;
  const print = (text: string): void => (quiet || json ? undefined : console.log(text));
  const errors: unknown[] = [];
  let [set, files]: [string, ListedBackup[]] = ["", []];
  let offSite: UploadResult | undefined;
  let rehearsal: TestRestore | undefined;
  let signingKey: Promise<KeyObject | undefined> | undefined;
  try {
    const settings = await openStack(needingBackupSettings(options));
    const take = (session: Session): Promise<string> => {
      set = session.set;
      if (settings.backup.remote !== undefined)
        signingKey = collectSigningKey(folderWithMasters(settings, session.connections));
      const work = () =>
        (host
          ? saveHost(session, settings, host)
          : backUpCluster(session, log, (result) => (rehearsal = result))
        ).finally(() => signingKey);
      return quiet
        ? work()
        : withProgress(host ? `saving the files of ${host.name}` : `creating backup set ${set}`, work);
    };
    await inSession(host ? settingsForHost(settings, host) : settings, "backup", take).then(print, (error: unknown) => {
      if (error instanceof Refusal && error.code !== "no-host-reachable") throw error;
      // The older sets matter most when no new one can be taken, so the upload still runs.
      errors.push(error);
    });
    if ((quiet || json) && settings.backup.rehearsal !== false)
      for (const note of untestedNotes(rehearsal)) console.error(`Warning: ${note}`);
    files = await localFilesOfSet(backupFolderOf(settings), set);
    // The lock on the masters is free again, so a slow upload blocks no `up`.
    offSite = await uploadBackups({
      ...backupFolderOf(ensureRemoteId(settings, options, console.error)),
      current: set,
      signingKey: await signingKey,
      isOneHost: host !== undefined,
      log,
      warn: (text) => console.error(`Warning: ${text}`),
    });
    if (offSite?.uploaded.length)
      print(`Uploaded ${pluralize(offSite.uploaded.length, "set")} to ${offSite.location}, and verified the upload.`);
    if (offSite?.deleted.length) print(`Deleted these old off-site sets: ${offSite.deleted.join(", ")}.`);
  } catch (error) {
    errors.push(error);
  }
  if (json)
    printJson({
      ok: errors.length === 0,
      set: set || undefined,
      complete: isCompleteSet({ files }),
      files,
      rehearsal,
      offSite,
      errors: errors.map(messageOf),
    });
  if (errors.length > 0) throw combinedError(errors);
  return 0;
}
