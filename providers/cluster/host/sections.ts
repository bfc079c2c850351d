/** Reads the output of a script that `withFramedOutput` wrapped. A fact is absent only if the host says so. */
import { type FileFacts, type PartlyKnown, QueryFailed, type Unknown, fileFromBytes } from "../../formats/facts.ts";
import { escapeControls, lastLines } from "../../formats/text/quote.ts";
import { maxFileBytes } from "./framed-output.ts";

/** The result of one command, or the content of one file. Only a section that was read has `bytes`. */
export type Section =
  { readonly state: "present"; readonly bytes: Buffer } | { readonly state: "absent" } | UnknownSection;

export interface UnknownSection extends Unknown {
  readonly state: "failed" | keyof typeof reasonsNotRead;
  /** What the failed command printed. Unlike `unknown`, it is neither bounded nor escaped. */
  readonly output: string;
  readonly exit?: number;
}

const reasonsNotRead = {
  missing: "no response",
  large: "it is larger than 4 MiB",
  unreadable: "it is not a readable file",
  script: "it is a script",
} as const;

const notRead = (state: keyof typeof reasonsNotRead): UnknownSection => ({
  state,
  unknown: reasonsNotRead[state],
  output: "",
});

/** Returns what a command printed, even if it failed. Use it for messages, or with a parser that rejects errors. */
export const printedBy = (section: Section): string =>
  section.state === "present" ? section.bytes.toString("utf8") : section.state === "absent" ? "" : section.output;

export const summarizeOutput = (output: string): string => escapeControls(lastLines(output, 2).join(" / "));

/** Returns the last lines that a command printed, or else the reason why it failed. */
export const summarizeSection = (section: Section): string =>
  "unknown" in section ? section.unknown : summarizeOutput(printedBy(section)) || "no response";

export const describeUnexpected = (output: string): string =>
  output.trim() === "" ? "no output" : `unexpected output: ${summarizeOutput(output)}`;

/** Called for a required section that is unknown. If it returns, the section reads as empty. */
export type OnUnknown = (reason: string) => void;

function failQuery(reason: string): never {
  throw new QueryFailed(reason);
}

/** The sections of one response. All methods but `get`, `list` and `optional` throw QueryFailed for an unknown one. */
export class Sections {
  readonly #byName: ReadonlyMap<string, readonly Section[]>;
  readonly #onUnknown: OnUnknown;
  readonly #notChecked: string[] = [];

  constructor(byName: ReadonlyMap<string, readonly Section[]>, onUnknown: OnUnknown) {
    this.#byName = byName;
    this.#onUnknown = onUnknown;
  }

  get names(): string[] {
    return [...this.#byName.keys()];
  }

  /** If the name is repeated, returns the last section. */
  get(name: string): Section {
    return this.list(name).at(-1) ?? notRead("missing");
  }

  /** Returns all sections with this name, or one that is `missing`. */
  list(name: string): readonly Section[] {
    return this.#byName.get(name) ?? [notRead("missing")];
  }

  /** Returns the sections that a loop printed under one name. The section `count:<name>` says how many there are. */
  counted(name: string): readonly Section[] {
    const sections = this.#byName.get(name) ?? [];
    if (sections.length !== this.number(`count:${name}`)) this.reject(name, "the list is incomplete");
    return sections;
  }

  reject(name: string, reason: string): void {
    this.#onUnknown(`could not read "${name}": ${reason}`);
  }

  /** Returns undefined if the host reported the section as absent. */
  bytes(name: string, section = this.get(name)): Buffer | undefined {
    if ("unknown" in section) this.reject(name, section.unknown);
    return section.state === "present" ? section.bytes : undefined;
  }

  file(name: string, path: string): FileFacts | undefined {
    const bytes = this.bytes(path, this.get(name));
    return bytes && fileFromBytes(path, bytes);
  }

  text(name: string, section = this.get(name)): string {
    return this.bytes(name, section)?.toString("utf8") ?? "";
  }

  trimmed(name: string): string {
    return this.text(name).trim();
  }

  /** Returns the lines that are not empty. A line that does not match `format` makes the section unknown. */
  lines(name: string, format = /^/): string[] {
    const lines = this.text(name).split("\n").filter(Boolean);
    const unexpected = lines.find((line) => !format.test(line));
    if (unexpected === undefined) return lines;
    this.reject(name, summarizeOutput(unexpected));
    return [];
  }

  /** Returns 0 for an empty section. Use `positive` unless that is a possible answer. */
  number(name: string): number {
    return Number(this.lines(name, /^-?\d+$/)[0] ?? 0);
  }

  /** Reads a number that cannot be empty or zero, such as a time. Returns 0 only if the section is absent. */
  positive(name: string): number {
    const value = this.number(name);
    if (value <= 0 && this.get(name).state === "present") this.reject(name, describeUnexpected(this.text(name)));
    return value;
  }

  /**
   * Reads a fact that safety does not depend on. If it is unknown, `what` is added to `notChecked`.
   * @param format output that does not match is unknown
   */
  optional(name: string, what: string, format = /^/): string | undefined {
    const section = this.get(name);
    const text = printedBy(section);
    if (section.state === "absent" || (section.state === "present" && format.test(text))) return text;
    this.addNotChecked(what, "unknown" in section ? section.unknown : describeUnexpected(text));
    return undefined;
  }

  addNotChecked(what: string, reason: string): void {
    this.#notChecked.push(`${what} (${reason})`);
  }

  /** Spread this into the facts, after the last call of `optional`. */
  get notChecked(): PartlyKnown {
    return this.#notChecked.length === 0 ? {} : { notChecked: [...this.#notChecked] };
  }
}

/** @throws QueryFailed unless the script ran to its end, and all of its output arrived */
export function parseFramedOutput(stdout: string, onUnknown: OnUnknown = failQuery): Sections {
  const frames = framesOf(stdout);
  if (frames.pop()?.toString("latin1") !== "end") failQuery("the host's response was empty or cut off");
  const byName = new Map<string, Section[]>();
  for (const frame of frames) {
    const end = frame.indexOf("\n");
    const [name = "", state = ""] = frame.toString("utf8", 0, Math.max(end, 0)).split(" ");
    const sections = byName.get(name) ?? [];
    // The failure of a `part` follows its output, and replaces it.
    if (state === "failed") sections.pop();
    sections.push(toSection(state, frame.subarray(end + 1)));
    byName.set(name, sections);
  }
  for (const failure of byName.get("script") ?? []) failQuery(summarizeSection(failure));
  return new Sections(byName, onUnknown);
}

/** Finds the line that starts with a marker, and splits it at each further marker. */
export function framesOf(stdout: string): Buffer[] {
  // Only the 36-byte marker is matched, because the whole line may be too long for a regular expression.
  const markerOf = (line: string): string => Buffer.from(line.slice(0, 48), "base64").toString("latin1");
  const line =
    stdout.split("\n").find((each) => /^[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}$/.test(markerOf(each))) ?? "";
  const [payload, separator] = [Buffer.from(line, "base64"), Buffer.from(`\n${markerOf(line)} `)];
  const frames: Buffer[] = [];
  for (let offset = payload.indexOf(separator); offset >= 0;) {
    const nextOffset = payload.indexOf(separator, offset + separator.length);
    frames.push(payload.subarray(offset + separator.length, nextOffset < 0 ? undefined : nextOffset));
    offset = nextOffset;
  }
  return frames;
}

/** The content of a `checked` or `failed` frame ends with the exit code, as `::N`. */
function toSection(state: string, content: Buffer): Section {
  if (state === "absent") return { state };
  if (state === "large" || state === "unreadable" || state === "script") return notRead(state);
  if (state === "0") return content.length > maxFileBytes ? notRead("large") : { state: "present", bytes: content };
  const end = content.lastIndexOf("::");
  const code = /^::(\d+)\s*$/.exec(content.toString("latin1", Math.max(end, 0)))?.[1];
  const [exit, bytes] = code === undefined ? [255, content] : [Number(code), content.subarray(0, end)];
  if (state === "checked" && exit === 0) return { state: "present", bytes };
  const output = bytes.toString("utf8");
  return { state: "failed", exit, output, unknown: summarizeOutput(output) || describeExitCode(exit) };
}

export const describeExitCode = (exit: number): string => (exit === 124 ? "timed out" : `exit code ${exit}`);
