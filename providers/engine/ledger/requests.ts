/** Compares the configuration with the stored state to find what the user requests. No host is queried. */
import { canonicalAddress } from "../../formats/addresses.ts";
import { filterKeys, mapValues } from "../../formats/collections.ts";
import type { HostAddresses } from "../../formats/facts.ts";
import { confirmsMachine } from "../../formats/machines.ts";
import { addressesOf } from "../../formats/roles.ts";
import { type Settings, declaredHosts, mastersWithoutEtcd } from "../../formats/settings.ts";
import { type Ledger, isOfNewMaster, isUnfinished, declaredHostsIn, removalsOn } from "./ledger.ts";
import type { OperationKind } from "./schema.ts";
import { sharedBalancerState } from "./shared-balancers.ts";

type MasterSettings = Pick<Settings, "masters">;

export const deletedMasters = (ledger: Ledger, { masters }: MasterSettings): HostAddresses =>
  filterKeys(declaredHostsIn(ledger, "master"), (name) => !(name in masters));

/** Returns the masters whose retirement was started by an earlier run and may be unfinished. */
export const startedRetirements = (ledger: Ledger, { masters }: MasterSettings): HostAddresses =>
  addressesOf(filterKeys(removalsOn(ledger, "master"), (name, removal) => isUnfinished(removal) && !(name in masters)));

export function addedMasters(ledger: Ledger, { masters }: MasterSettings): string[] {
  const lastMasters = declaredHostsIn(ledger, "master");
  return Object.keys(masters).filter((name) => !(name in lastMasters));
}

/** Returns the masters that may rejoin etcd: this program removed their member, and `etcd: false` is no longer set. */
export const rejoinCandidates = (ledger: Ledger, settings: MasterSettings): string[] =>
  Object.keys(settings.masters).filter((name) => {
    const { lines, operations: { etcd } = {} } = ledger.hosts[name] ?? {};
    if (lines?.master === undefined || etcd === undefined || mastersWithoutEtcd(settings).includes(name)) return false;
    return etcd.kind === "member removal" ? etcd.roles.includes("etcd") : isUnfinished(etcd);
  });

export const deletedNodes = ({ hosts }: Ledger, { nodes }: Pick<Settings, "nodes">): HostAddresses =>
  mapValues(hosts, ({ node, operations }, name) =>
    operations?.node === undefined && !Object.hasOwn(nodes, name) ? node?.address : undefined,
  );

export const deletedEtcdHosts = (ledger: Ledger, { etcd }: Pick<Settings, "etcd">): HostAddresses =>
  filterKeys(declaredHostsIn(ledger, "etcd"), (name) => !(name in etcd.hosts));

/** Returns what follows the name in the host's `machine-changed` entries in the `acknowledge` setting. */
export function acknowledgedMachines(name: string, { acknowledge }: Pick<Settings, "acknowledge">): string[] {
  const prefix = `machine-changed:${name}:`;
  return acknowledge.filter((entry) => entry.startsWith(prefix)).map((entry) => entry.slice(prefix.length));
}

/** Only the cluster shows whether a return is a reversal. */
export type RequestedKind = Exclude<OperationKind, "reversal">;

/** Returns the hosts for which the user requested each kind of operation, by editing the settings since the last `up`. */
export function requestsOf(ledger: Ledger, settings: Settings): Record<RequestedKind, readonly string[]> {
  const added = addedMasters(ledger, settings);
  const [masterRemovals, memberRemovals] = [removalsOn(ledger, "master"), removalsOn(ledger, "etcd")];
  const isReplaced = (name: string): boolean => {
    const [ids, known] = [acknowledgedMachines(name, settings), ledger.hosts[name]?.identity?.machine];
    return !added.includes(name) && ids.length > 0 && !ids.some((id) => known && confirmsMachine(id, known));
  };
  // Only an empty machine needs its id confirmed.
  const isBuilt = (name: string): boolean =>
    masterRemovals[name]?.address === settings.masters[name]?.address
      ? isOfNewMaster(masterRemovals[name])
      : acknowledgedMachines(name, settings).length > 0;
  const losesMember = (name: string): boolean =>
    !added.includes(name) && !(name in memberRemovals) && ledger.hosts[name]?.identity?.member !== undefined;
  return {
    retirement: Object.keys(deletedMasters(ledger, settings)),
    "node retirement": settings.retireNodes ? withoutMovedNodes(deletedNodes(ledger, settings), ledger, settings) : [],
    "member removal": [
      ...Object.keys(deletedEtcdHosts(ledger, settings)),
      ...mastersWithoutEtcd(settings).filter(losesMember),
    ],
    rejoin: rejoinCandidates(ledger, settings).filter((name) => name in memberRemovals),
    return: added.filter((name) => name in masterRemovals && !isBuilt(name)),
    replacement: Object.keys(settings.masters).filter(isReplaced),
    addition: added.filter(isBuilt),
    adoption: added.filter((name) => !(name in masterRemovals) && !isBuilt(name)),
  };
}

/** Omits the nodes that are now declared under a new name, or in a role that they did not have before. */
function withoutMovedNodes(nodes: HostAddresses, ledger: Ledger, settings: Settings): string[] {
  const etcdHosts = declaredHostsIn(ledger, "etcd");
  const hadOtherRole = (name: string): boolean =>
    name in etcdHosts || sharedBalancerState(name, ledger, settings) === "declared";
  const otherHosts = filterKeys(declaredHosts(settings), (name) => !(name in nodes && hadOtherRole(name)));
  const namesInUse = new Set(
    Object.entries(otherHosts).flatMap(([name, { address }]) => [name, address].map(canonicalAddress)),
  );
  return Object.keys(
    filterKeys(
      nodes,
      (name, address) => ![name, address].some((nameOrAddress) => namesInUse.has(canonicalAddress(nameOrAddress))),
    ),
  );
}
