/** Records which parts of `npm run test:all` have passed. The record is committed, so another machine can continue. */
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { z } from "zod";
import { sumOf } from "../../providers/formats/collections.ts";
import { formatDuration } from "../../providers/formats/text/duration.ts";
import { codeFolder } from "../../providers/formats/text/own-command.ts";
import { sourceTreeHash } from "./source-tree.ts";
import { storyName, testFilesOf } from "./tiers.ts";

/** The parts that need no running lab. Every story is a part too, under its own name. */
export const localParts = { quick: "npm test", checks: "npm run check", local: "local tests" } as const;

export const allTestParts = (): string[] => [
  ...Object.values(localParts),
  ...testFilesOf("story", "grid").map(storyName),
];

const recordSchema = z.object({
  tree: z.string(),
  parts: z.record(z.string(), z.object({ passed: z.boolean(), seconds: z.number() })),
});

/** The latest result of each part, on the source tree that the checkout had when this object was created. */
export class TestResults {
  readonly tree: string;
  readonly #checkout: string;
  readonly #file: string;

  constructor(checkout = codeFolder) {
    this.tree = sourceTreeHash(checkout);
    this.#checkout = checkout;
    this.#file = join(checkout, "tests/results.json");
  }

  #read(): z.infer<typeof recordSchema>["parts"] {
    if (!existsSync(this.#file)) return {};
    const { tree, parts } = recordSchema.parse(JSON.parse(readFileSync(this.#file, "utf8")));
    return tree === this.tree ? parts : {};
  }

  hasPassed(part: string): boolean {
    return this.#read()[part]?.passed === true;
  }

  /** Runs a part and stores its result, unless the source has changed in the meantime. */
  async record(part: string, run: () => Promise<boolean>): Promise<boolean> {
    const started = Date.now();
    const passed = await run();
    if (sourceTreeHash(this.#checkout) !== this.tree) return passed;
    const parts = { ...this.#read(), [part]: { passed, seconds: Math.round((Date.now() - started) / 1000) } };
    mkdirSync(dirname(this.#file), { recursive: true });
    writeFileSync(`${this.#file}.part`, `${JSON.stringify({ tree: this.tree, parts }, null, 2)}\n`);
    renameSync(`${this.#file}.part`, this.#file);
    return passed;
  }

  /** Formats a table with the result and the duration of each part. */
  format(parts: readonly string[]): string {
    const results = this.#read();
    const width = Math.max(...parts.map((part) => part.length));
    const rows = parts.map((part) => {
      const result = results[part];
      const text = result && `${result.passed ? "passed" : "FAILED"}  ${formatDuration(result.seconds)}`;
      return `${part.padEnd(width)}  ${text ?? "not run"}`;
    });
    const passed = parts.filter((part) => results[part]?.passed);
    const total = formatDuration(sumOf(passed, (part) => results[part]?.seconds ?? 0));
    return [...rows, `${passed.length} of ${parts.length} have passed on source tree ${this.tree}, in ${total}.`].join(
      "\n",
    );
  }
}
