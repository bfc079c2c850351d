/** Turns the arguments of a test command into test files. */
import { existsSync, readFileSync } from "node:fs";
import { join, relative, resolve } from "node:path";
import { codeFolder } from "../../providers/formats/text/own-command.ts";
import { Failed } from "../../tools/command.ts";
import { isThoroughRun, storyName, testFilesOf } from "./tiers.ts";

export interface TestSelection {
  readonly files: readonly string[];
  /** If set, only the tests whose title or suite title contains this text are run. */
  readonly title?: string;
  /** If set, the tests with `slowTag` are left out. */
  readonly withoutSlow?: true;
}

/** @param arg a file or folder, relative to where npm was called or to the checkout; or any part of a path */
function matchPaths(files: readonly string[], arg: string): string[] {
  const path = [process.env["INIT_CWD"] ?? ".", codeFolder].map((from) => resolve(from, arg)).find(existsSync);
  const inTests = path === undefined ? "" : relative(codeFolder, path);
  if (!/^tests(?:\/|$)/.test(inTests)) return files.filter((file) => file.includes(arg));
  return files.filter((file) => file === inTests || file.startsWith(`${inTests}/`));
}

/** Selects the files for `npm test`, by path or else by test title. @throws Failed if an argument matches nothing */
export function selectQuickTests(args: readonly string[]): TestSelection {
  const all = testFilesOf("quick");
  if (args.length === 0) return { files: all, ...(!isThoroughRun() && { withoutSlow: true }) };
  const unmatched = args.find((arg) => matchPaths(all, arg).length === 0);
  if (unmatched === undefined) return { files: [...new Set(args.flatMap((arg) => matchPaths(all, arg)))] };
  if (matchPaths(testFilesOf("local", "story", "grid"), unmatched).length > 0)
    throw new Failed(`"${unmatched}" needs more than Node and a shell. Run: npm run test:lab -- ${unmatched}`);
  const title = args.join(" ");
  const files = all.filter((file) => readFileSync(join(codeFolder, file), "utf8").includes(title));
  if (files.length === 0)
    throw new Failed(`No test matches "${title}". Give a file or folder below tests/, or a part of a test's title.`);
  return { files, title };
}

/** Selects the files for `npm run test:lab`, by story name or by path. @throws Failed if an argument matches nothing */
export function selectLabTests(args: readonly string[]): string[] {
  const selected = args.flatMap((arg) => {
    const story = testFilesOf("story", "grid").filter((path) => storyName(path) === arg);
    const files = story.length > 0 ? story : matchPaths(testFilesOf("local", "story", "grid"), arg);
    if (files.length > 0) return files;
    throw new Failed(
      matchPaths(testFilesOf("quick"), arg).length > 0
        ? `"${arg}" does not need the lab. Run: npm test -- ${arg}`
        : `No story or test file matches "${arg}". List the stories with: npm run test:lab -- --list`,
    );
  });
  return [...new Set(selected)];
}
