/** Which command runs a test file. The file's path decides. */
import { globSync } from "node:fs";
import { basename } from "node:path";
import { codeFolder } from "../../providers/formats/text/own-command.ts";

export const tierPatterns = {
  /** `npm test`: needs only Node and a shell. */
  quick: /^tests\/(?!lab\/|grid\/).*(?<!\.lab)\.test\.ts$/,
  /** `npm run test:lab`: needs root or programs that the lab installs, but no running lab. */
  local: /^tests\/(?!lab\/|grid\/).*\.lab\.test\.ts$/,
  /** Runs on the lab's hosts. */
  story: /^tests\/lab\/[^/]+\.test\.ts$/,
  /** The grid of faults, on the lab's hosts. */
  grid: /^tests\/grid\/[^/]+\.test\.ts$/,
} as const;

export type Tier = keyof typeof tierPatterns;

/** Sorted paths, relative to the checkout. */
export const testFilesOf = (...tiers: readonly Tier[]): string[] =>
  globSync("tests/**/*.test.ts", { cwd: codeFolder })
    .filter((path) => tiers.some((tier) => tierPatterns[tier].test(path)))
    .sort();

/** The stories that `npm run test:lab` runs without arguments. */
export const mainStories = ["decommission", "drill", "nodes"].map((name) => `tests/lab/${name}.test.ts`);

export const storyName = (path: string): string => basename(path, ".test.ts");
