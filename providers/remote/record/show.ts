/** Formats the audit record for a terminal, truncated and escaped: a table of runs, or the details of one run. */
import { escapeControls, truncatedList } from "../../formats/text/quote.ts";
import type { CommandBegins, CommandEnds } from "./entries.ts";
import { type RecordedRun, type RunSummary, describeRunEnd } from "./read.ts";

const maxLineWidth = 300;

const escaped = (text: string): string => {
  const safe = escapeControls(text);
  return safe.length > maxLineWidth ? `${safe.slice(0, maxLineWidth)}…` : safe;
};

export function alignedColumns(rows: readonly (readonly string[])[]): string[] {
  const widths = (rows[0] ?? []).map((_, at) => Math.max(...rows.map((row) => row[at]?.length ?? 0)));
  return rows.map((row) =>
    row.map((cell, at) => (at === row.length - 1 ? cell : cell.padEnd(widths[at] ?? 0))).join("  "),
  );
}

const time = (at: string): string => at.slice(0, 19).replace("T", " ");
const took = (seconds: number | undefined): string => (seconds === undefined ? "" : `${seconds.toFixed(1)} s`);
const commit = (program: string): string => program.replace(/^([0-9a-f]{12})[0-9a-f]{28}/, "$1");
const hostList = (all: readonly string[] = []): string => (all.length > 0 ? truncatedList(all, 3) : "–");

export function describeRunUser({ begin }: RunSummary): string {
  if (begin === undefined) return "unknown";
  const from = begin.from === undefined ? "" : ` from ${begin.from}`;
  return `${begin.sudo === undefined ? "" : `${begin.sudo} as `}${begin.user}@${begin.machine}${from}`;
}

/** Lists the changes that a run was meant to make, with their hosts. The run may not have completed them. */
export function changesOfRun({ begin }: Pick<RunSummary, "begin">): { what: string; hosts: readonly string[] }[] {
  const { leaves = [], nodes = [], members = [], returns = [], joins = [], adopts = [] } = begin ?? {};
  return [
    { what: "retired", hosts: [...leaves, ...nodes] },
    { what: "member removed", hosts: members },
    { what: "returned", hosts: returns },
    { what: "member rejoined", hosts: joins },
    { what: "adopted", hosts: adopts },
  ].filter(({ hosts }) => hosts.length > 0);
}

function summarizeChanges(run: RunSummary): string {
  if (run.begin?.only === "backup") return "– (backup)";
  const changes = changesOfRun(run).map(({ what, hosts }) => `${what}: ${hostList(hosts)}`);
  return changes.length === 0 ? "–" : changes.join("; ");
}

/** Formats one line per run. @param isAlive checks whether a run's process is still running */
export function runTable(runs: readonly RunSummary[], isAlive: (run: RunSummary) => boolean): string[] {
  const headers = ["run", "began (UTC)", "who", "program", "change", "steps", "commands", "end"];
  const rows = runs.map((run) => [
    run.run,
    time(run.begin?.at ?? run.last),
    describeRunUser(run),
    commit(run.begin?.program ?? "unknown"),
    summarizeChanges(run),
    String(run.stepCount),
    String(run.commandCount),
    describeRunEnd(run, isAlive(run)),
  ]);
  return alignedColumns([headers, ...rows].map((row) => row.map(escaped)));
}

/** Formats the details of one run: a header, then each step with its commands and, optionally, their scripts. */
export function* formatRunDetails(run: RecordedRun, isAlive: boolean, full: boolean): Iterable<string> {
  const { begin, end } = run;
  yield* alignedColumns([
    ["run", escaped(run.run)],
    ["began", escaped(`${time(begin?.at ?? run.last)} UTC`)],
    ["who", escaped(`${describeRunUser(run)}, process ${begin?.pid ?? "unknown"}`)],
    ["program", escaped(begin?.program ?? "unknown")],
    ...(begin?.stack === undefined ? [] : [["stack", escaped(`${begin.project ?? ""}/${begin.stack}`)]]),
    ...(begin?.plan === undefined ? [] : [["approved plan", escaped(begin.plan)]]),
    ...changesOfRun(run).map(({ what, hosts }) => [what, escaped(hostList(hosts))]),
    ...(begin?.nodes === undefined ? [] : [["as nodes", escaped(truncatedList(begin.nodes, 10))]]),
    ["stays", escaped(hostList(begin?.stays))],
    [
      "end",
      escaped(
        `${describeRunEnd(run, isAlive)}, ${time(end?.at ?? run.last)} UTC${end === undefined ? " (its last line)" : `, ${took(end.seconds)}`}`,
      ),
    ],
  ]);
  yield "";
  for (const [number, step] of run.steps) {
    const { resource, number: n, of, host, title, at } = step.begin;
    const how = step.end?.result ?? (isAlive ? "under way" : "no end");
    yield escaped(`${at.slice(11, 19)}  ${how}  ${took(step.end?.seconds)}  ${resource} ${n}/${of}  ${host}: ${title}`);
    if (step.end?.reason !== undefined) yield escaped(`            ${step.end.reason}`);
    for (const command of run.commands.values()) if (command.begin.step === number) yield* commandLines(command, full);
  }
  for (const { state, resource, host, reason } of run.hosts) yield escaped(`${state}  ${resource}  ${host}: ${reason}`);
  for (const { resource, result, reason } of run.resources)
    if (result === "failed") yield escaped(`failed  ${resource}: ${reason ?? ""}`);
}

function* commandLines({ begin, end }: { begin: CommandBegins; end?: CommandEnds }, full: boolean): Iterable<string> {
  const exit = end?.exit === undefined ? "" : ` (exit ${end.exit})`;
  yield escaped(`            ${end?.outcome ?? "no end"}${exit}  ${took(end?.seconds)}  ${begin.host}: ${begin.what}`);
  if (!full) return;
  for (const line of begin.command.split("\n")) yield escaped(`              $ ${line}`);
}
