/** The lines of a run's record, as they are written to the transcript here and to the hosts' journals. */
import { maskLine } from "../../formats/text/mask.ts";
import { truncatedList, withoutQuotedOutput } from "../../formats/text/quote.ts";
import { sha256Hex } from "../../formats/text/sha256.ts";

/** How a step came out; a host that is left behind is done by the next run. */
export type StepResult = "done" | "failed" | "left behind";

/** `interrupted`: ended by a signal or Ctrl-C. `pulumi is gone`: the provider ended itself between two steps. */
export type RunResult = "done" | "failed" | "interrupted" | "pulumi is gone";

/** `not-done`: it was never sent; `unknown`: it was cut off, and may have done all, some or nothing. */
type CommandOutcome = "done" | "failed" | "not-done" | "unknown";

export interface RunBegins {
  readonly kind: "run";
  readonly state: "begin";
  /** The process's user; who called `sudo`, and from which address, follow if the environment has them. */
  readonly user: string;
  readonly sudo?: string;
  readonly from?: string;
  readonly machine: string;
  readonly pid: number;
  /** The program's git commit, with `+changes` if its files differ; outside a work tree, its version. */
  readonly program: string;
  /** Its version, also in a work tree; absent before 0.13.0. */
  readonly version?: string;
  readonly project?: string;
  readonly stack?: string;
  /** The approved plan that it was held to. */
  readonly plan?: string;
  /** Names of masters. */
  readonly leaves: readonly string[];
  readonly stays: readonly string[];
  /** Names of hosts of which only the member of etcd leaves; absent: none. */
  readonly members?: readonly string[];
  /** Names of nodes that are retired; absent: none. */
  readonly nodes?: readonly string[];
  /** Names of retired masters that come back; absent: none. */
  readonly returns?: readonly string[];
  /** Names of masters whose etcd members rejoin; absent: none, or an earlier release wrote the line. */
  readonly joins?: readonly string[];
  /** Names of masters that are adopted after a scale-up; absent: none, or an earlier release wrote the line. */
  readonly adopts?: readonly string[];
  /** The run is one of the command `backup`, and does nothing else. */
  readonly only?: "backup";
}

export interface RunEnds {
  readonly kind: "run";
  readonly state: "end";
  readonly result: RunResult;
  readonly seconds: number;
}

export interface ResourceEnds {
  readonly kind: "resource";
  readonly state: "end";
  readonly resource: string;
  readonly result: "done" | "failed";
  readonly reason?: string;
}

export interface StepBegins {
  readonly kind: "step";
  readonly state: "begin";
  /** The step's number in this run. */
  readonly step: number;
  readonly resource: string;
  /** Its number among the steps of its resource, from 1. */
  readonly number: number;
  readonly of: number;
  readonly does: string;
  readonly host: string;
  readonly title: string;
}

export interface StepEnds extends Omit<StepBegins, "state"> {
  readonly state: "end";
  readonly result: StepResult;
  readonly reason?: string;
  readonly seconds: number;
}

export interface CommandBegins {
  readonly kind: "command";
  readonly state: "begin";
  /** The command's number in this run; steps and commands are counted together. */
  readonly id: number;
  /** The number of its step. */
  readonly step: number;
  readonly host: string;
  readonly what: string;
  readonly command: string;
}

export interface CommandEnds extends Omit<CommandBegins, "state" | "command"> {
  readonly state: "end";
  /** In journals, which have no line of its beginning. */
  readonly command?: string;
  readonly outcome: CommandOutcome;
  readonly exit?: number;
  readonly seconds: number;
}

/** A host was left behind, its step was found done after a lost answer, or backups were booted on it. */
export interface HostNote {
  readonly kind: "host";
  readonly state: "left behind" | "read back" | "booted";
  readonly resource: string;
  readonly host: string;
  readonly reason: string;
}

/** Lines that could not be written. */
interface Gap {
  readonly kind: "gap";
  readonly state: "end";
  readonly missed: number;
}

export type EntryContent =
  RunBegins | RunEnds | ResourceEnds | StepBegins | StepEnds | CommandBegins | CommandEnds | HostNote | Gap;

/**
 * A line of the record: when, by which run, and what. `after`: the seal of the run's line before it, so that no line
 * can be altered alone; its first line has none, nor has any of a version that did not write them.
 */
export type RecordEntry = { readonly at: string; readonly run: string; readonly after?: string } & EntryContent;

/** The first half of a line's SHA-256. */
export const sealOf = (line: string): string => sha256Hex(line).slice(0, 32);

/** One line, without its end: JSON in ASCII, so that no terminal or log reader can take part of it for a command. */
export const recordLineOf = (entry: RecordEntry): string =>
  JSON.stringify(entry).replace(/[\x7f-\uffff]/g, (c) => `\\u${c.charCodeAt(0).toString(16).padStart(4, "0")}`);

/** Bytes of a line that every `logger` takes as one message: that of util-linux 2.23 cuts at 1,023. */
export const longestInJournal = 900;

/** The same line, its longest texts shortened until a journal takes it as one. */
export function journalLineOf(entry: RecordEntry): string {
  let fields: Record<string, unknown> = { ...entry };
  for (;;) {
    const line = recordLineOf(fields as unknown as RecordEntry);
    if (line.length <= longestInJournal) return line;
    fields = shorter(fields);
  }
}

function shorter(fields: Readonly<Record<string, unknown>>): Record<string, unknown> {
  const texts = Object.entries(fields).map(
    ([key, value]) => [key, Array.isArray(value) ? truncatedList(value.map(String), 3) : value] as const,
  );
  const isLonger = (a: unknown, b: unknown) => typeof a === "string" && a.length > String(b).length;
  const [longest] = texts.reduce((most, field) => (isLonger(field[1], most[1]) ? field : most), ["", ""]);
  return Object.fromEntries(
    texts.map(([key, value]) => [
      key,
      key === longest && typeof value === "string"
        ? beginningAndEnd(value, Math.floor(value.length / 2), "...")
        : value,
    ]),
  );
}

/** Characters of a command that are kept. */
const longestCommand = 2000;
/** Characters of each of its lines that are kept and masked. */
const longestLine = 4000;

/** A command as it may be kept: what looks secret masked line by line, its beginning and its end where it is long. */
export function maskedCommand(script: string): string {
  let inside = false;
  const lines = script.split("\n").map((line) => {
    inside ||= line.includes("-----BEGIN");
    const masked = inside ? "[masked]" : maskLine(line.slice(0, longestLine));
    if (line.includes("-----END")) inside = false;
    return masked;
  });
  return beginningAndEnd(lines.join("\n"), longestCommand);
}

/** The first line of a text, masked and cut to 500 characters; further lines are a host's own output. */
export function maskedReason(text: string): string {
  const [first = ""] = withoutQuotedOutput(text).split("\n");
  return beginningAndEnd(maskLine(first.slice(0, longestLine)), 500, " … ");
}

/** Beginning and end of what is longer than so many characters. */
export function beginningAndEnd(text: string, most: number, between?: string): string {
  if (text.length <= most) return text;
  const mark = between ?? `\n… ${text.length - most} characters left out …\n`;
  const head = Math.ceil(most * 0.4);
  return `${text.slice(0, head)}${mark}${text.slice(text.length - (most - head))}`;
}
