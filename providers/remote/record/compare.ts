/** Detects edits to the audit record. Each line holds the previous line's hash (its seal), and hosts keep copies. */
import { escapeControls } from "../../formats/text/quote.ts";
import {
  type RecordEntry,
  type RunBeginEntry,
  auditLineHash,
  formatJournalLine,
  labelOfStatus,
  truncateMiddle,
} from "./entries.ts";
import { type ParsedRecordLine, parseRecordLines } from "./read.ts";

function* parseValidLines(lines: Iterable<string>): Iterable<ParsedRecordLine> {
  for (const line of parseRecordLines(lines)) if ("entry" in line) yield line;
}

export interface SealCheck {
  /** One message for each place where the audit record's hash chain is broken. */
  readonly problems: readonly string[];
  /** The ids of runs whose lines contain no hashes. An early version of this program may have written them. */
  readonly unsealedRunIds: readonly string[];
  /** The number of runs in which each line contains the previous line's hash. */
  readonly sealedRunCount: number;
}

export function checkSeals(lines: Iterable<string>): SealCheck {
  const runs = new Map<string, { readonly first: RecordEntry; last: ParsedRecordLine; hasSeals: boolean }>();
  const problems: string[] = [];
  for (const line of parseValidLines(lines)) {
    const { entry } = line;
    const run = runs.get(line.dated);
    if (run === undefined) {
      runs.set(line.dated, { first: entry, last: line, hasSeals: entry.after !== undefined });
      if (entry.kind !== "run" || entry.state !== "begin" || entry.after !== undefined)
        problems.push(
          `run ${escapeControls(entry.run)}: the first lines are missing; the earliest remaining line is from ${describePosition(entry)}`,
        );
      continue;
    }
    const hasHash = entry.after !== undefined || run.last.entry.after !== undefined;
    if (hasHash && entry.after !== auditLineHash(run.last.text))
      problems.push(
        `run ${escapeControls(entry.run)}: the hash chain is broken between ${describePosition(run.last.entry)} and ${describePosition(entry)}, so a line there was changed, added or removed`,
      );
    run.hasSeals ||= hasHash;
    run.last = line;
  }
  const allRuns = [...runs.values()];
  // A run with only one line is skipped, because a first line has no previous line whose hash it could hold.
  const unhashedRunStarts = allRuns
    .filter(({ first, last, hasSeals }) => !hasSeals && last.entry !== first)
    .map(({ first }) => first);
  for (const { run } of unhashedRunStarts.filter(writesHashes))
    problems.push(
      `run ${escapeControls(run)}: the lines may have been edited, because their hashes are missing (the version of openshift-masters that wrote these lines always adds hashes)`,
    );
  return {
    problems,
    unsealedRunIds: unhashedRunStarts.filter((first) => !writesHashes(first)).map(({ run }) => escapeControls(run)),
    sealedRunCount: allRuns.filter(({ hasSeals }) => hasSeals).length,
  };
}

/** The git commits of releases 0.2.0 and 0.12.0. They write line hashes, but record only a commit and no version. */
const commitsWithHashing = ["ede7d90", "b761816e"];

/** Checks whether the run's version is known to be 0.2.0 or later. Those versions put a hash in each audit line. */
function writesHashes(first: RecordEntry): boolean {
  const { program = "", version } = first as Partial<RunBeginEntry>;
  const [, major, minor] = /^(?:version )?(\d+)\.(\d+)\./.exec(version ?? program) ?? [];
  return Number(major) > 0 || Number(minor) >= 2 || commitsWithHashing.some((commit) => program.startsWith(commit));
}

export interface RecordComparison {
  /** The number of journal lines that are identical in the local audit record. */
  readonly same: number;
  /** Journal lines that are missing or different in the local audit record. Runs with a known gap are skipped. */
  readonly others: readonly string[];
}

/** Compares the local audit record's `lines` with `journals`, which has each host's journal lines by host name. */
export function compareWithJournals(
  lines: Iterable<string>,
  journals: Readonly<Record<string, readonly string[]>>,
): RecordComparison {
  const expectedLines = new Set<string>();
  const commands = new Map<string, string>();
  const completeRuns = new Set<string>();
  const runsInJournals = new Set([...parseValidLines(Object.values(journals).flat())].map(({ entry }) => entry.run));
  for (const { entry } of parseValidLines(lines)) {
    if (!runsInJournals.has(entry.run)) continue;
    if (entry.kind === "run" && entry.state === "begin") completeRuns.add(entry.run);
    if (entry.kind === "gap") completeRuns.delete(entry.run);
    // Journals have no `begin` line for a command, so the expected `end` line must include the command's text.
    const isCommandEnd = entry.kind === "command" && entry.state === "end";
    if (entry.kind === "command" && entry.state === "begin") commands.set(`${entry.run} ${entry.id}`, entry.command);
    const command = isCommandEnd ? { command: commands.get(`${entry.run} ${entry.id}`) ?? "" } : {};
    expectedLines.add(formatJournalLine({ ...entry, ...command }));
  }
  let same = 0;
  const others: string[] = [];
  for (const [host, journal] of Object.entries(journals))
    for (const { text, entry } of parseValidLines(journal))
      if (expectedLines.has(text)) same += 1;
      else if (completeRuns.has(entry.run))
        others.push(
          `journal of ${host}, run ${escapeControls(entry.run)}, ${timeOfDay(entry)}: ${describeEntry(entry)}`,
        );
  return { same, others };
}

const timeOfDay = ({ at }: RecordEntry): string => escapeControls(at.slice(11, 19));

const describePosition = (entry: RecordEntry): string => `${timeOfDay(entry)} (${describeEntry(entry)})`;

function describeEntry(entry: RecordEntry): string {
  const subject = "title" in entry ? entry.title : "what" in entry ? entry.what : entry.kind;
  const outcome = "result" in entry ? entry.result : "outcome" in entry ? entry.outcome : "started";
  return escapeControls(`${truncateMiddle(subject, 80, " … ")}: ${labelOfStatus(outcome)}`);
}
