/** Plans to drain leaving nodes in waves (parallel groups), and to scale down routers or the registry if needed. */
import { type NodeToDrain, nodesToDrain, planAwaitedPods } from "../../actions/drain/applications.ts";
import { type Scaling, predictRescheduling } from "../../actions/drain/capacity.ts";
import { blockingFinishedPods, namespacedName } from "../../actions/drain/dry-run.ts";
import { ocCommand, uncordonCommand } from "../../cluster/commands.ts";
import { leavingMasters, stayingMasters } from "../../engine/model/change-hosts.ts";
import { nodeNameOf } from "../../engine/model/identity.ts";
import { leavingNodeNames } from "../../engine/model/nodes.ts";
import { requireClusterFacts } from "../../engine/model/planner.ts";
import type { Step, Steps } from "../../engine/model/step.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { FactsUnavailable } from "../../formats/text/refusal.ts";
import { commonDrainFields, planPodDeletion } from "./plan-eviction.ts";

declare module "../../engine/model/step.ts" {
  interface Steps {
    "drain-node": Omit<Steps["drain"], "back"> & {
      /** Whether to uncordon the node if its drain is blocked. */
      readonly uncordon: boolean;
    };
    scale: Omit<Scaling, "why">;
  }
}

/** An SSH connection to a master has eight channels. Each drain uses one, and two more for its progress queries. */
const maxDrainsPerMaster = 2;

/** Puts each node into the first wave that is not full and whose nodes share no PDB or application with it. */
function assignWaves(nodes: readonly NodeToDrain[], maxParallel: number): NodeToDrain[][] {
  const waves: NodeToDrain[][] = [];
  for (const node of nodes) {
    const isIndependent = (otherNode: NodeToDrain): boolean =>
      otherNode.isBlocked === node.isBlocked && ![...node.podGroups].some((key) => otherNode.podGroups.has(key));
    const wave = waves.find((waveNodes) => waveNodes.length < maxParallel && waveNodes.every(isIndependent));
    if (wave === undefined) waves.push([node]);
    else wave.push(node);
  }
  return waves;
}

/** Plans the drains of leaving nodes that are not masters. These run after every leaving host has been cordoned. */
export function planNodeDrains(world: World, change: Change): Step[] {
  if (leavingNodeNames(change).length === 0) return [];
  const { room: facts } = world;
  const nodes = nodesToDrain(world, change);
  if (facts !== undefined && "unknown" in facts && nodes.length > 0)
    throw new FactsUnavailable({
      summary: "Could not query the resource requests and scheduling rules of the pods.",
      details: [
        "This information is needed to check whether the evicted pods fit on the remaining nodes.",
        facts.unknown,
      ],
      fix: "Check that the API server is healthy, then run the same command again.",
    });
  const capacity = facts && "pods" in facts ? predictRescheduling(facts, change) : undefined;
  const { pods } = requireClusterFacts(world);
  const masters = stayingMasters(change);
  const maxParallel = Math.min(change.settings.drain.atOnce, maxDrainsPerMaster * masters.length);
  const waves = assignWaves(nodes, maxParallel);
  const waitsByNode = planAwaitedPods(
    [...leavingMasters(change), ...waves.flat().map(({ name }) => name)],
    world,
    change,
  );
  const drains = waves.flatMap((wave, number) =>
    wave.flatMap((node, index): Step[] => {
      const viaMaster = masters[index % masters.length] ?? "";
      const awaitedPods = waitsByNode.get(node.name) ?? [];
      const finishedPods = blockingFinishedPods(node.name, pods[node.name] ?? [], world.budgets);
      const { commands: evicting, ...eviction } = commonDrainFields(node.name, node.pods, awaitedPods, world, change);
      const uncordon = node.isSchedulable && change.settings.drain.blocked === "put-back";
      const commands = [
        ...evicting,
        `# if this drain is still blocked after ${eviction.timeout} s, the run drains the other nodes and then stops`,
        uncordon
          ? `#   before it stops, it runs: ${uncordonCommand(nodeNameOf(node.name, change))}`
          : `#   ${node.name} then stays cordoned`,
      ];
      const steps = planPodDeletion(node.name, viaMaster, finishedPods);
      steps.push({ do: "drain-node", host: viaMaster, ...eviction, uncordon, commands });
      return steps.map((step) => ({ ...step, wave: { number, node: node.name } }));
    }),
  );
  const scalings = (capacity?.scalings ?? []).filter(({ to }) => to > 0);
  return [...drains, ...scalings.map((scaling) => scaleStep(scaling, masters[0] ?? ""))];
}

export const scaleArgs = ({ workload: { kind, name, namespace }, from, to }: Steps["scale"]): string[] => [
  "scale",
  `${kind}/${name}`,
  "-n",
  namespace,
  `--current-replicas=${from}`,
  `--replicas=${to}`,
];

const scaleStep = ({ why, ...scaling }: Scaling, host: string): Step<"scale"> => ({
  do: "scale",
  host,
  ...scaling,
  line: "scale",
  title: `scale ${namespacedName(scaling.workload)} down from ${scaling.from} to ${scaling.to}, because the remaining nodes cannot run more replicas`,
  commands: [ocCommand(scaleArgs(scaling))],
  notes: [`No node is left for another replica of ${namespacedName(scaling.workload)}: ${why}`],
});
