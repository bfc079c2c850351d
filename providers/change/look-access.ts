/** The part of the session that a look needs. */
import type { Clock, ProbeContext, Probes } from "../lifecycle/probes.ts";
import type { HostAddresses, Unreachable } from "../openshift/host/facts.ts";
import type { MasterFacts } from "../openshift/master/facts.ts";

export interface LookAccess extends ProbeContext {
  readonly driver: { readonly probes: Probes; readonly clock: Clock };
  hosts(hosts: HostAddresses): Promise<Record<string, MasterFacts | Unreachable>>;
}
