/** Finds the project that `init --from-backup` starts from, on a remote or in a folder. */
import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { OffSiteStore, offSiteLocation } from "../../providers/backup/off-site/collect.ts";
import { newestSavedProject } from "../../providers/backup/project/apply.ts";
import type { SavedProject } from "../../providers/backup/project/format.ts";
import { decryptionOptionsFor } from "../../providers/backup/store/open-archive.ts";
import { storedBackups } from "../../providers/backup/store/stored-sets.ts";
import { setNamePattern } from "../../providers/formats/recovery-record.ts";
import { settingsSchema } from "../../providers/formats/settings.ts";
import { manualPathInProject } from "../../providers/formats/text/own-command.ts";
import { escapeAsOneLine, escapeControls } from "../../providers/formats/text/quote.ts";
import { Refusal } from "../../providers/formats/text/refusal.ts";
import { rcloneFor } from "../../providers/remote/machine/rclone.ts";

export interface BackupChoice {
  readonly source: string;
  readonly identity: string | undefined;
  readonly set: string | undefined;
}

export interface RemoteOrigin {
  readonly remote: string;
  readonly remoteId: string;
}

export interface FoundProject {
  readonly set: string;
  readonly project: SavedProject;
  /** Undefined if the source is a folder. */
  readonly origin: RemoteOrigin | undefined;
}

/** Accepts `backup.remote` with or without the project's ID. */
async function findOrigin(source: string): Promise<RemoteOrigin> {
  if (!settingsSchema.shape.backup.shape.remote.safeParse(source).success)
    // The value is not shown, because an rclone connection string or a URL may have credentials.
    throw new Refusal("usage", {
      summary: "The value of --from-backup is neither an existing folder nor an rclone remote.",
      fix: "Pass a copy of `backup.archive`, or the old `backup.remote`, as in offsite:bucket/folder.",
    });
  const rclone = await rcloneFor(source);
  const listing = await rclone(["lsf", "--dirs-only", "--recursive", "--max-depth", "2", source], {
    what: `list ${source}`,
  });
  const folders = listing
    .split("\n")
    .sort()
    .map((line) => line.split("/"));
  const [, parent, last] = /^([^:]*:(?:.*\/)?)([^/]+)\/*$/.exec(source) ?? [];
  if (parent && last && folders.some(([name = ""]) => setNamePattern.test(name)))
    return { remote: parent, remoteId: last };
  const newestSets = new Map(
    folders.flatMap(([id = "", set = ""]) => (setNamePattern.test(set) ? [[id, set] as const] : [])),
  );
  const [remoteId, ...others] = newestSets.keys();
  if (remoteId !== undefined && others.length === 0) return { remote: source, remoteId };
  throw new Refusal("no-backup", {
    summary: `${source} has ${remoteId === undefined ? "no backup sets" : "the sets of several projects"}.`,
    details: [...newestSets].map(([id, set]) => escapeControls(`- ${offSiteLocation(source, id)}, last set ${set}`)),
    fix:
      remoteId === undefined
        ? "Check the bucket and the folder."
        : "Pass one of these to --from-backup. Its hosts are shown before anything is written.",
  });
}

/** @param work a private folder for the download @throws Refusal */
export async function findSavedProject({ source, identity, set }: BackupChoice, work: string): Promise<FoundProject> {
  const origin = existsSync(source) ? undefined : await findOrigin(source);
  const archive = origin ? work : resolve(source);
  if (
    identity === undefined &&
    (origin ?? (await storedBackups(archive)).some((file) => file.archive.endsWith(".age")))
  )
    throw new Refusal("backup-identity", {
      summary: `The backups in ${source} are encrypted.`,
      fix: "Pass the file with the age secret key to --identity.",
    });
  const store = origin && (await OffSiteStore.open({ archive, settings: { backup: origin, ssh: {} } }));
  const { found, skipped } = await newestSavedProject(
    { archive, store, decryption: decryptionOptionsFor(identity) },
    { set },
  );
  for (const reason of skipped) console.log(escapeAsOneLine(reason));
  if (found !== undefined) return { ...found, origin };
  throw new Refusal("no-backup", {
    summary: `${source} has no backup set${set === undefined ? "" : ` named "${escapeControls(set)}"`} with a readable copy of its project.`,
    details: "The sets of older releases have none, but they still restore a cluster.",
    fix: `Check the path. For older sets, see "Special cases" in ${manualPathInProject("docs/how-to/rebuild-the-control-plane.md")}.`,
  });
}
