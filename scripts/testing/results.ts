/** Records at which commit each part of `npm run test:all` last ran. The record is committed, for other machines. */
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { z } from "zod";
import { sumOf } from "../../providers/formats/collections.ts";
import { formatDuration } from "../../providers/formats/text/duration.ts";
import { codeFolder } from "../../providers/formats/text/own-command.ts";
import { showProgress } from "../../tools/progress.ts";
import { hasSourceOf, headCommit, isSincePreviousRelease } from "./source-tree.ts";
import { mainStories, storyName, testFilesOf } from "./tiers.ts";

/** The parts that need no running lab. Every story is a part too, under its own name. */
export const localParts = { quick: "npm test", checks: "npm run check", local: "local tests" } as const;

export const allTestParts = (): string[] => [
  ...Object.values(localParts),
  ...testFilesOf("story", "grid").map(storyName),
];

const ciParts: readonly string[] = [...Object.values(localParts), ...mainStories.map(storyName)];

const resultSchema = z.object({ passed: z.boolean(), commit: z.string().regex(/^[0-9a-f]+$/), seconds: z.number() });
const recordSchema = z.object({ parts: z.record(z.string(), resultSchema) });

type Result = z.infer<typeof resultSchema>;

/** What a part's latest result means for a release: whether it is enough, and how the table describes it. */
const statuses = {
  current: { counts: true, text: "passed" },
  older: { counts: true, text: "passed, older than the source" },
  outdatedInCi: { counts: false, text: "RUN AGAIN: CI's parts must pass on the current source" },
  outdated: { counts: false, text: "RUN AGAIN: not a commit since the previous release" },
  failed: { counts: false, text: "FAILED" },
  missing: { counts: false, text: "NOT RUN" },
} as const;

export type PartStatus = keyof typeof statuses;

/** The latest result of each part. */
export class TestResults {
  readonly #checkout: string;
  readonly #file: string;

  constructor(checkout = codeFolder) {
    this.#checkout = checkout;
    this.#file = join(checkout, "tests/results.json");
  }

  #read(): Record<string, Result> {
    return existsSync(this.#file) ? recordSchema.parse(JSON.parse(readFileSync(this.#file, "utf8"))).parts : {};
  }

  statusOf(part: string): PartStatus {
    const result = this.#read()[part];
    if (result === undefined) return "missing";
    if (!result.passed) return "failed";
    if (hasSourceOf(this.#checkout, result.commit)) return "current";
    if (ciParts.includes(part)) return "outdatedInCi";
    return isSincePreviousRelease(this.#checkout, result.commit) ? "older" : "outdated";
  }

  countsForRelease(part: string): boolean {
    return statuses[this.statusOf(part)].counts;
  }

  /** Runs a part and stores its result, if the source was that of one commit from start to finish. */
  async record(part: string, run: () => Promise<boolean>): Promise<boolean> {
    const started = Date.now();
    const commit = headCommit(this.#checkout);
    const wasCommitted = hasSourceOf(this.#checkout, commit);
    if (!wasCommitted) showProgress(`${part}: the result will not be recorded, because the source is not committed`);
    const passed = await run();
    if (!wasCommitted) return passed;
    if (hasSourceOf(this.#checkout, commit))
      this.#write(part, { passed, commit, seconds: Math.round((Date.now() - started) / 1000) });
    else showProgress(`${part}: the result is not recorded, because the source changed during the run`);
    return passed;
  }

  #write(part: string, result: Result): void {
    mkdirSync(dirname(this.#file), { recursive: true });
    writeFileSync(`${this.#file}.part`, `${JSON.stringify({ parts: { ...this.#read(), [part]: result } }, null, 2)}\n`);
    renameSync(`${this.#file}.part`, this.#file);
  }

  /** Formats a table with the commit, the duration and the status of each part. */
  format(parts: readonly string[]): string {
    const results = this.#read();
    const width = Math.max(...parts.map((part) => part.length));
    const rows = parts.map((part) => ({ part, result: results[part], ...statuses[this.statusOf(part)] }));
    const counted = rows.filter((row) => row.counts);
    const total = formatDuration(sumOf(counted, ({ result }) => result?.seconds ?? 0));
    return [
      ...rows.map(({ part, result, text }) => {
        const run = result === undefined ? "" : `${result.commit}  ${formatDuration(result.seconds)}`;
        return `${part.padEnd(width)}  ${run.padEnd(26)}  ${text}`;
      }),
      `${counted.length} of ${parts.length} count for a release, and took ${total}.`,
    ].join("\n");
  }
}
