/** Drains servers of one haproxy: stops new connections to them, and waits for the open connections to close. */
import type { BalancerFacts } from "../../cluster/haproxy/facts.ts";
import { drainScript, formatHaproxyOutput, runtimeCommandsScript } from "../../cluster/haproxy/scripts.ts";
import { type PoolServer, drainLimits, runtimeCommand } from "../../cluster/haproxy/server-state.ts";
import type { StepContext } from "../../engine/lifecycle/session.ts";
import { remoteHostOf, requireChangeAllowed } from "../../engine/lifecycle/step-context.ts";
import { ExplainedError } from "../../formats/text/explained-error.ts";
import { pulumiCli } from "../../formats/text/own-command.ts";
import { runWithProgress } from "../../remote/host/run-with-progress.ts";
import { haproxySettings } from "./collect.ts";

/** The haproxy servers to drain (empty if a reload already removed them), and their `address:port` values (`peers`). */
interface DrainRequest {
  readonly servers: readonly PoolServer[];
  readonly peers: readonly string[];
  /** The haproxy runtime commands to send after waiting for the connections to close. */
  readonly then: readonly string[];
}

/** Drains the servers. The wait has a time limit, because watch connections stay open until the API closes them. */
export async function drainServers(
  context: StepContext,
  name: string,
  facts: BalancerFacts,
  options: DrainRequest,
): Promise<void> {
  const { seconds, still } = drainLimits(haproxySettings(context, name));
  if (options.servers.length === 0 && (options.peers.length === 0 || seconds === 0)) return;
  const commands = (state: "drain" | "ready") => options.servers.map((server) => runtimeCommand(facts, server, state));
  const script = drainScript({
    ...options,
    socket: facts.socket,
    out: commands("drain"),
    back: commands("ready"),
    seconds,
    still,
  });
  const what =
    options.peers.length > 0 ? options.peers.join(", ") : options.servers.map(({ server }) => server).join(", ");
  let openCount = "0";
  const { code, lines } = await runWithProgress(
    remoteHostOf(context, name),
    script,
    { what: `draining the haproxy connections to ${what}`, deadline: seconds + 60, idle: 60 },
    (line) => {
      const [, sessions, elapsed] = /^sessions (\d+|unknown) (\d+)$/.exec(line) ?? [];
      if (sessions === undefined) return;
      openCount = sessions;
      if (sessions !== "0")
        context.log(
          `${name}: draining the haproxy connections to ${what}, ${describeOpenCount(sessions)} still open after ${elapsed ?? ""} s (waiting up to ${seconds} s)`,
        );
    },
  );
  if (code !== 0)
    throw new ExplainedError({
      summary: `Could not drain the connections to ${what} on the load balancer ${name}.`,
      details: formatHaproxyOutput(lines.join("\n")),
      fix: `Check haproxy on ${name}, then try again.`,
    });
  if (openCount !== "0")
    context.log(
      `${name}: continuing with ${describeOpenCount(openCount)} to ${what} still open. No action is needed: open connections close when the API server stops`,
    );
}
const describeOpenCount = (count: string): string =>
  count === "1" ? "1 connection" : `${count === "unknown" ? "an unknown number of" : count} connections`;

/** Puts drained haproxy servers back into service. A server that no longer exists is not an error. */
export async function undrainServers(
  context: StepContext,
  name: string,
  facts: BalancerFacts,
  drainedServers: readonly PoolServer[],
): Promise<void> {
  if (drainedServers.length === 0) return;
  const commands = drainedServers.map((server) => runtimeCommand(facts, server, "ready"));
  const options = { what: "re-enabling the drained haproxy servers", deadline: 60 };
  const result = await requireChangeAllowed(context)
    .then(() => remoteHostOf(context, name).run(runtimeCommandsScript(facts.socket, commands), options))
    .catch((error: unknown) => error);
  if (result instanceof Error)
    context.log(
      `${name}: the haproxy change failed and left ${drainedServers.map(({ server }) => server).join(", ")} in DRAIN (no new traffic). After this run has ended, run \`${pulumiCli("up")}\` again. This run could not undo the DRAIN: ${result.message}`,
    );
}
