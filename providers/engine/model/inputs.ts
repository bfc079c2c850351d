/** Reads the plain properties of a resource. */
import type { HostAddresses } from "../../cluster/host/facts.ts";
import { filterKeys, mapValues } from "../../formats/collections.ts";

/** `https://192.168.55.8:2380`, `192.168.55.8:8443`, `192.168.55.8` → `192.168.55.8`. */
export const addressOfInput = (value: string): string =>
  /^(?:https?:\/\/)?(?:\[([^\]]+)\]|([^:[\]]+|[0-9a-f:]+))(?::\d+)?$/i.exec(value)?.slice(1).find(Boolean) ?? value;

export const textMapIn = (value: unknown): Record<string, string> =>
  typeof value === "object" && value !== null ? (value as Record<string, string>) : {};
export const textListIn = (value: unknown): string[] => (Array.isArray(value) ? value.map(String) : []);
export const addressesOfInput = (value: unknown): Record<string, string> => mapValues(textMapIn(value), addressOfInput);
export const withoutHosts = (hosts: HostAddresses, gone: HostAddresses): Record<string, string> =>
  filterKeys(hosts, (name) => !(name in gone));

/** A resource's name in messages: its type, followed by the name of its load balancer if it has one. */
export const resourceLabel = (
  { type }: { readonly type: string },
  { loadBalancer }: Readonly<Record<string, unknown>>,
): string => (typeof loadBalancer === "string" ? `${type} ${loadBalancer}` : type);
