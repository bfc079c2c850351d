/** Helpers that many steps use: finding a host, polling, querying the cluster, editing files and stopping services. */
import { type ClusterFacts, type PodFacts, parseClusterFacts } from "../../cluster/api/facts.ts";
import { endpointsProbe, nodeListProbe, podsProbe } from "../../cluster/api/probe.ts";
import { ocAsAdmin, unitCommand } from "../../cluster/commands.ts";
import type { FileReplacement } from "../../formats/facts.ts";
import { encodeText } from "../../formats/text/encoding.ts";
import { ExplainedError } from "../../formats/text/explained-error.ts";
import { quote } from "../../formats/text/quote.ts";
import { RemoteError } from "../../remote/host/errors.ts";
import { replaceFile } from "../../remote/host/files.ts";
import { type RemoteHost, queryOrThrow } from "../../remote/host/host.ts";
import { waitSeconds } from "../../remote/machine/clock.ts";
import { requireEngineAlive } from "../../remote/machine/engine.ts";
import { addressInChange } from "../model/change-hosts.ts";
import { withDeclaredNames } from "../model/host-names.ts";
import { nodeNameOf } from "../model/identity.ts";
import type { Change } from "../model/world.ts";
import type { ProbeContext } from "./probes.ts";
import type { StepContext } from "./session.ts";

/** Returns the connection to the named host, which must be in the change or hold the Ansible inventory. */
export function remoteHostOf(
  context: { readonly session: ProbeContext; readonly change: Change },
  name: string,
): RemoteHost {
  const { inventory } = context.change.settings;
  const address = addressInChange(name, context.change) ?? (inventory.host === name ? inventory.address : undefined);
  if (address === undefined)
    throw new Error(
      `This run has a step on ${name}, but no address for that host. Run the command again, and report a bug if this persists.`,
    );
  return context.session.host(name, address);
}

/** Call this before every change on a host. Throws unless pulumi is still running and this run holds the lock. */
export const requireChangeAllowed = (context: StepContext): Promise<void> =>
  context.session.requirePermission(context.change);

interface AwaitedCondition {
  /** A clause that follows "waiting until". */
  readonly what: string;
  /** What the user can do if the wait times out. */
  readonly fix: string;
}

/**
 * Polls until `poll` returns `done`, and throws after `timeoutSeconds`. The status in `seen` is logged every 15 s.
 * @param what the awaited condition as a clause, such as `port 8443 on master-0 is closed`
 * @param interval the seconds between two polls, or a function of the number of pauses so far
 */
export async function pollUntilDone<T>(
  context: StepContext,
  condition: string | AwaitedCondition,
  timeoutSeconds: number,
  poll: (isRetry: boolean) => Promise<{ done: T } | { seen: string }>,
  interval: number | ((pauseCount: number) => number) = 1,
): Promise<T> {
  const { what, fix } = typeof condition === "string" ? { what: condition, fix: undefined } : condition;
  const startedAt = Date.now();
  let reportedAt = startedAt;
  for (let pauseCount = 0; ; pauseCount += 1) {
    await requireEngineAlive();
    const result = await poll(pauseCount > 0);
    if ("done" in result) return result.done;
    const elapsed = (Date.now() - startedAt) / 1000;
    if (elapsed > timeoutSeconds)
      throw new ExplainedError({
        summary: `Timed out after ${Math.round(elapsed)} s waiting until ${what}.`,
        details: `Last status: ${result.seen}`,
        fix,
      });
    const status = `waiting until ${what} (${Math.round(elapsed)} s of at most ${timeoutSeconds} s); status: ${result.seen}`;
    if (Date.now() - reportedAt > 15_000) {
      reportedAt = Date.now();
      context.log(status, "wait");
    } else context.showWait?.(status);
    await waitSeconds(typeof interval === "number" ? interval : interval(pauseCount));
  }
}

/** The short poll interval, for cheap queries that hold up all later steps. */
export const fastPollSeconds = 0.25;

/** For a wait that is usually short, but may take minutes. */
export const fastPollAtFirst = (pauseCount: number): number => (pauseCount < 120 ? fastPollSeconds : 1);

/** The path of the copy that is saved before a file is edited. It includes the run's id, so no copy is overwritten. */
export const savedCopyPath = (context: StepContext, path: string): string => `${path}.before-${context.session.run}`;

/** Runs `oc` as the cluster's administrator on a master. `what` names the work in an error. */
export const runOcOn = (
  context: StepContext,
  master: string,
  args: readonly string[],
  what: string,
): Promise<unknown> => remoteHostOf(context, master).run(ocAsAdmin(args), { what, deadline: 60 });

export const queryNodes = async (context: StepContext, host: string): Promise<ClusterFacts["nodes"]> =>
  (await queryCluster(context, host, nodeListProbe(), "nodes")).nodes;

export const queryEndpoints = async (context: StepContext, host: string): Promise<ClusterFacts["endpoints"]> =>
  (await queryCluster(context, host, endpointsProbe(), "endpoints")).endpoints;

export async function queryPods(context: StepContext, host: string, node: string): Promise<readonly PodFacts[]> {
  const probe = podsProbe(node, nodeNameOf(node, context.change));
  return (await queryCluster(context, host, probe, `pods:${node}`)).pods[node] ?? [];
}

async function queryCluster(context: StepContext, host: string, probe: string, section: string): Promise<ClusterFacts> {
  const facts = await queryInStep(context, host, probe, "querying the cluster", 90, (stdout) =>
    withDeclaredNames(parseClusterFacts(stdout, [section]), context.change),
  );
  if (facts.unknown.length > 0)
    throw new ExplainedError({
      summary: `Could not query the cluster through ${host}.`,
      details: facts.unknown.map((reason) => `- ${reason}`),
    });
  return facts;
}

/** Replaces a file on a host if it is unchanged since it was read, and keeps a copy of the old file. */
export async function applyEdit(
  context: StepContext,
  host: RemoteHost,
  edit: FileReplacement,
  validate?: (tempPath: string) => string,
): Promise<void> {
  await replaceFile(host, {
    path: edit.before.path,
    expected: edit.before.sha256,
    content: encodeText(edit.after),
    backupPath: savedCopyPath(context, edit.before.path),
    deadline: 60,
    keepsTime: edit.keepsTime === true,
    ...(validate === undefined ? {} : { validate }),
  });
}

/** Stops and disables a unit. The result is verified, because `systemctl` succeeds even if the unit restarts. */
export async function disableService(context: StepContext, name: string, unit: string): Promise<void> {
  const host = remoteHostOf(context, name);
  await host.run(`${unitCommand("disable --now", unit)} 2>&1`, { what: `stopping ${unit}`, deadline: 120 });
  const options = { what: `checking the state of ${unit}`, deadline: 20, ok: "any" } as const;
  const { stdout, stderr } = await host.ask(
    `${unitCommand("is-active", unit)}; ${unitCommand("is-enabled", unit)}`,
    options,
  );
  if (!/^[a-z]+\n[a-z-]+$/m.test(stdout))
    throw new RemoteError({
      host: name,
      what: options.what,
      outcome: "failed",
      seen: "systemctl did not report it",
      output: stderr,
    });
  if (!/^(active|activating|enabled)$/m.test(stdout)) return;
  const state = /^(active|activating)$/m.test(stdout) ? "running" : "enabled";
  throw new ExplainedError({
    summary: `${unit} on ${name} is still ${state} after \`systemctl disable --now\`.`,
    details: `systemd reports the unit as ${stdout.trim().replace("\n", " and ")}.`,
    fix: `Run \`systemctl disable --now ${quote(unit)}\` manually on ${name}, and look for errors. Then check the result with \`systemctl status ${quote(unit)}\`.`,
  });
}

/** Runs a read-only script during a step. @param deadline the timeout in seconds @throws RemoteError */
export const queryInStep = <T>(
  context: StepContext,
  host: string,
  script: string,
  what: string,
  deadline: number,
  parse: (stdout: string) => T,
): Promise<T> => queryOrThrow(remoteHostOf(context, host), script, { what, deadline, limit: 2 ** 24 }, parse);
