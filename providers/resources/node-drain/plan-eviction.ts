/** Plans what the drains of masters and nodes have in common: deleting finished pods and evicting the others. */
import {
  type AwaitedController,
  describeController,
  pinnedControllers,
  podsToMove,
} from "../../actions/drain/applications.ts";
import { describePdb, dryRunDrain, listFirstFive, namespacedName } from "../../actions/drain/dry-run.ts";
import type { PdbFacts } from "../../cluster/api/disruption-budgets.ts";
import type { PodFacts } from "../../cluster/api/facts.ts";
import { nodeNameOf } from "../../engine/model/identity.ts";
import type { Step, StepBase, Steps } from "../../engine/model/step.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { pluralize } from "../../engine/pages/layout.ts";
import { groupBy } from "../../formats/collections.ts";
import type { Unknown } from "../../formats/facts.ts";
import { sh } from "../../formats/text/quote.ts";

export function planPodDeletion(node: string, host: string, pods: readonly PodFacts[]): Step[] {
  if (pods.length === 0) return [];
  return [
    {
      do: "delete-finished",
      host,
      node,
      pods: pods.map(({ namespace, name, uid }) => ({ namespace, name, uid })),
      title: `delete ${pluralize(pods.length, "finished pod")} on ${node} that would block the drain`,
      commands: [
        "# a pod is deleted only if it is still finished and its UID is unchanged; its logs and local data are lost",
        ...[...groupBy(pods, (pod) => pod.namespace)].map(
          ([namespace, own]) => sh`oc delete pod ${own.map(({ name }) => name)} -n ${namespace}`,
        ),
      ],
    },
  ];
}

/** Returns the fields that the `drain` and `drain-node` steps share. @param pods the pods to evict */
export function commonDrainFields(
  node: string,
  pods: readonly PodFacts[],
  awaitedPods: readonly AwaitedController[],
  world: World,
  change: Change,
): Omit<Steps["drain"], "back"> & Required<Pick<StepBase, "title" | "commands">> & Pick<StepBase, "notes"> {
  const { timeout } = change.settings.drain;
  const isAcknowledged = (name: string) => change.settings.acknowledge.includes(`${name}:${node}`);
  const flags = [
    "--ignore-daemonsets",
    ...(isAcknowledged("evict-bare-pods") ? ["--force"] : []),
    ...(isAcknowledged("local-data") ? ["--delete-local-data"] : []),
  ];
  return {
    node,
    flags,
    timeout,
    evicts: podsToMove(node, world).map(namespacedName).toSorted(),
    awaits: awaitedPods,
    pinned: pinnedControllers(node, world),
    ...(awaitedPods.length > 0 && {
      notes: [
        `This plan first drains other nodes that run pods of ${listFirstFive(awaitedPods.map(describeController))}. The drain of ${node} starts only when those pods have ready replacements.`,
      ],
    }),
    title: `drain ${node}: ${describeEvictions(podsToMove(node, world))}`,
    commands: [
      ...describePdbs(node, pods, world.budgets),
      sh`oc adm drain ${nodeNameOf(node, change)} ${flags} --timeout=${timeout}s`,
    ],
  };
}

function describeEvictions(pods: readonly PodFacts[]): string {
  if (pods.length === 0) return "currently no pods to evict";
  const shownNames = pods.slice(0, 5).map(namespacedName);
  return `evict ${pluralize(pods.length, "pod")} (${shownNames.join(", ")}${pods.length > shownNames.length ? ", …" : ""})`;
}

function describePdbs(node: string, pods: readonly PodFacts[], facts: PdbFacts | Unknown | undefined): string[] {
  if (pods.length === 0 || facts === undefined || "unknown" in facts) return [];
  const { blockingPdbs, slowPdbs } = dryRunDrain(node, pods, facts);
  return [...blockingPdbs, ...slowPdbs].map(
    ({ budget, pods: coveredPods }) =>
      `# ${coveredPods.length} of these pods ${coveredPods.length === 1 ? "is" : "are"} covered by a PDB: ${describePdb(budget)}`,
  );
}
