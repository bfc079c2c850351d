/** Reads backup copies of files on a host. Before a run edits a file, it copies the file to `<name>.before-<run>`. */
import type { FileFacts } from "../../formats/facts.ts";
import { decodeText } from "../../formats/text/encoding.ts";
import { sh } from "../../formats/text/quote.ts";
import { maxFileBytes, withFramedOutput } from "./framed-output.ts";
import { parseFramedOutput } from "./sections.ts";

export const copiesQuery = (which = "(.before-*)", files = 8) =>
  ({ what: `reading the saved copies ${which}`, deadline: 60, limit: files * maxFileBytes }) as const;

/** Extracts the run id from a copy's file name. Returns undefined if this program did not make the copy. */
export const runIdOfCopy = ({ path }: Pick<FileCopy, "path">): string | undefined =>
  /\.before-(\d{6}-[0-9a-f]{6})(?:\.~\d+~)?$/.exec(path)?.[1];

const newestCopyShell = (path: string, n: number): string =>
  sh`kept=$(newest "$(readlink -f -- ${path})"); value at:${n} "$kept"; [ -z "$kept" ] || file kept:${n} "\${kept#* }"\n`;

/** Reads the newest `.before-*` copy of each of these files. */
export const newestCopiesProbe = (paths: readonly string[]): string =>
  withFramedOutput(`newest() { for one in "$1".before-*; do [ ! -f "$one" ] || [ -L "$one" ] || stat -c '%Z %n' -- "$one"; done | sort -rn | head -n 1; }
${paths.map(newestCopyShell).join("")}`);

export function parseNewestCopies(stdout: string, paths: readonly string[]): FileCopy[] {
  const sections = parseFramedOutput(stdout);
  return paths.flatMap((_path, n) => {
    const [, at, path] = /^(\d+) (\/.*)$/s.exec(sections.text(`at:${n}`)) ?? [];
    const copy = path === undefined ? undefined : sections.file(`kept:${n}`, path);
    return copy === undefined ? [] : [{ ...copy, at: Number(at) }];
  });
}

export const maxCopiesPerFile = 8;

/** Reads the `.before-*` copies whose content matches the regex `pattern`, most recently modified first. */
export const copyTextsProbe = (paths: readonly string[], pattern: string): string =>
  withFramedOutput(sh`kept() { exists "$1"; real=$(readlink -f -- "$1") || real=$1; sums=; count=0
  for one in "$real".before-[0-9]*; do [ ! -f "$one" ] || [ -L "$one" ] || stat -c '%.9Y %n' -- "$one"; done | sort -rn |
  { while read -r _ one && [ $count -lt ${maxCopiesPerFile} ]; do
    grep -av '^[[:space:]]*#' -- "$one" | grep -aiE -e ${pattern} >/dev/null || continue
    sum=$(sha256sum <"$one"); case $sums in *"$sum"*) continue ;; esac
    sums=$sums$sum count=$((count + 1)); file "$2" "$one"
  done; value "count:$2" $count; }; }
n=0; for path in ${paths}; do kept "$path" $n; n=$((n + 1)); done`);

export function parseCopyTexts(stdout: string, paths: readonly string[]): Record<string, string[]> {
  const sections = parseFramedOutput(stdout);
  const copyTextsOf = (path: string, at: number): string[] =>
    sections
      .counted(String(at))
      .flatMap((copy) => sections.bytes(`${path}.before-*`, copy) ?? [])
      .map(decodeText);
  return Object.fromEntries(paths.map((path, at) => [path, copyTextsOf(path, at)]));
}

/** A copy of a load balancer's file, made before an earlier run edited it. */
export interface FileCopy extends FileFacts {
  /** When the copy was made, in seconds since the epoch by the host's clock. */
  readonly at: number;
  /** The hosts that were being retired when this copy was made, according to the load balancer's journal. */
  readonly left?: readonly string[];
}
