/** Plans the end of a leaving host as a node. */
import { answeredCluster, leavingMasterFacts } from "../change/planner.ts";
import type { Step } from "../change/step.ts";
import type { Planner } from "../change/world.ts";
import { nodeNameOf } from "../openshift/host/identity.ts";
import { stayingMasters, withRole } from "../openshift/host/roles.ts";
import { sh } from "../text/quote.ts";

declare module "../change/step.ts" {
  interface Steps {
    "stop-node-service": { readonly unit: string };
    "delete-node": { readonly node: string };
  }
}

/** The node service first, so that nothing registers the Node again; then the Node. */
export const planNodeRemoval: Planner = (world, change) => {
  const through = stayingMasters(change)[0] ?? "";
  return Object.keys(withRole(change.leaves, "node")).flatMap((node): Step[] => {
    const service = leavingMasterFacts(world, change, node)?.nodeService;
    const there = answeredCluster(world).nodes.some((candidate) => candidate.name === node);
    const steps: Step[] = [];
    if (service !== undefined && (service.active || service.enabled)) {
      const commands = [sh`systemctl disable --now ${service.unit}.service`];
      steps.push({
        do: "stop-node-service",
        host: node,
        unit: service.unit,
        title: `stop and disable ${service.unit}`,
        commands,
      });
    }
    if (there) {
      const commands = [sh`oc delete node ${nodeNameOf(node, change)}`];
      steps.push({
        do: "delete-node",
        host: through,
        node,
        title: `delete the Node ${nodeNameOf(node, change)}`,
        commands,
      });
    }
    return steps;
  });
};
