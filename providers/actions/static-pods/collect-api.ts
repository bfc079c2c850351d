/** Checks whether a master's API server is listening and ready. */
import type { StepContext } from "../../engine/lifecycle/session.ts";
import { queryInStep } from "../../engine/lifecycle/step-context.ts";
import { quote } from "../../formats/text/quote.ts";

/** The longest wait for a restarted API server. The kubelet's back-off lasts up to 5 min, and startup up to 1 min. */
export const apiRestartSeconds = 390;

/** Tries `/healthz/ready` (3.11), then `/readyz` (later releases). A ready API server responds with the body `ok`. */
const readinessScript = (port: number): string =>
  `port=${port}
for p in healthz/ready readyz; do a=$(curl -sk --max-time 5 -w ' %{http_code}' "https://127.0.0.1:$port/$p"); case $a in *' 404'|*' 403') ;; *) break ;; esac; done; echo "/$p $a"`;

export async function queryReadiness(
  context: StepContext,
  host: string,
  port: number,
): Promise<{ ready: boolean; isAnswering: boolean; seen: string }> {
  const stdout = await queryInStep(
    context,
    host,
    readinessScript(port),
    "checking whether the API server is ready",
    30,
    String,
  );
  const firstLine = stdout.trim().split("\n")[0]?.slice(0, 120) ?? "";
  return {
    ready: /^\S+ ok\s+200$/.test(stdout.trim()),
    // curl prints the status 000 if it got no response.
    isAnswering: !firstLine.endsWith("000"),
    seen: firstLine.replace(/\s+000$/, " gave no HTTP response"),
  };
}

export async function findListeningPid(context: StepContext, name: string, port: number): Promise<string> {
  const script = `out=$(ss -ltnp ${quote(`sport = :${port}`)}) || exit 1; printf '%s\\n' "$out" | tail -n +2 | sed -n 's/.*pid=\\([0-9]*\\).*/\\1/p' | head -n 1`;
  return (
    await queryInStep(context, name, script, `finding the process that listens on port ${port}`, 20, String)
  ).trim();
}
