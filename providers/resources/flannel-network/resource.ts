/**
 * Flannel's etcd endpoints on every host (vendor's 5.2.1.4, step 5): edited where they name a leaving host, flanneld
 * restarted where the file changed, without docker, which requires it; masters one by one, then nodes, `flannel.atOnce`
 * of them at a time. A node that fails or cannot be reached is left behind: it is told, kept as output `left`, and done
 * by the next `up`. delete forgets.
 */
import type { ResourceDefinition, VisitsNodes } from "../../engine/lifecycle/resource-definition.ts";
import { pluralize } from "../../engine/pages/layout.ts";
import type { HostAddresses } from "../../formats/facts.ts";
import { addressesOf } from "../../formats/roles.ts";
import { restartFlannel } from "./apply-restart.ts";
import { flannelNotWell, planFlannel, refuseUnlearntNodes, unreachableNodes } from "./plan.ts";

export const flannelNetwork = {
  type: "FlannelNetwork",
  name: "flannel",
  /** `nodes`: the other hosts of the cluster. */
  inputs: ({ nodes }) => ({ nodes: addressesOf(nodes) }),
  outputs: ["left"],
  list: "masters",
  updateOn: ["nodes"],
  extraFacts: ["nodes"],
  plan: planFlannel,
  refuses: ({ settings }, olds, { decision }) =>
    decision?.knewNodes === false ? refuseUnlearntNodes(olds.nodes ?? {}, settings) : [],
  summarize: (steps) => ({
    what: "flannel",
    on: `${pluralize(new Set(steps.map(({ host }) => host)).size, "host")}: its etcd endpoints, restart without docker`,
  }),
  removals: () => [{ from: "the cluster", plan: planFlannel }],
  actions: { "restart-flannel": { apply: restartFlannel, whyUnverified: flannelNotWell, changes: "host" } },
  unreachableHosts: unreachableNodes,
} satisfies ResourceDefinition<{ nodes: HostAddresses }> & VisitsNodes<{ nodes: HostAddresses }>;
