/** Writes the audit lines of one run. A failed write is reported at once, and `require` then blocks further steps. */
import { messageOf } from "../../formats/text/refusal.ts";
import { type RecordEntry, type EntryContent, journalLineOf, recordLineOf, sealOf } from "./entries.ts";
import type { Journal } from "./journal.ts";
import { Transcript, transcriptIn } from "./transcript.ts";

export class RecordWriter {
  readonly #run: string;
  readonly #transcript: Transcript;
  readonly #say: (text: string) => void;
  /** The run's first line, which is sent to each journal before any other line. */
  #first: RecordEntry | undefined;
  readonly #introduced = new WeakSet<Journal>();
  /** The seal (hash) of the last line in the transcript. */
  #last: string | undefined;
  #numbered = 0;
  #missed = 0;
  #flaw = "";

  constructor(archive: string, run: string, say: (text: string) => void) {
    this.#run = run;
    this.#transcript = new Transcript(transcriptIn(archive));
    this.#say = say;
  }

  get path(): string {
    return this.#transcript.path;
  }

  /** Returns the next number for a step or a command. */
  next(): number {
    return (this.#numbered += 1);
  }

  /** @throws a file system error */
  prepare(): void {
    this.#transcript.prepare();
  }

  /** Writes the run's first line and syncs it to disk. @throws a file system error */
  open(content: EntryContent): void {
    const first = this.#entry(content);
    this.#append(first, true);
    this.#first = first;
  }

  /** Never throws. A failed write is counted, and later recorded as a gap. */
  write(content: EntryContent, lasting = false): RecordEntry {
    try {
      if (this.#missed > 0) this.#append(this.#entry({ kind: "gap", state: "end", missed: this.#missed }));
      this.#missed = 0;
      return this.#append(this.#entry(content), lasting);
    } catch (error) {
      this.#missing(error);
      return this.#entry(content);
    }
  }

  #append(entry: RecordEntry, lasting = false): RecordEntry {
    const line = recordLineOf(entry);
    this.#transcript.append(line, lasting);
    this.#last = sealOf(line);
    return entry;
  }

  #missing(error: unknown): void {
    this.#missed += 1;
    this.#flaw = messageOf(error);
    if (this.#missed > 1) return;
    this.#say(
      `THE RECORD OF THIS RUN HAS A GAP: ${this.path} cannot be written (${this.#flaw}); the step in hand goes on, and no other is begun`,
    );
  }

  /** @throws Error if lines could not be written */
  require(): void {
    if (this.#missed === 0) return;
    throw new Error(
      `the record of this run cannot be written to ${this.path} (${this.#flaw}): no further step is begun; make it writable, and run \`pulumi up\` again`,
    );
  }

  /** Queues a line for a host's journal. The first time, it also queues the run's first line, to identify the run. */
  tell(journal: Journal, entry: RecordEntry): void {
    if (this.#first !== undefined && !this.#introduced.has(journal)) journal.add(journalLineOf(this.#first));
    this.#introduced.add(journal);
    journal.add(journalLineOf(entry));
  }

  #entry(content: EntryContent): RecordEntry {
    const after = this.#last === undefined ? {} : { after: this.#last };
    return { at: new Date().toISOString(), run: this.#run, ...after, ...content };
  }
}
