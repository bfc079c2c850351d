/** Reads backup copies of files on a host. Before a run edits a file, it copies the file to `<name>.before-<run>`. */
import { type FileFacts, fileFromBytes } from "../../formats/facts.ts";
import { sh } from "../../formats/text/quote.ts";
import { partText } from "./facts.ts";
import { parseFramedOutput, parseFramesInOrder, partUtf8, withFramedOutput } from "./framed-output.ts";

/** Extracts the run id from a copy's file name. Returns undefined if this program did not make the copy. */
export const runIdOfCopy = ({ path }: Pick<FileCopy, "path">): string | undefined =>
  /\.before-(\d{6}-[0-9a-f]{6})(?:\.~\d+~)?$/.exec(path)?.[1];

const newestCopyShell = (path: string, n: number): string =>
  sh`real=$(readlink -f -- ${path}) && kept=$(newest "$real") && [ -n "$kept" ] && value at:${n} "$kept" && file kept:${n} "\${kept#* }"\n`;

/** Reads the newest `.before-*` copy of each of these files. */
export const newestCopiesProbe = (paths: readonly string[]): string =>
  withFramedOutput(`newest() { for one in "$1".before-*; do [ ! -f "$one" ] || [ -L "$one" ] || stat -c '%Z %n' -- "$one"; done | sort -rn | head -n 1; }
${paths.map(newestCopyShell).join("")}`);

export function parseNewestCopies(stdout: string): FileCopy[] {
  const sections = parseFramedOutput(stdout);
  return [...sections].flatMap(([name, part]) => {
    const [, n] = /^kept:(\d+)$/.exec(name) ?? [];
    const [, at, path] = /^(\d+) (\/.*)$/s.exec(partUtf8(sections.get(`at:${n ?? ""}`))) ?? [];
    return part.state === 0 && path !== undefined ? [{ ...fileFromBytes(path, part.bytes), at: Number(at) }] : [];
  });
}

export const maxCopiesPerFile = 8;

/** Reads the `.before-*` copies whose content matches the regex `pattern`, most recently modified first. */
export const copyTextsProbe = (paths: readonly string[], pattern: string): string =>
  withFramedOutput(sh`kept() { real=$(readlink -f -- "$1") || return 0; sums=; count=0
  for one in "$real".before-[0-9]*; do [ ! -f "$one" ] || [ -L "$one" ] || stat -c '%.9Y %n' -- "$one"; done | sort -rn |
  while read -r _ one && [ $count -lt ${maxCopiesPerFile} ]; do
    grep -av '^[[:space:]]*#' -- "$one" | grep -aiE -e ${pattern} >/dev/null || continue
    sum=$(sha256sum <"$one"); case $sums in *"$sum"*) continue ;; esac
    sums=$sums$sum count=$((count + 1)); file "$2" "$one"
  done; }
n=0; for path in ${paths}; do kept "$path" $n; n=$((n + 1)); done`);

export function parseCopyTexts(stdout: string, paths: readonly string[]): Record<string, string[]> {
  const sections = parseFramesInOrder(stdout).filter(([, { state }]) => state === 0);
  const copyTextsAt = (at: number): string[] =>
    sections.filter(([name]) => name === String(at)).map(([, part]) => partText(part));
  return Object.fromEntries(paths.map((path, at) => [path, copyTextsAt(at)]));
}

/** A copy of a load balancer's file, made before an earlier run edited it. */
export interface FileCopy extends FileFacts {
  /** When the copy was made, in seconds since the epoch by the host's clock. */
  readonly at: number;
  /** The hosts that were being retired when this copy was made, according to the load balancer's journal. */
  readonly left?: readonly string[];
}
