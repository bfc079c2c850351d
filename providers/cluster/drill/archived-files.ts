/** Reads the small files of an archive by absolute path, following links inside the archive as the host would. */
import type { ArchiveEntry } from "../../formats/archive-entries.ts";

export interface ArchivedFiles {
  readonly host: string;
  /** Returns undefined if the file is not in the archive, or was not loaded into memory. */
  readonly read: (path: string) => string | undefined;
}

const mostLinks = 20;

/** @param texts the file contents, keyed by entry path */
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
    let [passed, followed]: [string[], number] = [[], 0];
    const ahead = path.split("/");
    for (let part = ahead.shift(); part !== undefined && followed <= mostLinks; part = ahead.shift()) {
      const target = links.get([...passed, part].join("/"));
      if (target !== undefined) {
        followed += 1;
        if (target.startsWith("/")) passed = [];
        ahead.unshift(...target.split("/"));
      } else if (part === "..") passed.pop();
      else if (part !== "" && part !== ".") passed.push(part);
    }
    return followed > mostLinks ? undefined : texts.get(passed.join("/"));
  };
  return { host, read };
}
