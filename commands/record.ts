/** The `record` command lists the runs that changed something, or the steps and commands of one run. */
import { statSync } from "node:fs";
import { hostname } from "node:os";
import { resolve } from "node:path";
import { foldLine, pluralize } from "../providers/engine/pages/layout.ts";
import { filterKeys } from "../providers/formats/collections.ts";
import type { Settings } from "../providers/formats/settings.ts";
import { cliCommand } from "../providers/formats/text/own-command.ts";
import { escapeControls } from "../providers/formats/text/quote.ts";
import { Refusal } from "../providers/formats/text/refusal.ts";
import { expandHome } from "../providers/remote/machine/home.ts";
import { terminalColumns } from "../providers/remote/machine/terminal.ts";
import { operationsOfRun } from "../providers/remote/record/operations.ts";
import { type RecordedRun, type RunSummary, describeRunEnd, summarizeRecord } from "../providers/remote/record/read.ts";
import { formatRunDetails, formatRunList } from "../providers/remote/record/show.ts";
import { transcriptPathIn } from "../providers/remote/record/transcript.ts";
import { jsonText, printOrWrite, requireWritable } from "./command-line.ts";
import { recordHtml } from "./documents/record-html.ts";
import { type RecordSources, evidenceOf } from "./evidence.ts";
import { optionParser } from "./options.ts";
import {
  describeUnreadLines,
  linesOfRuns,
  readJournals,
  runsOnlyInJournals,
  verifyRecord,
  withDetails,
} from "./recorded-lines.ts";
import { requireRealHosts } from "./project.ts";
import { openStack, passphraseVariable } from "./stack-settings.ts";
import { transcriptLines } from "./transcript-file.ts";

/** The limits on listed runs, and on the lines printed for one run. `--all` lifts both. */
const maxRuns = 50;
const maxLines = 2000;

type RecordOptions = ReturnType<typeof recordOptions>;

export const recordOptions = optionParser("record", (options) => {
  if (options.output !== undefined && options.form === "text")
    throw new Error("The option --output requires --html or --json.");
  return { ...options, run: options.operands[0] };
});

/** Returns the folder that contains the transcript, and the stack's settings if they are needed. */
async function archiveAndSettings(
  options: RecordOptions,
): Promise<{ archive: string; settings: Settings | undefined }> {
  if (options.archive !== undefined && !options.journals) return { archive: options.archive, settings: undefined };
  if (options.journals) requireRealHosts("record --journals");
  // The passphrase is only needed to log in to the hosts.
  const environment = options.journals ? process.env : { [passphraseVariable]: "none" };
  const settings = await openStack(options, environment);
  return { archive: options.archive ?? resolve(expandHome(settings.backup.archive)), settings };
}

/** Checks that the run's process still exists, and is not a later process that reuses its pid. */
export function isRunAlive({ begin }: RunSummary): boolean {
  if (begin?.machine !== hostname()) return false;
  const since = statSync(`/proc/${begin.pid}`, { throwIfNoEntry: false })?.ctimeMs;
  return since !== undefined && since <= Date.parse(begin.at);
}

export async function showRecordCommand(args: readonly string[]): Promise<number> {
  const options = recordOptions(args);
  requireWritable(options.output);
  const { archive, settings } = await archiveAndSettings(options);
  const path = transcriptPathIn(archive);
  const transcript = transcriptLines(path);
  if (transcript === undefined && options.archive !== undefined && !options.journals)
    throw new Refusal("usage", {
      summary: `The audit record ${path} does not exist.`,
      fix: "Check the folder that you passed to --archive.",
    });
  const lines = transcript ?? [];
  const { runs, invalidLineCount } = summarizeRecord(lines);
  const wanted = options.run === undefined ? "" : (findRun(runs, options.run)?.run ?? options.run);
  const journals = settings && options.journals ? await readJournals(settings, wanted) : undefined;
  const others = journals === undefined ? { runs: [], lines: [] } : runsOnlyInJournals(runs, journals);
  const all = [...others.runs, ...runs];
  if (all.length === 0 && invalidLineCount > 0)
    throw new Refusal("usage", {
      summary: "The audit record was ALTERED or damaged: it has no valid line.",
      details: `${path} has ${pluralize(invalidLineCount, "line")} that cannot be parsed.`,
      fix: options.journals
        ? "No run was found in the hosts' journals either. If you have a copy of the audit record, pass its folder with --archive."
        : "Add --journals to read the copies of the audit record in the hosts' journals.",
    });
  const allLines = {
    *[Symbol.iterator]() {
      for (const part of [others.lines, lines]) yield* part;
    },
  };
  const sources = { lines: allLines, runs: all, unread: invalidLineCount, archive, journals };
  const chosen = options.run === undefined ? undefined : findRun(all, options.run);
  if (options.run !== undefined && chosen === undefined)
    throw new Refusal("usage", {
      summary: `The audit record has no run ${escapeControls(options.run)}.`,
      fix: `Run \`${cliCommand("record")}\` to list the recorded runs.`,
    });
  if (options.html) {
    const newest = runs.findLast(({ begin }) => begin?.only !== "backup") ?? all.at(-1);
    return writeRunPage(sources, chosen ?? newest, options.output);
  }
  if (all.length === 0 && journals === undefined && !options.json) {
    printFolded([`The audit record (${path}) is empty: no run has changed anything yet.`]);
    return 0;
  }
  const runLines = chosen === undefined ? [] : linesOfRuns(sources.lines, [chosen]);
  const details = chosen && withDetails(chosen, runLines);
  const verification = verifyRecord(chosen === undefined ? lines : chosen.fromJournals ? [] : runLines, journals);
  const notes = [...describeUnreadLines(invalidLineCount), ...verification.lines];
  if (options.json) {
    const listed = (details ? [details] : all).map(runAsJson);
    printOrWrite(jsonText({ format: 1, ok: verification.good, notes, runs: listed }), options.output);
  } else printFolded([...(details ? linesOfRun(details, options) : newestRuns(all, options)), ...notes]);
  return verification.good ? 0 : 1;
}

const jsonFields = `project stack plan confirmed savedPlan accepted commit author stackFile job ciUser
  user sudo from machine program version`.split(/\s+/);

function runAsJson(run: RunSummary | RecordedRun): object {
  const merged = ({ begin, end }: { begin: object; end?: object }): object =>
    filterKeys({ ...end, ...begin }, (key) => !["run", "kind", "state", "after"].includes(key));
  return {
    run: run.run,
    started: run.begin?.at,
    ended: run.end?.at,
    result: describeRunEnd(run, isRunAlive(run)),
    operations: operationsOfRun(run),
    privateKeysSentTo: [...run.newMachines],
    ...filterKeys({ ...run.begin }, (key) => jsonFields.includes(key)),
    ...("steps" in run && {
      steps: [...run.steps.values()].map(merged),
      commands: [...run.commands.values()].map(merged),
      events: [...run.hosts, ...run.resources],
    }),
  };
}

/** A line of a script stays whole. */
function printFolded(lines: Iterable<string>): void {
  const columns = terminalColumns();
  for (const line of lines) console.log(/^ +\$ /.test(line) ? line : foldLine(line, columns));
}

function writeRunPage(sources: RecordSources, run: RunSummary | undefined, output: string | undefined): number {
  if (run === undefined)
    throw new Refusal("usage", {
      summary: "The audit record has no runs, so no HTML page was written.",
      fix: "If you expected a run, check that you selected the right stack, or add --journals to search the hosts' journals.",
    });
  const evidence = evidenceOf(sources, run, isRunAlive);
  printOrWrite(recordHtml(evidence), output);
  if (evidence.proof.good) return 0;
  for (const line of evidence.proof.lines) console.error(line);
  return 1;
}

function newestRuns(runs: readonly RunSummary[], { all }: RecordOptions): string[] {
  const more = all ? 0 : Math.max(0, runs.length - maxRuns);
  const hidden = more === 0 ? [] : [`Not shown: ${pluralize(more, "earlier run")}. Add --all to list every run.`];
  return [...hidden, ...formatRunList(runs.slice(more), isRunAlive)];
}

/** Finds the newest run by a prefix of its id, or else of `<date>-<id>` as used in the names of backups. */
const findRun = (runs: readonly RunSummary[], name: string): RunSummary | undefined =>
  runs.findLast(({ run }) => run.startsWith(name)) ?? runs.findLast(({ dated }) => dated.startsWith(name));

function linesOfRun(run: RecordedRun, { all, commands }: RecordOptions): string[] {
  const lines = [...formatRunDetails(run, isRunAlive(run), commands)];
  if (all || lines.length <= maxLines) return lines;
  return [...lines.slice(0, maxLines), "… (output truncated; add --all to show the rest)"];
}
