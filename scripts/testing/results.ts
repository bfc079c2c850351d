/**
 * Records at which commit each part of `npm run test:all` last ran, and which host scripts have passed on RHEL 7's tools.
 * The record is committed, for other machines.
 */
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { z } from "zod";
import { filterKeys, sumOf } from "../../providers/formats/collections.ts";
import { formatDuration } from "../../providers/formats/text/duration.ts";
import { codeFolder } from "../../providers/formats/text/own-command.ts";
import { truncatedList } from "../../providers/formats/text/quote.ts";
import { showProgress } from "../../tools/progress.ts";
import {
  hasSourceOf,
  headCommit,
  hostScriptHashes,
  isSincePreviousRelease,
  scriptsChangedSince,
} from "./source-tree.ts";
import { mainStories, rhel7Stories, storyName, testFilesOf } from "./tiers.ts";

/** The parts that need no running lab. Every story is a part too, under its own name. */
export const localParts = { quick: "npm test", checks: "npm run check", local: "local tests" } as const;

export const allTestParts = (): string[] => [
  ...Object.values(localParts),
  ...testFilesOf("story", "grid").map(storyName),
];

export const onRhel7 = (part: string): string => `${part} on RHEL 7`;

/** No test knows which scripts it runs, so a script has passed only once all of these parts have passed with it. */
export const rhel7Parts: readonly string[] = [localParts.local, ...rhel7Stories.map(storyName)].map(onRhel7);

const ciParts: readonly string[] = [...Object.values(localParts), ...mainStories.map(storyName)];

const resultSchema = z.object({ passed: z.boolean(), commit: z.string().regex(/^[0-9a-f]+$/), seconds: z.number() });
const recordSchema = z.object({
  parts: z.record(z.string(), resultSchema).default({}),
  /** The hash with which each script has last passed. */
  scriptsOnRhel7: z.record(z.string(), z.string()).default({}),
});

type Result = z.infer<typeof resultSchema>;
type ResultRecord = z.infer<typeof recordSchema>;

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

  #read(): ResultRecord {
    return recordSchema.parse(existsSync(this.#file) ? JSON.parse(readFileSync(this.#file, "utf8")) : {});
  }

  /** Lists the host scripts whose current text has not passed on RHEL 7's tools. */
  scriptsNotPassedOnRhel7(): string[] {
    const passed = this.#read().scriptsOnRhel7;
    return Object.entries(hostScriptHashes(this.#checkout)).flatMap(([name, hash]) =>
      passed[name] === hash ? [] : name,
    );
  }

  hasPassedWithCurrentScripts(part: string): boolean {
    const result = this.#read().parts[part];
    return result?.passed === true && scriptsChangedSince(this.#checkout, result.commit).length === 0;
  }

  /** Adds the scripts with which all of RHEL 7's parts have passed to the record, and forgets those that are gone. */
  #scriptsOnRhel7({ parts, scriptsOnRhel7 }: ResultRecord): ResultRecord["scriptsOnRhel7"] {
    const hashes = hostScriptHashes(this.#checkout);
    const open = rhel7Parts.flatMap((part) =>
      parts[part]?.passed === true ? scriptsChangedSince(this.#checkout, parts[part].commit) : Object.keys(hashes),
    );
    return {
      ...filterKeys(scriptsOnRhel7, (name) => name in hashes),
      ...filterKeys(hashes, (name) => !open.includes(name)),
    };
  }

  statusOf(part: string): PartStatus {
    const result = this.#read().parts[part];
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
    const record = this.#read();
    record.parts[part] = result;
    if (rhel7Parts.includes(part)) record.scriptsOnRhel7 = this.#scriptsOnRhel7(record);
    writeFileSync(`${this.#file}.part`, `${JSON.stringify(record, null, 2)}\n`);
    renameSync(`${this.#file}.part`, this.#file);
  }

  /** Formats a table with the commit, the duration and the status of each part. */
  format(parts: readonly string[]): string {
    const results = this.#read().parts;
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
      `Host scripts that have not passed on RHEL 7's tools: ${truncatedList(this.scriptsNotPassedOnRhel7(), 10) || "none"}.`,
    ].join("\n");
  }
}
