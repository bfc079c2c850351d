/**
 * The addresses of the `kubernetes` service (vendor's 5.2.1.3, step 6). Changes nothing: waits, bounded, until they are
 * those of the masters that stay.
 */
import type { ResourceKind } from "../lifecycle/resource-definition.ts";
import { stayingMasters } from "../openshift/host/change-hosts.ts";
import { isReachable } from "../openshift/host/facts.ts";
import { countedNoun } from "../pages/layout.ts";
import { awaitEndpoints } from "./apply.ts";
import { planEndpoints } from "./plan.ts";

export const serviceEndpoints = {
  type: "ServiceEndpoints",
  name: "endpoints",
  outputs: ["endpoints"],
  list: "masters",
  plan: planEndpoints,
  brief: (_steps, _world, change) => ({
    what: "endpoints",
    on: `the kubernetes service names ${countedNoun(stayingMasters(change).length, "master")}`,
  }),
  removals: () => [{ from: "the cluster", plan: planEndpoints }],
  actions: { "await-endpoints": { apply: awaitEndpoints, changes: "cluster" } },
  renewsOutputs: "until a return",
  facts: (world) => {
    if (!isReachable(world.cluster) || world.cluster.unknown.length > 0) return {};
    const { addresses, ports } = world.cluster.endpoints;
    const at = (port: string) =>
      ports[port] === undefined ? [] : addresses.toSorted().map((address) => `${address}:${ports[port] ?? 0}`);
    return { endpoints: { https: at("https"), dns: at("dns") } };
  },
} satisfies ResourceKind;
