/**
 * A shared load balancer runs on a master or a node. It is recorded in the state, because the configuration alone does
 * not show whether the host's entry in `masters` or `nodes` was deleted, or was moved to `loadBalancers`.
 */
import { canonicalAddress } from "../../formats/addresses.ts";
import { filterKeys, mapValues, ownValue } from "../../formats/collections.ts";
import { type Settings, haproxiesIn } from "../../formats/settings.ts";
import { type Ledger, fieldByHost, removalsOn, withField } from "./ledger.ts";

/** The `acknowledge` entry that lets this program stop managing a load balancer whatever its pools still list. */
export const forgottenBalancerRisk = (name: string): string =>
  `balancer-forgotten:${name.toLowerCase().replaceAll(/[^a-z0-9.]/g, "-")}`;

/** Checks whether a recorded load balancer is still declared. Undefined if unrecorded, or replaced by another one. */
export function sharedBalancerState(
  name: string,
  ledger: Ledger,
  settings: Settings,
): "declared" | "deleted" | undefined {
  const address = ownValue(ledger.hosts, name)?.sharedBalancer;
  if (address === undefined) return undefined;
  const isSameAddress = (other: string): boolean => canonicalAddress(other) === canonicalAddress(address);
  const haproxies = filterKeys(haproxiesIn(settings), (_name, entry) => isSameAddress(entry.address));
  if (Object.hasOwn(haproxies, name)) return "declared";
  return Object.hasOwn(settings.loadBalancers, name) || Object.keys(haproxies).length > 0 ? undefined : "deleted";
}

/**
 * Records the load balancers that run on a master or a node. The record is kept after that master or node is retired,
 * and until the load balancer's deletion is acknowledged. In the first run, half-retired masters count as masters too.
 */
export function withSharedBalancers(ledger: Ledger, settings: Settings, isFirstRun: boolean): Ledger {
  const earlierRecords = filterKeys(fieldByHost(ledger, "sharedBalancer"), (name) => {
    const state = sharedBalancerState(name, ledger, settings);
    return state === "deleted" ? !settings.acknowledge.includes(forgottenBalancerRisk(name)) : state === "declared";
  });
  const mastersAndNodes = { ...(isFirstRun && removalsOn(ledger, "master")), ...settings.masters, ...settings.nodes };
  const currentRecords = mapValues(haproxiesIn(settings), ({ address }, name) =>
    Object.hasOwn(mastersAndNodes, name) ? address : undefined,
  );
  return withField(ledger, "sharedBalancer", { ...earlierRecords, ...currentRecords });
}
