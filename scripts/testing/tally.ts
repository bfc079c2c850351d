/** Counts the results of all processes of `npm test`, and shows how far the run is. */
import { showProgress } from "../../tools/progress.ts";

const millisecondsBetweenLines = 5000;

export class TestTally {
  /** The duration of each file that has ended, in milliseconds. */
  readonly durations = new Map<string, number>();
  passed = 0;
  readonly #files: number;
  #shownAt = Date.now();

  constructor(files: number) {
    this.#files = files;
    showProgress(`running ${files} test ${files === 1 ? "file" : "files"} …`);
  }

  fileEnded(path: string, milliseconds: number): void {
    this.durations.set(path, milliseconds);
  }

  testPassed(): void {
    this.passed += 1;
    if (Date.now() - this.#shownAt < millisecondsBetweenLines) return;
    this.#shownAt = Date.now();
    showProgress(`${this.durations.size} of ${this.#files} files done, with ${this.passed} tests`);
  }
}
