/** Plans to stop a leaving host's node service and to delete its Node. */
import { deleteNodeCommand, unitCommand } from "../../cluster/commands.ts";
import type { ServiceFacts } from "../../cluster/host/facts.ts";
import { leavingAs, stayingMasters, staysAs } from "../../engine/model/change-hosts.ts";
import { nodeNameOf } from "../../engine/model/identity.ts";
import { isLeavingNode } from "../../engine/model/nodes.ts";
import { requireClusterFacts, leavingMasterFacts } from "../../engine/model/planner.ts";
import type { Step } from "../../engine/model/step.ts";
import type { Planner } from "../../engine/model/world.ts";

declare module "../../engine/model/step.ts" {
  interface Steps {
    "stop-node-service": { readonly unit: string };
    /** `unstopped` is set if no step could verify that the host's node service is stopped. */
    "delete-node": { readonly node: string; readonly unstopped?: true };
  }
}

/** The node service is stopped before the Node is deleted, so that the kubelet cannot register the Node again. */
export const planNodeRemoval: Planner = (world, change) =>
  Object.keys(leavingAs(change, "node")).flatMap((node): Step[] => {
    const facts = leavingMasterFacts(world, change, node);
    const hasNode = requireClusterFacts(world).nodes.some((candidate) => candidate.name === node);
    const isWorkerNode = isLeavingNode(node, change);
    // Without a Node object, the machine may no longer belong to this cluster, so its services are not stopped.
    if (isWorkerNode && !hasNode) return [];
    // flanneld keeps running on an etcd host, because stopping it also stops docker, which may be running etcd.
    const flannel = isWorkerNode && !staysAs(node, change, "etcd") ? facts?.flanneld : undefined;
    const services = [facts?.nodeService, flannel].flatMap((service) => (service ? stopSteps(node, service) : []));
    if (!hasNode) return services;
    const name = nodeNameOf(node, change);
    const host = stayingMasters(change)[0] ?? "";
    const commands = [deleteNodeCommand(name)];
    const unstoppedFlag = facts?.nodeService === undefined && ({ unstopped: true } as const);
    return [
      ...services,
      { do: "delete-node", host, node, title: `delete the Node ${name}`, commands, ...unstoppedFlag },
    ];
  });

function stopSteps(host: string, { unit, active, enabled, requiredBy = [] }: ServiceFacts): Step[] {
  if (!active && !enabled) return [];
  const commands = [unitCommand("disable --now", unit)];
  const notes = requiredBy.length > 0 && {
    notes: [`When ${unit} stops, systemd also stops ${requiredBy.join(", ")}.`],
  };
  return [{ do: "stop-node-service", host, unit, title: `stop and disable ${unit}`, commands, ...notes }];
}
