import { Failed } from "./command.ts";
import { showProgress } from "./progress.ts";

/**
 * Tries each method in order and returns the first result. A `Failed` error is reported, and the next method is tried.
 * @throws the last method's error, or immediately any error that is not `Failed`
 */
export async function firstThatWorks<T>(what: string, methods: readonly (() => Promise<T>)[]): Promise<T> {
  const [method, ...others] = methods;
  if (method === undefined) throw new Failed(`There is no way to install ${what} on this machine.`);
  try {
    return await method();
  } catch (error) {
    if (!(error instanceof Failed) || others.length === 0) throw error;
    showProgress(
      `trying another way to install ${what}, because this one failed: ${error.message.split("\n").at(-1) ?? ""}`,
    );
    return firstThatWorks(what, others);
  }
}
