/** The workloads on the worker nodes: a 3.11-style router, an application behind it, and pods for simulated nodes. */
import { existsSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { runCommand } from "../tools/command.ts";
import { goBuild } from "../tools/go-build.ts";
import { requestLabApi, hasReadyCondition, labApiHost, labPkiFile, listLabPods } from "./cluster-api.ts";
import { buildOutputs, qualifiedName, simulatedNodeHosts, stateFolder } from "./cluster.ts";
import { waitForLab } from "./hosts.ts";
import { kubernetesFolder } from "./kubernetes.ts";
import { kubeletLabel } from "./simulated-nodes.ts";

/** Namespace and label of each workload's pods. */
export const labWorkloads = {
  router: { namespace: "default", label: "router=router" },
  shop: { namespace: "shop", label: "app=shop" },
  filler: { namespace: "shop", label: "app=filler" },
} as const;
export type LabWorkload = keyof typeof labWorkloads;

const image = "localhost:5000/lab/web:v1";
const pdbPath = "/apis/policy/v1/namespaces/shop/poddisruptionbudgets/shop";
const shopReplicas = 2;

/** Returns the image archive for the router and the application. It is built once per machine. */
export async function makeWebImage(): Promise<string> {
  const archive = join(buildOutputs.web, "image.tar");
  if (existsSync(archive)) return archive;
  const folder = await goBuild({
    modules: join(import.meta.dirname, "web"),
    into: join("lab", basename(buildOutputs.web)),
    programs: [{ name: "web", package: "." }],
  });
  const script = `set -eo pipefail
    tar -C "$1" -c web | podman import -c 'ENTRYPOINT ["/web"]' -c 'ENV GOMAXPROCS=1' - "$2"
    rm -f "$3.part"
    podman save --format docker-archive -o "$3.part" "$2"
    mv "$3.part" "$3"`;
  await runCommand("bash", ["-c", script, "image", folder, image, archive]);
  return archive;
}

const webContainer = `image: ${image}
        imagePullPolicy: Never
        env: [{ name: NODE_NAME, valueFrom: { fieldRef: { fieldPath: spec.nodeName } } }]`;

const routerManifest = (): string => `
apiVersion: v1
kind: ServiceAccount
metadata: { name: router, namespace: default }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: { name: "system:router" }
rules: [{ apiGroups: [""], resources: [endpoints], verbs: [list, watch] }]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: { name: router-router-role }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "system:router" }
subjects: [{ kind: ServiceAccount, name: router, namespace: default }]
---
apiVersion: v1
kind: Secret
metadata: { name: router-certs, namespace: default }
type: kubernetes.io/tls
data:
  tls.crt: ${labPkiFile("router.crt").toString("base64")}
  tls.key: ${labPkiFile("router.key").toString("base64")}
---
apiVersion: v1
kind: ReplicationController
metadata:
  name: router-1
  namespace: default
  labels: { router: router, openshift.io/deployment-config.name: router }
  annotations: { openshift.io/deployment-config.name: router, openshift.io/deployment.phase: Complete }
spec:
  replicas: 2
  selector: { router: router, deploymentconfig: router, deployment: router-1 }
  template:
    metadata:
      labels: { router: router, deploymentconfig: router, deployment: router-1 }
      annotations: { openshift.io/deployment-config.name: router, openshift.io/deployment.name: router-1 }
    spec:
      serviceAccountName: router
      hostNetwork: true
      nodeSelector: { node-role.kubernetes.io/infra: "true" }
      volumes: [{ name: server-certificate, secret: { secretName: router-certs } }]
      containers:
      - name: router
        ${webContainer}
        args:
        - router
        - https://${labApiHost}:8443/api/v1/namespaces/shop/endpoints?watch=true&fieldSelector=metadata.name%3Dshop
        ports: [{ containerPort: 80, hostPort: 80 }, { containerPort: 443, hostPort: 443 }]
        resources: { requests: { cpu: 100m, memory: 256Mi } }
        volumeMounts: [{ name: server-certificate, mountPath: /etc/pki/tls/private, readOnly: true }]
        readinessProbe:
          httpGet: { host: 127.0.0.1, port: 1936, path: /healthz/ready }
          periodSeconds: 2
          timeoutSeconds: 10
`;

/** Defines a Deployment whose pods prefer separate nodes, but may share one. */
const deploymentManifest = (name: string, replicas: number, kubelet: string, container: string): string => `
apiVersion: apps/v1
kind: Deployment
metadata: { name: ${name}, namespace: shop }
spec:
  replicas: ${replicas}
  selector: { matchLabels: { app: ${name} } }
  template:
    metadata: { labels: { app: ${name} } }
    spec:
      automountServiceAccountToken: false
      nodeSelector: { node-role.kubernetes.io/compute: "true", ${kubeletLabel}: ${kubelet} }
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - weight: 100
            podAffinityTerm: { topologyKey: kubernetes.io/hostname, labelSelector: { matchLabels: { app: ${name} } } }
      containers:
      - name: ${name}
        resources: { requests: { cpu: 100m, memory: 64Mi } }
        ${container}
`;

const shopContainer = `${webContainer}
        args: [application]
        ports: [{ containerPort: 8080 }]
        readinessProbe: { httpGet: { port: 8080 }, periodSeconds: 2, timeoutSeconds: 10 }`;

const shopManifest = `
apiVersion: v1
kind: Namespace
metadata: { name: shop }
---
apiVersion: v1
kind: Service
metadata: { name: shop, namespace: shop }
spec: { selector: { app: shop }, ports: [{ port: 8080 }] }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: shop, namespace: shop }
spec: { minAvailable: ${shopReplicas - 1}, selector: { matchLabels: { app: shop } } }
`;

/** Returns the sorted Node names of a workload's Ready pods, one entry per pod. Terminating pods are ignored. */
export async function nodesServing(workload: LabWorkload): Promise<string[]> {
  const { namespace, label } = labWorkloads[workload];
  return (await listLabPods(namespace, label))
    .filter((pod) => hasReadyCondition(pod) && pod.metadata.deletionTimestamp === undefined)
    .map((pod) => pod.spec.nodeName ?? "")
    .toSorted();
}

/** Waits until the workload's Ready pods run on exactly these hosts. List a host once for each of its pods. */
export function untilServedBy(workload: LabWorkload, hosts: readonly string[]): Promise<void> {
  const wanted = hosts.map(qualifiedName).toSorted().join();
  return waitForLab(
    `the pods of ${workload} are Ready on ${hosts.join(", ")}`,
    async () => (await nodesServing(workload)).join() === wanted,
  );
}

/** Creates the workloads, and waits until each of their nodes has its pod. The nodes must be schedulable. */
export async function deployWorkloads(): Promise<void> {
  const simulated = Object.keys(simulatedNodeHosts);
  const manifests = [
    shopManifest,
    routerManifest(),
    deploymentManifest("shop", shopReplicas, "real", shopContainer),
    deploymentManifest("filler", simulated.length, "simulated", "image: localhost:5000/lab/pod:v1"),
  ];
  const file = join(stateFolder, "workloads.yaml");
  writeFileSync(file, manifests.join("---"), { mode: 0o600 });
  await runCommand(join(kubernetesFolder(), "kubectl"), [
    `--kubeconfig=${join(buildOutputs.pki, "admin.kubeconfig")}`,
    `--server=https://${labApiHost}:8443`,
    "--tls-server-name=kubernetes",
    ...["create", "--validate=false", "-f", file],
  ]);
  await untilServedBy("router", ["infra-0", "infra-1"]);
  await untilServedBy("shop", ["node-1", "node-2"]);
  await untilServedBy("filler", simulated);
  await allowOneDisruption();
}

async function setPdb(disruptions: 0 | 1): Promise<void> {
  interface PdbObject {
    readonly metadata: { readonly generation: number };
    readonly status: { readonly observedGeneration?: number; readonly disruptionsAllowed: number };
  }
  await requestLabApi("PATCH", pdbPath, { spec: { minAvailable: shopReplicas - disruptions } });
  await waitForLab(`the budget shop/shop allows ${disruptions} disruptions`, async () => {
    const { metadata, status } = await requestLabApi<PdbObject>("GET", pdbPath);
    return status.observedGeneration === metadata.generation && status.disruptionsAllowed === disruptions;
  });
}

/** Makes the application's PDB allow no disruption, and waits until its status shows that. */
export const allowNoDisruption = (): Promise<void> => setPdb(0);

/** Makes the application's PDB allow one disruption, and waits until its status shows that. */
export const allowOneDisruption = (): Promise<void> => setPdb(1);
