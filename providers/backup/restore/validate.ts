/** Checks whether an archive is safe to restore. Its content is untrusted: it came from a host and may be altered. */
import { isInVolumeFolder } from "../../cluster/paths.ts";
import { type ArchiveEntry, withoutSelfLinks } from "../../formats/archive-entries.ts";
import { groupBy } from "../../formats/collections.ts";
import { escapeControls } from "../../formats/text/quote.ts";

export interface ArchiveFacts {
  readonly entries: readonly ArchiveEntry[];
  /** The absolute paths that were backed up. Entries outside these paths are not allowed. */
  readonly paths: readonly string[];
  /** The entries that the archive's manifest lists, or undefined if there is no manifest. */
  readonly listed: readonly ArchiveEntry[] | undefined;
}

/** Files that the backup process generates. They are never restored. */
const generatedFiles: readonly string[] = ["packages.txt", "absent.txt"];
export const isGeneratedFile = (path: string): boolean => generatedFiles.includes(path);

/** Entries in a pod's volume are never restored, so they may be of any type, even a pipe. */
export const isVolumeEntry = ({ path }: Pick<ArchiveEntry, "path">): boolean =>
  isInVolumeFolder(path) && !path.split("/").includes("..");

/** A name that is not valid UTF-8 loses bytes when it is decoded, so the file can be reported but not restored. */
export const isNonUtf8Name = (path: string): boolean => path.includes("\ufffd");

/** Lists every reason to reject the whole archive. File names in the messages are escaped. */
export function findArchiveProblems(archive: ArchiveFacts): string[] {
  const entries = withoutSelfLinks(archive.entries);
  const typeByPath = new Map(entries.map((entry) => [entry.path, entry.type]));
  const reasons = archive.entries.flatMap((entry) =>
    entryProblems(entry, archive.paths, typeByPath).map((reason) => formatProblem(entry.path, reason)),
  );
  return [
    ...reasons,
    ...duplicateProblems(entries),
    ...(archive.listed === undefined ? [] : manifestProblems(archive.entries, archive.listed)),
  ];
}

const formatProblem = (path: string, reason: string): string => `${escapeControls(path.slice(0, 200))}: ${reason}`;

function entryProblems(
  entry: ArchiveEntry,
  paths: readonly string[],
  typeByPath: ReadonlyMap<string, string>,
): string[] {
  const { path, type } = entry;
  if (path.startsWith("/")) return ["the path is absolute"];
  const parts = path.split("/");
  if (parts.some((part) => part === "" || part === "." || part === "..") || path.includes("\0"))
    return ['the path contains ".", ".." or an empty component'];
  if (type === "other") return ["it is a special file, such as a device or a pipe"];
  if (
    !isGeneratedFile(path) &&
    !paths.some((folder) => `/${path}` === folder || `/${path}`.startsWith(`${folder.replace(/\/+$/, "")}/`))
  )
    return ["it is outside the paths that were backed up"];
  const badParent = parts
    .map((_, depth) => parts.slice(0, depth).join("/"))
    .find((folder) => (typeByPath.get(folder) ?? "folder") !== "folder");
  return badParent === undefined ? [] : [`its parent, ${escapeControls(badParent)}, is not a folder in this archive`];
}

/** Nested backup paths can include a file twice. That is harmless unless the two entries differ. */
function duplicateProblems(entries: readonly ArchiveEntry[]): string[] {
  const keyByPath = new Map<string, string>();
  return entries.flatMap((entry) => {
    if (isNonUtf8Name(entry.path)) return [];
    const previousKey = keyByPath.get(entry.path);
    keyByPath.set(entry.path, comparisonKey(entry));
    return previousKey === undefined || previousKey === comparisonKey(entry)
      ? []
      : [formatProblem(entry.path, "the archive contains two different versions of it")];
  });
}

function manifestProblems(entries: readonly ArchiveEntry[], manifestEntries: readonly ArchiveEntry[]): string[] {
  const [archived, listed] = [groupBy(entries, comparisonKey), groupBy(manifestEntries, comparisonKey)];
  const surplusPaths = (own: typeof archived, other: typeof archived): string[] =>
    [...own].flatMap(([key, { length }]) => ((other.get(key)?.length ?? 0) < length ? key.split("\0", 1) : []));
  return [
    ...surplusPaths(archived, listed).map((path) =>
      formatProblem(path, "it is in the archive, but the manifest has no matching entry"),
    ),
    ...surplusPaths(listed, archived).map((path) =>
      formatProblem(path, "it is in the manifest, but the archive has no matching entry"),
    ),
  ];
}

const comparisonKey = ({ path, type, mode, uid, gid, size, sha256 = "", target = "" }: ArchiveEntry): string =>
  [path, type, mode, uid, gid, size, sha256, target].join("\0");
