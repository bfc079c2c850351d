/** Loads a state that Pulumi wrote on the lab into the simulated cluster. */
import { type Inputs, resourceLabel } from "../../providers/engine/model/inputs.ts";
import type { StackState } from "../harness/engine.ts";
import type { Cluster } from "../../simulator/model/cluster.ts";
import type { RecordedIdentity } from "../states/recording.ts";

export interface CheckpointResource {
  readonly urn: string;
  readonly inputs?: Inputs;
  readonly outputs?: Inputs;
}

/** Returns this program's resources from a Pulumi checkpoint. */
export const resourcesIn = (stored: readonly CheckpointResource[]): StackState["resources"] =>
  Object.fromEntries(
    stored.flatMap(({ urn, inputs = {}, outputs = {} }) => {
      const [, type, name] = /dynamic\/openshift:(\w+)::(.+)$/.exec(urn) ?? [];
      if (type === undefined) return [];
      return [
        [resourceLabel({ type }, type === "LoadBalancerPool" ? { loadBalancer: name } : {}), { inputs, outputs }],
      ];
    }),
  );

/** Gives machines, members and Nodes the ids that they had on the lab. */
export function assumeIdentities(
  cluster: Cluster,
  identities: Readonly<Record<string, Partial<RecordedIdentity>>>,
): void {
  for (const [name, { machine: id, member, node: created }] of Object.entries(identities)) {
    const [machine, node] = [cluster.findMachine(name), cluster.findNode(name)];
    if (machine === undefined || id === undefined) continue;
    if (node?.machine === machine.id) Object.assign(node, { machine: id }, created === undefined ? {} : { created });
    cluster.archives = cluster.archives.map((archive) =>
      archive.machine.machineId === machine.id ? { ...archive, machine: { machineId: id } } : archive,
    );
    machine.id = id;
    const old = cluster.memberOn(machine);
    if (old === undefined || member === undefined) continue;
    cluster.members = cluster.members.map((listed) => (listed === old ? { ...old, id: member } : listed));
    if (cluster.leader === old.id) cluster.leader = member;
    cluster.bootstrap(machine, member);
  }
}
