import { messageOf } from "../../formats/text/refusal.ts";

/**
 * Calls `run` for each item, at most `concurrency` at a time, and returns the results in the same order. After a
 * failure, no further item is started, and the running ones are awaited.
 * @throws the error, or an AggregateError with all messages if several items failed
 */
export async function runConcurrently<W, T>(
  work: readonly W[],
  atOnce: number,
  run: (item: W) => Promise<T>,
): Promise<T[]> {
  const results: T[] = [];
  const failures: unknown[] = [];
  const queue = work.entries();
  const worker = async () => {
    // All workers share one iterator, so the first free worker takes the next item.
    for (const [at, item] of queue) {
      try {
        results[at] = await run(item);
      } catch (error) {
        failures.push(error);
      }
      if (failures.length > 0) return;
    }
  };
  await Promise.all(Array.from({ length: Math.min(Math.max(1, atOnce), work.length) }, worker));
  if (failures.length > 0) throw combinedError(failures);
  return results;
}

/** Runs `work` and waits for the background tasks that it starts. Errors are combined as in `runConcurrently`. */
export async function withBackgroundTasks(
  work: (begin: (task: () => Promise<void>) => void) => Promise<void>,
): Promise<void> {
  const failures: unknown[] = [];
  const failed = (error: unknown): void => void failures.push(error);
  const tasks: Promise<void>[] = [];
  await work((task) => tasks.push(task().catch(failed))).catch(failed);
  await Promise.all(tasks);
  if (failures.length > 0) throw combinedError(failures);
}

/** Returns a function that runs the tasks passed to it in order of arrival, at most `concurrency` at a time. */
export function createLimiter(atOnce: number): <T>(work: () => Promise<T>) => Promise<T> {
  const waiting: (() => void)[] = [];
  let free = atOnce;
  return async (work) => {
    if (free > 0) free -= 1;
    else await new Promise<void>((wake) => waiting.push(wake));
    try {
      return await work();
    } finally {
      const next = waiting.shift();
      if (next === undefined) free += 1;
      else next();
    }
  };
}

function combinedError(failures: readonly unknown[]): unknown {
  if (failures.length === 1) return failures[0];
  return new AggregateError(failures, failures.map(messageOf).join("\n"));
}
