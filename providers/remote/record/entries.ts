/** The lines of a run's audit record. They are written to a local file (the transcript) and to the hosts' journals. */
import { withoutQuotedOutput } from "../../formats/text/explained-error.ts";
import { maskLine } from "../../formats/text/mask.ts";
import { truncatedList } from "../../formats/text/quote.ts";
import { sha256Hex } from "../../formats/text/sha256.ts";

/** `left behind` means that the step failed and its host was skipped. The next run retries that host. */
export type StepResult = "done" | "failed" | "left behind";

/** `interrupted` means a signal or Ctrl-C. `pulumi is gone` means that the run stopped because pulumi had exited. */
export type RunResult = "done" | "failed" | "interrupted" | "pulumi is gone";

/** `not-done`: the command never ran. `unknown`: it was interrupted, and may have done any part of its work. */
type CommandOutcome = "done" | "failed" | "not-done" | "unknown";

const statusLabels = new Map([
  ["left behind", "postponed"],
  ["pulumi is gone", "stopped because pulumi exited"],
  ["not-done", "not done"],
  ["read back", "verified"],
  ["booted", "test boot"],
]);

/** Returns the words with which a stored result, outcome or state is shown to the user. */
export const labelOfStatus = (status: string): string => statusLabels.get(status) ?? status;

/** A run's hosts by operation. The optional lists are omitted if they are empty. */
export interface RunHosts {
  /** The masters that are retired (`leaves`) and those that remain (`stays`). */
  readonly leaves: readonly string[];
  readonly stays: readonly string[];
  /** The etcd hosts that are retired or masters that only lose their etcd member, and the nodes that are retired. */
  readonly members?: readonly string[];
  readonly nodes?: readonly string[];
  /** The masters that are restored on the same machine (`returns`), or on a new one from their backup (`replaces`). */
  readonly returns?: readonly string[];
  readonly replaces?: readonly string[];
  /** The masters that rejoin etcd, that are adopted after a scale-up, and that are built on empty machines. */
  readonly joins?: readonly string[];
  readonly adopts?: readonly string[];
  readonly adds?: readonly string[];
}

export interface RunBeginEntry extends RunHosts {
  readonly kind: "run";
  readonly state: "begin";
  /** The user who started the run. `sudo` (SUDO_USER) and `from` (the SSH client's address) are added if known. */
  readonly user: string;
  readonly sudo?: string;
  readonly from?: string;
  readonly machine: string;
  readonly pid: number;
  /** The program's git commit, with `+changes` if files were modified. Outside a git checkout, its version. */
  readonly program: string;
  /** The program's version, which is recorded even in a git checkout. Versions before 0.13.0 did not write it. */
  readonly version?: string;
  readonly project?: string;
  readonly stack?: string;
  /** The name of the approved plan that the run had to follow. */
  readonly plan?: string;
  /** Set if nobody approved that plan beforehand, and the user of the run confirmed it at the prompt. */
  readonly confirmed?: "at the prompt";
  /** The SHA-256 of the file that `pulumi up --plan` applies. */
  readonly savedPlan?: string;
  /** The accepted risks. Versions up to 0.16.0 wrote neither this field, nor the commit and the CI job. */
  readonly accepted?: readonly string[];
  /** The project's commit, and how the stack's file compares with it. `stackFile` alone means that git failed. */
  readonly commit?: string;
  readonly author?: string;
  readonly stackFile?: "unchanged" | "modified" | "not committed" | "unknown";
  /** The CI job's URL or id, and the user who started it. */
  readonly job?: string;
  readonly ciUser?: string;
  /** What a stack's first `up` adopts, such as `4 masters`. */
  readonly adoption?: string;
  /** The title of the plan, if this is a preliminary run. */
  readonly preliminary?: string;
  /** The command that started the run, unless that was `up`. */
  readonly only?: "backup" | "recover";
}

export interface RunEndEntry {
  readonly kind: "run";
  readonly state: "end";
  readonly result: RunResult;
  readonly seconds: number;
}

export interface ResourceEndEntry {
  readonly kind: "resource";
  readonly state: "end";
  readonly resource: string;
  readonly result: "done" | "failed";
  readonly reason?: string;
}

export interface StepBeginEntry {
  readonly kind: "step";
  readonly state: "begin";
  /** The step's sequence number within the whole run. */
  readonly step: number;
  readonly resource: string;
  /** The step's position among the steps of its resource, starting at 1. */
  readonly number: number;
  readonly of: number;
  readonly does: string;
  readonly host: string;
  readonly title: string;
}

export interface StepEndEntry extends Omit<StepBeginEntry, "state"> {
  readonly state: "end";
  readonly result: StepResult;
  readonly reason?: string;
  readonly seconds: number;
}

export interface CommandBeginEntry {
  readonly kind: "command";
  readonly state: "begin";
  /** The command's sequence number within the run. Steps and commands share one counter. */
  readonly id: number;
  /** The number of the step that sent the command. */
  readonly step: number;
  readonly host: string;
  readonly what: string;
  readonly command: string;
}

export interface CommandEndEntry extends Omit<CommandBeginEntry, "state" | "command"> {
  readonly state: "end";
  /** The command's text. Present only in the hosts' journals, which have no `begin` line for a command. */
  readonly command?: string;
  readonly outcome: CommandOutcome;
  readonly exit?: number;
  readonly seconds: number;
}

/** Records that a host was skipped, that a step succeeded despite a lost response, or that a backup was test-booted. */
export interface HostEventEntry {
  readonly kind: "host";
  readonly state: "left behind" | "read back" | "booted";
  readonly resource: string;
  readonly host: string;
  readonly reason: string;
}

/** Marks a place in the audit record where lines are missing because they could not be written. */
interface GapEntry {
  readonly kind: "gap";
  readonly state: "end";
  readonly missed: number;
}

export type EntryContent =
  | RunBeginEntry
  | RunEndEntry
  | ResourceEndEntry
  | StepBeginEntry
  | StepEndEntry
  | CommandBeginEntry
  | CommandEndEntry
  | HostEventEntry
  | GapEntry;

/**
 * One line of the audit record. `after` is the hash of the run's previous line, so that an edit to a single line can be
 * detected. It is missing in a run's first line, and in lines written by early versions of this program.
 */
export type RecordEntry = { readonly at: string; readonly run: string; readonly after?: string } & EntryContent;

/** Returns the first half of an audit line's SHA-256. The next line stores it, so that edits can be detected. */
export const auditLineHash = (line: string): string => sha256Hex(line).slice(0, 32);

/** Formats an entry as ASCII-only JSON, so that no terminal or log viewer interprets part of it as a control code. */
export const formatRecordLine = (entry: RecordEntry): string =>
  JSON.stringify(entry).replace(/[\x7f-\uffff]/g, (c) => `\\u${c.charCodeAt(0).toString(16).padStart(4, "0")}`);

/** The maximum bytes per journal line. The `logger` of util-linux 2.23 cuts messages at 1,023 bytes. */
export const maxJournalLineBytes = 900;

/** Formats an entry for a journal, and shortens its longest fields until the line fits in one message. */
export function formatJournalLine(entry: RecordEntry): string {
  let fields: Record<string, unknown> = { ...entry };
  for (;;) {
    const line = formatRecordLine(fields as unknown as RecordEntry);
    if (line.length <= maxJournalLineBytes) return line;
    fields = shortenLongestField(fields);
  }
}

function shortenLongestField(fields: Readonly<Record<string, unknown>>): Record<string, unknown> {
  const flatFields = Object.entries(fields).map(
    ([key, value]) => [key, Array.isArray(value) ? truncatedList(value.map(String), 3) : value] as const,
  );
  const lengths = flatFields.map(([, value]) => (typeof value === "string" ? value.length : 0));
  const maxLength = Math.max(...lengths);
  // Ids and commits stay whole. If only such short fields are left, the last one is dropped.
  if (maxLength <= 40) return Object.fromEntries(flatFields.slice(0, -1));
  const [key = "", value] = flatFields[lengths.indexOf(maxLength)] ?? [];
  return { ...Object.fromEntries(flatFields), [key]: truncateMiddle(String(value), Math.floor(maxLength / 2), "...") };
}

const maxCommandLength = 2000;
/** Each line of a command or error is cut to this many characters before its secrets are masked. */
const maxLineLength = 4000;

/** Prepares a command for the audit record: masks likely secrets, and omits the middle of a long command. */
export function maskedCommand(script: string): string {
  let isInPemBlock = false;
  const lines = script.split("\n").map((line) => {
    isInPemBlock ||= line.includes("-----BEGIN");
    const maskedLine = isInPemBlock ? "[masked]" : maskLine(line.slice(0, maxLineLength));
    if (line.includes("-----END")) isInPemBlock = false;
    return maskedLine;
  });
  return truncateMiddle(lines.join("\n"), maxCommandLength);
}

/** Returns an error's first line, with secrets masked and cut to 500 characters. Later lines are raw host output. */
export function maskedReason(text: string): string {
  const [firstLine = ""] = withoutQuotedOutput(text).split("\n");
  return truncateMiddle(maskLine(firstLine.slice(0, maxLineLength)), 500, " … ");
}

export function truncateMiddle(text: string, max: number, ellipsis?: string): string {
  if (text.length <= max) return text;
  const separator = ellipsis ?? `\n… ${text.length - max} characters omitted …\n`;
  const headLength = Math.ceil(max * 0.4);
  return `${text.slice(0, headLength)}${separator}${text.slice(text.length - (max - headLength))}`;
}
