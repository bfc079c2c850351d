/**
 * A shared load balancer runs on a master or a node. The ledger records it, because the configuration alone does not
 * show whether the host's entry in `masters` or `nodes` was deleted, or was moved to `loadBalancers`.
 */
import { canonicalAddress } from "../../formats/addresses.ts";
import { filterKeys, mapValues, ownValue } from "../../formats/collections.ts";
import { type Settings, haproxiesIn } from "../../formats/settings.ts";
import type { ChangeHost } from "../model/change-hosts.ts";
import { type Ledger, fieldByHost, removalsOn, withField } from "./ledger.ts";

/** The risk to acknowledge in order to stop managing a load balancer, whatever its pools still list. */
export const forgottenBalancerRisk = (name: string): string => `balancer-forgotten:${name}`;

/** Undefined if the ledger has no such load balancer, or another declared one has taken its name or address. */
export function sharedBalancerState(name: string, ledger: Ledger, settings: Settings): ChangeHost["sharedBalancer"] {
  const address = ownValue(ledger.hosts, name)?.sharedBalancer;
  if (address === undefined) return undefined;
  const isSameAddress = (other: string): boolean => canonicalAddress(other) === canonicalAddress(address);
  const declared = filterKeys(haproxiesIn(settings), (_name, entry) => isSameAddress(entry.address));
  if (Object.hasOwn(declared, name)) return "declared";
  return Object.hasOwn(settings.loadBalancers, name) || Object.keys(declared).length > 0 ? undefined : "deleted";
}

/**
 * Records the load balancers that run on a master or a node. A record outlives that role's retirement, and outlives the
 * load balancer's deletion until that is acknowledged. The first run also counts undeclared, half-retired masters.
 */
export function withSharedBalancers(ledger: Ledger, settings: Settings, isFirstRun: boolean): Ledger {
  const stillRecorded = filterKeys(fieldByHost(ledger, "sharedBalancer"), (name) => {
    const state = sharedBalancerState(name, ledger, settings);
    return state === "deleted" ? !settings.acknowledge.includes(forgottenBalancerRisk(name)) : state === "declared";
  });
  const mastersAndNodes = { ...(isFirstRun && removalsOn(ledger, "master")), ...settings.masters, ...settings.nodes };
  const current = mapValues(haproxiesIn(settings), ({ address }, name) =>
    Object.hasOwn(mastersAndNodes, name) ? address : undefined,
  );
  return withField(ledger, "sharedBalancer", { ...stillRecorded, ...current });
}
