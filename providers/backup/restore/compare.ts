/** Decides which archive entries are restored, skipped or refused, and what restoring them changes on the host. */
import { manifestPaths } from "../../cluster/archive/master-files.ts";
import { isHomeKubeconfig } from "../../cluster/credentials/paths.ts";
import { defaultEtcdFolders } from "../../cluster/etcd/folders.ts";
import { pathsOutside } from "../../cluster/master/pod-mounts.ts";
import { masterPaths, sdnStateFiles } from "../../cluster/paths.ts";
import { type ArchiveEntry, withoutSelfLinks } from "../../formats/archive-entries.ts";
import { isWithin } from "../../formats/host-paths.ts";
import { escapeControls } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { isGeneratedFile, isNonUtf8Name } from "./validate.ts";

export interface RestoreChoice {
  /** The absolute paths of the files and folders to restore. An empty list means everything. */
  readonly files: readonly string[];
  /** If true, symbolic and hard links in the archive are skipped. Otherwise, they cause a refusal. */
  readonly skipLinks: boolean;
}

export interface ChosenEntries {
  /** The files and folders to restore, with each folder before its contents. */
  readonly chosen: readonly ArchiveEntry[];
  /** A printable message for each entry that was requested but is not restored. */
  readonly leftOut: readonly string[];
}

/** Selects the entries to restore from a validated archive. @throws Refusal for missing, linked or unrestorable files */
export function chooseEntries(archiveEntries: readonly ArchiveEntry[], choice: RestoreChoice): ChosenEntries {
  const entries = withoutSelfLinks(archiveEntries);
  const targets = choice.files.map(toRelativePath);
  const missingPaths = targets.filter((name) => !entries.some((entry) => isWithin(name, entry.path)));
  const selectedEntries = entries.filter(
    ({ path }) => !isGeneratedFile(path) && (targets.length === 0 || targets.some((name) => isWithin(name, path))),
  );
  // Include the parent folders, in case the host no longer has them.
  const parentFolders = entries.filter(
    ({ path, type }) => type === "folder" && targets.some((name) => name.startsWith(`${path}/`)),
  );
  const entriesByPath = new Map([...parentFolders, ...selectedEntries].map((entry) => [entry.path, entry]));
  const allEntries = [...entriesByPath.values()].sort((a, b) => (a.path < b.path ? -1 : 1));
  const isLink = ({ type }: ArchiveEntry) => type === "symlink" || type === "link";
  const problems = [
    ...missingPaths.map((name) => `/${escapeControls(name)} is not in the archive. Check the path.`),
    ...(choice.skipLinks
      ? []
      : allEntries
          .filter(isLink)
          .map((entry) => `${describeLink(entry)}. Use \`--skip-links\` to restore everything except links.`)),
    ...allEntries.flatMap((entry) =>
      restoreProblems(entry).map((reason) => `${displayPath(entry)} ${reason}. Extract it manually with tar.`),
    ),
  ];
  if (problems.length > 0)
    throw unsafeRestore("Nothing was restored, because some of the selected files cannot be restored.", problems);
  const isSdnState = ({ path }: ArchiveEntry) => sdnStateFiles.includes(`/${path}`) && !targets.includes(path);
  const isRestorable = (entry: ArchiveEntry) =>
    !isLink(entry) && !isNonUtf8Name(entry.path) && !isSdnState(entry) && !isInUserHome(entry);
  return {
    chosen: allEntries.filter(isRestorable),
    leftOut: [
      ...allEntries.filter(isLink).map(describeLink),
      ...allEntries
        .filter(({ path }) => isNonUtf8Name(path))
        .map((entry) => `${displayPath(entry)}: its name is not valid UTF-8`),
      ...allEntries
        .filter(isSdnState)
        .map(
          (entry) => `${displayPath(entry)}: the SDN pods write this file (to restore it anyway, list it in --files)`,
        ),
      ...allEntries
        .filter(isInUserHome)
        .map((entry) => `${displayPath(entry)}: it is in a user's home folder (extract it manually with tar)`),
    ],
  };
}

/** Detects a kubeconfig in a user's home folder. Restoring it is unsafe, as the user could redirect it with a link. */
const isInUserHome = ({ path }: ArchiveEntry): boolean =>
  isHomeKubeconfig(`/${path}`) && !/^(?:root|var\/roothome)\/\.kube\//.test(path);

export const bulletList = (lines: readonly string[], maxLines = 40): string[] =>
  [...lines.slice(0, maxLines), ...(lines.length > maxLines ? [`and ${lines.length - maxLines} more`] : [])].map(
    (line) => `- ${line}`,
  );

const unsafeRestore = (summary: string, problems: readonly string[]): Refusal =>
  new Refusal("restore-unsafe", { summary, details: bulletList(problems) });

const displayPath = (entry: ArchiveEntry): string => `/${escapeControls(entry.path)}`;
const describeLink = (entry: ArchiveEntry): string =>
  `${displayPath(entry)}: it is a ${entry.type === "link" ? "hard" : "symbolic"} link to ${escapeControls(entry.target ?? "")}`;

function toRelativePath(file: string): string {
  const path = file.replace(/\/+$/, "");
  if (!path.startsWith("/") || path.split("/").some((part, index) => index > 0 && ["", ".", ".."].includes(part)))
    throw new Refusal("restore-unsafe", {
      summary: `${JSON.stringify(file)} is not a valid path for \`--files\`.`,
      fix: 'Use an absolute path without "." or ".." components.',
    });
  return path.slice(1);
}

/** The file system's limit for a file name in bytes, minus space for the suffix that a restore adds. */
const maxNameBytes = 255 - 50;

function restoreProblems(entry: ArchiveEntry): string[] {
  if (entry.type !== "file" || isNonUtf8Name(entry.path)) return [];
  const name = entry.path.slice(entry.path.lastIndexOf("/") + 1);
  return [
    ...(entry.sha256 === undefined ? ["has no hash, so it cannot be verified"] : []),
    ...(new TextEncoder().encode(name).length > maxNameBytes
      ? ["has a name that is too long: the restore adds a suffix to it when it saves the old version"]
      : []),
  ];
}

export type FileOnHost =
  | { readonly is: "absent" }
  /** `mode` is octal, without leading zeros. */
  | { readonly is: "folder"; readonly mode: string; readonly uid: number; readonly gid: number }
  | { readonly is: "file"; readonly mode: string; readonly uid: number; readonly gid: number; readonly sha256: string }
  /** A link, a special file, or a path whose parent folder is reached through a link. */
  | { readonly is: "other"; readonly what: string };

export interface FileDifference {
  readonly entry: ArchiveEntry;
  readonly state: "new" | "differs" | "same";
  readonly seen: Exclude<FileOnHost, { is: "other" }>;
  /** The attributes that differ from the archive, with the host's values, such as `content` or `mode 0644`. */
  readonly in: readonly string[];
}

/** Compares each archive entry with the host's file at the same index. @throws Refusal if their file types differ */
export function compareFiles(chosen: readonly ArchiveEntry[], seen: readonly FileOnHost[]): FileDifference[] {
  const problems = chosen.flatMap((entry, index) => typeConflict(entry, seen[index] ?? { is: "absent" }));
  if (problems.length > 0) throw unsafeRestore("Some paths on the host cannot be overwritten safely.", problems);
  return chosen.map((entry, index) => compareEntry(entry, seen[index] as FileDifference["seen"]));
}

function typeConflict(entry: ArchiveEntry, seen: FileOnHost): string[] {
  if (seen.is === "other") {
    const obstacle = seen.what.includes("link") ? "the link" : "the special file";
    return [
      `On the host, ${displayPath(entry)} ${seen.what}. Find out why. If ${obstacle} is needed, restore this path manually. If not, move ${obstacle} away and try again.`,
    ];
  }
  if (seen.is === "absent" || seen.is === entry.type) return [];
  return [
    `${displayPath(entry)} is a ${entry.type} in the archive, but a ${seen.is} on the host. Move that ${seen.is} away, and try again.`,
  ];
}

function compareEntry(entry: ArchiveEntry, seen: FileDifference["seen"]): FileDifference {
  if (seen.is === "absent") return { entry, state: "new", seen, in: [] };
  const changes = [
    ...(seen.is === "file" && seen.sha256 !== entry.sha256 ? ["content"] : []),
    ...(Number.parseInt(seen.mode, 8) !== Number.parseInt(entry.mode, 8)
      ? [`mode is now ${seen.mode.padStart(4, "0")}`]
      : []),
    ...(seen.uid !== entry.uid || seen.gid !== entry.gid ? [`owner is now ${seen.uid}:${seen.gid}`] : []),
  ];
  return { entry, state: changes.length === 0 ? "same" : "differs", seen, in: changes };
}

/** Formats a difference: `differs 0600 0:0 /etc/etcd/etcd.conf (different on the host: content, mode is now 0644)`. */
export function formatFileDiff({ entry, state, in: changes }: FileDifference): string {
  const hostNote = changes.length === 0 ? "" : `  (different on the host: ${changes.join(", ")})`;
  return `${state.padEnd(8)} ${entry.mode} ${entry.uid}:${entry.gid}  ${displayPath(entry)}${entry.type === "folder" ? "/" : ""}${hostNote}`;
}

/** Daemons load every non-hidden file in these folders. A saved copy of etcd.yaml would start a second etcd. */
const daemonConfigFolders = /(^|\/)(pods|dnsmasq\.d|net\.d|network-scripts|[a-z]+\.d)$/;

/** p11-kit loads hidden files too, from this folder and from `source` itself. A saved CA would stay trusted there. */
const trustAnchorsFolder = /(?<=(?:^|\/)ca-trust\/)source\/anchors\/(?=[^/]+$)/;

export interface RestoreFileNames {
  /** The restored file's parent folder. All paths in this type are relative to `/`. */
  readonly folder: string;
  /** The temporary path of the new file, without the run id that is appended to it. */
  readonly tempPrefix: string;
  /** The path at which the replaced file is saved. */
  readonly kept: string;
}

export function restoreFileNames(path: string, run: string): RestoreFileNames {
  const index = path.lastIndexOf("/");
  const folder = path.slice(0, Math.max(index, 0));
  const name = path.slice(index + 1);
  const pathInFolder = (file: string) => (folder === "" ? file : `${folder}/${file}`);
  const hiddenPrefix = daemonConfigFolders.test(folder) && !name.startsWith(".") ? "." : "";
  return {
    folder,
    tempPrefix: pathInFolder(`.${name}.restore-`),
    kept: pathInFolder(`${hiddenPrefix}${name}.before-restore-${run}`).replace(trustAnchorsFolder, ""),
  };
}

const syntheticFolder = (path: string, mode: string): ArchiveEntry => ({
  path,
  type: "folder",
  mode,
  uid: 0,
  gid: 0,
  size: 0,
});

export interface EntriesToRestore {
  /** Folders that are not in the archive. They are created if the machine does not have them. */
  readonly folders: readonly ArchiveEntry[];
  /** The files and folders to restore, except the three static pod manifests. */
  readonly files: readonly ArchiveEntry[];
  readonly links: readonly ArchiveEntry[];
}

/**
 * Selects the entries to restore on a freshly installed machine. @throws Refusal if one cannot be restored
 * @param privateFolders folders that only root may enter, if they have to be created
 */
export function entriesToRestore(
  entries: readonly ArchiveEntry[],
  paths: readonly string[],
  privateFolders: readonly string[] = [],
): EntriesToRestore {
  const isWanted = ({ path }: ArchiveEntry): boolean => !manifestPaths.includes(`/${path}`);
  const files = chooseEntries(entries, { files: paths, skipLinks: true }).chosen.filter(isWanted);
  const links = withoutSelfLinks(entries).filter(
    (entry) =>
      ["link", "symlink"].includes(entry.type) &&
      isWanted(entry) &&
      pathsOutside(paths, [`/${entry.path}`]).length === 0,
  );
  const chosen = new Set(files.map(({ path }) => path));
  const danglingLink = links.find(({ type, target = "" }) => type === "link" && !chosen.has(target));
  if (danglingLink !== undefined)
    throw new Refusal("restore-unsafe", {
      summary: `Cannot restore the hard link ${JSON.stringify(`/${danglingLink.path}`)}.`,
      details: `In the backup archive, this link points to ${JSON.stringify(`/${danglingLink.target ?? ""}`)}, which this program does not restore on a new machine.`,
      fix: "To use an older archive instead, move the newest archive and its .json manifest out of the backup folder.",
    });
  const closed = [defaultEtcdFolders.data, ...privateFolders].map((path) => `${path}/`);
  const parentFolders = [...paths, "/var/lib/origin/", `${masterPaths.disabled}/`, ...closed].flatMap((path) => {
    const parts = path.split("/").slice(1, -1);
    return parts.map((_part, index) => parts.slice(0, index + 1).join("/"));
  });
  const folders = [...new Set(parentFolders)]
    .filter((path) => !chosen.has(path))
    .map((path) => syntheticFolder(path, closed.includes(`/${path}/`) ? "0700" : "0755"));
  return { folders, files, links };
}
