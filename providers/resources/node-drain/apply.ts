/** Drains a node, reports which pods the drain is waiting for, and explains what blocks it. */
import { PassThrough } from "node:stream";
import { probePdbs } from "../../actions/collect-cluster.ts";
import {
  describeRemainingPods,
  isFinished,
  listFirstFive,
  mustMove,
  namespacedName,
} from "../../actions/drain/dry-run.ts";
import { describeNodeStatus, nodeServiceStatus } from "../../actions/drain/node-status.ts";
import { deletePodsScript, evictScript } from "../../cluster/api/change-scripts.ts";
import type { PdbFacts } from "../../cluster/api/disruption-budgets.ts";
import type { PodFacts } from "../../cluster/api/facts.ts";
import { uncordonCommand } from "../../cluster/commands.ts";
import type { StepContext } from "../../engine/lifecycle/session.ts";
import { pollUntilDone, queryPods, remoteHostOf, requireChangeAllowed } from "../../engine/lifecycle/step-context.ts";
import { nodeNameOf } from "../../engine/model/identity.ts";
import type { Step } from "../../engine/model/step.ts";
import type { Unknown } from "../../formats/facts.ts";
import { messageOf } from "../../formats/text/explained-error.ts";
import { escapeControls, lastLines } from "../../formats/text/quote.ts";
import { type RemoteError, unknownOutcomeErrors } from "../../remote/host/errors.ts";
import type { CommandResult } from "../../remote/host/host.ts";
import { waitSeconds } from "../../remote/machine/clock.ts";
import { returnToService } from "./apply-rollback.ts";
import { awaitEvictedPods } from "./apply-scheduling.ts";

type DrainStep = Step<"drain" | "drain-node">;

/** The interval between two progress reports about the remaining pods. */
const progressIntervalSeconds = 15;
/** The extra time that terminating pods get after `oc` has stopped waiting for them. */
const podExitSeconds = 60;

/** The number of pods that fit into one delete command. */
const podsPerCommand = 200;

/** Deletes finished pods. A failure is only logged, because the drain may still succeed, and rolls back if it fails. */
export async function deleteFinishedPods(
  context: StepContext,
  { host, node, pods }: Step<"delete-finished">,
): Promise<void> {
  for (const namespace of new Set(pods.map((pod) => pod.namespace))) {
    const namespacePods = pods.filter((pod) => pod.namespace === namespace);
    for (let from = 0; from < namespacePods.length; from += podsPerCommand) {
      await requireChangeAllowed(context);
      const { code, stdout } = await remoteHostOf(context, host).run(
        deletePodsScript(nodeNameOf(node, context.change), namespace, namespacePods.slice(from, from + podsPerCommand)),
        { what: `deleting finished pods of ${node}`, deadline: 90, ok: "any" },
      );
      if (code !== 0)
        context.log(`deleting finished pods ended with ${code}: ${escapeControls(lastLines(stdout, 2).join(" / "))}`);
    }
  }
  const uids = new Set(pods.map(({ uid }) => uid));
  await pollUntilDone(context, `the finished pods of ${node} are gone`, podExitSeconds, async () => {
    const podsLeft = (await queryPods(context, host, node)).filter((pod) => isFinished(pod) && uids.has(pod.uid));
    return podsLeft.length === 0 ? { done: true } : { seen: listFirstFive(podsLeft.map(namespacedName)) };
  }).catch(async (error: unknown) => {
    await requireChangeAllowed(context);
    context.log(`${messageOf(error)}; the drain is tried all the same`);
  });
}

/**
 * Evicts the pods within the timeout (the eviction API enforces PDBs), and verifies that none is left to evict.
 * @throws Error that lists what blocks the drain and describes the host's current state
 */
export async function drainNode(context: StepContext, step: DrainStep): Promise<void> {
  const startedAt = Date.now();
  try {
    await awaitEvictedPods(context, step);
    const lostReplyError = await attemptDrain(context, step);
    await pollUntilDone(context, `nothing left to move on ${step.node}`, podExitSeconds, async () => {
      const podsLeft = await queryPodsLeft(context, step);
      return podsLeft.pods.length === 0
        ? { done: true }
        : { seen: describeRemainingPods(step.node, podsLeft.pods, podsLeft.budgets) };
    }).catch((error: unknown) => {
      throw lostReplyError === undefined
        ? error
        : new Error(`${lostReplyError.message}; ${messageOf(error)}`, { cause: lostReplyError });
    });
  } catch (error) {
    // If Pulumi has exited or the lock is lost, change nothing more. The next run continues from the hosts' state.
    await requireChangeAllowed(context);
    const seconds = Math.round((Date.now() - startedAt) / 1000);
    throw new Error(await describeBlockedDrain(context, step, error, seconds), { cause: error });
  }
}

/** Runs the drain. If it is unknown how the drain ended, returns the error, so that the caller can check the pods. */
async function attemptDrain(context: StepContext, step: DrainStep): Promise<RemoteError | undefined> {
  try {
    const { code, stdout } = await runDrain(context, step);
    if (code !== 0) throw drainError(code, stdout);
    return undefined;
  } catch (error) {
    const [lostReplyError] = unknownOutcomeErrors(error);
    if (lostReplyError === undefined) throw error;
    await requireChangeAllowed(context);
    context.log(`the answer to the drain was lost (${lostReplyError.message}); asking what is left on ${step.node}`);
    return lostReplyError;
  }
}

function drainError(code: number, output: string): Error {
  const outputLines = lastLines(output, 6).map((line) => `\n  | ${escapeControls(line)}`);
  return new Error(
    `oc adm drain ended with ${code}${outputLines.length === 0 ? "" : `; its last lines:${outputLines.join("")}`}`,
  );
}

/** Runs `oc adm drain`, reports the remaining pods periodically, and stops the drain if Pulumi exits. */
async function runDrain(context: StepContext, step: DrainStep): Promise<CommandResult> {
  const { node, flags, timeout } = step;
  const drainStdin = new PassThrough();
  const runningDrain = remoteHostOf(context, step.host).run(
    evictScript(nodeNameOf(node, context.change), flags, timeout),
    {
      what: `draining ${node}`,
      deadline: timeout + 30,
      stdin: () => drainStdin,
      ok: "any",
    },
  );
  const drainEnd = runningDrain.then(
    () => "ended",
    () => "ended",
  );
  const startedAt = Date.now();
  let reportedAt = startedAt;
  try {
    for (;;) {
      if ((await Promise.race([drainEnd, waitSeconds(1)])) === "ended") return await runningDrain;
      await requireChangeAllowed(context);
      if (Date.now() - reportedAt < progressIntervalSeconds * 1000) continue;
      reportedAt = Date.now();
      const podsLeft = await Promise.race([drainEnd, describePodsLeft(context, step)]);
      const seconds = Math.round((reportedAt - startedAt) / 1000);
      if (podsLeft !== "ended")
        context.log(`draining ${node}: ${seconds} s so far, at most ${timeout}; still there: ${podsLeft}`);
    }
  } finally {
    // Closing the command's standard input stops a drain that is still running.
    drainStdin.end();
    await drainEnd;
  }
}

const describePodsLeft = (context: StepContext, step: DrainStep): Promise<string> =>
  queryPodsLeft(context, step).then(
    ({ pods, budgets }) => describeRemainingPods(step.node, pods, budgets) || "nothing to move",
    (error: unknown) => `it could not be asked (${messageOf(error)})`,
  );

async function queryPodsLeft(
  context: StepContext,
  { host, node, pinned }: DrainStep,
): Promise<{ pods: readonly PodFacts[]; budgets: PdbFacts | Unknown }> {
  const pods = (await queryPods(context, host, node)).filter((pod) => mustMove(pod, pinned));
  if (pods.length === 0) return { pods, budgets: { unknown: "no pod is left" } };
  return { pods, budgets: await probePdbs(remoteHostOf(context, host), [node], context.change) };
}

async function describeBlockedDrain(
  context: StepContext,
  step: DrainStep,
  error: unknown,
  seconds: number,
): Promise<string> {
  const { node, timeout } = step;
  const what = seconds >= timeout ? "is blocked" : "failed";
  const status = `draining ${node} ${what} after ${seconds} s; still there: ${await describePodsLeft(context, step)}`;
  if (step.do === "drain-node") return `${status}\n${messageOf(error)}`;
  const headline = `${status}; etcd was not touched, and nothing that comes later was done.`;
  const nextSteps =
    step.back === undefined
      ? await describeManualRollback(context, node)
      : await returnToService(context, node, step.back);
  return [headline, ...nextSteps, messageOf(error)].join("\n");
}

/** With `drain.blocked: leave`, describes the host's current state, how to continue, and how to roll back manually. */
async function describeManualRollback({ session, change }: StepContext, node: string): Promise<string[]> {
  session.forget();
  const { world } = await session.collectFacts(change);
  const status = nodeServiceStatus(world, change, node);
  const statusText = describeNodeStatus(status);
  const haproxies = status.out.filter((balancer) => balancer in world.balancers);
  const undoSteps = [
    uncordonCommand(nodeNameOf(node, change)),
    ...(haproxies.length === 0
      ? []
      : [
          `put its server lines back on ${haproxies.join(", ")} (each file as it was is kept beside it, ending in .before-<run>) and reload`,
        ]),
    ...status.out
      .filter((balancer) => !haproxies.includes(balancer))
      .map((balancer) => `put it back into the pool of ${balancer}`),
    "put its line back into openshift-masters:masters and run `pulumi up`",
  ];
  return [
    `${node} stays ${statusText === "" ? "in service" : statusText}, as openshift-masters:drain.blocked (leave) says; its controllers stay off.`,
    `To go on: remove what blocks and run \`pulumi up\` again. To keep ${node}: ${undoSteps.join("; then ")}.`,
  ];
}
