import { join } from "node:path";
import { locked } from "../providers/remote/machine/process-lock.mjs";
import { stopSignal } from "./command.ts";
import { cacheFolder } from "./needs.ts";
import { withProgress } from "./say.ts";

/** Runs `work` under a machine-wide lock called `name`. While waiting, shows what the other process is `doing`. */
export async function runAlone<T>(name: string, doing: string, work: () => Promise<T>): Promise<T> {
  let waited = (): void => undefined;
  const wait = () => {
    const end = new Promise<void>((resolve) => (waited = resolve));
    void withProgress(`another run is ${doing}; waiting for it`, () => end);
  };
  const begin = () => {
    waited();
    return work();
  };
  try {
    return await locked(join(cacheFolder(), "locks", name), begin, wait, stopSignal());
  } finally {
    waited();
  }
}
