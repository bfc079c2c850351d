/** The part of the session that a look needs. */
import type { Clock, ProbeContext, Probes } from "../lifecycle/probes.ts";
import { stayingAs } from "../openshift/host/change-hosts.ts";
import { type HostAddresses, type Unreachable, isReachable } from "../openshift/host/facts.ts";
import type { MasterFacts } from "../openshift/master/facts.ts";
import type { RemoteHost } from "../remote/host/host.ts";
import type { Change, World } from "./world.ts";

export interface LookAccess extends ProbeContext {
  readonly driver: { readonly probes: Probes; readonly clock: Clock };
  hosts(hosts: HostAddresses): Promise<Record<string, MasterFacts | Unreachable>>;
}

/** The first remaining master that answers; the cluster is queried through it. */
export function firstAnsweringMaster(session: LookAccess, world: World, change: Change): RemoteHost | undefined {
  const through = Object.entries(stayingAs(change, "master")).find(([name]) => isReachable(world.hosts[name]));
  return through && session.host(...through);
}
