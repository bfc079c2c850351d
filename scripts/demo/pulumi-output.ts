/** Parses pulumi's non-interactive output: one line for each status change of a resource, then the program's messages. */

/** The status of a resource during an update. */
export interface ResourceRow {
  /** The resource type, such as `EtcdMembership`. */
  readonly type: string;
  readonly name: string;
  readonly isDone: boolean;
  /** The time since the resource's update started. */
  readonly seconds: number;
}

/** Returns undefined unless the line reports that a resource is being created or updated, or has been. */
export function parseResourceRow(line: string): ResourceRow | undefined {
  const found = /^ \S+ +\S+\/openshift:(\w+) (\S+) (?:creat|updat)(ing|ed) \(([\d.]+)s\)/.exec(line);
  if (found === null) return undefined;
  const [, type = "", name = "", ending, seconds] = found;
  return { type, name, isDone: ending === "ed", seconds: Number(seconds) };
}

/** Extracts the message that the program prints as soon as it is interrupted. Other messages come at the end. */
export const parseInterruption = (line: string): string | undefined =>
  /^ +pulumi:pulumi:Stack \S+ +(?:running )?(Interrupted\. .*)$/.exec(line)?.[1];

/** Counts the resources of each type that have work to do, in the order in which `preview --diff` lists them. */
export function countPendingResources(preview: string): Map<string, number> {
  const due = new Map<string, number>();
  for (const [, type = ""] of preview.matchAll(/^ *\[(\w+)(?: [^\]]+)?\] to do, in this order:/gm))
    due.set(type, (due.get(type) ?? 0) + 1);
  return due;
}

/** Extracts the plan summary that `preview --diff` prints last, after all files and commands. */
export function extractPlanPage(preview: string): string {
  const lines = preview.split("\n");
  const end = lines.findIndex((line) => /^ {4}plan [\da-f-]+$/.test(line));
  const begin = lines.findLastIndex((line, at) => at < end && line.startsWith("[")) + 2;
  return lines
    .slice(begin, end + 1)
    .map((line) => (line === "" ? "" : `    ${line}`))
    .join("\n");
}

/** Extracts the program's messages below `Diagnostics:`, without the resource names. */
export function extractDiagnostics(output: string): string {
  const [, printed = ""] = /^Diagnostics:\n([^]*?)(?:\n(?:Outputs|Resources|Duration):|$(?![^]))/m.exec(output) ?? [];
  return printed
    .replace(/^ {2}\S+ \(.*\):\n/gm, "")
    .replace(/^ +error: (?:update|preview) failed\n+/gm, "")
    .trimEnd();
}
