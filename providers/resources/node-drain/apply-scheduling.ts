/** Cordons and uncordons Nodes, and waits for evicted pods to be rescheduled. */
import { describeController } from "../../actions/drain/applications.ts";
import { listFirstFive } from "../../actions/drain/dry-run.ts";
import type { CapacityPod } from "../../cluster/api/capacity-facts.ts";
import { probeWorkloads } from "../../cluster/api/collect-capacity.ts";
import { controllerKey } from "../../cluster/api/facts.ts";
import type { StepContext } from "../../engine/lifecycle/session.ts";
import { pollUntilDone, queryNodes, remoteHostOf, runOcOn } from "../../engine/lifecycle/step-context.ts";
import { nodeNameOf } from "../../engine/model/identity.ts";
import type { Step } from "../../engine/model/step.ts";
import { groupBy } from "../../formats/collections.ts";
import { ExplainedError } from "../../formats/text/explained-error.ts";
import { pulumiCli } from "../../formats/text/own-command.ts";

const podPollSeconds = 2;

/** Polls the pods in these namespaces, except terminating pods, until `findProblem` returns undefined. */
export function awaitPods(
  context: StepContext,
  options: {
    readonly host: string;
    readonly what: string;
    readonly fix: string;
    readonly seconds: number;
    readonly namespaces: readonly string[];
  },
  findProblem: (pods: readonly CapacityPod[]) => string | undefined,
): Promise<readonly CapacityPod[]> {
  const check = async (): Promise<{ done: readonly CapacityPod[] } | { seen: string }> => {
    context.session.interruption.throwIfCancelled();
    const facts = await probeWorkloads(remoteHostOf(context, options.host), [...new Set(options.namespaces)]);
    if ("unknown" in facts) return { seen: facts.unknown };
    const pods = facts.pods.filter(({ ending }) => !ending);
    const problem = findProblem(pods);
    return problem === undefined ? { done: pods } : { seen: problem };
  };
  return pollUntilDone(context, options, options.seconds, check, podPollSeconds);
}

/** Waits until earlier evicted pods are ready again. Without a PDB, two drains could otherwise stop an application. */
export async function awaitEvictedPods(context: StepContext, step: Step<"drain" | "drain-node">): Promise<void> {
  const { host, node, awaits, timeout } = step;
  const what = "the pods evicted from other nodes have ready replacements";
  const fix = `Find out why the replacement pods are not ready before you retry the drain of ${node}.`;
  const namespaces = awaits.map(({ namespace }) => namespace);
  if (awaits.length > 0)
    await awaitPods(context, { host, what, fix, seconds: timeout, namespaces }, (pods) => {
      const readyPods = pods.filter((pod) => pod.ready);
      const podsByController = groupBy(readyPods, controllerKey);
      const problems = awaits.flatMap((controller) => {
        const count = podsByController.get(controllerKey(controller))?.length ?? 0;
        return count < controller.ready
          ? [`${describeController(controller)} has ${count} of ${controller.ready} pods ready`]
          : [];
      });
      return problems.length === 0 ? undefined : listFirstFive(problems);
    });
}

/** Returns whether the Node is in the wanted state afterwards. */
async function setCordon(context: StepContext, master: string, node: string, isCordoned: boolean): Promise<boolean> {
  const args = ["adm", isCordoned ? "cordon" : "uncordon", nodeNameOf(node, context.change)];
  await runOcOn(context, master, args, `running \`oc ${args.join(" ")}\``);
  return (await queryNodes(context, master)).some(
    ({ name, unschedulable }) => name === node && unschedulable === isCordoned,
  );
}

export async function cordonNode(context: StepContext, step: Step<"cordon">): Promise<void> {
  if (!(await setCordon(context, step.host, step.node, true)))
    throw new ExplainedError({
      summary: `${step.node} is still schedulable after \`oc adm cordon\`.`,
      fix: `Check whether something else uncordons this Node, then run \`${pulumiCli("up")}\` again.`,
    });
}

export async function uncordonNode(context: StepContext, viaMaster: string, node: string): Promise<void> {
  if (!(await setCordon(context, viaMaster, node, false)))
    throw new ExplainedError({
      summary: `${node} is still unschedulable after \`oc adm uncordon\`.`,
      details: "Something else may be cordoning this Node.",
    });
}
