/** What carrying out a step needs: its context, the shape of its action, and operations that many steps share. */
import { type ClusterFacts, type PodFacts, clusterFacts } from "../../cluster/api/facts.ts";
import { endpointsProbe, nodeListProbe, podsProbe } from "../../cluster/api/probe.ts";
import { unitCommand } from "../../cluster/commands.ts";
import type { FileReplacement } from "../../formats/facts.ts";
import { encodeLike, originalBytes, replaceFile } from "../../remote/host/files.ts";
import type { RemoteHost } from "../../remote/host/host.ts";
import { waitSeconds } from "../../remote/machine/clock.ts";
import { requireEngine } from "../../remote/machine/engine.ts";
import { addressInChange } from "../model/change-hosts.ts";
import { withDeclaredNames } from "../model/host-names.ts";
import { nodeNameOf } from "../model/identity.ts";
import type { StepContext } from "./session.ts";

/** A host of the change by its name, wherever it is declared. */
export function remoteHostOf(context: StepContext, name: string): RemoteHost {
  const { inventory } = context.change.settings;
  const address = addressInChange(name, context.change) ?? (inventory.host === name ? inventory.address : undefined);
  if (address === undefined) throw new Error(`no host of the name ${name} is declared`);
  return context.session.host(name, address);
}

/** Asked before every change on a host: pulumi is alive, and the lock is ours. */
export const requireChangeAllowed = (context: StepContext): Promise<void> => context.session.permit(context.change);

/**
 * Asks until the answer is `done`; meanwhile it reports what was `seen` every 15 s.
 * @param seconds the longest wait
 * @param every seconds between two questions, or a function of the number of pauses so far
 * @throws Error with `what` and the last answer
 */
export async function pollUntilDone<T>(
  context: StepContext,
  what: string,
  seconds: number,
  ask: () => Promise<{ done: T } | { seen: string }>,
  every: number | ((pauses: number) => number) = 1,
): Promise<T> {
  const started = Date.now();
  let reportedAt = started;
  for (let pauses = 0; ; pauses += 1) {
    await requireEngine();
    const answer = await ask();
    if ("done" in answer) return answer.done;
    const elapsed = (Date.now() - started) / 1000;
    if (elapsed > seconds) throw new Error(`${what}: not so after ${Math.round(elapsed)} s; last seen: ${answer.seen}`);
    if (Date.now() - reportedAt > 15_000) {
      reportedAt = Date.now();
      context.say(`${what}: ${Math.round(elapsed)} s so far, at most ${seconds}; seen: ${answer.seen}`);
    }
    await waitSeconds(typeof every === "number" ? every : every(pauses));
  }
}

/** Seconds between two cheap questions, where every later step waits for the answer. */
export const shortPause = 0.25;

/** A kept copy carries the run's name, so that no run overwrites that of another. */
export const keptCopyPath = (context: StepContext, path: string): string => `${path}.before-${context.session.run}`;

/** The cluster's Nodes, queried through `host`. This and the next two throw an Error if the query fails. */
export const queryNodes = async (context: StepContext, host: string): Promise<ClusterFacts["nodes"]> =>
  (await queryCluster(context, host, nodeListProbe(), "nodes")).nodes;

/** The endpoints of the `kubernetes` Service. */
export const queryEndpoints = async (context: StepContext, host: string): Promise<ClusterFacts["endpoints"]> =>
  (await queryCluster(context, host, endpointsProbe(), "endpoints")).endpoints;

export async function queryPods(context: StepContext, host: string, node: string): Promise<readonly PodFacts[]> {
  const probe = podsProbe(node, nodeNameOf(node, context.change));
  return (await queryCluster(context, host, probe, `pods:${node}`)).pods[node] ?? [];
}

async function queryCluster(context: StepContext, host: string, probe: string, part: string): Promise<ClusterFacts> {
  const stdout = await queryOutput(context, host, probe, "asking the cluster", 90);
  const facts = withDeclaredNames(clusterFacts(stdout, [part]), context.change);
  if (facts.unknown.length > 0)
    throw new Error(`the cluster could not be asked through ${host}: ${facts.unknown.join("; ")}`);
  return facts;
}

/** Replaces a file on a host, if it is still what was read; the old one is kept beside it. */
export async function applyEdit(
  context: StepContext,
  host: RemoteHost,
  edit: FileReplacement,
  validate?: (temporary: string) => string,
): Promise<void> {
  await replaceFile(host, {
    path: edit.before.path,
    expected: edit.before.sha256,
    content: encodeLike(originalBytes(edit.before), edit.after),
    keepAs: keptCopyPath(context, edit.before.path),
    deadline: 60,
    keepsTime: edit.keepsTime === true,
    ...(validate === undefined ? {} : { validate }),
  });
}

/** Stopped and disabled, and read back: `systemctl` says success for units that start again at once. */
export async function disableService(context: StepContext, name: string, unit: string): Promise<void> {
  const host = remoteHostOf(context, name);
  await host.run(`${unitCommand("disable --now", unit)} 2>&1`, { what: `stopping ${unit}`, deadline: 120 });
  const options = { what: `asking for ${unit}`, deadline: 20, ok: "any" } as const;
  const { stdout } = await host.ask(`${unitCommand("is-active", unit)}; ${unitCommand("is-enabled", unit)}`, options);
  if (/^(active|activating|enabled)$/m.test(stdout))
    throw new Error(`${name}: ${unit} is still ${stdout.trim().replace("\n", " and ")}`);
}

/** What a read-only script prints on a host, whatever its exit status. @param deadline seconds */
export async function queryOutput(
  context: StepContext,
  host: string,
  script: string,
  what: string,
  deadline: number,
): Promise<string> {
  return (await remoteHostOf(context, host).ask(script, { what, deadline, ok: "any" })).stdout;
}
