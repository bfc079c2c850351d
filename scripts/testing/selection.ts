/** Turns the arguments of a test command into test files. */
import { existsSync, readFileSync } from "node:fs";
import { join, relative, resolve } from "node:path";
import { codeFolder } from "../../providers/formats/text/own-command.ts";
import { Failed } from "../../tools/command.ts";
import { storyName, testFilesOf } from "./tiers.ts";

export interface TestSelection {
  readonly files: readonly string[];
  /** If set, only the tests whose title or suite title contains this text are run. */
  readonly title?: string;
}

/** @param word a file or folder, relative to where npm was called or to the checkout; or any part of a path */
function matchPaths(files: readonly string[], word: string): string[] {
  const path = [process.env["INIT_CWD"] ?? ".", codeFolder].map((from) => resolve(from, word)).find(existsSync);
  const inTests = path === undefined ? "" : relative(codeFolder, path);
  if (!/^tests(?:\/|$)/.test(inTests)) return files.filter((file) => file.includes(word));
  return files.filter((file) => file === inTests || file.startsWith(`${inTests}/`));
}

/** Selects the files for `npm test`, by path or else by test title. @throws Failed if an argument matches nothing */
export function selectQuickTests(words: readonly string[]): TestSelection {
  const all = testFilesOf("quick");
  if (words.length === 0) return { files: all };
  const unmatched = words.find((word) => matchPaths(all, word).length === 0);
  if (unmatched === undefined) return { files: [...new Set(words.flatMap((word) => matchPaths(all, word)))] };
  if (matchPaths(testFilesOf("local", "story", "grid"), unmatched).length > 0)
    throw new Failed(`"${unmatched}" needs more than Node and a shell. Run: npm run test:lab -- ${unmatched}`);
  const title = words.join(" ");
  const files = all.filter((file) => readFileSync(join(codeFolder, file), "utf8").includes(title));
  if (files.length === 0)
    throw new Failed(`No test matches "${title}". Give a file or folder below tests/, or a part of a test's title.`);
  return { files, title };
}

/** Selects the files for `npm run test:lab`, by story name or by path. @throws Failed if an argument matches nothing */
export function selectLabTests(words: readonly string[]): string[] {
  const selected = words.flatMap((word) => {
    const story = testFilesOf("story").filter((path) => storyName(path) === word);
    const files = story.length > 0 ? story : matchPaths(testFilesOf("local", "story", "grid"), word);
    if (files.length > 0) return files;
    throw new Failed(
      matchPaths(testFilesOf("quick"), word).length > 0
        ? `"${word}" does not need the lab. Run: npm test -- ${word}`
        : `No story or test file matches "${word}". List the stories with: npm run test:lab -- --list`,
    );
  });
  return [...new Set(selected)];
}
