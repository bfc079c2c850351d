/**
 * Keeps backups, the state and keys out of git. Their folders may hold the user's files too, or be the project's folder,
 * so the patterns match only those files.
 */
import { closeSync, constants, existsSync, openSync, readFileSync, writeSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import { isWithin } from "../../formats/host-paths.ts";
import type { Settings } from "../../formats/settings.ts";
import { expandHome } from "./home.ts";
import { backendFolderOf, readProject } from "./project-files.ts";

const { O_APPEND, O_CREAT, O_NOFOLLOW, O_NONBLOCK, O_RDWR } = constants;

/** Appends patterns to the folder's .gitignore. A pattern that the user has commented out or negated is not added again. */
export function ignoreInGit(folder: string, patterns: readonly string[]): void {
  let file: number | undefined;
  try {
    file = openSync(join(folder, ".gitignore"), O_RDWR | O_APPEND | O_CREAT | O_NOFOLLOW | O_NONBLOCK, 0o644);
    const text = readFileSync(file, "utf8");
    const lines = text.split("\n").map((line) => line.replace(/^[#!] */, "").trimEnd());
    const missing = patterns.filter((pattern) => !lines.includes(pattern));
    if (missing.length > 0)
      writeSync(
        file,
        `${text === "" ? "" : "\n"}# Added by openshift-masters. Do not commit these files.\n${missing.join("\n")}\n`,
      );
  } catch {
    // The folder does not exist yet, or is read-only. That must not stop a backup.
  } finally {
    if (file !== undefined) closeSync(file);
  }
}

/** Matches `<host>/<name>-<date>-<time>-<id>.<extension>`, which includes manifests and partial files. */
const backupFilePattern = "/*/*-20??????-??????-??????.*";

export const ignoreArchive = (folder: string): void =>
  ignoreInGit(folder, [
    backupFilePattern,
    "/transcript.jsonl",
    "/_drills.json",
    "/_drills-*.json",
    "/_programs/",
    "/_keep/",
    "/_checks/",
    "/_off-site/",
  ]);

/** The name that the manual gives to the secret key for the backups. */
export const backupKeyName = "backup.key";

/** Covers a state that is stored inside the project's folder. */
export function ignoreState(projectFolder: string): void {
  for (const url of [process.env["PULUMI_BACKEND_URL"], readProject(projectFolder).backendUrl]) {
    const folder = backendFolderOf(projectFolder, url);
    if (folder !== undefined && isWithin(projectFolder, folder)) ignoreInGit(folder, ["/.pulumi/"]);
  }
}

/** Covers the files that exist now. Every command that reads the settings calls this, to protect older projects too. */
export function ignoreProjectSecrets(projectFolder: string, { backup, ssh }: Settings): void {
  const locate = (path: string): string => resolve(projectFolder, expandHome(path));
  ignoreArchive(locate(backup.archive));
  ignoreState(projectFolder);
  for (const key of [backupKeyName, backup.identity ?? [], ssh.privateKeyPath ?? []].flat().map(locate))
    if (isWithin(projectFolder, dirname(key)) && existsSync(key))
      ignoreInGit(dirname(key), [`/${basename(key).replaceAll(/[\\*?[]/g, "\\$&")}`]);
}
