/** The `record` command lists the runs that changed something, or the steps and commands of one run. */
import { statSync } from "node:fs";
import { hostname } from "node:os";
import { resolve } from "node:path";
import { foldLine, pluralize } from "../providers/engine/pages/layout.ts";
import type { Settings } from "../providers/formats/settings.ts";
import { cliCommand } from "../providers/formats/text/own-command.ts";
import { escapeControls } from "../providers/formats/text/quote.ts";
import { Refusal } from "../providers/formats/text/refusal.ts";
import { expandHome } from "../providers/remote/machine/home.ts";
import { terminalColumns } from "../providers/remote/machine/terminal.ts";
import { type RecordedRun, type RunSummary, summarizeRecord } from "../providers/remote/record/read.ts";
import { formatRunDetails, formatRunList } from "../providers/remote/record/show.ts";
import { transcriptPathIn } from "../providers/remote/record/transcript.ts";
import { printOrWrite, requireWritable } from "./command-line.ts";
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
  if (options.output !== undefined && !options.html) throw new Error("The option --output requires --html.");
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
  const sources = { lines: concatLines(others.lines, lines), runs: all, unread: invalidLineCount, archive, journals };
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
  if (all.length === 0 && journals === undefined) {
    printFolded([`The audit record (${path}) is empty: no run has changed anything yet.`]);
    return 0;
  }
  const runLines = chosen === undefined ? [] : linesOfRuns(sources.lines, [chosen]);
  const shown = chosen === undefined ? newestRuns(all, options) : linesOfRun(withDetails(chosen, runLines), options);
  printFolded(shown);
  const verification = verifyRecord(chosen === undefined ? lines : chosen.fromJournals ? [] : runLines, journals);
  printFolded([...describeUnreadLines(invalidLineCount), ...verification.lines]);
  return verification.good ? 0 : 1;
}

/** A line of a script stays whole. */
function printFolded(lines: Iterable<string>): void {
  const columns = terminalColumns();
  for (const line of lines) console.log(/^ +\$ /.test(line) ? line : foldLine(line, columns));
}

const concatLines = (first: Iterable<string>, second: Iterable<string>): Iterable<string> => ({
  *[Symbol.iterator]() {
    yield* first;
    yield* second;
  },
});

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
  const newest = all ? runs : runs.slice(-maxRuns);
  const more = runs.length - newest.length;
  const hidden = more === 0 ? [] : [`Not shown: ${pluralize(more, "earlier run")}. Add --all to list every run.`];
  return [...hidden, ...formatRunList(newest, isRunAlive)];
}

/** Finds the newest run by a prefix of its id, or else of `<date>-<id>` as used in the names of backups. */
const findRun = (runs: readonly RunSummary[], name: string): RunSummary | undefined =>
  runs.findLast(({ run }) => run.startsWith(name)) ?? runs.findLast(({ dated }) => dated.startsWith(name));

function* linesOfRun(run: RecordedRun, { all, commands }: RecordOptions): Iterable<string> {
  let lines = 0;
  for (const line of formatRunDetails(run, isRunAlive(run), commands)) {
    if ((lines += 1) > maxLines && !all) {
      yield "… (output truncated; add --all to show the rest)";
      return;
    }
    yield line;
  }
}
