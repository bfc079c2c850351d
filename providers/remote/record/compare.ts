/** Detects an altered record: each line seals the one before it, and the hosts' journals hold copies. */
import { escapeControls } from "../../text/quote.ts";
import { type RecordEntry, beginningAndEnd, journalLineOf, sealOf } from "./entries.ts";
import { readEntry } from "./read.ts";

/** A whole line of ours, with its entry. */
interface EntryLine {
  readonly text: string;
  readonly entry: RecordEntry;
}

function* entriesIn(lines: readonly string[]): Iterable<EntryLine> {
  for (const text of lines) {
    const entry = readEntry(text);
    if (entry !== undefined) yield { text, entry };
  }
}

/** One sentence for each line that does not follow the one before it. Lines missing at the start go unnoticed. */
export function brokenSeals(lines: readonly string[]): string[] {
  const last = new Map<string, EntryLine>();
  const broken: string[] = [];
  for (const line of entriesIn(lines)) {
    const { run, after } = line.entry;
    const before = last.get(run);
    last.set(run, line);
    // earlier versions wrote no seals, in any line of a run
    const isSealed = after !== undefined || before?.entry.after !== undefined;
    if (before === undefined || !isSealed || after === sealOf(before.text)) continue;
    broken.push(
      `${run}, between ${time(before.entry)} (${entryInWords(before.entry)}) and ${time(line.entry)} (${entryInWords(line.entry)})`,
    );
  }
  return broken;
}

/** What the journals have, beside the record. */
export interface RecordComparison {
  /** Lines that are the same in both. */
  readonly same: number;
  /** Journal lines that the record lacks or has differently; only for runs that it has from the start, without gaps. */
  readonly others: readonly string[];
}

/** @param journals host → its lines */
export function compareWithJournals(
  lines: readonly string[],
  journals: Readonly<Record<string, readonly string[]>>,
): RecordComparison {
  const expected = new Set<string>();
  const commands = new Map<string, string>();
  const whole = new Set<string>();
  for (const { entry } of entriesIn(lines)) {
    if (entry.kind === "run" && entry.state === "begin") whole.add(entry.run);
    if (entry.kind === "gap") whole.delete(entry.run);
    // journals have no line of a command's beginning: its end has the command there
    const isEnd = entry.kind === "command" && entry.state === "end";
    if (entry.kind === "command" && entry.state === "begin") commands.set(`${entry.run} ${entry.id}`, entry.command);
    const command = isEnd ? { command: commands.get(`${entry.run} ${entry.id}`) ?? "" } : {};
    expected.add(journalLineOf({ ...entry, ...command }));
  }
  let same = 0;
  const others: string[] = [];
  for (const [host, journal] of Object.entries(journals))
    for (const { text, entry } of entriesIn(journal))
      if (expected.has(text)) same += 1;
      else if (whole.has(entry.run)) others.push(`${host}, ${entry.run}, ${time(entry)}: ${entryInWords(entry)}`);
  return { same, others };
}

const time = ({ at }: RecordEntry): string => escapeControls(at.slice(11, 19));

function entryInWords(entry: RecordEntry): string {
  const about = "title" in entry ? entry.title : "what" in entry ? entry.what : entry.kind;
  const end = "result" in entry ? entry.result : "outcome" in entry ? entry.outcome : "begun";
  return escapeControls(`${beginningAndEnd(about, 80, " … ")}: ${end}`);
}
