/** Several pieces of work at the same time, but not too many. */
import { messageOf } from "../../formats/text/refusal.ts";

/**
 * Does each piece of work, at most `atOnce` at a time; the next begins as soon as one has ended. After a failure none
 * begins any more, and those that run are waited for: on return nothing runs.
 * @returns what they gave, in the order of the work
 * @throws what failed; an AggregateError with every message when several did
 */
export async function runConcurrently<W, T>(
  work: readonly W[],
  atOnce: number,
  run: (piece: W) => Promise<T>,
): Promise<T[]> {
  const results: T[] = [];
  const failures: unknown[] = [];
  const left = work.entries();
  const serve = async () => {
    // one iterator for all: whoever is free takes the next
    for (const [at, piece] of left) {
      try {
        results[at] = await run(piece);
      } catch (error) {
        failures.push(error);
      }
      if (failures.length > 0) return;
    }
  };
  await Promise.all(Array.from({ length: Math.min(Math.max(1, atOnce), work.length) }, serve));
  if (failures.length > 0) throw combinedError(failures);
  return results;
}

/**
 * Does work that may `begin` more, which goes on beside it. On return nothing runs.
 * @throws as `runConcurrently`
 */
export async function withWorkBeside(
  work: (begin: (more: () => Promise<void>) => void) => Promise<void>,
): Promise<void> {
  const failures: unknown[] = [];
  const failed = (error: unknown): void => void failures.push(error);
  const begun: Promise<void>[] = [];
  await work((more) => begun.push(more().catch(failed))).catch(failed);
  await Promise.all(begun);
  if (failures.length > 0) throw combinedError(failures);
}

/** For work that turns up piece by piece: the returned function runs at most `atOnce` at a time, in their order. */
export function takingTurns(atOnce: number): <T>(work: () => Promise<T>) => Promise<T> {
  const waiting: (() => void)[] = [];
  let free = atOnce;
  return async (work) => {
    if (free > 0) free -= 1;
    else await new Promise<void>((go) => waiting.push(go));
    try {
      return await work();
    } finally {
      const next = waiting.shift();
      if (next === undefined) free += 1;
      else next();
    }
  };
}

/** One error for all that failed at the same time. */
function combinedError(failures: readonly unknown[]): unknown {
  if (failures.length === 1) return failures[0];
  return new AggregateError(failures, failures.map(messageOf).join("\n"));
}
