/** The record read back: lines → runs, with what became of each. */
import type {
  CommandBegins,
  CommandEnds,
  HostNote,
  RecordEntry,
  ResourceEnds,
  RunBegins,
  RunEnds,
  StepBegins,
  StepEnds,
} from "./entries.ts";

type Stamped<S> = S & Pick<RecordEntry, "at" | "run">;

/** Something that began, and how it ended; without an end it was cut off, or is under way. */
interface BeginAndEnd<B, E> {
  readonly begin: Stamped<B>;
  end?: Stamped<E>;
}

export interface RecordedRun {
  readonly run: string;
  /** Undefined: its first line is missing. */
  begin?: Stamped<RunBegins>;
  end?: Stamped<RunEnds>;
  /** In the order in which they began; by their numbers. */
  readonly steps: Map<number, BeginAndEnd<StepBegins, StepEnds>>;
  readonly commands: Map<number, BeginAndEnd<CommandBegins, CommandEnds>>;
  readonly resources: Stamped<ResourceEnds>[];
  readonly hosts: Stamped<HostNote>[];
  /** Lines that it could not write. */
  missed: number;
  /** When its last line was written. */
  last: string;
  /** Only the hosts' journals have it: they do not tell its end. */
  fromJournals?: true;
}

export interface RecordedRuns {
  /** In the order in which they began. */
  readonly runs: RecordedRun[];
  /** Lines that are not ours, or not whole. */
  readonly unread: number;
}

/** Kinds and states that are not known (a later version's) are passed over. */
export function readRecord(lines: Iterable<string>): RecordedRuns {
  const runs = new Map<string, RecordedRun>();
  let unread = 0;
  for (const line of lines) {
    if (line === "") continue;
    const entry = readEntry(line);
    if (entry === undefined) unread += 1;
    else addEntry(runs, entry);
  }
  return { runs: [...runs.values()], unread };
}

/** Undefined: not ours, or not whole. */
export function readEntry(line: string): RecordEntry | undefined {
  try {
    // in a journal's shortened line each list is one text, an empty list an empty one
    const value: unknown = JSON.parse(line, (key, field: unknown) =>
      lists.has(key) && isText(field) ? [field].filter((text) => text !== "") : field,
    );
    if (typeof value !== "object" || value === null) return undefined;
    const { at, run, kind } = value as Partial<globalThis.Record<string, unknown>>;
    const isOurs = [at, run, kind].every((field) => typeof field === "string") && Object.entries(value).every(fits);
    return isOurs ? (value as RecordEntry) : undefined;
  } catch {
    return undefined;
  }
}

const numbers = new Set(["step", "number", "of", "id", "pid", "exit", "seconds", "missed"]);
const lists = new Set(["leaves", "stays", "members", "nodes", "returns"]);
const texts = new Set(
  "resource does host title what command result outcome reason user sudo from machine program plan after".split(" "),
);
const isText = (value: unknown): boolean => typeof value === "string";

/** Does the field have its known type? Fields of a later version may have any. */
function fits([key, value]: [string, unknown]): boolean {
  if (numbers.has(key)) return typeof value === "number";
  if (lists.has(key)) return Array.isArray(value) && value.every(isText);
  return isText(value) || (typeof value === "object" && !texts.has(key));
}

/** Typed loosely: entries of a later version may have other kinds. */
const isGap = (entry: { readonly kind: string }): boolean => entry.kind === "gap";

const empty = (run: string): RecordedRun => ({
  run,
  steps: new Map(),
  commands: new Map(),
  resources: [],
  hosts: [],
  missed: 0,
  last: "",
});

function addEntry(runs: Map<string, RecordedRun>, entry: RecordEntry): void {
  const run = runs.get(entry.run) ?? empty(entry.run);
  runs.set(entry.run, run);
  run.last = entry.at;
  if (entry.kind === "run") {
    if (entry.state === "begin") run.begin = entry;
    else run.end = entry;
  } else if (entry.kind === "step") addBeginOrEnd(run.steps, entry.step, entry);
  else if (entry.kind === "command") addBeginOrEnd(run.commands, entry.id, entry);
  else if (entry.kind === "resource") run.resources.push(entry);
  else if (entry.kind === "host") run.hosts.push(entry);
  else if (isGap(entry)) run.missed += entry.missed;
}

/** Where the beginning is missing (a gap in the record), it is made up from the end. */
function addBeginOrEnd<B extends { state: "begin" }, E extends { state: "end" }>(
  all: Map<number, BeginAndEnd<B, E>>,
  number: number,
  entry: Stamped<B> | Stamped<E>,
): void {
  if (entry.state === "begin") all.set(number, { begin: entry });
  else {
    const recorded = all.get(number) ?? { begin: { command: "", ...entry, state: "begin" } as unknown as Stamped<B> };
    recorded.end = entry;
    all.set(number, recorded);
  }
}

/** Steps of which no end was written. */
const stepsWithoutEnd = (run: RecordedRun): BeginAndEnd<StepBegins, StepEnds>[] =>
  [...run.steps.values()].filter(({ end }) => end === undefined);

/**
 * How a run ended, in words.
 * @param isAlive its process is still there
 */
export function runEndInWords(run: RecordedRun, isAlive: boolean): string {
  const gap = run.missed > 0 ? `, ${run.missed} lines missing` : "";
  if (run.end !== undefined) return `${run.end.result}${gap}`;
  if (run.fromJournals === true) return "unknown: it is in the hosts' journals alone";
  const [first, ...more] = stepsWithoutEnd(run).map(
    ({ begin }) => `${begin.resource} ${begin.number}/${begin.of} on ${begin.host}`,
  );
  const where = first === undefined ? "" : ` in ${first}${more.length === 0 ? "" : ` and ${more.length} more`}`;
  if (isAlive) return `under way${where}${gap}`;
  return `${first === undefined ? "killed between two steps" : `killed${where}`}${gap}`;
}
