/** `record [<run>]`: lists the runs that changed something, or the steps and commands of one of them. */
import { statSync } from "node:fs";
import { hostname } from "node:os";
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { expandHome } from "../providers/remote/machine/home.ts";
import { type RecordedRun, readRecord } from "../providers/remote/record/read.ts";
import { runStory, runTable } from "../providers/remote/record/show.ts";
import { transcriptIn } from "../providers/remote/record/transcript.ts";
import type { Settings } from "../providers/settings.ts";
import { ownCommand } from "../providers/text/own-command.ts";
import { Refusal } from "../providers/text/refusal.ts";
import { flagOption, printOrWrite, stackOptions, textOption, withUsage } from "./command-line.ts";
import { recordHtml } from "./documents/record-html.ts";
import { type RecordSources, evidenceOf } from "./evidence.ts";
import { projectFolder } from "./project.ts";
import {
  linesOfRuns,
  mostRead,
  proveRecord,
  readJournals,
  runsOnlyInJournals,
  transcriptLines,
} from "./recorded-lines.ts";
import { type StackChoice, passphraseVariable, settingsOfStack } from "./stack-settings.ts";

/** Runs that are listed, and lines that are printed of one, without --all. */
const mostRuns = 50;
const mostLines = 2000;

interface RecordOptions extends StackChoice {
  readonly run: string | undefined;
  readonly commands: boolean;
  readonly all: boolean;
  /** One run as a page for an auditor; without a name the newest that did more than a backup. */
  readonly html: boolean;
  readonly output: string | undefined;
  /** The hosts' journals are asked too. */
  readonly journals: boolean;
  readonly archive: string | undefined;
}

export const recordOptions = (words: readonly string[]): RecordOptions =>
  withUsage("record", () => {
    const switches = { commands: flagOption, all: flagOption, html: flagOption, journals: flagOption };
    const options = { ...switches, archive: textOption, output: textOption, ...stackOptions };
    const { values, positionals } = parseArgs({ args: [...words], options, allowPositionals: true });
    if (positionals.length > 1) throw new Error("one run at a time");
    if (values.output !== undefined && !values.html) throw new Error("--output goes with --html");
    const { "config-file": configFile, archive, stack, output, ...flags } = values;
    return { run: positionals[0], ...flags, output, archive, stack, configFile };
  });

/** Where the transcript is; and the stack's settings, where they are needed. */
async function archiveAndSettings(
  options: RecordOptions,
): Promise<{ archive: string; settings: Settings | undefined }> {
  if (options.archive !== undefined && !options.journals)
    return { archive: resolve(options.archive), settings: undefined };
  // the passphrase is for logging in
  const environment = options.journals ? process.env : { [passphraseVariable]: "none" };
  const settings = await settingsOfStack(options, environment);
  const configured = resolve(projectFolder(), expandHome(settings.backup.archive));
  return { archive: options.archive === undefined ? configured : resolve(options.archive), settings };
}

/** The run's process exists, and is not a later one with the same pid. */
function isRunAlive({ begin }: RecordedRun): boolean {
  if (begin?.machine !== hostname()) return false;
  const since = statSync(`/proc/${begin.pid}`, { throwIfNoEntry: false })?.ctimeMs;
  return since !== undefined && since <= Date.parse(begin.at);
}

export async function showRecordCommand(words: readonly string[]): Promise<number> {
  const options = recordOptions(words);
  const { archive, settings } = await archiveAndSettings(options);
  const path = transcriptIn(archive);
  const { lines, cut } = transcriptLines(path);
  const { runs, unread } = readRecord(lines);
  const journals = settings && options.journals ? await readJournals(settings, options.run ?? "") : undefined;
  const others = journals && runsOnlyInJournals(runs, journals);
  const all = [...(others?.runs ?? []), ...runs];
  if (all.length === 0 && journals === undefined && unread === 0) {
    console.log(`there is no record yet: no run has changed anything (${path})`);
    return 0;
  }
  const chosen = options.run === undefined ? undefined : findRun(all, options.run);
  if (options.html) {
    const sources = { lines: [...(others?.lines ?? []), ...lines], runs: all, archive, journals };
    const newest = runs.findLast(({ begin }) => begin?.only === undefined) ?? all.at(-1);
    return writeRunPage(sources, chosen ?? newest, options.output);
  }
  for (const line of chosen === undefined ? newestRuns(all, options) : linesOfRun(chosen, options)) console.log(line);
  if (unread > 0) console.log(`${unread} lines are cut short, or not ours`);
  if (cut) console.log(`only the last ${mostRead / 2 ** 20} MiB of ${path} were read`);
  const proof = proveRecord(chosen === undefined ? lines : linesOfRuns(lines, [chosen]), journals);
  for (const line of proof.lines) console.log(line);
  return proof.good ? 0 : 1;
}

/** A run as a page for an auditor. */
function writeRunPage(sources: RecordSources, run: RecordedRun | undefined, output: string | undefined): number {
  if (run === undefined) throw new Refusal("usage", "there is no run in the record");
  const evidence = evidenceOf(sources, run, isRunAlive);
  printOrWrite(recordHtml(evidence), output);
  return evidence.proof.good ? 0 : 1;
}

function newestRuns(runs: readonly RecordedRun[], { all }: RecordOptions): string[] {
  const newest = all ? runs : runs.slice(-mostRuns);
  const more = runs.length - newest.length;
  return [...(more === 0 ? [] : [`${more} earlier runs (--all shows them)`]), ...runTable(newest, isRunAlive)];
}

/** The newest run whose id is, or begins with, what was named. @throws Refusal when there is none */
function findRun(runs: readonly RecordedRun[], name: string): RecordedRun {
  const run = runs.findLast((candidate) => candidate.run.startsWith(name));
  if (run !== undefined) return run;
  throw new Refusal("usage", `there is no run ${name} in the record; \`${ownCommand("record")}\` lists them`);
}

function* linesOfRun(run: RecordedRun, { all, commands }: RecordOptions): Iterable<string> {
  let lines = 0;
  for (const line of runStory(run, isRunAlive(run), commands)) {
    if ((lines += 1) > mostLines && !all) {
      yield `… (--all shows the rest)`;
      return;
    }
    yield line;
  }
}
