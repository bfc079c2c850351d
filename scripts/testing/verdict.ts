/** Determines whether a run of Node's test runner has passed. */
import type { run } from "node:test";

/** Call the returned function after the last event. Node's own summary is not enough: it misses a suite that throws. */
export function watchVerdict(events: ReturnType<typeof run>): () => boolean {
  let [hasPassed, hasFailure] = [false, false];
  events.on("test:fail", () => (hasFailure = true));
  events.on("test:summary", ({ file, success }) => {
    if (file === undefined) hasPassed = success;
  });
  return () => hasPassed && !hasFailure;
}
