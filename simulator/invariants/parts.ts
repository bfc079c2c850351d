/** What each machine is and does in the cluster, read from the model alone. Invariants compare this around each effect. */
import { masterPaths } from "../../providers/cluster/paths.ts";
import type { Cluster } from "../model/cluster.ts";
import { type Machine, isEtcdEnabled, nodeUnit, textOf } from "../model/machine.ts";
import { parseServers } from "../model/parsed.ts";
import { haproxyPath } from "../model/texts.ts";

export type PartKind =
  | "API"
  | "controllers"
  | "credentials"
  | "etcd"
  | "member"
  | "node service"
  | "flanneld"
  | "Node"
  | "scheduling"
  | "pods"
  | "server line"
  | "traffic"
  | "etcd group"
  | "lb group"
  | "inventory group";

/** A kind, and after a colon where: `server line:lb-0.example.com 8443`. */
export type Part = PartKind | `${PartKind}:${string}`;

export const kindOfPart = (part: Part): PartKind => part.replace(/:.*/, "") as PartKind;

export const balancerOfPart = (part: Part): string | undefined => /^(?:server line|traffic):(\S+)/.exec(part)?.[1];

const watchedGroups = ["masters", "nodes", "routers", "staging"];

/** A line at the machine's address is its own only if the machine has a server for that port. */
function* poolParts(cluster: Cluster, machine: Machine): Generator<Part> {
  const isMaster = machine.manifests["apiserver.yaml"] !== undefined;
  for (const balancer of cluster.balancers)
    for (const { host, port = 0, disabled } of parseServers(textOf(balancer, haproxyPath))) {
      if (host !== machine.address || !(port === 8443 ? isMaster : cluster.listens(machine, port))) continue;
      yield `server line:${balancer.name} ${port}`;
      if (!disabled && balancer.haproxy?.maintenance.includes(host) === false) yield `traffic:${balancer.name} ${port}`;
    }
}

export function partsOf(cluster: Cluster, machine: Machine): Set<Part> {
  const { name, manifests, services } = machine;
  const found = cluster.findNode(name);
  const node = found?.machine === machine.id && found.address === machine.address ? found : undefined;
  // the lines of a lost machine are not those of the empty one that has its name
  const isListedIn = (group: string): boolean =>
    (nodeUnit in services || "etcd" in services || machine.otherPorts.length > 0) &&
    cluster.inventoryGroup(group).includes(name);
  const has: readonly (readonly [Part, boolean])[] = [
    ["API", manifests["apiserver.yaml"] === "enabled"],
    ["controllers", manifests["controller.yaml"] === "enabled"],
    ["credentials", masterPaths.masterConfig in machine.files],
    ["etcd", isEtcdEnabled(machine)],
    ["member", cluster.memberOn(machine) !== undefined],
    ["node service", services[nodeUnit]?.enabled === true],
    ["flanneld", services.flanneld?.enabled === true],
    ["Node", node !== undefined],
    ["scheduling", node?.unschedulable === false],
    ["pods", node !== undefined && cluster.pods.some((pod) => pod.node === name)],
    ["etcd group", isListedIn("etcd")],
    ["lb group", isListedIn("lb")],
    ...watchedGroups.map((group) => [`inventory group:${group}`, isListedIn(group)] as const),
  ];
  return new Set([...has.flatMap(([part, isThere]) => (isThere ? [part] : [])), ...poolParts(cluster, machine)]);
}
