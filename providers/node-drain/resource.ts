/**
 * The masters as schedulable nodes: a leaving one is made unschedulable and drained (budgets honoured). A drain that is
 * blocked stops the chain and says what blocks; then, as configured, everything is left as it is, or the node is made
 * schedulable and the master's server lines are put back, proved UP. delete forgets.
 */
import type { ResourceKind } from "../lifecycle/resource-definition.ts";
import { isReachable } from "../openshift/host/facts.ts";
import { countedNoun } from "../pages/layout.ts";
import { hostsInBrief } from "../pages/outline.ts";
import { firstOfList } from "../text/quote.ts";
import { cordonNode } from "./apply-cordon.ts";
import { deleteFinishedPods, drainNode } from "./apply.ts";
import { isEvictable, namespacedName } from "./drain-rehearsal.ts";
import { planDrain } from "./plan.ts";

export const nodeDrain = {
  type: "NodeDrain",
  name: "drain",
  list: "masters",
  asks: ["budgets"],
  plan: planDrain,
  brief: (steps, { cluster }, change) => {
    const nodes = [
      ...new Set(steps.flatMap((step) => ("node" in step && typeof step.node === "string" ? [step.node] : []))),
    ];
    const pods = isReachable(cluster) ? nodes.flatMap((node) => (cluster.pods[node] ?? []).filter(isEvictable)) : [];
    const moves =
      pods.length === 0
        ? "no pod moves"
        : `${countedNoun(pods.length, "pod moves", "pods move")}: ${firstOfList(pods.map(namespacedName), 2)}`;
    return { what: "drain", on: `${hostsInBrief(nodes, change)}: ${moves}` };
  },
  actions: {
    cordon: { apply: cordonNode },
    "delete-finished": { apply: deleteFinishedPods },
    drain: { apply: drainNode },
  },
} satisfies ResourceKind;
