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

/** The remaining masters that answer. */
export const answeringMasters = (world: World, change: Change): [name: string, address: string][] =>
  Object.entries(stayingAs(change, "master")).filter(([name]) => isReachable(world.hosts[name]));

/** The cluster is queried through this master. */
export function firstAnsweringMaster(session: LookAccess, world: World, change: Change): RemoteHost | undefined {
  const [through] = answeringMasters(world, change);
  return through && session.host(...through);
}
