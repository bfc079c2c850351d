/**
 * Usage: `large-api.ts PODS`. A stand-in API server for a cluster in the proportions of 3.11's largest: 75 pods of about
 * 4 kB on each Node, and 15 in each namespace. It generates each page when asked, and prints its port.
 */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";

const podCount = Number(process.argv[2]);
const [nodeCount, namespaceCount, replicas] = [podCount / 75, podCount / 15, 3];
const appCount = podCount / replicas;
const digest = (n: number): string => String(n).padStart(64, "f");
const repeat = <T>(length: number, make: (n: number) => T): T[] => Array.from({ length }, (_, n) => make(n));

const metadataOf = (app: number, name: string): object => ({
  name,
  namespace: `team-${app % namespaceCount}`,
  uid: digest(app).slice(-36),
  creationTimestamp: "2025-06-01T10:00:00Z",
  labels: { app: `orders-${app}`, deployment: `orders-${app}-12`, deploymentconfig: `orders-${app}` },
  annotations: { "openshift.io/deployment-config.name": `orders-${app}`, "openshift.io/scc": "restricted" },
});

const podSpec = (app: number): object => ({
  containers: [
    {
      name: "main",
      image: `docker-registry.default.svc:5000/team/orders-${app}@sha256:${digest(app)}`,
      env: repeat(25, (n) => ({ name: `SETTING_${n}`, value: digest(n) })),
      ports: [{ containerPort: 8080, protocol: "TCP" }],
      resources: { requests: { cpu: "100m", memory: "512Mi" } },
      volumeMounts: [{ name: "token", readOnly: true, mountPath: "/var/run/secrets" }],
    },
  ],
  volumes: [{ name: "token", secret: { secretName: "default-token" } }],
  nodeSelector: { "node-role.kubernetes.io/compute": "true" },
  tolerations: [{ key: "node.kubernetes.io/memory-pressure", operator: "Exists", effect: "NoSchedule" }],
});

const conditions = (...types: readonly string[]): object[] => types.map((type) => ({ type, status: "True" }));
const nameOfNode = (n: number): string => `node-${n}.example.com`;

function pod(n: number): object {
  const app = Math.floor(n / replicas);
  const ownerReferences = [{ kind: "ReplicationController", name: `orders-${app}-12`, controller: true }];
  return {
    metadata: { ...metadataOf(app, `orders-${app}-12-${n % replicas}`), ownerReferences },
    spec: { ...podSpec(app), nodeName: nameOfNode(n % nodeCount) },
    status: { phase: "Running", conditions: conditions("Initialized", "Ready", "ContainersReady", "PodScheduled") },
  };
}

const node = (n: number): object => ({
  metadata: { name: nameOfNode(n), labels: { "node-role.kubernetes.io/compute": "true" } },
  status: {
    allocatable: { cpu: "16", memory: "63Gi", pods: "250" },
    conditions: conditions("Ready"),
    images: repeat(50, (image) => ({
      names: repeat(2, () => `registry.example.com/team/app@sha256:${digest(image)}`),
    })),
  },
});

/** For each resource: how many objects an application has, and the object with a given number. */
const namespaced: Readonly<Record<string, readonly [number, (n: number) => object]>> = {
  pods: [replicas, pod],
  services: [
    1,
    (app) => ({ metadata: metadataOf(app, `orders-${app}`), spec: { selector: { app: `orders-${app}` } } }),
  ],
  replicationcontrollers: [
    3,
    (n) => ({ metadata: metadataOf(Math.floor(n / 3), `orders-${n}`), spec: { template: { spec: podSpec(n) } } }),
  ],
};

/** Returns the length of a list, and its object at a position. */
function listAt({ pathname, searchParams }: URL): readonly [number, (position: number) => object] {
  const [perApp, make] = namespaced[pathname.split("/").at(-1) ?? ""] ?? [0, node];
  const numberIn = (text: string, pattern: RegExp): number => Number(pattern.exec(text)?.[1]);
  const selector = searchParams.get("fieldSelector");
  if (pathname.endsWith("/nodes")) return [nodeCount, node];
  if (selector !== null) {
    const own = numberIn(selector, /=node-(\d+)/);
    return [own >= 0 ? podCount / nodeCount : 0, (n) => pod(own + n * nodeCount)];
  }
  if (!pathname.includes("/namespaces/")) return [perApp * appCount, make];
  const team = numberIn(pathname, /team-(\d+)/);
  const length = team >= 0 ? (perApp * appCount) / namespaceCount : 0;
  return [length, (n) => make((team + Math.floor(n / perApp) * namespaceCount) * perApp + (n % perApp))];
}

const server = createServer((request, response) => {
  const url = new URL(request.url ?? "", "http://localhost");
  if (url.pathname === "/metrics") return void response.end(`etcd_object_counts{resource="pods"} ${podCount}\n`);
  const [length, objectAt] = listAt(url);
  const first = Number(url.searchParams.get("continue"));
  const end = Math.min(length, first + Number(url.searchParams.get("limit")));
  const items = repeat(end - first, (n) => objectAt(first + n));
  response.end(JSON.stringify({ metadata: end < length ? { continue: String(end) } : {}, items }));
});
await once(server.listen(0, "127.0.0.1"), "listening");
console.log((server.address() as AddressInfo).port);
