/** The transcript is the local, append-only file of the audit record. Each line is added with a single write. */
import {
  chmodSync,
  closeSync,
  constants,
  fstatSync,
  fsyncSync,
  mkdirSync,
  openSync,
  readSync,
  writeSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { ignoreArchive } from "../machine/git-ignore.ts";

export const transcriptPathIn = (backupFolder: string): string => join(backupFolder, "transcript.jsonl");

const { O_APPEND, O_CREAT, O_NOFOLLOW, O_NONBLOCK, O_RDWR } = constants;

export class Transcript {
  readonly path: string;
  /** True if the file may end in a partial line, left by a killed run or a full disk. */
  #mayEndMidLine = true;

  constructor(path: string) {
    this.path = path;
  }

  /** Creates the file and its folder if needed. @throws a file system error, or Error if it is not a regular file */
  prepare(): void {
    mkdirSync(dirname(this.path), { recursive: true, mode: 0o700 });
    // A run prepares its transcript before it stores a backup in the same folder.
    ignoreArchive(dirname(this.path));
    this.#withFile((file) => {
      // An append-only file (chattr +a) rejects chmod, so the mode is set only if it is wrong.
      if ((fstatSync(file).mode & 0o777) !== 0o600) chmodSync(this.path, 0o600);
    });
  }

  /**
   * Appends a line. The file is reopened each time, so a new file is started if the old one was moved away.
   * @param needsFsync whether the line must survive a power failure
   * @throws a file system error. Readers ignore a partly written line.
   */
  append(line: string, needsFsync = false): void {
    this.#withFile((file) => {
      const bytes = Buffer.from(`${this.#mayEndMidLine && !endsWithNewline(file) ? "\n" : ""}${line}\n`);
      this.#mayEndMidLine = true;
      const bytesWritten = writeSync(file, bytes);
      if (bytesWritten < bytes.length)
        throw new Error(`only ${bytesWritten} of ${bytes.length} bytes could be written`);
      this.#mayEndMidLine = false;
      if (needsFsync) fsyncSync(file);
    });
  }

  #withFile(work: (file: number) => void): void {
    // These flags avoid following a symbolic link and blocking on a named pipe.
    const file = openSync(this.path, O_RDWR | O_APPEND | O_CREAT | O_NOFOLLOW | O_NONBLOCK, 0o600);
    try {
      if (!fstatSync(file).isFile()) throw new Error("the path is not a regular file");
      work(file);
    } finally {
      closeSync(file);
    }
  }
}

function endsWithNewline(file: number): boolean {
  const { size } = fstatSync(file);
  const lastByte = Buffer.alloc(1);
  return size === 0 || (readSync(file, lastByte, 0, 1, size - 1) === 1 && lastByte[0] === 10);
}
