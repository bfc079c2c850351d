/**
 * Removes a leaving host from flannel's etcd endpoints (vendor's guide, section 5.2.1.4 step 5), and restarts flanneld,
 * but never docker. Masters are updated one by one, then nodes, `flannel.atOnce` at a time. A failed or unreachable
 * node is listed in the output `left`, and the next `pulumi up` retries it.
 */
import {
  findFlannelProblem,
  planFlannel,
  planFlannelReturn,
  refuseUnrecordedNodes,
  summarizeFlannel,
  unreachableNodes,
} from "../../actions/plan-flannel.ts";
import type { AllNodesResource, ResourceDefinition } from "../../engine/lifecycle/resource-definition.ts";
import { controlPlaneRoles } from "../../engine/model/nodes.ts";
import type { HostAddresses } from "../../formats/facts.ts";
import { addressesOf } from "../../formats/roles.ts";
import { restartFlannel } from "./apply-restart.ts";

export const flannelNetwork = {
  type: "FlannelNetwork",
  name: "flannel",
  inputs: ({ nodes }) => ({ nodes: addressesOf(nodes) }),
  outputs: ["left"],
  list: "masters",
  roles: controlPlaneRoles,
  updateOn: ["nodes"],
  extraFacts: ["nodes"],
  plan: planFlannel,
  findRefusals: ({ settings }, oldInputs, { decision }) =>
    decision?.hadNodeRecords === false ? refuseUnrecordedNodes(oldInputs.nodes ?? {}, settings) : [],
  restores: { flannel: planFlannelReturn },
  summarize: (steps) => ({ what: "flannel", on: summarizeFlannel(steps) }),
  removals: () => [{ from: "the cluster", plan: planFlannel }],
  actions: { "restart-flannel": { apply: restartFlannel, whyUnverified: findFlannelProblem, changes: "host" } },
  unreachableHosts: unreachableNodes,
} satisfies ResourceDefinition<{ nodes: HostAddresses }> & AllNodesResource<{ nodes: HostAddresses }>;
