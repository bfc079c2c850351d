/** Checks invariant 9 from the model alone. */
import type { StackConfig } from "../../../simulator/config.ts";
import type { Cluster } from "../../../simulator/model/cluster.ts";
import { addressHolder } from "../../../simulator/model/floating-address.ts";
import { type Machine, componentPorts } from "../../../simulator/model/machine.ts";

/** Lists what would be lost, without an acknowledgement, if this machine's API server stopped. */
export function onlyCopiesOn(cluster: Cluster, { masters, acknowledge }: StackConfig, machine: Machine): string[] {
  const remaining = Object.values(masters).flatMap(({ address }) => cluster.machineAt(address) ?? []);
  const hasOnlyKey = machine.loadedKeys?.some((key) => !remaining.some(({ loadedKeys }) => loadedKeys?.includes(key)));
  const hasAddress =
    addressHolder(cluster) === machine && machine.keepalived?.port === componentPorts["apiserver.yaml"];
  const accepts = (risk: string): boolean => acknowledge.includes(`${risk}:${machine.name}`);
  return [
    ...(hasOnlyKey && cluster.serves(machine) && !accepts("key-lost") ? ["the only copy of an encryption key"] : []),
    ...(hasAddress && !accepts("address-lost") ? ["the API's only address"] : []),
  ];
}
