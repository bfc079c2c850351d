/**
 * Load balancers that run on a master or a node. The ledger remembers them, because the configuration alone cannot tell
 * a deleted line of such a host from a line that was moved to `loadBalancers`.
 */
import { canonicalAddress } from "../../formats/addresses.ts";
import { filterKeys, mapValues, ownValue } from "../../formats/collections.ts";
import { type Settings, haproxiesIn } from "../../formats/settings.ts";
import type { ChangeHost } from "../model/change-hosts.ts";
import { type Ledger, fieldOf, removalsOn, withField } from "./ledger.ts";

/** Accepts that a load balancer is no longer declared, whatever its pools name. */
export const forgottenBalancerRisk = (name: string): string => `balancer-forgotten:${name}`;

/** Undefined if the ledger has no such load balancer, or another line has taken its name or address. */
export function sharedBalancerState(name: string, ledger: Ledger, settings: Settings): ChangeHost["sharedBalancer"] {
  const address = ownValue(ledger.hosts, name)?.sharedBalancer;
  if (address === undefined) return undefined;
  const isThere = (other: string): boolean => canonicalAddress(other) === canonicalAddress(address);
  const declared = filterKeys(haproxiesIn(settings), (_name, entry) => isThere(entry.address));
  if (Object.hasOwn(declared, name)) return "declared";
  return Object.hasOwn(settings.loadBalancers, name) || Object.keys(declared).length > 0 ? undefined : "deleted";
}

/**
 * Records those of this `up`. An entry outlives the host's other role, and a deleted line until that is acknowledged.
 * @param isFirstRun a master that it finds half retired has no line any more, and counts too
 */
export function withSharedBalancers(ledger: Ledger, settings: Settings, isFirstRun: boolean): Ledger {
  const kept = filterKeys(fieldOf(ledger, "sharedBalancer"), (name) => {
    const state = sharedBalancerState(name, ledger, settings);
    return state === "deleted" ? !settings.acknowledge.includes(forgottenBalancerRisk(name)) : state === "declared";
  });
  const hosts = { ...(isFirstRun && removalsOn(ledger, "master")), ...settings.masters, ...settings.nodes };
  const current = mapValues(haproxiesIn(settings), ({ address }, name) =>
    Object.hasOwn(hosts, name) ? address : undefined,
  );
  return withField(ledger, "sharedBalancer", { ...kept, ...current });
}
