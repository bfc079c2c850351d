/** Runs the tests of `npm test` in a few processes. Starting one for each file would take longer than the tests. */
import { readFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join, relative } from "node:path";
import { text } from "node:stream/consumers";
import { run } from "node:test";
import { spec } from "node:test/reporters";
import { groupBy } from "../../providers/formats/collections.ts";
import { formatDuration } from "../../providers/formats/text/duration.ts";
import { showProgress } from "../../tools/progress.ts";
import { formatSlowest } from "./durations.ts";
import { createPlainPath } from "./plain-path.ts";
import type { TestSelection } from "./selection.ts";
import { TestTally } from "./tally.ts";
import { runsScripts, slowTag } from "./tiers.ts";
import { watchVerdict } from "./verdict.ts";

/** The planners allocate many short-lived objects; a larger young generation saves garbage collections. */
const execArgv = ["--max-semi-space-size=64"];
/** Ends a process whose tests hang. It must leave room for a slow machine, and for all cases in a full run. */
const processTimeout = (): number =>
  (["ALL", "FULL_GRID"].some((name) => `OPENSHIFT_MASTERS_TEST_${name}` in process.env) ? 240 : 60) * 60_000;

interface GroupResult {
  readonly success: boolean;
  readonly report: string;
}

const patternFor = (text: string): string => text.replace(/[\\^$.*+?()[\]{}|/]/g, "\\$&");

const titleFilter = ({ title, withoutSlow }: TestSelection) => ({
  ...(title !== undefined && { testNamePatterns: patternFor(title) }),
  ...(withoutSlow && { testSkipPatterns: patternFor(slowTag) }),
});

async function runGroup(selection: TestSelection, tally: TestTally): Promise<GroupResult> {
  const { files, title } = selection;
  const entry = join(import.meta.dirname, "shared-process.ts");
  // Node filters a suite by title before an asynchronous import has filled it, so filtered files share no process.
  const isShared = title === undefined;
  const events = run({
    ...(isShared ? { files: [entry], argv: files } : { files }),
    execArgv,
    timeout: processTimeout(),
    ...titleFilter(selection),
  });
  const hasPassed = watchVerdict(events);
  const skipped: string[] = [];
  events.on("test:pass", ({ name, nesting, skip, details }) => {
    if (skip !== undefined) skipped.push(`"${name}" was skipped. Move it to a *.lab.test.ts file.\n`);
    else if (nesting === 0 && (isShared || files.includes(name))) tally.fileEnded(name, details.duration_ms);
    else if (details.type !== "suite") tally.testPassed();
  });
  events.on("test:fail", ({ name, nesting, details }) => {
    if (nesting === 0 && files.includes(name)) tally.fileEnded(name, details.duration_ms);
    if (nesting === 0 || details.type !== "suite") showProgress(`FAILED: ${name}`);
  });
  const report = await text(events.compose<NodeJS.ReadableStream>(new spec()));
  return { success: hasPassed() && skipped.length === 0, report: report + skipped.join("") };
}

/**
 * The files that share a process, by their path below `tests/`. Each process must load and optimize the program again,
 * so there are few. The longest in a thorough run come first, so that no processor is idle at the end.
 */
const groups = [
  /^simulation\/[s-z]|^probes\//,
  /^simulation\/[a-q]|^search\/|^engine\//,
  /^simulation\/|^checks\/|^actions\/|^formats\//,
  /^cluster\/|^backup\/|^remote\//,
  /^/,
];

/** Returns the files of each process. A file that mocks Pulumi runs alone, because the SDK's mocks are global. */
function splitIntoProcesses(files: readonly string[]): string[][] {
  const alone = files.filter((file) => readFileSync(file, "utf8").includes("runtime.setMocks("));
  const shared = groupBy(
    files.filter((file) => !alone.includes(file)),
    (file) => groups.find((group) => group.test(relative("tests", file))),
  );
  const processes = [...groups.map((group) => shared.get(group) ?? []), ...alone.map((file) => [file])];
  return processes.filter((some) => some.length > 0);
}

/** On other systems, skips the tests that run host scripts, because those scripts need GNU options and /proc. */
function withoutLinuxOnly(files: readonly string[]): readonly string[] {
  if (process.platform === "linux") return files;
  const portable = files.filter((file) => !runsScripts(file));
  showProgress(`skipping ${files.length - portable.length} files that run shell scripts for Linux`);
  return portable;
}

/** @param verbose whether to list every test; otherwise only the tests of a process that failed are listed */
export async function runQuickTests(selection: TestSelection, verbose = false): Promise<boolean> {
  const started = Date.now();
  const path = process.env["PATH"];
  const files = withoutLinuxOnly(selection.files);
  const queue = splitIntoProcesses(files);
  const tally = new TestTally(files.length);
  const results: GroupResult[] = [];
  const work = async (): Promise<void> => {
    for (let next = queue.shift(); next !== undefined; next = queue.shift()) {
      const result = await runGroup({ ...selection, files: next }, tally);
      results.push(result);
      if (verbose || !result.success) process.stdout.write(result.report);
    }
  };
  process.env["PATH"] = createPlainPath();
  // Some tests wait for a script's deadline, so there is one more process than there are processors.
  await Promise.all(Array.from({ length: availableParallelism() + 1 }, work));
  process.env["PATH"] = path;
  const { passed, durations } = tally;
  const success = passed > 0 && results.every((result) => result.success);
  if (!verbose) showProgress(`slowest: ${formatSlowest(durations)}`);
  if (selection.withoutSlow)
    showProgress(`left to CI: the tests that are tagged ${slowTag}, and the rest of each sample`);
  const took = formatDuration((Date.now() - started) / 1000);
  showProgress(success ? `${passed} tests passed in ${took}` : `FAILED: ${passed} tests passed in ${took}`);
  return success;
}

/** Runs each file in its own process, and again whenever a file that it imports changes. Stop it with Ctrl-C. */
export async function watchQuickTests(selection: TestSelection): Promise<void> {
  process.env["PATH"] = createPlainPath();
  process.once("SIGINT", () => process.exit(130));
  const events = run({
    files: withoutLinuxOnly(selection.files),
    watch: true,
    concurrency: true,
    execArgv,
    ...titleFilter(selection),
  });
  events.on("test:watch:drained", () => showProgress("waiting for changes; press Ctrl-C to stop"));
  for await (const part of events.compose(new spec())) process.stdout.write(String(part));
}
