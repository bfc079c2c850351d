/** `npm test`: sets everything up, then runs the checks and tests. `--all` adds the longer stories and the grids. */
import { globSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join, relative } from "node:path";
import { run } from "node:test";
import { spec } from "node:test/reporters";
import { buildLab } from "../lab/build.ts";
import { prepareLab, removeLab } from "../lab/lab.ts";
import { formatDuration } from "../providers/text/duration.ts";
import { cacheFolder, compiledModules } from "../tools/needs.ts";
import { main, showProgress } from "../tools/say.ts";
import { runChecks } from "./check.ts";

const root = join(import.meta.dirname, "..");
/** The main jobs; every other story on the lab takes minutes of its own, and waits for `--all`. */
const mainStories = ["decommission", "drill", "nodes", "replace"].map((name) => `tests/lab/${name}.test.ts`);
/** Milliseconds that each file took the last time on this machine, by its path. */
const timesFile = join(cacheFolder(), "test-times.json");

/** The files of tests in a folder of `tests/`; without one, all that need no lab. */
function testsIn(folder?: "lab" | "grid"): string[] {
  const all = globSync("tests/**/*.test.ts", { cwd: root });
  return all.filter((path) => (/^tests\/(lab|grid)\//.exec(path)?.[1] ?? undefined) === folder).sort();
}

/**
 * @param atOnce how many files at the same time; those that share the lab go one after the other
 * @param minutes after which a file is taken to hang: twice what it needs on a busy machine
 */
async function testsPass(what: string, files: readonly string[], atOnce = 1, minutes = 25): Promise<boolean> {
  const started = Date.now();
  showProgress(`${what}: ${files.length} files`);
  const took = new Map<string, number>();
  let success = false as boolean;
  const events = run({
    files: (atOnce > 1 ? longestFirst(files) : files).map((path) => join(root, path)),
    concurrency: atOnce,
    timeout: minutes * 60_000,
  });
  events.on("test:summary", (summary) => {
    if (summary.file === undefined) ({ success } = summary);
    else took.set(relative(root, summary.file), summary.duration_ms);
  });
  for await (const text of events.compose(new spec())) process.stdout.write(String(text));
  rememberTimes(took);
  const slowest = [...took].toSorted(([, a], [, b]) => b - a).slice(0, 8);
  showProgress(`${what}: longest: ${slowest.map(([path, ms]) => `${path} ${formatDuration(ms / 1000)}`).join(", ")}`);
  showProgress(`${what}: ${success ? "passed" : "FAILED"} in ${formatDuration((Date.now() - started) / 1000)}`);
  return success;
}

/** So that no processor is idle at the end; what was never run here may be long. */
function longestFirst(files: readonly string[]): string[] {
  const times = lastTimes();
  const timeOf = (path: string) => times[path] ?? Infinity;
  return files.toSorted((a, b) => (timeOf(a) === timeOf(b) ? 0 : timeOf(b) - timeOf(a)));
}

function lastTimes(): Record<string, number> {
  try {
    return JSON.parse(readFileSync(timesFile, "utf8")) as Record<string, number>;
  } catch {
    return {};
  }
}

function rememberTimes(took: ReadonlyMap<string, number>): void {
  mkdirSync(cacheFolder(), { recursive: true });
  writeFileSync(timesFile, JSON.stringify({ ...lastTimes(), ...Object.fromEntries(took) }, null, 1));
}

await main(async () => {
  const all = process.argv.includes("--all");
  if (all) process.env["OPENSHIFT_MASTERS_TEST_ALL"] = "1";
  process.env["NODE_COMPILE_CACHE"] = compiledModules();
  // the lab of the main job
  await buildLab("3.2.32", (etcd) => prepareLab({ masters: 5, etcd }));
  try {
    // The checks give way to these tests by `nice`. They would not to the lab, whose hosts are in other control groups
    // and need every processor to start.
    const [checked, local] = await Promise.all([
      runChecks(),
      // some of them wait for deadlines: one more than there are processors
      testsPass("pure and local tests", testsIn(), availableParallelism() + 1),
    ]);
    const onLab = await testsPass("tests on the lab", all ? testsIn("lab") : mainStories, 1, 45);
    const grid = !all || (await testsPass("the grid of faults", testsIn("grid"), 1, 180));
    return checked && local && onLab && grid ? 0 : 1;
  } finally {
    await removeLab();
  }
});
