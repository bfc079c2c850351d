/** Checks whether a master's API server is listening and ready. */
import { parseReadiness } from "../../cluster/host/facts.ts";
import { readinessShell } from "../../cluster/host/probe.ts";
import type { StepContext } from "../../engine/lifecycle/session.ts";
import { queryInStep } from "../../engine/lifecycle/step-context.ts";
import { quote } from "../../formats/text/quote.ts";

/** The longest wait for a restarted API server. The kubelet's back-off lasts up to 5 min, and startup up to 1 min. */
export const apiRestartSeconds = 390;

export function queryReadiness(context: StepContext, host: string, port: number) {
  const script = `${readinessShell("ready", `127.0.0.1:${port}`)}\nready`;
  // curl prints the status 000 if it got no response.
  const parse = (stdout: string) => ({ ...parseReadiness(stdout), isAnswering: !stdout.trimEnd().endsWith("000") });
  return queryInStep(context, host, script, "checking whether the API server is ready", 30, parse);
}

export async function findListeningPid(context: StepContext, name: string, port: number): Promise<string> {
  const script = `out=$(ss -ltnp ${quote(`sport = :${port}`)}) || exit 1; printf '%s\\n' "$out" | tail -n +2 | sed -n 's/.*pid=\\([0-9]*\\).*/\\1/p' | head -n 1`;
  return (
    await queryInStep(context, name, script, `finding the process that listens on port ${port}`, 20, String)
  ).trim();
}
