/** Reads the small files of an archive by absolute path, following links inside the archive as the host would. */
import type { ArchiveEntry } from "../../formats/archive-entries.ts";

export interface ArchivedFiles {
  readonly host: string;
  /** Returns a file's text, or undefined if the file is not in the archive or was not loaded into memory. */
  readonly read: (path: string) => string | undefined;
}

const maxLinkDepth = 20;

export function archivedFilesOf(
  host: string,
  entries: readonly ArchiveEntry[],
  texts: ReadonlyMap<string, string>,
): ArchivedFiles {
  const links = new Map(
    entries.flatMap(({ path, type, target }) =>
      target === undefined || target === path ? [] : [[path, type === "link" ? `/${target}` : target] as const],
    ),
  );
  const read = (path: string): string | undefined => {
    let [resolved, linkCount]: [string[], number] = [[], 0];
    const remaining = path.split("/");
    for (let part = remaining.shift(); part !== undefined && linkCount <= maxLinkDepth; part = remaining.shift()) {
      const target = links.get([...resolved, part].join("/"));
      if (target !== undefined) {
        linkCount += 1;
        if (target.startsWith("/")) resolved = [];
        remaining.unshift(...target.split("/"));
      } else if (part === "..") resolved.pop();
      else if (part !== "" && part !== ".") resolved.push(part);
    }
    return linkCount > maxLinkDepth ? undefined : texts.get(resolved.join("/"));
  };
  return { host, read };
}
