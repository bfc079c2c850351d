/** The stack configuration in a mutable form, which test scenarios ("stories") edit between runs. */
import { machineConfirmation } from "../providers/formats/machines.ts";
import type { SettingsInput } from "../providers/formats/settings.ts";
import type { Cluster } from "./model/cluster.ts";
import { type Machine, machineIdsOf } from "./model/machine.ts";

export interface HostEntry {
  address: string;
  etcd?: boolean;
  port?: number;
}

export type HostEntries = Record<string, HostEntry>;

export interface StackConfig extends Omit<Partial<SettingsInput>, "masters" | "nodes" | "loadBalancers" | "etcd"> {
  masters: HostEntries;
  nodes: HostEntries;
  loadBalancers: HostEntries;
  etcd: { hosts: HostEntries; purge?: boolean };
  acknowledge: string[];
}

export const hostLists = ["masters", "nodes", "etcd", "loadBalancers"] as const;
export type HostList = (typeof hostLists)[number];

export const hostEntriesOf = (config: StackConfig, list: HostList): HostEntries =>
  list === "etcd" ? config.etcd.hosts : config[list];

/** Returns the configuration lists in which an administrator would declare the machine. */
export function listsFor({ manifests, services, haproxy }: Machine): HostList[] {
  const balancer = haproxy ? ["loadBalancers" as const] : [];
  if (manifests["apiserver.yaml"] !== undefined) return ["masters", ...balancer];
  return [
    ...(services["origin-node"] ? ["nodes" as const] : []),
    ...(services.etcd ? ["etcd" as const] : []),
    ...balancer,
  ];
}

/** A placeholder path. The simulator never reads or writes this folder. */
const stackFolder = "/srv/stack";

/** Returns a configuration that declares every host of the cluster. */
export function configFor(cluster: Cluster): StackConfig {
  const config: StackConfig = {
    masters: {},
    nodes: {},
    loadBalancers: {},
    etcd: { hosts: {} },
    inventory: { path: `${stackFolder}/hosts` },
    backup: { archive: `${stackFolder}/backups` },
    acknowledge: [],
  };
  for (const machine of cluster.machines)
    for (const list of listsFor(machine)) hostEntriesOf(config, list)[machine.name] = { address: machine.address };
  return config;
}

/** Returns the risk that must be acknowledged to restore a master on this new machine. */
export const newMachineRisk = (machine: Machine): string =>
  `machine-changed:${machine.name}:${machineConfirmation(machineIdsOf(machine))}`;

/** The risks of going down to two etcd members. */
export const smallClusterRisks: readonly string[] = ["below-three-masters", "even-members"];
