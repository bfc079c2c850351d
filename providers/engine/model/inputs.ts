/** The types of resources' inputs and outputs, and helpers that read them. */
import { stripSchemeAndPort } from "../../formats/addresses.ts";
import { filterKeys, groupBy, mapValues } from "../../formats/collections.ts";
import type { HostAddresses } from "../../formats/facts.ts";

const asStringMap = (value: unknown): Record<string, string> =>
  typeof value === "object" && value !== null ? (value as Record<string, string>) : {};
export const addressesOfInput = (value: unknown): Record<string, string> =>
  mapValues(asStringMap(value), stripSchemeAndPort);
export const withoutHosts = (hosts: HostAddresses, excludedHosts: HostAddresses): Record<string, string> =>
  filterKeys(hosts, (name) => !(name in excludedHosts));

/** A resource's name in messages: its type, followed by the name of its load balancer if it has one. */
export const resourceLabel = (
  { type }: { readonly type: string },
  { loadBalancer }: Readonly<Record<string, unknown>>,
): string => (typeof loadBalancer === "string" ? `${type} ${loadBalancer}` : type);

/** A resource's untyped properties, as Pulumi passes them. */
export type Inputs = Record<string, unknown>;
export type Outputs = Record<string, unknown>;

/** The `address:port` of each haproxy server, keyed by backend and then by server name. */
export type PoolsOutput = Record<string, Record<string, string>>;

/** The stack outputs that change when a master returns. */
export interface OutputsAfterReturn {
  certificateAuthorities: { openshift: string; etcd: string };
  etcd: { members: Record<string, { id: string; peerURL: string }>; leader: string; faultTolerance: number };
  /** The `address:port` of each endpoint of the `kubernetes` Service. */
  endpoints: { https: string[]; dns: string[] };
  pools: Record<string, PoolsOutput>;
}

/** The output `record`: for each retired host, the time of its retirement and the steps that were run. */
export type Retired = Record<string, { at: string; steps: object[] }>;

/** Merges the steps of all resources for each retired host, in the order of `records`. */
export function mergeRetired(records: readonly (Retired | undefined)[]): Retired {
  const entries = records.flatMap((record) => Object.entries(record ?? {}));
  return mapValues(Object.fromEntries(groupBy(entries, ([host]) => host)), (parts) => ({
    at: parts.reduce((latest, [, { at }]) => (at > latest ? at : latest), ""),
    steps: parts.flatMap(([, { steps }]) => steps),
  }));
}
