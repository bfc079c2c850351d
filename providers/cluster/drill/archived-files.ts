/** The small files of an archive, read by their absolute paths as on the host: links are followed within it. */
import type { ArchiveEntry } from "../../formats/archive-entries.ts";

export interface ArchivedFiles {
  readonly host: string;
  /** Undefined for a file that the archive lacks, or that was not kept. */
  readonly read: (path: string) => string | undefined;
}

/** Links that are followed for one path. */
const mostLinks = 20;

/** @param texts by the paths of the entries */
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
