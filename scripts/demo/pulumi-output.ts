/** Reads pulumi's non-interactive output: a line for each change of a row, then the program's own pages. */

/** A resource at work. */
export interface ResourceRow {
  /** `EtcdMembership` */
  readonly type: string;
  readonly name: string;
  readonly isDone: boolean;
  /** Since it began. */
  readonly seconds: number;
}

/** Undefined for every line that is none of a resource that an update works on. */
export function resourceRowIn(line: string): ResourceRow | undefined {
  const found = /^ \S+ +\S+\/openshift:(\w+) (\S+) (?:creat|updat)(ing|ed) \(([\d.]+)s\)/.exec(line);
  if (found === null) return undefined;
  const [, type = "", name = "", ending, seconds] = found;
  return { type, name, isDone: ending === "ed", seconds: Number(seconds) };
}

/** What the program says at once when it is interrupted; else it comes at the end. */
export const interruptionIn = (line: string): string | undefined =>
  /^ +pulumi:pulumi:Stack \S+ +(?:running )?(interrupted\. .*)$/.exec(line)?.[1];

/** How many resources of a type have something to do, as `preview --diff` lists them; in their order. */
export function resourcesDueIn(preview: string): Map<string, number> {
  const due = new Map<string, number>();
  for (const [, type = ""] of preview.matchAll(/^ *\[(\w+)(?: [^\]]+)?\] to do, in this order:/gm))
    due.set(type, (due.get(type) ?? 0) + 1);
  return due;
}

/** The page with which `preview --diff` ends, below every file and command of the plan. */
export function planPageIn(preview: string): string {
  const lines = preview.split("\n");
  const end = lines.findIndex((line) => /^ {4}plan [\da-f-]+$/.test(line));
  const begin = lines.findLastIndex((line, at) => at < end && line.startsWith("[")) + 2;
  return lines
    .slice(begin, end + 1)
    .map((line) => (line === "" ? "" : `    ${line}`))
    .join("\n");
}

/** The program's own messages below `Diagnostics:`, without the names of their resources. */
export function diagnosticsIn(output: string): string {
  const [, printed = ""] = /^Diagnostics:\n([^]*?)(?:\n(?:Outputs|Resources|Duration):|$(?![^]))/m.exec(output) ?? [];
  return printed
    .replace(/^ {2}\S+ \(.*\):\n/gm, "")
    .replace(/^ +error: (?:update|preview) failed\n+/gm, "")
    .trimEnd();
}
