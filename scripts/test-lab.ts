/**
 * `npm run test:lab` installs what the tests need, and then runs the local tests and the main lab scenarios (stories),
 * or only those given as arguments. `--check` also runs `npm run check`, after shellcheck is installed.
 * `npm run test:all` passes `--all`, which adds `npm test`, the checks, every story and the fault injection grid.
 */
import { availableParallelism } from "node:os";
import { relative, resolve } from "node:path";
import { run } from "node:test";
import { spec } from "node:test/reporters";
import { parseArgs } from "node:util";
import { buildLab } from "../lab/build.ts";
import { prepareLab, removeLab } from "../lab/lab.ts";
import { programsIn } from "../lab/programs.ts";
import { formatDuration } from "../providers/formats/text/duration.ts";
import { Failed } from "../tools/command.ts";
import { main, showProgress } from "../tools/progress.ts";
import { compiledModules } from "../tools/requirements.ts";
import { runChecks } from "./check.ts";
import { formatSlowest, longestFirst, saveDurations } from "./testing/durations.ts";
import { runQuickTests } from "./testing/run-quick.ts";
import { selectLabTests } from "./testing/selection.ts";
import { mainStories, storyName, testFilesOf, tierPatterns } from "./testing/tiers.ts";
import { watchVerdict } from "./testing/verdict.ts";

/**
 * `minutes` is the timeout for one file, which is twice what it needs on a busy machine. Some local tests only wait for
 * timeouts, so their concurrency is the number of processors plus one. Files that share the lab run one at a time.
 */
const stages = [
  { tier: "local", label: "local tests", concurrency: availableParallelism() + 1, minutes: 25 },
  { tier: "story", label: "stories on the lab", concurrency: 1, minutes: 45 },
  { tier: "grid", label: "the grid of faults", concurrency: 1, minutes: 180 },
] as const;

/** Runs the selected files that belong to this stage. */
async function runStage(stage: (typeof stages)[number], selected: readonly string[]): Promise<boolean> {
  const { tier, label, concurrency, minutes } = stage;
  const files = selected.filter((path) => tierPatterns[tier].test(path));
  if (files.length === 0) return true;
  const started = Date.now();
  showProgress(`${label}: ${files.length} files`);
  const durations = new Map<string, number>();
  const ordered = concurrency > 1 ? longestFirst(files) : files;
  const events = run({ files: ordered.map((path) => resolve(path)), concurrency, timeout: minutes * 60_000 });
  const hasPassed = watchVerdict(events);
  events.on("test:summary", ({ file, duration_ms }) => {
    if (file !== undefined) durations.set(relative(".", file), duration_ms);
  });
  for await (const text of events.compose(new spec())) process.stdout.write(String(text));
  const success = hasPassed();
  saveDurations(durations);
  showProgress(`${label}: slowest: ${formatSlowest(durations)}`);
  showProgress(`${label}: ${success ? "passed" : "FAILED"} in ${formatDuration((Date.now() - started) / 1000)}`);
  return success;
}

function parseOptions() {
  const flag = { type: "boolean" } as const;
  const options = { all: flag, check: flag, list: flag, programs: { type: "string" } } as const;
  try {
    return parseArgs({ options, allowPositionals: true });
  } catch {
    throw new Failed("usage: npm run test:lab -- [STORY… | PATH…] [--programs FOLDER] [--check] | --list");
  }
}

function listStories(): number {
  for (const path of testFilesOf("story"))
    console.log(`${storyName(path)}${mainStories.includes(path) ? " (runs by default)" : ""}`);
  return 0;
}

await main(async () => {
  const { values, positionals } = parseOptions();
  if (values.list === true) return listStories();
  const hasArguments = positionals.length > 0;
  const isAll = values.all === true;
  const defaultFiles = isAll ? testFilesOf("local", "story", "grid") : [...testFilesOf("local"), ...mainStories];
  const files = hasArguments ? selectLabTests(positionals) : defaultFiles;
  // A story that is given as an argument runs in full, including its optional parts.
  if (isAll || hasArguments) process.env["OPENSHIFT_MASTERS_TEST_ALL"] = "1";
  if (values.programs !== undefined) {
    const folder = resolve(process.env["INIT_CWD"] ?? ".", values.programs);
    programsIn(folder);
    process.env["OPENSHIFT_MASTERS_TEST_PROGRAMS"] = folder;
  }
  process.env["NODE_COMPILE_CACHE"] = compiledModules();
  // The lab for the first story is prepared now, while the Pulumi CLI may still be compiling.
  await buildLab("3.2.32", async (etcd) => (hasArguments ? undefined : prepareLab({ masters: 5, etcd })));
  const isFullRun = isAll && !hasArguments;
  const passed = [!isFullRun || (await runQuickTests({ files: testFilesOf("quick") }))];
  try {
    // The checks run together with the local tests, at a lower priority (`nice`). They do not run with the lab tests,
    // because `nice` has no effect against the lab's hosts, which are in other control groups.
    const [local, ...onLab] = stages;
    const checks = isFullRun || values.check === true ? [runChecks()] : [];
    passed.push(...(await Promise.all([...checks, runStage(local, files)])));
    for (const stage of onLab) passed.push(await runStage(stage, files));
    return passed.every(Boolean) ? 0 : 1;
  } finally {
    if (files.some((path) => !tierPatterns.local.test(path))) await removeLab();
  }
});
