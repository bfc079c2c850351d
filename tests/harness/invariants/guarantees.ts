/** Checks invariants 7 and 8 from the model alone, when a host loses its member or its Node. */
import { masterPaths } from "../../../providers/cluster/paths.ts";
import { type StackConfig, hostEntriesOf } from "../../../simulator/config.ts";
import type { Cluster } from "../../../simulator/model/cluster.ts";
import { serialPaths } from "../../../simulator/model/install.ts";
import type { Machine } from "../../../simulator/model/machine.ts";
import type { Violation } from "./violation.ts";

export function brokenGuarantees(cluster: Cluster, config: StackConfig, machine: Machine): Omit<Violation, "detail">[] {
  const isDeclared = (other: Machine): boolean =>
    (["masters", "etcd"] as const).some((list) =>
      Object.values(hostEntriesOf(config, list)).some(({ address }) => address === other.address),
    );
  // A master that was declared only as an etcd host keeps serving when its member is removed.
  const staysMaster =
    isDeclared(machine) || (cluster.serves(machine) && cluster.findNode(machine.name)?.unschedulable === false);
  const losesMaster = !staysMaster && masterPaths.masterConfig in machine.files;
  const isSilent = !machine.powered || !machine.ssh;
  const accepts = (risk: string): boolean => isSilent && config.acknowledge.includes(risk);
  const needsBackup =
    losesMaster || (masterPaths.etcdConf in machine.files && (staysMaster || "etcd" in machine.services));
  const hasBackup = cluster.archives.some(
    ({ kind, machine: { machineId, systemUuid } }) =>
      machineId === machine.id && systemUuid === machine.uuid && kind === (losesMaster ? "master" : "etcd-config"),
  );
  const casOf = ({ pki }: Machine): string[] => [...pki.authority.map(({ path }) => path), ...pki.signers];
  const kept = cluster.machines.filter((other) => other !== machine && isDeclared(other)).flatMap(casOf);
  const losesCa = casOf(machine).some((ca) => (losesMaster || ca === serialPaths.etcd) && !kept.includes(ca));
  return [
    ...(needsBackup && !hasBackup && !accepts(`host-gone:${machine.name}`)
      ? [{ invariant: 7, kind: "a host leaves without a backup" } as const]
      : []),
    ...(losesCa && !accepts("authority-lost")
      ? [{ invariant: 8, kind: "a host leaves with the only copy of a CA" } as const]
      : []),
  ];
}
