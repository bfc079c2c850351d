/** Assigns each test file to a tier by its path. The tier determines which command runs the file. */
import { globSync } from "node:fs";
import { basename } from "node:path";
import { codeFolder } from "../../providers/formats/text/own-command.ts";

export const tierPatterns = {
  /** Run by `npm test`. These tests need only Node and a shell. */
  quick: /^tests\/(?!lab\/|grid\/).*(?<!\.lab)\.test\.ts$/,
  /** Run by `npm run test:lab`. These tests need root or programs that the lab installs, but no running lab. */
  local: /^tests\/(?!lab\/|grid\/).*\.lab\.test\.ts$/,
  /** End-to-end scenarios that run on the lab's hosts. */
  story: /^tests\/lab\/[^/]+\.test\.ts$/,
  /** Stories that inject a fault into every step of an operation. */
  grid: /^tests\/grid\/[^/]+\.test\.ts$/,
} as const;

export type Tier = keyof typeof tierPatterns;

/** Returns sorted paths, relative to the checkout. */
export const testFilesOf = (...tiers: readonly Tier[]): string[] =>
  globSync("tests/**/*.test.ts", { cwd: codeFolder })
    .filter((path) => tiers.some((tier) => tierPatterns[tier].test(path)))
    .sort();

/** The stories that `npm run test:lab` runs without arguments. */
export const mainStories = ["decommission", "drill", "nodes"].map((name) => `tests/lab/${name}.test.ts`);

export const storyName = (path: string): string => basename(path, ".test.ts");
