/** `backup list`, `backup check` and `backup fetch`. None of them connects to a host of the cluster. */
import { resolve } from "node:path";
import {
  backupProblemsOf,
  checkBackupSets,
  formatAge,
  listBackupSets,
  type SetStatus,
} from "../../providers/backup/collect-status.ts";
import { fetchFiles, snapshotLast } from "../../providers/backup/off-site/apply-fetch.ts";
import { isOffSiteDamage, OffSiteStore, type CatalogueFolder } from "../../providers/backup/off-site/collect.ts";
import { isInFuture } from "../../providers/backup/sets.ts";
import { describeNewestUsable, withNewestUsable } from "../../providers/backup/store/catalogue.ts";
import { decryptionOptionsFor } from "../../providers/backup/store/open-archive.ts";
import { describeUnsigned, setUnsignedMark } from "../../providers/backup/store/marks.ts";
import { formatMB } from "../../providers/backup/store/receive.ts";
import type { BackupFolder } from "../../providers/engine/lifecycle/probes.ts";
import { hostLoginSettings, type Settings } from "../../providers/formats/settings.ts";
import { messageOf } from "../../providers/formats/text/explained-error.ts";
import { cliCommand } from "../../providers/formats/text/own-command.ts";
import { escapeAsOneLine, escapeControls } from "../../providers/formats/text/quote.ts";
import { Refusal, undefinedIfRefused } from "../../providers/formats/text/refusal.ts";
import { combinedError } from "../../providers/remote/machine/concurrently.ts";
import { expandHome } from "../../providers/remote/machine/home.ts";
import { readProject } from "../../providers/remote/machine/project-files.ts";
import { alignColumns } from "../../providers/remote/record/show.ts";
import type { ConnectionPool } from "../../providers/remote/ssh/connections.ts";
import { isUnknownStack } from "../help.ts";
import { projectFolder } from "../project.ts";
import { chooseStack } from "../stack-file.ts";
import { needingBackupSettings, openStack, passphraseVariable, type StackOptions } from "../stack-settings.ts";

export interface SetsOptions extends StackOptions {
  readonly json: boolean;
  readonly maxAgeSeconds: number;
  readonly quick: boolean;
  readonly set: string | undefined;
  readonly identity: string | undefined;
}

export const backupFolderOf = (settings: Settings): BackupFolder => ({
  settings,
  archive: resolve(expandHome(settings.backup.archive)),
});

/** With the masters, signatures can be made, and verified without this machine's records. */
export const folderWithMasters = (
  settings: Settings,
  pool: Pick<ConnectionPool, "host">,
): BackupFolder & CatalogueFolder => ({
  ...backupFolderOf(settings),
  host: (name, address) => pool.host({ name, address, logIn: hostLoginSettings(settings, name) }),
});

/** A monitor needs no passphrase for the SSH key, because the key is not used. */
const openFolder = async (options: StackOptions): Promise<BackupFolder> =>
  backupFolderOf(await openStack(options, { [passphraseVariable]: "unused" }));

export const printJson = (document: object): void => console.log(JSON.stringify({ format: 1, ...document }, null, 2));

function setTable(sets: readonly SetStatus[]): string[] {
  const showsOwner = sets.some(({ owner }) => owner !== "own");
  const rows = sets.map((set) => [
    set.name,
    isInFuture(0, set.ageSeconds * 1000) ? "future" : formatAge(set.ageSeconds),
    formatMB(set.bytes),
    set.complete ? "yes" : "no",
    set.revision ?? "-",
    set.local,
    set.offSite ?? "-",
    set.drill ? `${set.drill.result} ${set.drill.at.slice(0, 10)}` : "-",
    ...(showsOwner ? [set.owner] : []),
  ]);
  const titles = ["SET", "AGE", "SIZE", "COMPLETE", "REVISION", "LOCAL", "OFF-SITE", "LAST DRILL"];
  return alignColumns([titles.concat(showsOwner ? "OWNER" : []), ...rows]);
}

export async function listSets(options: SetsOptions): Promise<number> {
  const folder = await openFolder(options);
  const { sets, warnings, failure } = await listBackupSets(folder, Date.now());
  for (const text of warnings) console.error(`Warning: ${escapeAsOneLine(text)}`);
  if (options.json) printJson({ sets, errors: failure ? [failure.message] : [] });
  else if (sets.length > 0) console.log(setTable(sets).join("\n"));
  else if (!failure) console.log(`There are no backup sets. Run \`${cliCommand("backup")}\` to create one.`);
  if (failure) throw await withNewestUsable(failure, folder);
  return 0;
}

export async function checkSets(options: SetsOptions): Promise<number> {
  const { maxAgeSeconds, json, quiet } = options;
  const choose = () => chooseStack(readProject(projectFolder()), options, process.env["PULUMI_STACK"]);
  const { file, name: stack = file } = undefinedIfRefused(choose) ?? {};
  let failure: unknown;
  const { local, offSite, catalogue } = await openFolder(needingBackupSettings({ ...options, quiet: true }))
    .then((folder) => checkBackupSets(folder, { ...options, now: Date.now() }))
    // A monitor gets its one line even if the configuration is broken.
    .catch((error: unknown): Awaited<ReturnType<typeof checkBackupSets>> => {
      failure = error;
      return { local: { problems: [escapeAsOneLine(messageOf(error))] }, offSite: undefined };
    });
  const problems = backupProblemsOf({ local, offSite });
  const ok = problems.length === 0;
  const checked = catalogue?.store?.setNamed(offSite?.set ?? "");
  const usable =
    checked?.isSigned === false
      ? `${describeNewestUsable(local.set, undefined)} ${describeUnsigned(checked.name)}`
      : describeNewestUsable(local.set, offSite?.set);
  const found = ok ? [`The last backup is ${formatAge(local.ageSeconds ?? 0)} old.`] : problems;
  const subject = stack === undefined ? [] : `Stack ${escapeAsOneLine(stack)}:`;
  const message = [ok ? "OK:" : "FAILED:", subject, found, failure ? [] : usable].flat().join(" ");
  if (json) printJson({ ok, stack, message, maxAgeSeconds, local, offSite });
  if (isUnknownStack(failure)) throw failure;
  if (!json && (!ok || !quiet)) console.log(message);
  return ok ? 0 : 1;
}

/** Fetches the intact files even of a damaged set. By naming an unsigned set here, the user vouches for it. */
export async function fetchSet(options: SetsOptions): Promise<number> {
  const folder = await openFolder(options);
  const store = await OffSiteStore.open(folder).catch(async (error: unknown) => {
    throw await withNewestUsable(error, folder);
  });
  const set = store?.setNamed(options.set ?? "");
  if (store === undefined || set === undefined)
    throw new Refusal("no-backup", {
      summary: `There is no off-site set named "${escapeControls(options.set ?? "")}".`,
      fix: store
        ? `Choose a set from \`${cliCommand("backup", "list")}\`.`
        : "Set `backup.remote` and `backup.remoteId`.",
    });
  const decryption = decryptionOptionsFor(options.identity ?? folder.settings.backup.identity);
  const damage: Refusal[] = [];
  if (!set.isSigned) {
    await setUnsignedMark(folder.archive, set.name);
    console.error(`Warning: ${describeUnsigned(set.name)} This machine now uses it like its own sets.`);
  }
  for (const file of snapshotLast(set.files))
    try {
      await fetchFiles(store, [file], decryption);
      if (!options.quiet) console.log(file.archive);
    } catch (error) {
      if (!isOffSiteDamage(error)) throw error;
      damage.push(error);
    }
  if (damage.length > 0) throw combinedError(damage);
  if (set.isDamaged) console.error(`Warning: Backup set ${set.name} is damaged off-site, and may have had more files.`);
  return 0;
}
