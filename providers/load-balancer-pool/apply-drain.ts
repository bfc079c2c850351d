/** Servers of one haproxy get no new connections, and what is open is waited for; or they are in service again. */
import { type StepContext, hostOfChange, permitChange } from "../change/apply-context.ts";
import type { BalancerFacts } from "../openshift/haproxy/facts.ts";
import { drainScript, haproxyOutput, tellScript } from "../openshift/haproxy/scripts.ts";
import { type PoolServer, drainLimits, runtimeCommand } from "../openshift/haproxy/switch.ts";
import { runWithProgress } from "../remote/host/run-with-progress.ts";
import { haproxySettings } from "./look.ts";

/** What is drained: servers at run time, or none where a reload has taken them out already; and the ends of their connections. */
interface DrainedServers {
  readonly servers: readonly PoolServer[];
  readonly peers: readonly string[];
  /** What they are told when their sessions have ended, or the time has. */
  readonly then: readonly string[];
}

/** Open sessions are waited for, bounded: a watch never ends by itself, the API ends it. */
export async function drainServers(
  context: StepContext,
  name: string,
  facts: BalancerFacts,
  o: DrainedServers,
): Promise<void> {
  const { seconds, still } = drainLimits(haproxySettings(context, name));
  if (o.servers.length === 0 && (o.peers.length === 0 || seconds === 0)) return;
  const orders = (state: "drain" | "ready") => o.servers.map((one) => runtimeCommand(facts, one, state));
  const script = drainScript({
    ...o,
    socket: facts.socket,
    out: orders("drain"),
    back: orders("ready"),
    seconds,
    still,
  });
  const what = o.peers.length > 0 ? o.peers.join(", ") : o.servers.map(({ server }) => server).join(", ");
  let left = "0";
  const { code, lines } = await runWithProgress(
    hostOfChange(context, name),
    script,
    { what: `draining ${what}`, deadline: seconds + 60, idle: 60 },
    (line) => {
      const [, seen, after] = /^sessions (\d+|unknown) (\d+)$/.exec(line) ?? [];
      if (seen === undefined) return;
      left = seen;
      if (seen !== "0")
        context.say(
          `${name}: no new connections to ${what}; ${openConnections(seen)} after ${after ?? ""} s of at most ${seconds}`,
        );
    },
  );
  if (code !== 0) throw new Error(`${name}: draining ${what} failed:\n${haproxyOutput(lines.join("\n"))}`);
  if (left !== "0")
    context.say(`${name}: ${openConnections(left)} to ${what} at the end of the wait; the API ends them itself`);
}
const openConnections = (n: string): string => (n === "1" ? "1 is open" : `${n} are open`);

/** Drained servers are in service again; of one that is gone by now haproxy says that it does not know it. */
export async function undrainServers(
  context: StepContext,
  name: string,
  facts: BalancerFacts,
  drained: readonly PoolServer[],
): Promise<void> {
  if (drained.length === 0) return;
  const orders = drained.map((one) => runtimeCommand(facts, one, "ready"));
  const asked = { what: "putting drained servers back", deadline: 60, ok: "any" } as const;
  const told = await permitChange(context)
    .then(() => hostOfChange(context, name).run(tellScript(facts.socket, orders), asked))
    .catch((error: unknown) => error);
  if (told instanceof Error)
    context.say(`${name}: the drained servers could not be put back (${told.message}): run \`pulumi up\` again`);
}
