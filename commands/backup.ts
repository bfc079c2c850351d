/** The `backup` command takes a new set and uploads it. It needs neither pulumi nor its state. */
import type { KeyObject } from "node:crypto";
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
import { parseHostToSave, saveHost, settingsForHost } from "./backup/host.ts";
import { ensureRemoteId } from "./backup/remote-id.ts";
import { backupFolderOf, checkSets, fetchSet, folderWithMasters, listSets, printJson } from "./backup/sets.ts";
import { camelCase, optionParser } from "./options.ts";
import { inSession } from "./own-session.ts";
import { requireRealHosts } from "./project.ts";
import { needingBackupSettings, openStack } from "./stack-settings.ts";

/** The subcommands to which each option applies. The empty one takes a backup. */
const subcommandsByOption = {
  host: [""],
  login: [""],
  json: ["", "list", "check"],
  "max-age": ["check"],
  quick: ["check"],
  identity: ["fetch"],
};

function parseAge(text: string): number {
  const [, count, unit] = /^([1-9]\d{0,5})([mhd])$/.exec(text) ?? [];
  if (count === undefined)
    throw new Error(`The value of --max-age must look like 90m, 26h or 8d, but is "${escapeControls(text)}".`);
  return Number(count) * (unit === "m" ? 60 : unit === "h" ? 3600 : 86_400);
}

export const backupCommandOptions = optionParser("backup", (options) => {
  const { subcommand, operands, maxAge = `${defaultMaxAgeHours}h` } = options;
  for (const [name, subcommands] of Object.entries(subcommandsByOption))
    if ((ownValue<unknown>(options, camelCase(name)) ?? false) !== false && !subcommands.includes(subcommand))
      throw new Error(`The option --${name} does not apply to \`${`backup ${subcommand}`.trim()}\`.`);
  return { ...options, host: parseHostToSave(options), maxAgeSeconds: parseAge(maxAge), set: operands[0] };
});

export async function backupCommand(args: readonly string[]): Promise<number> {
  const options = backupCommandOptions(args);
  const run = { list: listSets, check: checkSets, fetch: fetchSet }[options.subcommand];
  // A simulated project's backups are not files.
  if (run !== undefined || options.json) requireRealHosts(`backup ${args.join(" ")}`);
  return (run ?? createBackup)(options);
}

async function createBackup(options: ReturnType<typeof backupCommandOptions>): Promise<number> {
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
