/**
 * The Node objects of masters: the leaving host's node service is stopped and disabled, then its Node deleted, and
 * proved to stay away. delete forgets.
 */
import { disableService } from "../change/apply-context.ts";
import type { ResourceKind } from "../lifecycle/resource-definition.ts";
import { hostsInBrief } from "../pages/outline.ts";
import { deleteNode } from "./apply.ts";
import { planNodeRemoval } from "./plan.ts";

export const nodeRemoval = {
  type: "NodeRemoval",
  name: "nodes",
  list: "masters",
  plan: planNodeRemoval,
  brief: (steps, _world, change) => {
    const nodes = steps.map((step) => (step.do === "delete-node" ? step.node : step.host));
    return { what: "node", on: `${hostsInBrief(nodes, change)}: node service off, Node deleted` };
  },
  removals: () => [{ from: "the cluster", plan: planNodeRemoval }],
  actions: {
    "stop-node-service": { apply: (context, { host, unit }) => disableService(context, host, unit) },
    "delete-node": { apply: deleteNode },
  },
} satisfies ResourceKind;
