import { tryOrUndefined } from "../../formats/text/explained-error.ts";
import {
  type CommandBeginEntry,
  type CommandEndEntry,
  type HostEventEntry,
  type RecordEntry,
  type ResourceEndEntry,
  type RunBeginEntry,
  type RunEndEntry,
  type StepBeginEntry,
  type StepEndEntry,
  labelOfStatus,
} from "./entries.ts";

type WithTimeAndRun<S> = S & Pick<RecordEntry, "at" | "run">;

/** The audit entries for the start and end of a step or command. `end` is missing if it did not finish. */
interface BeginAndEnd<B, E> {
  readonly begin: WithTimeAndRun<B>;
  end?: WithTimeAndRun<E>;
}

/** A summary of one run in the audit record. Its size does not grow with the number of lines. */
export interface RunSummary {
  readonly run: string;
  /** The run's id prefixed with its date, because the id alone could repeat over years of nightly backups. */
  readonly dated: string;
  /** The run's first audit entry. Undefined if that line is missing. */
  begin?: WithTimeAndRun<RunBeginEntry>;
  end?: WithTimeAndRun<RunEndEntry>;
  stepCount: number;
  commandCount: number;
  /** The steps that have no `end` entry, by step number. */
  readonly openSteps: Map<number, StepBeginEntry>;
  /** The resource types that had steps. */
  readonly stepResources: Set<string>;
  /** The empty machines to which a step sent a master's files, including its private keys. */
  readonly newMachines: Set<string>;
  /** The number of lines that the run failed to write. */
  lostLineCount: number;
  lastLineAt: string;
  /** Set if the run was found only in the hosts' journals, which do not record how it finished. */
  fromJournals?: true;
}

export interface RecordedRun extends RunSummary {
  /** The steps by number, in the order in which they started. */
  readonly steps: Map<number, BeginAndEnd<StepBeginEntry, StepEndEntry>>;
  readonly commands: Map<number, BeginAndEnd<CommandBeginEntry, CommandEndEntry>>;
  readonly resources: WithTimeAndRun<ResourceEndEntry>[];
  readonly hosts: WithTimeAndRun<HostEventEntry>[];
}

export interface RecordedRuns<Run = RecordedRun> {
  readonly runs: Run[];
  /** The number of lines that are incomplete or were not written by this program. */
  readonly invalidLineCount: number;
}

export interface ParsedRecordLine {
  readonly text: string;
  readonly entry: RecordEntry;
  /** The id of the line's run, prefixed with the run's date to make it unique. */
  readonly dated: string;
}

/** Parses all non-empty lines. For a line that is not a valid entry, only its text is returned. */
export function* parseRecordLines(
  lines: Iterable<string>,
): Iterable<ParsedRecordLine | Pick<ParsedRecordLine, "text">> {
  const datedIds = new Map<string, string>();
  for (const text of lines) {
    const entry = parseRecordEntry(text);
    if (entry !== undefined) {
      const knownId = entry.kind === "run" && entry.state === "begin" ? undefined : datedIds.get(entry.run);
      const dated = knownId ?? `${entry.at.slice(0, 10).replaceAll("-", "")}-${entry.run}`;
      datedIds.set(entry.run, dated);
      yield { text, entry, dated };
    } else if (text !== "") yield { text };
  }
}

/** Parses the audit record into one summary per run, so that a record of any length fits in memory. */
export const summarizeRecord = (lines: Iterable<string>): RecordedRuns<RunSummary> => parseRecord(lines, addToSummary);

/** Parses the audit record with every step and command. Entry types that only later versions know are skipped. */
export function parseRecord(lines: Iterable<string>, add = addToRun): RecordedRuns {
  const runs = new Map<string, RecordedRun>();
  let invalidLineCount = 0;
  for (const line of parseRecordLines(lines))
    if ("entry" in line) {
      const run = runs.get(line.dated) ?? emptyRun(line);
      runs.set(line.dated, run);
      add(run, line.entry);
    } else invalidLineCount += 1;
  return { runs: [...runs.values()], invalidLineCount };
}

/** Parses one line of the audit record. Returns undefined if it is incomplete or was not written by this program. */
export function parseRecordEntry(line: string): RecordEntry | undefined {
  const value = tryOrUndefined((): unknown => JSON.parse(line));
  if (typeof value !== "object" || value === null) return undefined;
  const fields = value as Record<string, unknown>;
  // A list may have been shortened to one string to fit in a journal line. Convert such a string back to a list.
  for (const key of listFields) if (isText(fields[key])) fields[key] = fields[key] === "" ? [] : [fields[key]];
  const isValidEntry =
    ["at", "run", "kind"].every((key) => isText(fields[key])) && Object.entries(fields).every(hasExpectedType);
  return isValidEntry && hasRequiredFields(fields) ? (value as RecordEntry) : undefined;
}

/** The fields that an audit entry needs in order to be displayed, keyed by its `kind`, or by `kind` and `state`. */
const requiredFields = new Map([
  ["step", ["host", "title"]],
  ["command begin", ["command"]],
  ["host", ["reason"]],
]);

const hasRequiredFields = (fields: Readonly<Record<string, unknown>>): boolean =>
  [fields["kind"] as string, [fields["kind"], fields["state"]].join(" ")].every((entryType) =>
    (requiredFields.get(entryType) ?? []).every((key) => key in fields),
  );

const numberFields = new Set(["step", "number", "of", "id", "pid", "exit", "seconds", "missed"]);
const listFields = new Set("leaves stays members nodes returns replaces joins adopts adds accepted".split(" "));
const textFields = new Set(
  `state resource does host title what command result outcome reason user sudo from machine program version
  project stack plan savedPlan commit author stackFile job ciUser adoption preliminary after`.split(/\s+/),
);
const isText = (value: unknown): boolean => typeof value === "string";

/** Checks that a known field has its expected type. Unknown fields from later versions may be strings or objects. */
function hasExpectedType([key, value]: [string, unknown]): boolean {
  if (numberFields.has(key)) return typeof value === "number";
  if (listFields.has(key)) return Array.isArray(value) && value.every(isText);
  return isText(value) || (typeof value === "object" && !textFields.has(key));
}

const emptyRun = ({ entry, dated }: ParsedRecordLine): RecordedRun => ({
  run: entry.run,
  dated,
  stepCount: 0,
  commandCount: 0,
  openSteps: new Map(),
  stepResources: new Set(),
  newMachines: new Set(),
  lostLineCount: 0,
  lastLineAt: "",
  steps: new Map(),
  commands: new Map(),
  resources: [],
  hosts: [],
});

function addToSummary(run: RunSummary, entry: RecordEntry): void {
  run.lastLineAt = entry.at;
  if (entry.kind === "run") {
    if (entry.state === "begin") run.begin = entry;
    else run.end = entry;
  } else if (entry.kind === "step") {
    if (!run.openSteps.delete(entry.step)) run.stepCount += 1;
    if (entry.state === "begin") run.openSteps.set(entry.step, entry);
    run.stepResources.add(entry.resource);
    if (/(?:restore|copy)-master$/.test(entry.does)) run.newMachines.add(entry.host);
  } else if (entry.kind === "command") {
    // A command has two lines, but only one has its text: `begin` in the local file, `end` in a journal.
    if (entry.command !== undefined) run.commandCount += 1;
  } else if (entry.kind === "gap") run.lostLineCount += entry.missed;
}

function addToRun(run: RecordedRun, entry: RecordEntry): void {
  addToSummary(run, entry);
  if (entry.kind === "step") addBeginOrEnd(run.steps, entry.step, entry);
  else if (entry.kind === "command") addBeginOrEnd(run.commands, entry.id, entry);
  else if (entry.kind === "resource") run.resources.push(entry);
  else if (entry.kind === "host") run.hosts.push(entry);
}

/** Stores a `begin` or `end` entry. If the `begin` line was lost, it is reconstructed from the `end` entry. */
function addBeginOrEnd<B extends { state: "begin" }, E extends { state: "end" }>(
  pairs: Map<number, BeginAndEnd<B, E>>,
  number: number,
  entry: WithTimeAndRun<B> | WithTimeAndRun<E>,
): void {
  if (entry.state === "begin") pairs.set(number, { begin: entry });
  else {
    const pair = pairs.get(number) ?? {
      begin: { command: "", ...entry, state: "begin" } as unknown as WithTimeAndRun<B>,
    };
    pair.end = entry;
    pairs.set(number, pair);
  }
}

/** Describes how a run finished, or which step it reached. `isAlive` is whether its process is still running. */
export function describeRunEnd(run: RunSummary, isAlive: boolean): string {
  const missingNote = run.lostLineCount > 0 ? `, ${run.lostLineCount} lines missing` : "";
  if (run.end !== undefined) return `${labelOfStatus(run.end.result)}${missingNote}`;
  if (run.fromJournals === true)
    return "unknown (this run is in the hosts' journals, but not in the local audit record)";
  const [firstStep, ...otherSteps] = [...run.openSteps.values()].map(
    (begin) => `step ${begin.number}/${begin.of} of ${begin.resource} on ${begin.host}`,
  );
  const othersNote =
    otherSteps.length === 0 ? "" : ` and in ${otherSteps.length} other ${otherSteps.length === 1 ? "step" : "steps"}`;
  const stepNote = firstStep === undefined ? "" : ` in ${firstStep}${othersNote}`;
  if (isAlive) return `still running${stepNote}${missingNote}`;
  return `${firstStep === undefined ? "killed between two steps" : `killed${stepNote}`}${missingNote}`;
}
