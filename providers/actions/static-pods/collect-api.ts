/** Checks whether a master's API server is listening and ready. */
import { parseReadiness } from "../../cluster/host/facts.ts";
import { apiSocketShell, listenerPidCommand, readinessShell } from "../../cluster/host/probe.ts";
import type { StepContext } from "../../engine/lifecycle/session.ts";
import { queryInStep } from "../../engine/lifecycle/step-context.ts";

/** The longest wait for a restarted API server. The kubelet's back-off lasts up to 5 min, and startup up to 1 min. */
export const apiRestartSeconds = 390;

export function queryReadiness(context: StepContext, host: string) {
  const script = `${apiSocketShell}${readinessShell("ready")}\nready`;
  // curl prints the status 000 if it got no response.
  const parse = (stdout: string) => ({ ...parseReadiness(stdout), isAnswering: !stdout.trimEnd().endsWith("000") });
  return queryInStep(context, host, script, "checking whether the API server is ready", 30, parse);
}

export async function findListeningPid(context: StepContext, name: string, port: number): Promise<string> {
  const script = apiSocketShell + listenerPidCommand(String(port));
  return (
    await queryInStep(context, name, script, `finding the process that listens on port ${port}`, 20, String)
  ).trim();
}
