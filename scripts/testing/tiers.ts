/** Assigns each test file to a tier by its path. The tier determines which command runs the file. */
import { globSync, readFileSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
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

/** In the title of a test. A plain `npm test` leaves it out; CI runs it, and so does a selection. */
export const slowTag = "[slow]";

/** True in `.ci/run`, `npm run test:lab` and `npm run test:all`. */
export const isThoroughRun = (): boolean => "OPENSHIFT_MASTERS_TEST_THOROUGH" in process.env;

export type Tier = keyof typeof tierPatterns;

/** Returns sorted paths, relative to the checkout. */
export const testFilesOf = (...tiers: readonly Tier[]): string[] =>
  globSync("tests/**/*.test.ts", { cwd: codeFolder })
    .filter((path) => tiers.some((tier) => tierPatterns[tier].test(path)))
    .sort();

/** Checks whether a test file starts programs, either itself or through a file in `tests/` that it imports. */
export function runsScripts(file: string): boolean {
  const paths = new Set([resolve(codeFolder, file)]);
  for (const path of paths) {
    const source = readFileSync(path, "utf8");
    if (/node:child_process|\/(?:local-host|requirements|command)\.ts/.test(source)) return true;
    for (const [, name = ""] of source.matchAll(/^import (?!type )[^;]*?"(\.[^"]+)";$/gm)) {
      const imported = resolve(dirname(path), name);
      if (imported.startsWith(join(codeFolder, "tests/"))) paths.add(imported);
    }
  }
  return false;
}

/** These tests start programs only as an administrator's or a developer's machine does. */
const withoutHostScripts =
  /^tests\/(?:(?:components|probes|scripts|simulation|tools)\/|commands\/(?!backup-host|completion))/;

/** Returns the files of `npm test` that run a second time, with old tools. */
export const hostScriptTests = (): string[] =>
  testFilesOf("quick").filter((path) => !withoutHostScripts.test(path) && runsScripts(path));

/** These tests run Pulumi, a browser, a developer's tools or the drill's sandbox, and no script for a host. */
const beyondRhel7 =
  /^tests\/(?:components\/|tools\/|scripts\/(?!old-tools)|installation|examples\/(?:machines|snapshot)|backup\/drill\/apply-sandbox|commands\/(?:documents-in-browser|tutorial|up-in-terminal))/;

/** Returns the tests that run with the tools of `--tools`, apart from the stories. */
export const rhel7Tests = (): string[] =>
  [...testFilesOf("local"), ...hostScriptTests()].filter((path) => !beyondRhel7.test(path));

/** The stories that a release needs on RHEL 7's tools. They retire, restore, replace, move, recover and rebuild. */
export const rhel7Stories: readonly string[] = ["first-master", "replace", "move", "recover", "rebuild"].map(
  (name) => `tests/lab/${name}.test.ts`,
);

/** The stories that `npm run test:lab` runs without arguments. */
export const mainStories = ["tests/lab/decommission.test.ts"];

export const storyName = (path: string): string => basename(path, ".test.ts");
