/**
 * A test cluster with worker nodes: two run routers and are in the load balancers' pools, and the others run
 * applications.
 */
import type { CapacityNode, CapacityPod } from "../../providers/cluster/api/capacity-facts.ts";
import type { Pdb } from "../../providers/cluster/api/disruption-budgets.ts";
import { noVolumes } from "../../providers/cluster/api/volumes.ts";
import { parseMasterFacts, parseNodeFacts } from "../../providers/cluster/master/facts.ts";
import type { World } from "../../providers/engine/model/world.ts";
import { mapValues } from "../../providers/formats/collections.ts";
import type { HostAddresses } from "../../providers/formats/facts.ts";
import {
  balancerAddresses,
  emptyHostParts,
  healthyWorld,
  inventoryOfFile,
  inventoryText,
  nodeParts,
  probeOutput,
  replaceOrThrow,
  runningService,
  withBalancer,
  withCluster,
  withHaproxyConfig,
} from "./world.ts";

export const workerAddresses: HostAddresses = Object.fromEntries(
  ["infra-0", "infra-1", "node-1", "node-2", "node-3", "node-4"].map((name, n) => [name, `192.168.55.${40 + n}`]),
);

const roleOf = (name: string): Map<string, string> => new Map([["role", name.replace(/-\d+$/, "")]]);

export const capacityNodeOf = (name: string, overrides: Partial<CapacityNode> = {}): CapacityNode => ({
  name,
  labels: new Map([...roleOf(name), ["host", name]]),
  taints: [],
  allocatable: { cpu: 4, memory: 8 * 2 ** 30, pods: 250 },
  canRunPods: true,
  ...overrides,
});

/** A ready pod of an application, which may run on any node with the same role as its current node. */
export const capacityPodOf = (
  application: string,
  node: string,
  overrides: Partial<CapacityPod> = {},
): CapacityPod => ({
  namespace: "demo",
  name: `${application}-${node}`,
  owner: "ReplicationController",
  controller: application,
  mirror: false,
  node,
  labels: new Map([["app", application]]),
  config: "",
  images: [],
  ending: false,
  ready: true,
  isUnschedulable: false,
  asks: { cpu: 0.5, memory: 2 ** 30 },
  hostPorts: [],
  selector: roleOf(node),
  nodeAffinity: [],
  apart: [],
  tolerations: [],
  created: 0,
  volumes: noVolumes,
  pinned: false,
  ...overrides,
});

export const routerPod = (node: string, overrides: Partial<CapacityPod> = {}): CapacityPod =>
  capacityPodOf("router-1", node, {
    namespace: "default",
    labels: new Map([["router", "router"]]),
    config: "router",
    hostPorts: ["80/TCP", "443/TCP"],
    selector: roleOf("infra-0"),
    ...overrides,
  });

export const pdbOf = (application: string, allowed: number): Pdb => ({
  namespace: "demo",
  name: application,
  allowed,
  healthy: 2,
  desired: 2 - allowed,
  expected: 2,
  rule: `minAvailable ${2 - allowed}`,
  empty: false,
  selector: { labels: new Map([["app", application]]), requirements: [] },
});

/** Puts these pods and PDBs into all facts of the world that list pods or PDBs. */
export function withWorkloads(world: World, pods: readonly CapacityPod[], budgets: readonly Pdb[] = []): World {
  const names = Object.keys(workerAddresses);
  const podsByNode = mapValues(workerAddresses, (_address, name) => pods.filter(({ node }) => node === name));
  const labelsByPod = (nodePods: readonly CapacityPod[]) =>
    new Map(nodePods.map(({ namespace, name, labels, ending }) => [`${namespace}/${name}`, { labels, ending }]));
  return {
    ...withCluster(world, {
      pods: mapValues(podsByNode, (nodePods) =>
        nodePods.map((pod) => ({ ...pod, uid: pod.name, localData: false, phase: "Running" })),
      ),
    }),
    budgets: { budgets, pods: new Map(Object.entries(mapValues(podsByNode, labelsByPod))) },
    room: { nodes: names.map((name) => capacityNodeOf(name)), pods, volumes: [], services: [] },
  };
}

const workerCreated = 1_600_000_000;

const routerPools = ["router80", "router443"].map((backend) => ({
  backend,
  servers: ["infra-0", "infra-1"].map((server) => ({ backend, server, status: "UP", sessions: 0, check: "L4OK" })),
}));

/** A cluster of four masters and the worker nodes. */
export function worldWithWorkers(): World {
  const base = healthyWorld(4);
  const answers = mapValues(workerAddresses, (_address, name) =>
    probeOutput({ ...emptyHostParts(), ...nodeParts(name, 4), "service:origin-node": runningService }),
  );
  const nodes = mapValues(answers, parseNodeFacts);
  const names = Object.keys(workerAddresses);
  const inventory = replaceOrThrow(inventoryText(4), "[nodes]\n", `[nodes]\n${names.join("\n")}\n`);
  const world = withCluster(
    {
      ...base,
      nodes,
      hosts: { ...base.hosts, ...mapValues(answers, (stdout) => parseMasterFacts(stdout)) },
      inventory: inventoryOfFile("/srv/stack/hosts", `${inventory}\n[routers]\ninfra-0\ninfra-1\n`),
    },
    (cluster) => ({
      nodes: [
        ...cluster.nodes.filter((node) => node.master),
        ...Object.entries(workerAddresses).map(([name, address]) => ({
          name,
          address,
          ready: true,
          unschedulable: false,
          master: false,
          created: workerCreated,
          machine: { machineId: nodes[name]?.identity.machineId ?? "" },
        })),
      ],
    }),
  );
  const pools = routerPools.map(({ backend, servers }) => {
    const lines = servers.map(
      ({ server }) => `    server ${server} ${workerAddresses[server] ?? ""}:${backend.slice(6)} check\n`,
    );
    return `\nbackend ${backend}\n${lines.join("")}`;
  });
  const balanced = Object.keys(balancerAddresses).reduce(
    (current, name) =>
      withBalancer(
        withHaproxyConfig(current, name, (text) => text + pools.join("")),
        name,
        ({ stats = [] }) => ({ stats: [...stats, ...routerPools.flatMap(({ servers }) => servers)] }),
      ),
    world,
  );
  const applications = [
    capacityPodOf("web", "node-1"),
    capacityPodOf("web", "node-2"),
    capacityPodOf("mail", "node-3"),
  ];
  return withWorkloads(balanced, [routerPod("infra-0"), routerPod("infra-1"), ...applications], [pdbOf("web", 1)]);
}
