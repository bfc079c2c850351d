/** Reads the small files of an archive by absolute path, following links inside the archive as the host would. */
import type { ArchiveEntry } from "../../formats/archive-entries.ts";

export interface ArchivedFiles {
  readonly host: string;
  /** Returns a file's text, or undefined if the file is not in the archive or was not loaded into memory. */
  readonly read: (path: string) => string | undefined;
}

/** The maximum number of symbolic links to follow, in case they form a loop. */
export const maxLinkDepth = 20;

/** Returns a function that follows the archive's links in an absolute path. It gives undefined for a loop. */
export function linkResolver(entries: readonly ArchiveEntry[]): (path: string) => string | undefined {
  const targetByLink = new Map(
    entries.flatMap(({ path, type, target }) =>
      target === undefined || target === path ? [] : [[path, type === "link" ? `/${target}` : target] as const],
    ),
  );
  return (path) => {
    let [resolvedParts, linkCount]: [string[], number] = [[], 0];
    const remainingParts = path.split("/");
    for (
      let part = remainingParts.shift();
      part !== undefined && linkCount <= maxLinkDepth;
      part = remainingParts.shift()
    ) {
      const target = targetByLink.get([...resolvedParts, part].join("/"));
      if (target !== undefined) {
        linkCount += 1;
        if (target.startsWith("/")) resolvedParts = [];
        remainingParts.unshift(...target.split("/"));
      } else if (part === "..") resolvedParts.pop();
      else if (part !== "" && part !== ".") resolvedParts.push(part);
    }
    return linkCount > maxLinkDepth ? undefined : `/${resolvedParts.join("/")}`;
  };
}

export function archivedFilesOf(
  host: string,
  entries: readonly ArchiveEntry[],
  textByPath: ReadonlyMap<string, string>,
): ArchivedFiles {
  const resolve = linkResolver(entries);
  return { host, read: (path) => textByPath.get(resolve(path)?.slice(1) ?? "") };
}
