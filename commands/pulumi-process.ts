/** Waits for a pulumi that runs as a child of this process. */
import type { ChildProcess } from "node:child_process";
import { constants } from "node:os";

const signals = ["SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT"] as const;

/**
 * This process outlives any signal, so that pulumi can finish its step. A terminal sends its signals to both processes,
 * so those are not forwarded: pulumi would take the second one as an order to stop at once.
 */
export async function exitStatusOf(child: ChildProcess, onSignal?: () => void): Promise<number> {
  const forward = (signal: NodeJS.Signals): void => {
    if (signal === "SIGTERM" || !process.stdin.isTTY) child.kill(signal);
    onSignal?.();
  };
  for (const signal of signals) process.on(signal, forward);
  try {
    return await new Promise((resolve, reject) => {
      child.on("error", reject);
      child.on("close", (code, signal) => resolve(code ?? 128 + constants.signals[signal ?? "SIGTERM"]));
    });
  } finally {
    for (const signal of signals) process.removeListener(signal, forward);
  }
}
