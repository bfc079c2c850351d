/** Runs the tests of `npm test` in a few processes. Starting one for each file would take longer than the tests. */
import { readFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { basename, join } from "node:path";
import { text } from "node:stream/consumers";
import { run } from "node:test";
import { spec } from "node:test/reporters";
import { groupBy, sumOf } from "../../providers/formats/collections.ts";
import { formatDuration } from "../../providers/formats/text/duration.ts";
import { showProgress } from "../../tools/progress.ts";
import { formatSlowest } from "./durations.ts";
import { createPlainPath } from "./plain-path.ts";
import type { TestSelection } from "./selection.ts";
import { runsScripts } from "./tiers.ts";
import { watchVerdict } from "./verdict.ts";

/** The planners allocate many short-lived objects; a larger young generation saves garbage collections. */
const execArgv = ["--max-semi-space-size=64"];
/** Returns the timeout for all the tests in one process. `--full-grid` makes the simulation tests much longer. */
const processTimeout = (): number => ("OPENSHIFT_MASTERS_TEST_FULL_GRID" in process.env ? 120 : 30) * 60_000;

interface GroupResult {
  readonly passed: number;
  readonly success: boolean;
  readonly report: string;
}

const titleFilter = (title: string | undefined) =>
  title === undefined ? {} : { testNamePatterns: title.replace(/[\\^$.*+?()[\]{}|/]/g, "\\$&") };

/** @param durations receives the duration of each file, in milliseconds */
async function runGroup({ files, title }: TestSelection, durations: Map<string, number>): Promise<GroupResult> {
  const entry = join(import.meta.dirname, "shared-process.ts");
  // Node filters a suite by title before an asynchronous import has filled it, so filtered files share no process.
  const isShared = title === undefined;
  const events = run({
    ...(isShared ? { files: [entry], argv: files } : { files }),
    execArgv,
    timeout: processTimeout(),
    ...titleFilter(title),
  });
  const hasPassed = watchVerdict(events);
  let passed = 0;
  const skipped: string[] = [];
  events.on("test:pass", ({ name, nesting, skip, details }) => {
    if (skip !== undefined) skipped.push(`"${name}" was skipped. Move it to a *.lab.test.ts file.\n`);
    else if (nesting === 0 && (isShared || files.includes(name))) durations.set(name, details.duration_ms);
    else if (details.type !== "suite") passed += 1;
  });
  const report = await text(events.compose<NodeJS.ReadableStream>(new spec()));
  return { passed, success: hasPassed() && skipped.length === 0, report: report + skipped.join("") };
}

/** The folders of `tests/` that share a process. All other folders share one more process. */
const groups = [
  ["checks", "engine"],
  ["cluster"],
  ["formats"],
  ["resources", "actions"],
  ["probes"],
  ["search"],
  ["commands"],
];

const isSimulationTest = (file: string): boolean => file.startsWith("tests/simulation/");

/**
 * Returns the name of the process for a file. A file that mocks Pulumi runs alone, because the SDK's mocks are global.
 * The simulation tests get three processes, because a larger one would still run long after all the others have finished.
 */
function processOf(file: string): string {
  if (readFileSync(file, "utf8").includes("runtime.setMocks(")) return file;
  if (isSimulationTest(file))
    return `simulation, ${basename(file) < "r" ? "a to q" : basename(file) < "s" ? "r" : "s to z"}`;
  return groups.find((folders) => folders.includes(file.split("/")[1] ?? ""))?.join(", ") ?? "other folders";
}

/** Estimates the run time. A file of simulation tests takes about as long as ten other files. */
const estimateWork = (files: readonly string[]): number => sumOf(files, (file) => (isSimulationTest(file) ? 10 : 1));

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
  // The groups with the most work start first, so that no processor is idle at the end.
  const queue = [...groupBy(withoutLinuxOnly(selection.files), processOf)].sort(
    ([, a], [, b]) => estimateWork(b) - estimateWork(a),
  );
  const durations = new Map<string, number>();
  const results: GroupResult[] = [];
  const work = async (): Promise<void> => {
    for (let next = queue.shift(); next !== undefined; next = queue.shift()) {
      const [name, files] = next;
      const result = await runGroup({ ...selection, files }, durations);
      results.push(result);
      if (verbose || !result.success) process.stdout.write(result.report);
      showProgress(`${name}: ${result.success ? `${result.passed} passed` : "FAILED"}`);
    }
  };
  process.env["PATH"] = createPlainPath();
  // Some tests wait for a script's deadline, so there is one more process than there are processors.
  await Promise.all(Array.from({ length: availableParallelism() + 1 }, work));
  process.env["PATH"] = path;
  const passed = sumOf(results, (result) => result.passed);
  const success = passed > 0 && results.every((result) => result.success);
  if (!verbose) showProgress(`slowest: ${formatSlowest(durations)}`);
  const took = formatDuration((Date.now() - started) / 1000);
  showProgress(success ? `${passed} tests passed in ${took}` : `FAILED: ${passed} tests passed in ${took}`);
  return success;
}

/** Runs each file in its own process, and again whenever a file that it imports changes. Stop it with Ctrl-C. */
export async function watchQuickTests({ files, title }: TestSelection): Promise<void> {
  process.env["PATH"] = createPlainPath();
  process.once("SIGINT", () => process.exit(130));
  const events = run({
    files: withoutLinuxOnly(files),
    watch: true,
    concurrency: true,
    execArgv,
    ...titleFilter(title),
  });
  events.on("test:watch:drained", () => showProgress("waiting for changes; press Ctrl-C to stop"));
  for await (const part of events.compose(new spec())) process.stdout.write(String(part));
}
