/** Writes the audit lines of one run. A failed write is reported at once, and no further step may start after it. */
import { ExplainedError, messageOf } from "../../formats/text/explained-error.ts";
import { type EntryContent, type RecordEntry, auditLineHash, formatJournalLine, formatRecordLine } from "./entries.ts";
import type { Journal } from "./journal.ts";
import { Transcript, transcriptPathIn } from "./transcript.ts";

export class RecordWriter {
  readonly #run: string;
  readonly transcript: Transcript;
  readonly #log: (text: string) => void;
  /** The run's first audit line, which is sent to each host's journal before any other line. */
  #firstEntry: RecordEntry | undefined;
  readonly #startedJournals = new WeakSet<Journal>();
  /** The hash of the last line written, which is stored in the next line. */
  #lastLineHash: string | undefined;
  #counter = 0;
  #failedWrites = 0;
  #lastError = "";

  constructor(backupFolder: string, run: string, log: (text: string) => void) {
    this.#run = run;
    this.transcript = new Transcript(transcriptPathIn(backupFolder));
    this.#log = log;
  }

  /** Returns the next sequence number. Steps and commands share one counter. */
  nextId(): number {
    return (this.#counter += 1);
  }

  /** Writes the run's first line and syncs it to disk. @throws a file system error */
  writeFirst(content: EntryContent): void {
    const firstEntry = this.#createEntry(content);
    this.#append(firstEntry, true);
    this.#firstEntry = firstEntry;
  }

  /** Appends an entry and never throws. Failed writes are counted, and a later `gap` entry records how many. */
  write(content: EntryContent, needsFsync = false): RecordEntry {
    try {
      if (this.#failedWrites > 0)
        this.#append(this.#createEntry({ kind: "gap", state: "end", missed: this.#failedWrites }));
      this.#failedWrites = 0;
      return this.#append(this.#createEntry(content), needsFsync);
    } catch (error) {
      this.#noteFailedWrite(error);
      return this.#createEntry(content);
    }
  }

  #append(entry: RecordEntry, needsFsync = false): RecordEntry {
    const line = formatRecordLine(entry);
    this.transcript.append(line, needsFsync);
    this.#lastLineHash = auditLineHash(line);
    return entry;
  }

  #noteFailedWrite(error: unknown): void {
    this.#failedWrites += 1;
    this.#lastError = messageOf(error);
    if (this.#failedWrites > 1) return;
    this.#log(
      `The audit record of this run is incomplete. The running step will finish, but no further step will start. Writing to ${this.transcript.path} failed: ${this.#lastError}`,
    );
  }

  throwIfWriteFailed(): void {
    if (this.#failedWrites === 0) return;
    throw new ExplainedError({
      summary: "Could not write the audit record, so no further step was started.",
      details: `Writing to ${this.transcript.path} failed: ${this.#lastError}`,
      fix: "Make sure that the path is a regular, writable file, and that its disk has free space. Then try again.",
    });
  }

  /** Queues a line for a host's journal. The first time, it also queues the run's first line, to identify the run. */
  queueForJournal(journal: Journal, entry: RecordEntry): void {
    if (this.#firstEntry !== undefined && !this.#startedJournals.has(journal))
      journal.add(formatJournalLine(this.#firstEntry));
    this.#startedJournals.add(journal);
    journal.add(formatJournalLine(entry));
  }

  #createEntry(content: EntryContent): RecordEntry {
    const hashField = this.#lastLineHash === undefined ? {} : { after: this.#lastLineHash };
    return { at: new Date().toISOString(), run: this.#run, ...hashField, ...content };
  }
}
