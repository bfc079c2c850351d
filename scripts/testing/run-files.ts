/** Runs the test files of `npm run test:lab`, each in its own process. */
import { availableParallelism } from "node:os";
import { relative, resolve } from "node:path";
import { run } from "node:test";
import { spec } from "node:test/reporters";
import { formatDuration } from "../../providers/formats/text/duration.ts";
import { showProgress } from "../../tools/progress.ts";
import { formatSlowest, longestFirst, saveDurations } from "./durations.ts";
import { localParts } from "./results.ts";
import { watchVerdict } from "./verdict.ts";

/** The timeouts for one file, in minutes. Each is twice what the file needs on a busy machine. */
export const fileTimeouts = { local: 25, story: 45, fullGrid: 600 };

/** Some local tests only wait for timeouts, so there is one more process than there are processors. */
export async function runFiles(label: string, files: readonly string[], minutes: number): Promise<boolean> {
  const started = Date.now();
  showProgress(`${label} …`);
  const durations = new Map<string, number>();
  const events = run({
    files: longestFirst(files).map((path) => resolve(path)),
    concurrency: availableParallelism() + 1,
    timeout: minutes * 60_000,
  });
  const hasPassed = watchVerdict(events);
  events.on("test:summary", ({ file, duration_ms }) => {
    if (file !== undefined) durations.set(relative(".", file), duration_ms);
  });
  for await (const text of events.compose(new spec())) process.stdout.write(String(text));
  const success = hasPassed();
  saveDurations(durations);
  if (files.length > 1) showProgress(`${label}: slowest: ${formatSlowest(durations)}`);
  showProgress(`${label}: ${success ? "passed" : "FAILED"} in ${formatDuration((Date.now() - started) / 1000)}`);
  return success;
}

export const runLocalFiles = (files: readonly string[]): Promise<boolean> =>
  runFiles(localParts.local, files, fileTimeouts.local);
