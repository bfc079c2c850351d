/** What a manual restore of etcd on a single host leaves behind. */
import { type Cluster, logOf } from "./cluster.ts";
import { type Machine, peerUrlOf } from "./machine.ts";

export const wrongPeerUrls = {
  localhost: () => "http://localhost:2380",
  "0.0.0.0": () => "https://0.0.0.0:2380",
  "a former address": ({ address }) => peerUrlOf({ address: address.replace(/^\d+/, "172") }),
  http: (machine) => peerUrlOf(machine).replace("https", "http"),
} satisfies Record<string, (machine: Machine) => string>;

/** Simulates `etcdctl member update`. */
export function setPeerUrls(cluster: Cluster, id: string | undefined, peerURLs: string[]): void {
  cluster.members = cluster.members.map((member) => (member.id === id ? { ...member, peerURLs } : member));
  cluster.settle();
}

/** Makes the machine's member a cluster of its own. `--force-new-cluster` keeps the cluster ID, and a snapshot does not. */
export function restoreApart(cluster: Cluster, machine: Machine, from: "snapshot" | "force"): void {
  const [member, data, name] = [cluster.memberOn(machine), machine.etcdData, cluster.newId().slice(0, 16)];
  if (!member || !data) throw new Error(`${machine.name} has no member`);
  const log = { ...logOf(data), ...(from === "snapshot" && { clusterId: name }) };
  const id = from === "snapshot" ? cluster.newId().slice(0, 16) : member.id;
  cluster.formerClusters[name] = { members: [{ ...member, id }], log };
  machine.etcdData = { ...data, member: id, cluster: name, log };
  cluster.acceptWrites();
}
