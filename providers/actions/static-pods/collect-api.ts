/** Checks whether a master's API listens and is ready. */
import { apiPortShell } from "../../cluster/host/probe.ts";
import type { StepContext } from "../../engine/lifecycle/session.ts";
import { queryOutput } from "../../engine/lifecycle/step-context.ts";
import { quote } from "../../formats/text/quote.ts";

/**
 * The longest wait for a restarted API, in seconds. After `master-restart` or a crash, the kubelet's back-off lasts up
 * to 5 min; the start itself takes up to a minute.
 */
export const restartSeconds = 390;

/** `api` stands for the port in that master's master-config.yaml. */
type ApiPort = number | "api";

/** `/healthz/ready` of 3.11, `/readyz` of later ones; the body must say ok. */
const readinessScript = (port: ApiPort): string =>
  `${port === "api" ? `${apiPortShell}port=$(api_port)` : `port=${port}`}
for p in healthz/ready readyz; do a=$(curl -sk --max-time 5 -w ' %{http_code}' "https://127.0.0.1:$port/$p"); case $a in *' 404'|*' 403') ;; *) break ;; esac; done; echo "/$p $a"`;

export async function askReadiness(
  context: StepContext,
  host: string,
  port: ApiPort,
): Promise<{ ready: boolean; seen: string }> {
  const stdout = await queryOutput(context, host, readinessScript(port), "asking for readiness", 30);
  return { ready: /^\S+ ok\s+200$/.test(stdout.trim()), seen: stdout.trim().split("\n")[0]?.slice(0, 120) ?? "" };
}

export async function listeningProcess(context: StepContext, name: string, port: number): Promise<string> {
  const script = `ss -ltnp ${quote(`sport = :${port}`)} | tail -n +2 | sed -n 's/.*pid=\\([0-9]*\\).*/\\1/p' | head -n 1`;
  return (await queryOutput(context, name, script, `asking who listens on port ${port}`, 20)).trim();
}
