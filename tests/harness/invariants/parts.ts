/**
 * Lists a machine's "parts": the components that it runs and the places where it is registered. They are read only from
 * the model, and the invariants compare them before and after each effect of a step.
 */
import { masterPaths } from "../../../providers/cluster/paths.ts";
import type { Cluster } from "../../../simulator/model/cluster.ts";
import { type Machine, isEtcdEnabled, nodeUnit, textOf } from "../../../simulator/model/machine.ts";
import { parseServers } from "../../../simulator/model/parsed.ts";
import { haproxyPath } from "../../../simulator/model/texts.ts";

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

/** A kind of part, optionally followed by a colon and its location, e.g. `server line:lb-0.example.com 8443`. */
export type Part = PartKind | `${PartKind}:${string}`;

export const kindOfPart = (part: Part): PartKind => part.replace(/:.*/, "") as PartKind;

export const balancerOfPart = (part: Part): string | undefined => /^(?:server line|traffic):(\S+)/.exec(part)?.[1];

const watchedGroups = ["masters", "nodes", "routers", "staging"];

/** A server line with the machine's address counts as its part only if the machine serves that port. */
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
  const node =
    found?.machine === machine.id && found.uuid === machine.uuid && found.address === machine.address
      ? found
      : undefined;
  // The inventory lines of a lost machine do not belong to an empty replacement with the same name.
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
  return new Set([...has.flatMap(([part, isPresent]) => (isPresent ? [part] : [])), ...poolParts(cluster, machine)]);
}
