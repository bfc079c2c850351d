/**
 * Cordons and drains leaving hosts, never overriding a PDB, and scales routers and the registry to fit the other hosts.
 * A blocked drain stops the run: at once for a master, and after the other nodes' drains for a node. The setting
 * `drain.blocked` decides whether the host is then left as it is, or is put back into service.
 */
import { mustMove, namespacedName } from "../../actions/drain/dry-run.ts";
import type { ResourceDefinition } from "../../engine/lifecycle/resource-definition.ts";
import type { Need } from "../../engine/model/need.ts";
import { everyRole, isLeavingNode } from "../../engine/model/nodes.ts";
import type { RowSummary, Step } from "../../engine/model/step.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { pluralize } from "../../engine/pages/layout.ts";
import { formatHosts } from "../../engine/pages/outline.ts";
import { groupBy } from "../../formats/collections.ts";
import { ifReachable } from "../../formats/facts.ts";
import { truncatedList } from "../../formats/text/quote.ts";
import { scaleWorkload } from "./apply-nodes.ts";
import { cordonNode } from "./apply-scheduling.ts";
import { deleteFinishedPods, drainNode } from "./apply.ts";
import { planDrain } from "./plan.ts";

const evictionNeeds = ({ node, evicts }: Step<"drain" | "drain-node">): Need[] =>
  evicts.length === 0 ? [] : [{ is: "pods can be evicted", host: node, pods: evicts }];

export const nodeDrain = {
  type: "NodeDrain",
  name: "drain",
  list: "masters",
  roles: everyRole,
  needsNodeObject: true,
  extraFacts: ["budgets", "room"],
  plan: planDrain,
  summarize: summarizeDrain,
  actions: {
    cordon: { apply: cordonNode, changes: "cluster" },
    "delete-finished": { apply: deleteFinishedPods, changes: "cluster" },
    drain: { apply: drainNode, needs: evictionNeeds, changes: "cluster" },
    "drain-node": { apply: drainNode, needs: evictionNeeds, changes: "cluster" },
    scale: { apply: scaleWorkload, changes: "cluster" },
  },
} satisfies ResourceDefinition;

const maxWavesListed = 4;

function summarizeDrain(steps: readonly Step[], world: World, change: Change): RowSummary {
  const scalings = steps.flatMap((step) =>
    step.do === "scale" ? [`${namespacedName(step.workload)} ${step.from} → ${step.to}`] : [],
  );
  if (scalings.length > 0)
    return { what: "scale down", on: `${scalings.join(", ")}: the remaining nodes cannot run more replicas` };
  const drains = steps.filter((step) => step.do === "drain" || step.do === "drain-node");
  // A host is cordoned without being drained only if it is acknowledged as gone.
  const goneHosts = steps.flatMap((step) =>
    step.do === "cordon" && !drains.some(({ node }) => node === step.node) ? [step.node] : [],
  );
  const clauses = [
    ...(drains.length === 0 ? [] : [describeDrains(drains, world, change)]),
    ...(goneHosts.length === 0
      ? []
      : [
          `${formatHosts(goneHosts, change)}: cordon only, no drain (unreachable, and you acknowledged host-gone); deleting a Node evicts its pods`,
        ]),
  ];
  return { what: "drain", on: clauses.join("; ") };
}

function describeDrains(drains: readonly Step<"drain" | "drain-node">[], { cluster }: World, change: Change): string {
  const nodes = drains.map(({ node }) => node);
  const pods = drains.flatMap(({ node, pinned }) =>
    (ifReachable(cluster)?.pods[node] ?? []).filter((pod) => mustMove(pod, pinned)),
  );
  const countText = pods.length === 0 ? "no pods to evict" : `evict ${pluralize(pods.length, "pod")}`;
  const nodesInWaves = drains.flatMap(({ wave }) => wave ?? []);
  const waves = groupBy(nodesInWaves, ({ number }) => number);
  if (waves.size === 0) {
    const examples = pods.length === 0 ? "" : ` (${truncatedList(pods.map(namespacedName), 2)})`;
    return `${formatHosts(nodes, change)}: ${countText}${examples}`;
  }
  const batches = [
    nodes.filter((node) => !isLeavingNode(node, change)),
    ...[...waves.values()].map((wave) => wave.map(({ node }) => node)),
  ].filter((batch) => batch.length > 0);
  if (batches.length > maxWavesListed) return `${nodes.length} hosts in ${batches.length} batches: ${countText}`;
  return `${batches.map((batch) => formatHosts(batch, change)).join(", then ")}: ${countText}`;
}
