/** Finds what depends on a host that is being retired: keys, addresses, data, egress IPs, workloads, haproxy clients. */
import { fullyLeavingHosts, leavingHosts, sharesRole } from "../../engine/model/change-hosts.ts";
import { type Dependents, joinDependents } from "../../engine/model/dependent.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { findSharedAddresses } from "./addresses.ts";
import { findStoredData } from "./data.ts";
import { findEgressProjects } from "./egress.ts";
import { findOnlyCopies, findOnlyProviders } from "./only-copies.ts";
import { findStrandedWorkloads } from "./workloads.ts";

/** Returns the hosts whose Node or whole machine leaves. `change` must list the leaving nodes among its leaving hosts. */
export function hostsLeavingCluster(change: Change): string[] {
  const undeclaredNames = new Set(fullyLeavingHosts(change));
  return Object.entries(leavingHosts(change)).flatMap(([name, { roles }]) =>
    roles.includes("node") || (roles.length > 0 && undeclaredNames.has(name)) ? [name] : [],
  );
}

/** Reports that the host is still a declared load balancer. This is not a loss, because its haproxy keeps running. */
const findBalancerClients = (name: string, _world: World, change: Change): Partial<Dependents> =>
  sharesRole(name, change, "balancer")
    ? { found: [{ relation: "is still configured as a load balancer, so do not power it off or wipe it" }] }
    : {};

export const findDependents = (name: string, world: World, change: Change): Dependents =>
  joinDependents(
    [
      findBalancerClients,
      findOnlyCopies,
      findOnlyProviders,
      findSharedAddresses,
      findStoredData,
      findEgressProjects,
      findStrandedWorkloads,
    ].map((find) => find(name, world, change)),
  );
