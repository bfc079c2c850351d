/** Scales down routers and the registry, and reports the result if the drain of some nodes was blocked. */
import { infraWorkloadOf, workloadKey } from "../../actions/drain/capacity.ts";
import { namespacedName } from "../../actions/drain/dry-run.ts";
import type { CapacityPod } from "../../cluster/api/capacity-facts.ts";
import type { StepContext } from "../../engine/lifecycle/session.ts";
import { requireChangeAllowed, runOcOn } from "../../engine/lifecycle/step-context.ts";
import { leavingHosts } from "../../engine/model/change-hosts.ts";
import { nodeNameOf } from "../../engine/model/identity.ts";
import { everyRole, forRoles, leavingNodeNames } from "../../engine/model/nodes.ts";
import type { Step } from "../../engine/model/step.ts";
import { pluralize } from "../../engine/pages/layout.ts";
import type { Explanation } from "../../formats/text/explained-error.ts";
import { pulumiCli } from "../../formats/text/own-command.ts";
import { quote, truncatedList } from "../../formats/text/quote.ts";
import { makeSchedulable } from "./apply-rollback.ts";
import { awaitPods } from "./apply-scheduling.ts";
import { scaleArgs } from "./plan-nodes.ts";

/** The maximum wait for the controllers and the scheduler to react to a drain or to a new replica count. */
const schedulerWaitSeconds = 60;

/** Waits for the scheduler, then scales a router or the registry down, but never below its number of scheduled pods. */
export async function scaleWorkload(context: StepContext, step: Step<"scale">): Promise<void> {
  const { host, workload, from } = step;
  const name = namespacedName(workload);
  const fix = `Check the pods of ${name} with \`oc get pods -n ${quote(workload.namespace)} -o wide\`. Fix the problem, then run \`${pulumiCli("up")}\` again.`;
  const waitOptions = { host, fix, seconds: schedulerWaitSeconds, namespaces: [workload.namespace] };
  const podsOfWorkload = (pods: readonly CapacityPod[]): CapacityPod[] =>
    pods.filter((pod) => workloadKey(infraWorkloadOf(pod)) === workloadKey(workload));
  const pods = await awaitPods(
    context,
    { ...waitOptions, what: `the scheduler has checked which pods of ${name} fit on the remaining nodes` },
    (all) => {
      const triedPodCount = podsOfWorkload(all).filter(
        ({ node, isUnschedulable }) => node !== "" || isUnschedulable,
      ).length;
      return triedPodCount === from ? undefined : `${triedPodCount} of ${pluralize(from, "pod")} checked`;
    },
  );
  const leavingNodes = Object.keys(leavingHosts(forRoles(everyRole, context.change))).map((node) =>
    nodeNameOf(node, context.change),
  );
  const scheduledPods = podsOfWorkload(pods).filter(({ node }) => node !== "" && !leavingNodes.includes(node));
  const to = Math.max(step.to, scheduledPods.length);
  if (to >= from) {
    context.log(`not scaling ${name} down, because all of its pods were scheduled`);
    return;
  }
  await requireChangeAllowed(context);
  await runOcOn(context, host, scaleArgs({ workload, from, to }), `scaling ${name}`);
  await awaitPods(context, { ...waitOptions, what: `${name} has ${pluralize(to, "pod")}` }, (all) =>
    podsOfWorkload(all).length <= to ? undefined : `${name} still has ${pluralize(podsOfWorkload(all).length, "pod")}`,
  );
}

const maxFailuresShown = 3;

/** Uncordons the nodes whose drain failed, if so configured, and explains the failure. */
export async function endBlockedDrains(
  context: StepContext,
  steps: readonly Step[],
  errorByNode: ReadonlyMap<string, string>,
): Promise<Explanation> {
  const all = leavingNodeNames(context.change);
  const drainedNodes = all.filter((name) => !errorByNode.has(name));
  const blockedNodes = [...errorByNode.keys()];
  const nodesToUncordon = steps.flatMap((step) =>
    step.do === "drain-node" && step.uncordon && errorByNode.has(step.node) ? [step.node] : [],
  );
  const cordonedNodes = all.filter((name) => !nodesToUncordon.includes(name));
  const uncordonMessages: string[] = [];
  for (const node of nodesToUncordon) {
    const { message, manualStep } = await makeSchedulable(context, node, true);
    uncordonMessages.push(manualStep === undefined ? `- ${message}` : `- ${message} ${manualStep}`);
  }
  const formatNames = (items: readonly string[]): string => truncatedList(items, 8);
  const up = `\`${pulumiCli("up")}\``;
  const details = [
    `Drained ${drainedNodes.length} of ${pluralize(all.length, "node")}${drainedNodes.length === 0 ? "" : `: ${formatNames(drainedNodes)}`}.`,
    ...[...errorByNode.values()].slice(0, maxFailuresShown),
    "No node service was stopped and no Node was deleted. The current state is:",
    ...uncordonMessages,
    ...(cordonedNodes.length === 0
      ? []
      : [`- ${formatNames(cordonedNodes)} ${cordonedNodes.length === 1 ? "stays" : "stay"} cordoned.`]),
    "- Every node being retired stays out of the load balancer pools, even if it is schedulable.",
  ];
  const fix = [
    `To finish the retirement, fix what blocks the drain and run ${up} again.`,
    ...(drainedNodes.length === 0
      ? []
      : [
          `To retire only the drained nodes for now, add ${formatNames(blockedNodes)} back to \`openshift-masters:nodes\` and run ${up}. Then put ${formatNames(blockedNodes)} back into the load balancer pools manually.`,
        ]),
  ];
  return { summary: `Could not drain ${formatNames(blockedNodes)}.`, details, fix };
}
