/** The interface and the helpers that fact collectors use to query hosts. */
import { queryFailure } from "../../cluster/api/facts.ts";
import type { MasterFacts } from "../../cluster/master/facts.ts";
import { mapValues } from "../../formats/collections.ts";
import { type HostAddresses, type Unknown, type Unreachable, ifReachable, isReachable } from "../../formats/facts.ts";
import type { RemoteHost } from "../../remote/host/host.ts";
import { runConcurrently } from "../../remote/machine/concurrently.ts";
import { stayingAs } from "../model/change-hosts.ts";
import type { Change, CollectFacts, ExtraFacts, World } from "../model/world.ts";
import type { Clock, ProbeContext, Probes } from "./probes.ts";

export interface FactSource extends ProbeContext {
  readonly driver: { readonly probes: Probes; readonly clock: Clock };
  readonly pages: { readonly log: { warn(text: string): void } };
  hosts(hosts: HostAddresses): Promise<Record<string, MasterFacts | Unreachable>>;
}

/** Collects one kind of optional facts. It never throws. */
export type FactCollector = (
  session: FactSource,
  world: World,
  change: Change,
  collect: CollectFacts,
) => Promise<Partial<World>>;
export type FactCollectors = Readonly<Record<ExtraFacts, FactCollector>>;

export const reachableMasters = (world: World, change: Change): [name: string, address: string][] =>
  Object.entries(stayingAs(change, "master")).filter(([name]) => isReachable(world.hosts[name]));

/** Returns the master through which to query the cluster, preferably one whose API is ready. */
export function masterToQuery(world: World, change: Change): [name: string, address: string] | undefined {
  const masters = reachableMasters(world, change);
  return masters.find(([name]) => ifReachable(world.hosts[name])?.readiness.ready) ?? masters[0];
}

/** Says why the Nodes could not be listed. Any other query of the API would then only wait for its own timeout. */
export function apiFailure({ cluster }: World): Unknown | undefined {
  const reason = queryFailure(cluster, "nodes");
  return reason === undefined ? undefined : { unknown: reason };
}

/** Runs a query of the API on a remaining master, unless the API has just failed. */
export async function queryApi<T>(
  session: FactSource,
  world: World,
  change: Change,
  query: (host: RemoteHost) => Promise<T | Unknown>,
): Promise<T | Unknown> {
  const master = masterToQuery(world, change);
  return apiFailure(world) ?? (master ? query(session.host(...master)) : noMasterToQuery);
}

export const noMasterToQuery: Unknown = { unknown: "no remaining master is available to run the query" };

/** The number of hosts that are queried at once. It is limited because there may be hundreds of nodes. */
export const maxParallelProbes = 20;

export const factsInAnyRole = ({ hosts, balancers, nodes }: World, name: string): object | undefined =>
  hosts[name] ?? balancers[name] ?? nodes[name];

/** Runs a probe on several hosts. Hosts that are known to be unreachable are skipped, to avoid another timeout. */
export async function probeHosts<T extends object>(
  session: FactSource,
  world: World,
  hosts: HostAddresses,
  probe: (host: RemoteHost, name: string) => Promise<T | Unreachable | undefined>,
): Promise<Record<string, T | Unreachable>> {
  const results = await runConcurrently(Object.entries(hosts), maxParallelProbes, async ([name, address]) => {
    const knownFacts = factsInAnyRole(world, name);
    const isUnreachable = knownFacts !== undefined && "unreachable" in knownFacts;
    return [
      name,
      isUnreachable ? (knownFacts as Unreachable) : await probe(session.host(name, address), name),
    ] as const;
  });
  return mapValues(Object.fromEntries(results), (result) => result);
}
