/** Drains a node once the pods of earlier drains are ready, scales routers, and tells how far the drains came. */
import { hostOfChange, ocAsAdmin, permitChange, type StepContext, waitForAnswer } from "../change/apply-context.ts";
import { leavingNodeNames, withLeavingNodes } from "../change/nodes.ts";
import type { Step } from "../change/step.ts";
import { groupBy } from "../collections.ts";
import { leavingHosts } from "../openshift/host/change-hosts.ts";
import { nodeNameOf } from "../openshift/host/identity.ts";
import { countedNoun } from "../pages/layout.ts";
import { firstOfList } from "../text/quote.ts";
import { makeSchedulable } from "./apply-return.ts";
import { drainNode } from "./apply.ts";
import { controllerKey, firstFew, namespacedName } from "./drain-rehearsal.ts";
import { controllerInWords, scaleWords } from "./plan-nodes.ts";
import type { RoomPod } from "./room/facts.ts";
import { askForRoom } from "./room/look.ts";
import { workloadProbe } from "./room/probe.ts";
import { infrastructureOf, workloadKey } from "./room/rehearsal.ts";

/** Seconds between two questions for pods. */
const secondsBetweenLooks = 2;

/** Seconds that controllers and the scheduler get to act. */
const secondsToSettle = 60;

/** Asks for the pods of these namespaces that are not ending, until `trouble` finds none. */
function awaitPods(
  context: StepContext,
  wait: {
    readonly host: string;
    readonly what: string;
    readonly seconds: number;
    readonly namespaces: readonly string[];
  },
  trouble: (pods: readonly RoomPod[]) => string | undefined,
): Promise<readonly RoomPod[]> {
  const ask = async (): Promise<{ done: readonly RoomPod[] } | { seen: string }> => {
    context.session.interruption.require();
    const facts = await askForRoom(hostOfChange(context, wait.host), workloadProbe([...new Set(wait.namespaces)]));
    if ("unknown" in facts) return { seen: facts.unknown };
    const pods = facts.pods.filter(({ ending }) => !ending);
    const seen = trouble(pods);
    return seen === undefined ? { done: pods } : { seen };
  };
  return waitForAnswer(context, wait.what, wait.seconds, ask, secondsBetweenLooks);
}

/** Without a budget nothing else would keep two drains from ending all pods of an application. */
export async function drainLeavingNode(context: StepContext, step: Step<"drain-node">): Promise<void> {
  const { host, node, awaits, timeout } = step;
  const what = `${node} is drained once the pods that moved before are ready`;
  const namespaces = awaits.map(({ namespace }) => namespace);
  if (awaits.length > 0)
    await awaitPods(context, { host, what, seconds: timeout, namespaces }, (pods) => {
      const ready = groupBy(
        pods.filter((pod) => pod.ready),
        controllerKey,
      );
      const few = awaits.flatMap((wanted) => {
        const count = ready.get(controllerKey(wanted))?.length ?? 0;
        return count < wanted.ready ? [`${controllerInWords(wanted)} has ${count} of ${wanted.ready} ready`] : [];
      });
      return few.length === 0 ? undefined : firstFew(few);
    });
  await drainNode(context, step);
}

/** Waits for the scheduler's own verdict first, and never takes away a pod that has a host which stays. */
export async function scaleWorkload(context: StepContext, step: Step<"scale">): Promise<void> {
  const { host, workload, from } = step;
  const name = namespacedName(workload);
  const wait = { host, seconds: secondsToSettle, namespaces: [workload.namespace] };
  const own = (pods: readonly RoomPod[]): RoomPod[] =>
    pods.filter((pod) => workloadKey(infrastructureOf(pod)) === workloadKey(workload));
  const pods = await awaitPods(
    context,
    { ...wait, what: `the scheduler has tried the ${from} pods of ${name}` },
    (all) => {
      const tried = own(all).filter(({ node, unplaceable }) => node !== "" || unplaceable).length;
      return tried === from ? undefined : `${tried} were tried`;
    },
  );
  const leaving = Object.keys(leavingHosts(withLeavingNodes(context.change))).map((node) =>
    nodeNameOf(node, context.change),
  );
  const to = Math.max(step.to, own(pods).filter(({ node }) => node !== "" && !leaving.includes(node)).length);
  if (to >= from) {
    context.say(`${name} is not scaled: each of its pods has found a host`);
    return;
  }
  await permitChange(context);
  await hostOfChange(context, host).run(ocAsAdmin(scaleWords({ workload, from, to })), {
    what: `scaling ${name}`,
    deadline: 60,
  });
  await awaitPods(context, { ...wait, what: `${name} has ${countedNoun(to, "pod")}` }, (all) =>
    own(all).length <= to ? undefined : `it has ${own(all).length}`,
  );
}

/** So many reasons are given in full. */
const mostBlockedShown = 3;

/**
 * After the last wave: puts back what is configured, and says which nodes are drained, which not, and how to go on.
 * @param failed node → why it is not drained
 */
export async function endBlockedDrains(
  context: StepContext,
  steps: readonly Step[],
  failed: ReadonlyMap<string, string>,
): Promise<string> {
  const all = leavingNodeNames(context.change);
  const drained = all.filter((name) => !failed.has(name));
  const blocked = [...failed.keys()];
  const back: string[] = [];
  for (const step of steps)
    if (step.do === "drain-node" && step.uncordon && failed.has(step.node))
      back.push((await makeSchedulable(context, step.node, true)).says);
  const names = (some: readonly string[]): string => firstOfList(some, 8);
  return [
    `${drained.length} of ${countedNoun(all.length, "node")} drained${drained.length === 0 ? "" : `: ${names(drained)}`}; not drained: ${names(blocked)}.`,
    ...[...failed.values()].slice(0, mostBlockedShown),
    ...back,
    `No node service was stopped and no Node deleted; ${back.length === 0 ? "they all" : "the others"} stay unschedulable, and all out of the pools.`,
    `To go on: remove what blocks and run \`pulumi up\`, which finishes them all. To finish the others first: put the line of ${names(blocked)} back into openshift-masters:nodes and run \`pulumi up\`.`,
  ].join("\n");
}
