/** Finds the project that `init --from-backup` starts from, on a remote or in a folder. */
import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { OffSiteStore, offSiteLocation } from "../../providers/backup/off-site/collect.ts";
import { newestSavedProject } from "../../providers/backup/project/apply.ts";
import type { SavedProject } from "../../providers/backup/project/format.ts";
import type { BackupSet } from "../../providers/backup/sets.ts";
import { Catalogue } from "../../providers/backup/store/catalogue.ts";
import { decryptionOptionsFor } from "../../providers/backup/store/open-archive.ts";
import { setNamePattern } from "../../providers/formats/recovery-record.ts";
import { settingsSchema } from "../../providers/formats/settings.ts";
import { manualPathInProject } from "../../providers/formats/text/own-command.ts";
import { escapeAsOneLine, escapeControls, truncatedList } from "../../providers/formats/text/quote.ts";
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
  /** The sets in that folder, except those of other clusters. */
  readonly localSets: readonly BackupSet[];
}

/** Accepts `backup.remote` with or without the project's ID. */
async function findOrigin(source: string): Promise<RemoteOrigin> {
  if (!settingsSchema.shape.backup.shape.remote.safeParse(source).success)
    // The value is not shown, because an rclone connection string or a URL may have credentials.
    throw new Refusal("usage", {
      summary: "The value of --from-backup is neither an existing folder nor an rclone remote.",
      fix: "Pass a copy of `backup.archive`, or the old `backup.remote`, as in offsite:bucket/folder.",
    });
  const rclone = await rcloneFor();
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

/** Returns the newest set that has a project. @throws Refusal if another cluster's project is there too */
async function newestSetOfOnlyCluster(
  source: string,
  archive: string,
  store?: OffSiteStore,
): Promise<string | undefined> {
  const hasProject = ({ files }: BackupSet): boolean => files.some(({ kind }) => kind === "project");
  const [newest, ...older] = (await Catalogue.open({ archive }, { store })).sets("all").filter(hasProject);
  const catalogue = await Catalogue.open({ archive }, { store, set: newest?.name });
  const other = older.find(({ name }) => catalogue.ownerOf(name) === "foreign");
  if (newest === undefined || other === undefined) return newest?.name;
  throw new Refusal("no-backup", {
    summary: `${source} has the backup sets of several clusters.`,
    details: [newest, other].map(
      ({ name, files }) => `- ${name}, of ${truncatedList([...new Set(files.map(({ host }) => host))], 3)}`,
    ),
    fix: "Pass a set of your cluster to --set. Its hosts are shown before anything is written.",
  });
}

/** @param work a private folder for the download @throws Refusal */
export async function findSavedProject({ source, identity, set }: BackupChoice, work: string): Promise<FoundProject> {
  const origin = existsSync(source) ? undefined : await findOrigin(source);
  const archive = origin ? work : resolve(source);
  const requireIdentity = (isEncrypted: boolean): void => {
    if (isEncrypted && identity === undefined)
      throw new Refusal("backup-identity", {
        summary: `The backups in ${source} are encrypted.`,
        fix: "Pass the file with the age secret key to --identity.",
      });
  };
  requireIdentity(origin !== undefined);
  const store = origin && (await OffSiteStore.open({ archive }, origin));
  const catalogue = await Catalogue.open(
    { archive },
    { store, set: set ?? (await newestSetOfOnlyCluster(source, archive, store)) },
  );
  requireIdentity(
    catalogue.localSets("possible").some(({ files }) => files.some((file) => file.archive.endsWith(".age"))),
  );
  const { found, skipped } = await newestSavedProject(
    { catalogue, decryption: decryptionOptionsFor(identity) },
    // Nothing can vouch for a set yet, so the user has to review and approve it.
    { set, scope: "claimed" },
  );
  for (const reason of skipped) console.log(escapeAsOneLine(reason));
  if (found !== undefined) return { ...found, origin, localSets: catalogue.localSets("possible") };
  throw new Refusal("no-backup", {
    summary: `${source} has no backup set${set === undefined ? "" : ` named "${escapeControls(set)}"`} with a readable copy of its project.`,
    details: "The sets of older releases have none, but they still restore a cluster.",
    fix: `Check the path. For older sets, see ${manualPathInProject("docs/outage.md#special-cases")}.`,
  });
}
