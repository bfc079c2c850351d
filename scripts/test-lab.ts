/**
 * `npm run test:lab` installs what the tests need, and then runs the local tests and the main lab scenarios (stories),
 * or only those given as arguments. `--check` also runs `npm run check`, after shellcheck is installed.
 * `npm run test:all` passes `--all`, which runs `npm test`, the checks, the local tests and every story, except those
 * whose recorded result already counts for a release. With `--tools`, it runs what a release needs on RHEL 7's tools.
 */
import { copyFileSync, existsSync, mkdirSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { buildLab } from "../lab/build.ts";
import { toolsFolderOf, toolsVariable } from "../lab/host-tools.ts";
import { prepareLab, removeLab } from "../lab/lab.ts";
import { programsIn, programsVariable } from "../lab/programs.ts";
import { commandLog } from "../lab/stack.ts";
import { Failed } from "../tools/command.ts";
import { main, showProgress } from "../tools/progress.ts";
import { cacheFolder, compiledModules } from "../tools/requirements.ts";
import { runChecks } from "./check.ts";
import { runWithOldTools } from "./testing/old-tools.ts";
import { TestResults, allTestParts, localParts, onRhel7, rhel7Parts } from "./testing/results.ts";
import { requireRhel7Versions } from "./testing/rhel7.ts";
import { fileTimeouts, runFiles, runLocalFiles } from "./testing/run-files.ts";
import { runQuickTests } from "./testing/run-quick.ts";
import { selectLabTests } from "./testing/selection.ts";
import {
  hostScriptTests,
  mainStories,
  rhel7Stories,
  rhel7Tests,
  storyName,
  testFilesOf,
  tierPatterns,
} from "./testing/tiers.ts";

/** Runs a story. If it fails, the output of its commands is saved, because the next story deletes the lab's folder. */
async function runStory(path: string, minutes: number): Promise<boolean> {
  const success = await runFiles(`story ${storyName(path)}`, [path], minutes);
  if (!success && existsSync(commandLog)) {
    const copy = join(cacheFolder(), "log", `story-${storyName(path)}.log`);
    mkdirSync(dirname(copy), { recursive: true });
    copyFileSync(commandLog, copy);
    showProgress(`story ${storyName(path)}: the output of its commands is in ${copy}`);
  }
  return success;
}

function parseOptions() {
  const flag = { type: "boolean", default: false } as const;
  const folder = { type: "string" } as const;
  const options = { all: flag, check: flag, list: flag, "full-grid": flag, programs: folder, tools: folder } as const;
  try {
    return parseArgs({ options, allowPositionals: true });
  } catch {
    throw new Failed(
      "usage: npm run test:lab -- [STORY… | PATH…] [--programs FOLDER] [--tools FOLDER] [--full-grid] [--check] | --list",
    );
  }
}

type Options = ReturnType<typeof parseOptions>["values"];

/** Passes the options to the test processes. */
function setTestEnvironment(options: Options, runsWholeStories: boolean): void {
  process.env["OPENSHIFT_MASTERS_TEST_THOROUGH"] = "1";
  if (runsWholeStories) process.env["OPENSHIFT_MASTERS_TEST_ALL"] = "1";
  if (options["full-grid"]) process.env["OPENSHIFT_MASTERS_TEST_FULL_GRID"] = "1";
  if (options.programs !== undefined) {
    const folder = resolve(process.env["INIT_CWD"] ?? ".", options.programs);
    programsIn(folder);
    process.env[programsVariable] = folder;
  }
  if (options.tools !== undefined) process.env[toolsVariable] = toolsFolderOf(options.tools);
  process.env["NODE_COMPILE_CACHE"] = compiledModules();
}

/** Runs a part of the tests, and returns whether it has passed. */
type PartRunner = (part: string, work: () => Promise<boolean>) => Promise<boolean>;

/** Without the old tools, only the local tests run, because `npm test` covers the others with this machine's tools. */
const runLocalTests = async (files: readonly string[]): Promise<boolean> =>
  (await runWithOldTools({ files })) ?? runLocalFiles(files.filter((path) => tierPatterns.local.test(path)));

/**
 * The checks run together with the local tests, at a lower priority (`nice`). They do not run with the stories, because
 * `nice` has no effect against the lab's hosts, which are in other control groups.
 */
async function runLocalParts(files: readonly string[], withChecks: boolean, runPart: PartRunner): Promise<boolean> {
  const passed = await Promise.all([
    !withChecks || runPart(localParts.checks, runChecks),
    files.length === 0 || runPart(localParts.local, () => runLocalTests(files)),
  ]);
  return passed.every(Boolean);
}

async function runStories(paths: readonly string[], options: Options, runPart: PartRunner): Promise<boolean> {
  const minutes = options["full-grid"] ? fileTimeouts.fullGrid : fileTimeouts.story;
  const passed: boolean[] = [];
  try {
    for (const path of paths) passed.push(await runPart(storyName(path), () => runStory(path, minutes)));
  } finally {
    if (paths.length > 0) await removeLab();
  }
  return passed.every(Boolean);
}

const runUnrecorded: PartRunner = (_part, work) => work();

/** Only `npm run test:all` records results, and only with the default programs and faults. */
const isRecorded = (options: Options): boolean =>
  options.all && options.programs === undefined && options.tools === undefined && !options["full-grid"];

/** Installs what the tests need. The main story's cluster is created while the Pulumi CLI may be compiling. */
const buildAndPrepareLab = (): Promise<unknown> => buildLab("3.2.32", (etcd) => prepareLab({ masters: 5, etcd }));

async function runEverything(options: Options): Promise<boolean> {
  setTestEnvironment(options, true);
  await buildAndPrepareLab();
  const results = new TestResults();
  const runUnlessPassed: PartRunner = async (part, work) =>
    results.countsForRelease(part) || results.record(part, work);
  const runPart = isRecorded(options) ? runUnlessPassed : runUnrecorded;
  const passed = [
    await runPart(localParts.quick, () => runQuickTests({ files: testFilesOf("quick") })),
    await runLocalParts([...testFilesOf("local"), ...hostScriptTests()], true, runPart),
    await runStories(testFilesOf("story", "grid"), options, runPart),
  ];
  if (isRecorded(options)) console.log(results.format(allTestParts()));
  return passed.every(Boolean);
}

/** Runs the given stories, or else the parts that have not passed with the current host scripts. */
async function runOnRhel7(tools: string, stories: readonly string[], options: Options): Promise<boolean> {
  setTestEnvironment(options, true);
  requireRhel7Versions(toolsFolderOf(tools), process.env[programsVariable]);
  await buildLab("3.2.32");
  const results = new TestResults();
  const runPart: PartRunner = async (part, work) =>
    (stories.length === 0 && results.hasPassedWithCurrentScripts(onRhel7(part))) || results.record(onRhel7(part), work);
  const passed =
    stories.length > 0
      ? [await runStories(stories, options, runPart)]
      : [await runLocalParts(rhel7Tests(), false, runPart), await runStories(rhel7Stories, options, runPart)];
  console.log(results.format(rhel7Parts));
  return passed.every(Boolean);
}

/** A story that is given as an argument runs in full, including its optional parts. */
async function runSelected(files: readonly string[], options: Options): Promise<boolean> {
  setTestEnvironment(options, true);
  await buildLab("3.2.32");
  const results = new TestResults();
  const runPart: PartRunner = isRecorded(options) ? (part, work) => results.record(part, work) : runUnrecorded;
  const localFiles = files.filter((path) => tierPatterns.local.test(path));
  const stories = files.filter((path) => !localFiles.includes(path));
  const passed = [
    await runLocalParts(localFiles, options.check, runUnrecorded),
    await runStories(stories, options, runPart),
  ];
  return passed.every(Boolean);
}

async function runMainTests(options: Options): Promise<boolean> {
  setTestEnvironment(options, false);
  await buildAndPrepareLab();
  const files = options.tools === undefined ? [...testFilesOf("local"), ...hostScriptTests()] : rhel7Tests();
  const passed = [
    await runLocalParts(files, options.check, runUnrecorded),
    await runStories(mainStories, options, runUnrecorded),
  ];
  return passed.every(Boolean);
}

await main(async () => {
  const { values: options, positionals } = parseOptions();
  if (options.list) {
    console.log(new TestResults().format(allTestParts()));
    return 0;
  }
  if (options.all && options.tools !== undefined)
    return (await runOnRhel7(options.tools, selectLabTests(positionals), options)) ? 0 : 1;
  if (positionals.length > 0) return (await runSelected(selectLabTests(positionals), options)) ? 0 : 1;
  return (await (options.all ? runEverything(options) : runMainTests(options))) ? 0 : 1;
});
