import { Failed } from "./command.ts";
import { showProgress } from "./say.ts";

/**
 * What the first of these ways gives that works; a failure before the last one is told.
 * @throws what the last one throws, and at once whatever is no `Failed`
 */
export async function firstThatWorks<T>(what: string, ways: readonly (() => Promise<T>)[]): Promise<T> {
  const [way, ...others] = ways;
  if (way === undefined) throw new Failed(`${what} cannot be had here.`);
  try {
    return await way();
  } catch (error) {
    if (!(error instanceof Failed) || others.length === 0) throw error;
    showProgress(`${what} cannot be had this way here (${error.message.split("\n").at(-1) ?? ""}): trying another`);
    return firstThatWorks(what, others);
  }
}
