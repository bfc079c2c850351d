import { join } from "node:path";
import { locked } from "../providers/remote/machine/process-lock.mjs";
import { stopSignal } from "./command.ts";
import { withProgress } from "./progress.ts";
import { cacheFolder } from "./requirements.ts";

/** Runs `work` under a machine-wide lock called `name`. While waiting, shows what the other process is `doing`. */
export async function runExclusively<T>(name: string, doing: string, work: () => Promise<T>): Promise<T> {
  let stopWaiting = (): void => undefined;
  const wait = () => {
    const end = new Promise<void>((resolve) => (stopWaiting = resolve));
    void withProgress(`waiting for another process that is ${doing}`, () => end);
  };
  const begin = () => {
    stopWaiting();
    return work();
  };
  try {
    return await locked(join(cacheFolder(), "locks", name), begin, wait, stopSignal());
  } finally {
    stopWaiting();
  }
}
