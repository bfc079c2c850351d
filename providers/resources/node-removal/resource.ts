/** Stops and disables a leaving host's node service, and deletes its Node, but only after its etcd member is gone. */
import { unitLinksFolder } from "../../cluster/paths.ts";
import type { ResourceDefinition } from "../../engine/lifecycle/resource-definition.ts";
import { writeNeeds } from "../../engine/model/need.ts";
import { everyRole } from "../../engine/model/nodes.ts";
import { formatHosts } from "../../engine/pages/outline.ts";
import { deleteNode, stopNodeService } from "./apply.ts";
import { planNodeRemoval } from "./plan.ts";

export const nodeRemoval = {
  type: "NodeRemoval",
  name: "nodes",
  list: "masters",
  roles: everyRole,
  needsNodeObject: true,
  plan: planNodeRemoval,
  summarize: (steps, _world, change) => {
    const nodes = steps.map((step) => (step.do === "delete-node" ? step.node : step.host));
    const hasFlannelStop = steps.some((step) => step.do === "stop-node-service" && step.unit === "flanneld");
    const hostList = new Set(nodes).size > 3 ? `${new Set(nodes).size} hosts` : formatHosts(nodes, change);
    const stoppedHosts = [...new Set(steps.flatMap((step) => (step.do === "stop-node-service" ? [step.host] : [])))];
    const onlyText = stoppedHosts.length < new Set(nodes).size ? ` (on ${stoppedHosts.length} of them)` : "";
    const actions = [
      ...(stoppedHosts.length > 0 ? [`stop the node service${hasFlannelStop ? " and flanneld" : ""}${onlyText}`] : []),
      ...(steps.some((step) => step.do === "delete-node") ? ["delete the Node"] : []),
    ];
    return { what: "node", on: `${hostList}: ${actions.join(", ")}` };
  },
  removals: () => [{ from: "the cluster", plan: planNodeRemoval }],
  actions: {
    "stop-node-service": {
      apply: stopNodeService,
      needs: ({ host }) => writeNeeds(host, unitLinksFolder),
      changes: "host",
    },
    "delete-node": { apply: deleteNode, changes: "cluster" },
  },
} satisfies ResourceDefinition;
