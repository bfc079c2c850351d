/** Extra facts for adopting a cluster that names an undeclared master. */
import { type FileFacts, type Unreachable, fileFromBytes } from "../../formats/facts.ts";
import { sh } from "../../formats/text/quote.ts";
import type { MasterFacts } from "../master/facts.ts";
import { partText } from "./facts.ts";
import { parseFramedOutput, parseFramesInOrder, partUtf8, withFramedOutput } from "./framed-output.ts";

/** A load balancer's file as an earlier run of ours found it. */
export interface KeptFile extends FileFacts {
  /** When it was kept: seconds since the epoch, by that host's clock. */
  readonly at: number;
  /** Names of the hosts that this run retired, according to the load balancer's journal. */
  readonly left?: readonly string[];
}

/** The run that kept a copy, by its name; undefined: it is none of ours. */
export const runThatKept = ({ path }: Pick<KeptFile, "path">): string | undefined =>
  /\.before-(\d{6}-[0-9a-f]{6})(?:\.~\d+~)?$/.exec(path)?.[1];

export interface UndeclaredFacts {
  /** The hosts themselves, where they could be asked. */
  readonly hosts: Readonly<Record<string, MasterFacts | Unreachable>>;
  /** Load balancer → the newest kept copy of each of its files. */
  readonly kept: Readonly<Record<string, readonly KeptFile[]>>;
}

/** Reads the newest copy that is kept beside each of these files. */
export const keptProbe = (paths: readonly string[]): string =>
  withFramedOutput(`newest() { for one in "$1".before-*; do [ ! -f "$one" ] || [ -L "$one" ] || stat -c '%Z %n' -- "$one"; done | sort -rn | head -n 1; }
${paths
  .map(
    (
      path,
      n,
    ) => sh`real=$(readlink -f -- ${path}) && kept=$(newest "$real") && [ -n "$kept" ] && value at:${n} "$kept" && file kept:${n} "\${kept#* }"
`,
  )
  .join("")}`);

/** What `keptProbe` found. */
export function keptFacts(stdout: string): KeptFile[] {
  const parts = parseFramedOutput(stdout);
  return [...parts].flatMap(([name, part]) => {
    const [, n] = /^kept:(\d+)$/.exec(name) ?? [];
    const [, at, path] = /^(\d+) (\/.*)$/s.exec(partUtf8(parts.get(`at:${n ?? ""}`))) ?? [];
    return part.state === 0 && path !== undefined ? [{ ...fileFromBytes(path, part.bytes), at: Number(at) }] : [];
  });
}

/** Different copies of one file that are read, and hosts that are asked at the same time. */
export const [mostCopies, askedAtOnce] = [8, 20];

/** A copy has the time at which its text was written. @param words an extended regular expression */
export const keptTextsProbe = (paths: readonly string[], words: string): string =>
  withFramedOutput(sh`kept() { real=$(readlink -f -- "$1") || return 0; sums=; count=0
  for one in "$real".before-[0-9]*; do [ ! -f "$one" ] || [ -L "$one" ] || stat -c '%.9Y %n' -- "$one"; done | sort -rn |
  while read -r _ one && [ $count -lt ${mostCopies} ]; do
    grep -av '^[[:space:]]*#' -- "$one" | grep -aiE -e ${words} >/dev/null || continue
    sum=$(sha256sum <"$one"); case $sums in *"$sum"*) continue ;; esac
    sums=$sums$sum count=$((count + 1)); file "$2" "$one"
  done; }
n=0; for path in ${paths}; do kept "$path" $n; n=$((n + 1)); done`);

export function keptTexts(stdout: string, paths: readonly string[]): Record<string, string[]> {
  const parts = parseFramesInOrder(stdout).filter(([, { state }]) => state === 0);
  const textsOf = (at: number): string[] =>
    parts.filter(([name]) => name === String(at)).map(([, part]) => partText(part));
  return Object.fromEntries(paths.map((path, at) => [path, textsOf(at)]));
}
