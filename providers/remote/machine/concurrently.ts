import { messageOf } from "../../formats/text/explained-error.ts";

/**
 * Calls `run` for each item, at most `concurrency` at a time, and returns the results in the same order. After a
 * failure, no further item is started, and the running ones are awaited.
 * @throws the error, or an AggregateError with all messages if several items failed
 */
export async function runConcurrently<W, T>(
  work: readonly W[],
  concurrency: number,
  run: (item: W) => Promise<T>,
): Promise<T[]> {
  const results: T[] = [];
  const failures: unknown[] = [];
  const queue = work.entries();
  const worker = async () => {
    // All workers share one iterator, so the first free worker takes the next item.
    for (const [index, item] of queue) {
      try {
        results[index] = await run(item);
      } catch (error) {
        failures.push(error);
      }
      if (failures.length > 0) return;
    }
  };
  await Promise.all(Array.from({ length: Math.min(Math.max(1, concurrency), work.length) }, worker));
  if (failures.length > 0) throw combinedError(failures);
  return results;
}

/** Runs `work` and waits for the background tasks that it starts. Errors are combined as in `runConcurrently`. */
export async function withBackgroundTasks(
  work: (startTask: (task: () => Promise<void>) => void) => Promise<void>,
): Promise<void> {
  const failures: unknown[] = [];
  const recordFailure = (error: unknown): void => void failures.push(error);
  const tasks: Promise<void>[] = [];
  await work((task) => tasks.push(task().catch(recordFailure))).catch(recordFailure);
  await Promise.all(tasks);
  if (failures.length > 0) throw combinedError(failures);
}

/** One cause, such as a held lock, fails every running task with the same message, which is kept once. */
export function combinedError(failures: readonly unknown[]): unknown {
  const byMessage = new Map(failures.map((failure) => [messageOf(failure), failure]));
  if (byMessage.size === 1) return failures[0];
  return new AggregateError([...byMessage.values()], [...byMessage.keys()].join("\n"));
}
