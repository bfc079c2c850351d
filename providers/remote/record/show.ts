/** Formats the audit record for a terminal, truncated and escaped: a list of runs, or the details of one run. */
import { escapeControls, truncatedList } from "../../formats/text/quote.ts";
import { type CommandBeginEntry, type CommandEndEntry, labelOfStatus } from "./entries.ts";
import { type RecordedRun, type RunSummary, describeRunEnd } from "./read.ts";

const maxLineWidth = 300;

const sanitize = (text: string): string => {
  const escapedText = escapeControls(text);
  return escapedText.length > maxLineWidth ? `${escapedText.slice(0, maxLineWidth)}…` : escapedText;
};

export function alignColumns(rows: readonly (readonly string[])[]): string[] {
  const widths = (rows[0] ?? []).map((_, at) => Math.max(...rows.map((row) => row[at]?.length ?? 0)));
  return rows.map((row) =>
    row.map((cell, at) => (at === row.length - 1 ? cell : cell.padEnd(widths[at] ?? 0))).join("  "),
  );
}

const formatTime = (at: string): string => at.slice(0, 19).replace("T", " ");
const formatElapsed = (seconds: number | undefined): string => (seconds === undefined ? "" : `${seconds.toFixed(1)} s`);
const shortenCommit = (program: string): string => program.replace(/^([0-9a-f]{12})[0-9a-f]{28}/, "$1");
const shortHostList = (names: readonly string[] = []): string => (names.length > 0 ? truncatedList(names, 3) : "–");

export function describeRunUser({ begin }: RunSummary): string {
  if (begin === undefined) return "unknown";
  const from = begin.from === undefined ? "" : ` from ${begin.from}`;
  return `${begin.sudo === undefined ? "" : `${begin.sudo} as `}${begin.user}@${begin.machine}${from}`;
}

/** Lists the changes that a run was meant to make, with their hosts. The run may not have completed them. */
export function changesOfRun({ begin }: Pick<RunSummary, "begin">): { what: string; hosts: readonly string[] }[] {
  const { leaves = [], nodes = [], members = [], returns = [], joins = [], adopts = [], adds = [] } = begin ?? {};
  return [
    { what: "to add", hosts: adds },
    { what: "to retire", hosts: [...leaves, ...nodes] },
    { what: "to remove from etcd", hosts: members },
    { what: "to restore", hosts: returns },
    { what: "to rejoin etcd", hosts: joins },
    { what: "to adopt", hosts: adopts },
  ].filter(({ hosts }) => hosts.length > 0);
}

function summarizeChanges(run: RunSummary): string {
  if (run.begin?.only === "backup") return "to back up";
  if (run.begin?.only === "recover") return "to recover etcd";
  const changes = changesOfRun(run).map(({ what, hosts }) => `${what}: ${shortHostList(hosts)}`);
  return changes.length === 0 ? "to adopt the cluster, back it up or repair it" : changes.join("; ");
}

/** Each run has three lines, because one would need twice the width of a terminal. */
export const formatRunList = (runs: readonly RunSummary[], isAlive: (run: RunSummary) => boolean): string[] =>
  runs.flatMap((run) =>
    [
      `${run.run}  ${formatTime(run.begin?.at ?? run.lastLineAt)} UTC  ${describeRunEnd(run, isAlive(run))}`,
      `    ${summarizeChanges(run)} (steps: ${run.stepCount}, commands: ${run.commandCount})`,
      `    by ${describeRunUser(run)}, program ${shortenCommit(run.begin?.program ?? "unknown")}`,
    ].map(sanitize),
  );

/** Formats the details of one run: a header, then each step with its commands and, optionally, their scripts. */
export function* formatRunDetails(run: RecordedRun, isAlive: boolean, showsScripts: boolean): Iterable<string> {
  const { begin, end } = run;
  yield* alignColumns([
    ["run", sanitize(run.run)],
    ["started", sanitize(`${formatTime(begin?.at ?? run.lastLineAt)} UTC`)],
    ["user", sanitize(`${describeRunUser(run)}, process ${begin?.pid ?? "unknown"}`)],
    ["program", sanitize(begin?.program ?? "unknown")],
    ...(begin?.stack === undefined ? [] : [["stack", sanitize(`${begin.project ?? ""}/${begin.stack}`)]]),
    ...(begin?.plan === undefined
      ? []
      : [
          begin.confirmed
            ? ["plan", `${sanitize(begin.plan)}, confirmed at the prompt`]
            : ["approved plan", sanitize(begin.plan)],
        ]),
    ...changesOfRun(run).map(({ what, hosts }) => [what, sanitize(shortHostList(hosts))]),
    ...(begin?.nodes === undefined ? [] : [["nodes to retire", sanitize(truncatedList(begin.nodes, 10))]]),
    ["remaining masters", sanitize(shortHostList(begin?.stays))],
    [
      "result",
      sanitize(
        `${describeRunEnd(run, isAlive)}, ${formatTime(end?.at ?? run.lastLineAt)} UTC${end === undefined ? " (time of the last recorded line)" : `, ${formatElapsed(end.seconds)}`}`,
      ),
    ],
  ]);
  yield "";
  for (const [number, step] of run.steps) {
    const { resource, number: n, of, host, title, at } = step.begin;
    const status = labelOfStatus(step.end?.result ?? (isAlive ? "running" : "unfinished"));
    yield sanitize(
      `${at.slice(11, 19)}  ${status}  ${formatElapsed(step.end?.seconds)}  ${resource} ${n}/${of}  ${host}: ${title}`,
    );
    if (step.end?.reason !== undefined) yield sanitize(`            ${step.end.reason}`);
    for (const command of run.commands.values())
      if (command.begin.step === number) yield* formatCommand(command, showsScripts);
  }
  for (const { state, resource, host, reason } of run.hosts)
    yield sanitize(`${labelOfStatus(state)}  ${resource}  ${host}: ${reason}`);
  for (const { resource, result, reason } of run.resources)
    if (result === "failed") yield sanitize(`failed  ${resource}: ${reason ?? ""}`);
}

function* formatCommand(
  { begin, end }: { begin: CommandBeginEntry; end?: CommandEndEntry },
  showsScripts: boolean,
): Iterable<string> {
  const exit = end?.exit === undefined ? "" : ` (exit ${end.exit})`;
  yield sanitize(
    `            ${labelOfStatus(end?.outcome ?? "unfinished")}${exit}  ${formatElapsed(end?.seconds)}  ${begin.host}: ${begin.what}`,
  );
  if (!showsScripts) return;
  for (const line of begin.command.split("\n")) yield sanitize(`              $ ${line}`);
}
