/** Formats the audit record for a terminal, truncated and escaped: a list of runs, or the details of one run. */
import { escapeControls } from "../../formats/text/quote.ts";
import { type CommandBeginEntry, type CommandEndEntry, labelOfStatus } from "./entries.ts";
import { type NamedOperation, operationsText, operationsOfRun, nameOperations } from "./operations.ts";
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

const formatTime = (at: string): string => `${at.slice(0, 19).replace("T", " ")} UTC`;
export const formatElapsed = (seconds: number | undefined): string =>
  seconds === undefined ? "" : `${seconds.toFixed(1)} s`;

export function describeRunUser({ begin }: RunSummary): string {
  if (begin === undefined) return "unknown";
  const from = begin.from === undefined ? "" : ` from ${begin.from}`;
  return `${begin.sudo === undefined ? "" : `${begin.sudo} as `}${begin.user}@${begin.machine}${from}`;
}

/** Lists the hosts that a run was meant to change. */
export const changesOfRun = ({ begin }: Pick<RunSummary, "begin">): NamedOperation[] => nameOperations(begin ?? {}, 0);

/** Lists who started a run, from what, and with which approval. A fact that does not apply is left out. */
export function factsOfRun(run: RecordedRun, isAlive: boolean): [label: string, text: string][] {
  const { begin, end } = run;
  const { stack, project, commit, author, stackFile, accepted, plan, confirmed, savedPlan } = begin ?? {};
  // Up to 0.16.0, the absence of these facts means nothing.
  const absent = (text: string): string => (accepted === undefined ? "not recorded" : text);
  const gitFailure = "unknown: git could not read a commit from the project's checkout";
  const approvals = [
    plan && `${plan}${confirmed ? ", confirmed at the prompt" : ""}`,
    savedPlan && `Pulumi's saved plan with the SHA-256 ${savedPlan}`,
  ];
  const facts = {
    stack: stack === undefined ? "not recorded" : `${project === undefined ? "" : `${project}/`}${stack}`,
    operation: operationsText(operationsOfRun(run)),
    "private keys": run.newMachines.size > 0 && `sent to a new machine: ${[...run.newMachines].join(", ")}`,
    "remaining masters": (begin?.stays ?? []).join(", "),
    "approved plan": approvals.filter(Boolean).join("; ") || absent("none: no plan was approved for this run"),
    "accepted risks": accepted?.join(", ") || absent("none"),
    commit: commit ?? (stackFile ? gitFailure : absent("none: the project is not in a git checkout")),
    author,
    "stack file": stackFile,
    "CI job": begin?.job ?? absent("none"),
    "CI user": begin?.ciUser,
    user: `${describeRunUser(run)}, process ${begin?.pid ?? "unknown"}`,
    program: begin?.program ?? "unknown",
    started: formatTime(begin?.at ?? run.lastLineAt),
    result: `${describeRunEnd(run, isAlive)}, ${formatTime(end?.at ?? run.lastLineAt)}${end === undefined ? " (time of the last recorded line)" : `, ${formatElapsed(end.seconds)}`}`,
  };
  return Object.entries(facts).flatMap(([label, text]) => (text ? [[label, text]] : []));
}

/** Each run has three lines, because one would need twice the width of a terminal. */
export const formatRunList = (runs: readonly RunSummary[], isAlive: (run: RunSummary) => boolean): string[] =>
  runs.flatMap((run) => {
    const { at = run.lastLineAt, stack = "not recorded", ciUser, commit, stackFile } = run.begin ?? {};
    const fileNote = stackFile === "unchanged" ? "" : ` (stack file: ${stackFile ?? "unknown"})`;
    return [
      `${run.run}  ${formatTime(at)}  ${describeRunEnd(run, isAlive(run))}`,
      `    ${operationsText(operationsOfRun(run, 3))} (steps: ${run.stepCount}, commands: ${run.commandCount})`,
      `    stack ${stack}, by ${describeRunUser(run)}${ciUser ? ` for ${ciUser}` : ""}${commit ? `, commit ${commit.slice(0, 12)}${fileNote}` : ""}`,
    ].map(sanitize);
  });

/** Formats the details of one run: a header, then each step with its commands and, optionally, their scripts. */
export function* formatRunDetails(run: RecordedRun, isAlive: boolean, showsScripts: boolean): Iterable<string> {
  // The facts are not truncated, because that could hide a risk or a host.
  const facts = factsOfRun(run, isAlive).map(([label, text]) => [label, escapeControls(text)]);
  yield* alignColumns([["run", sanitize(run.run)], ...facts]);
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
