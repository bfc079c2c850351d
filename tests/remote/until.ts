/** Helpers that wait for a condition instead of a fixed time, so that tests do not fail on a busy machine. */
import { existsSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import type { RemoteHost } from "../../providers/remote/host/host.ts";

/** The maximum time to wait for a condition, in milliseconds. */
const timeoutMs = 300_000;

/** Resolves once the condition is true. @throws if it is still false after five minutes */
export async function waitUntil(condition: () => unknown): Promise<void> {
  const begun = performance.now();
  while (!(await condition())) {
    if (performance.now() - begun > timeoutMs) throw new Error(`waited five minutes in vain for ${String(condition)}`);
    await sleep(10);
  }
}

export const waitForFile = (path: string): Promise<void> => waitUntil(() => existsSync(path));

/** Returns a timeout in seconds that is just long enough for a command to start printing, at the current load. */
export async function shortDeadline(host: RemoteHost): Promise<number> {
  const asked = { what: "seeing how busy this machine is", deadline: 60 };
  const times = [await host.run("true", asked), await host.run("true", asked)].map(({ took }) => took);
  return Number((0.4 + Math.max(...times) / 50).toFixed(1));
}
