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
import { groupBy, splitIntoChunks } from "../../formats/collections.ts";
import type { Unknown } from "../../formats/facts.ts";
import {
  ExplainedError,
  type Explanation,
  explanationText,
  explanationsOf,
  messageOf,
  withoutQuotedOutput,
} from "../../formats/text/explained-error.ts";
import { pulumiCli } from "../../formats/text/own-command.ts";
import { escapeControls, lastLines } from "../../formats/text/quote.ts";
import { type RemoteError, unknownOutcomeErrors } from "../../remote/host/errors.ts";
import type { CommandResult } from "../../remote/host/host.ts";
import { waitSeconds } from "../../remote/machine/clock.ts";
import { type DrainAftermath, restoreServerLinesAdvice, returnToService } from "./apply-rollback.ts";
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
  for (const [namespace, namespacePods] of groupBy(pods, (pod) => pod.namespace)) {
    for (const batch of splitIntoChunks(namespacePods, podsPerCommand)) {
      await requireChangeAllowed(context);
      const { code, stdout } = await remoteHostOf(context, host).run(
        deletePodsScript(nodeNameOf(node, context.change), namespace, batch),
        { what: `running \`oc delete pod\` (for the Completed or Failed pods of ${node})`, deadline: 90, ok: "any" },
      );
      if (code !== 0)
        context.log(
          `could not delete the finished pods of ${node}, continuing anyway (exit code ${code}): ${escapeControls(lastLines(stdout, 2).join(" / "))}`,
        );
    }
  }
  const uids = new Set(pods.map(({ uid }) => uid));
  await pollUntilDone(context, `the finished pods of ${node} are deleted`, podExitSeconds, async () => {
    const podsLeft = (await queryPods(context, host, node)).filter((pod) => isFinished(pod) && uids.has(pod.uid));
    return podsLeft.length === 0
      ? { done: true }
      : { seen: `not yet deleted: ${listFirstFive(podsLeft.map(namespacedName))}` };
  }).catch(async (error: unknown) => {
    await requireChangeAllowed(context);
    context.log(`draining ${node} anyway, although some finished pods may still exist. ${messageOf(error)}`);
  });
}

/**
 * Evicts the pods within the timeout (the eviction API enforces PDBs), and verifies that none is left to evict.
 * @throws ExplainedError that lists what blocks the drain and describes the host's current state
 */
export async function drainNode(context: StepContext, step: DrainStep): Promise<void> {
  const startedAt = Date.now();
  let hasStarted = false;
  try {
    await awaitEvictedPods(context, step);
    hasStarted = true;
    const lostReplyError = await attemptDrain(context, step);
    await pollUntilDone(context, `all pods are evicted from ${step.node}`, podExitSeconds, async () => {
      const podsLeft = await queryPodsLeft(context, step);
      return podsLeft.pods.length === 0
        ? { done: true }
        : { seen: `not yet evicted: ${describeRemainingPods(step.node, podsLeft.pods, podsLeft.budgets)}` };
    }).catch((error: unknown) => {
      throw lostReplyError === undefined ? error : new AggregateError([lostReplyError, error]);
    });
  } catch (error) {
    // If Pulumi has exited or the lock is lost, change nothing more. The next run continues from the hosts' state.
    await requireChangeAllowed(context);
    const seconds = hasStarted ? Math.round((Date.now() - startedAt) / 1000) : undefined;
    throw new ExplainedError(await explainBlockedDrain(context, step, error, seconds), { cause: error });
  }
}

/** Runs the drain. If it is unknown how the drain ended, returns the error, so that the caller can check the pods. */
async function attemptDrain(context: StepContext, step: DrainStep): Promise<RemoteError | undefined> {
  try {
    const { code, stdout } = await runDrain(context, step);
    if (code !== 0)
      throw new ExplainedError({
        summary: `\`oc adm drain\` failed with exit code ${code}.`,
        output: lastLines(stdout, 6).map((line) => escapeControls(line)),
      });
    return undefined;
  } catch (error) {
    const [lostReplyError] = unknownOutcomeErrors(error);
    if (lostReplyError === undefined) throw error;
    await requireChangeAllowed(context);
    context.log(
      `got no result from the drain; checking which pods are still on ${step.node}. Cause: ${lostReplyError.message}`,
    );
    return lostReplyError;
  }
}

/** Runs `oc adm drain`, reports the remaining pods periodically, and stops the drain if Pulumi exits. */
async function runDrain(context: StepContext, step: DrainStep): Promise<CommandResult> {
  const { node, flags, timeout } = step;
  const drainStdin = new PassThrough();
  const nodeName = nodeNameOf(node, context.change);
  const runningDrain = remoteHostOf(context, step.host).run(evictScript(nodeName, flags, timeout), {
    what: `running \`oc adm drain ${nodeName}\``,
    deadline: timeout + 30,
    stdin: () => drainStdin,
    ok: "any",
  });
  const drainEnd = Promise.allSettled([runningDrain]).then(() => "ended");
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
        context.log(`draining ${node} (${seconds} s of at most ${timeout} s); pods still on the node: ${podsLeft}`);
    }
  } finally {
    // Closing the command's standard input stops a drain that is still running.
    drainStdin.end();
    await drainEnd;
  }
}

const describePodsLeft = (context: StepContext, step: DrainStep): Promise<string> =>
  queryPodsLeft(context, step).then(
    ({ pods, budgets }) =>
      (pods.length > 0 && describeRemainingPods(step.node, pods, budgets)) || "none that must be evicted",
    (error: unknown) => `unknown. ${withoutQuotedOutput(messageOf(error))}`,
  );

async function queryPodsLeft(
  context: StepContext,
  { host, node, pinned }: DrainStep,
): Promise<{ pods: readonly PodFacts[]; budgets: PdbFacts | Unknown }> {
  const pods = (await queryPods(context, host, node)).filter((pod) => mustMove(pod, pinned));
  if (pods.length === 0) return { pods, budgets: { unknown: "no pod is left" } };
  return { pods, budgets: await probePdbs(remoteHostOf(context, host), [node], context.change) };
}

/** @param seconds how long the step ran, or undefined if it failed before the drain was started */
async function explainBlockedDrain(
  context: StepContext,
  step: DrainStep,
  error: unknown,
  seconds: number | undefined,
): Promise<Explanation> {
  const { node, timeout } = step;
  const causes = explanationsOf(error);
  const summary =
    seconds === undefined
      ? `The drain of ${node} was not started.`
      : `The drain of ${node} ${seconds >= timeout ? "is still blocked" : "failed"} after ${seconds} s.`;
  const findings = [
    ...(seconds === undefined ? [] : [`Pods still on the node: ${await describePodsLeft(context, step)}`]),
    ...causes.map((cause) => explanationText({ ...cause, output: [] })),
  ];
  const output = causes.flatMap((cause) => cause.output ?? []);
  if (step.do === "drain-node") return { summary, details: findings, output };
  const { details, fix } =
    step.back === undefined
      ? await describeManualRollback(context, node)
      : await returnToService(context, node, step.back);
  return {
    summary,
    details: [
      ...findings,
      "etcd was not changed, and no later step was run.",
      ...details,
      ...(output.length === 0 ? [] : ["The output below is from the drain."]),
    ],
    output,
    fix,
  };
}

/** With `drain.blocked: leave`, describes the host's current state, how to continue, and how to roll back manually. */
async function describeManualRollback({ session, change }: StepContext, node: string): Promise<DrainAftermath> {
  session.forget();
  const { world } = await session.collectFacts(change);
  const status = nodeServiceStatus(world, change, node);
  const statusText = describeNodeStatus(status);
  const haproxies = status.out.filter((balancer) => balancer in world.balancers);
  const up = `\`${pulumiCli("up")}\``;
  const undoSteps = [
    `Run \`${uncordonCommand(nodeNameOf(node, change))}\`.`,
    ...(haproxies.length === 0 ? [] : [restoreServerLinesAdvice(node, haproxies.join(", "))]),
    ...status.out
      .filter((balancer) => !haproxies.includes(balancer))
      .map((balancer) => `Add ${node} back to the pool of ${balancer}.`),
    `Add the entry of ${node} back to \`openshift-masters:masters\` and run ${up}.`,
  ];
  return {
    details: [
      `Nothing was rolled back, because \`openshift-masters:drain.blocked\` is \`leave\`. ${node} stays ${statusText === "" ? "in service" : statusText}. Its controllers stay stopped.`,
    ],
    fix: [
      `To retire ${node}, fix the problem that stopped the drain, and run ${up} again.`,
      `To keep ${node}, do these steps in order:`,
      ...undoSteps.map((text) => `- ${text}`),
    ],
  };
}
