/** Plans to wait until the API servers have removed the leaving masters from the `kubernetes` service. */
import { leavingAs, stayingAs, stayingMasters } from "../../engine/model/change-hosts.ts";
import { requireClusterFacts, noHostLeaves } from "../../engine/model/planner.ts";
import type { Planner } from "../../engine/model/world.ts";

declare module "../../engine/model/step.ts" {
  interface Steps {
    "await-endpoints": { readonly addresses: readonly string[] };
  }
}

export const endpointsWaitSeconds = 90;

export const planEndpoints: Planner = (world, change) => {
  if (noHostLeaves(change)) return [];
  const masterAddresses = Object.values(stayingAs(change, "master")).toSorted();
  const staleAddresses = requireClusterFacts(world).endpoints.addresses.filter((address) =>
    Object.values(leavingAs(change, "master")).includes(address),
  );
  if (staleAddresses.length === 0) return [];
  const title = `wait up to ${endpointsWaitSeconds} s until the endpoints of the kubernetes service no longer list ${staleAddresses.join(", ")}`;
  return [{ do: "await-endpoints", host: stayingMasters(change)[0] ?? "", addresses: masterAddresses, title }];
};
