/** Waits until the `kubernetes` service lists only the remaining masters (vendor's guide, section 5.2.1.3 step 6). */
import type { ResourceDefinition } from "../../engine/lifecycle/resource-definition.ts";
import { stayingMasters } from "../../engine/model/change-hosts.ts";
import type { OutputsAfterReturn } from "../../engine/model/inputs.ts";
import { controlPlaneRoles } from "../../engine/model/nodes.ts";
import type { World } from "../../engine/model/world.ts";
import { pluralize } from "../../engine/pages/layout.ts";
import { isReachable } from "../../formats/facts.ts";
import { awaitEndpoints } from "./apply.ts";
import { planEndpoints } from "./plan.ts";

export const serviceEndpoints = {
  type: "ServiceEndpoints",
  name: "endpoints",
  outputs: ["endpoints"],
  list: "masters",
  roles: controlPlaneRoles,
  plan: planEndpoints,
  summarize: (_steps, _world, change) => ({
    what: "endpoints",
    on: `wait until the kubernetes service lists ${pluralize(stayingMasters(change).length, "master")}`,
  }),
  removals: () => [{ from: "the cluster", plan: planEndpoints }],
  actions: { "await-endpoints": { apply: awaitEndpoints, changes: "cluster" } },
  renewsOutputs: "until a return",
  liveOutputs: endpointOutputs,
  outputsAfterReturn: endpointOutputs,
} satisfies ResourceDefinition<object, Pick<OutputsAfterReturn, "endpoints">>;

function endpointOutputs(world: World): Partial<Pick<OutputsAfterReturn, "endpoints">> {
  if (!isReachable(world.cluster) || world.cluster.unknown.length > 0) return {};
  const { addresses, ports } = world.cluster.endpoints;
  const addressesOnPort = (port: string) =>
    ports[port] === undefined ? [] : addresses.toSorted().map((address) => `${address}:${ports[port] ?? 0}`);
  return { endpoints: { https: addressesOnPort("https"), dns: addressesOnPort("dns") } };
}
