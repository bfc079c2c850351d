/** Creates the lab's initial state once: boots a new cluster, adds some workloads, stops it and saves its etcd data. */
import { existsSync, mkdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Failed, runCommand } from "../tools/command.ts";
import { withProgress } from "../tools/progress.ts";
import { bootCluster } from "./boot.ts";
import { type LabHosts, buildOutputs, etcdHostsIn, isMasterName, qualifiedName } from "./cluster.ts";
import { labKubectl } from "./health.ts";
import { containerName, podman, removeHosts, runInHost, saveEtcd, writeTrees } from "./hosts.ts";
import { type Programs, programsKey } from "./programs.ts";
import { type Shape, labBalancerPort } from "./shapes.ts";

/**
 * Defines pods that a drain must evict, and a DaemonSet. The namespace needs an empty node selector, because 3.11 would
 * otherwise keep its pods off the masters.
 */
const workloadManifest = `
apiVersion: v1
kind: Namespace
metadata: { name: demo, annotations: { "openshift.io/node-selector": "" } }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: web, namespace: demo }
spec:
  replicas: 4
  selector: { matchLabels: { app: web } }
  template:
    metadata: { labels: { app: web } }
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 2
      containers: [{ name: web, image: "localhost:5000/lab/pod:v1", imagePullPolicy: Never }]
      topologySpreadConstraints:
      - { maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: ScheduleAnyway, labelSelector: { matchLabels: { app: web } } }
---
apiVersion: apps/v1
kind: DaemonSet
metadata: { name: agent, namespace: demo }
spec:
  selector: { matchLabels: { app: agent } }
  template:
    metadata: { labels: { app: agent } }
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 2
      containers: [{ name: agent, image: "localhost:5000/lab/pod:v1", imagePullPolicy: Never }]
`;

/** Defines two finished pods on a master: a deployer, and a Job with local data whose PDB can never be satisfied. */
const finishedPodsManifest = (node: string, n: number): string => `
---
apiVersion: batch/v1
kind: Job
metadata: { name: report-${n}, namespace: demo }
spec:
  template:
    metadata: { labels: { app: report } }
    spec:
      nodeName: ${node}
      automountServiceAccountToken: false
      restartPolicy: Never
      containers: [{ name: report, image: "localhost:5000/lab/pod:v1", imagePullPolicy: Never, command: [sh, -c, "date >/data/report"], volumeMounts: [{ name: data, mountPath: /data }] }]
      volumes: [{ name: data, emptyDir: {} }]
---
apiVersion: v1
kind: Pod
metadata:
  name: web-${n}-deploy
  namespace: demo
  labels: { openshift.io/deployer-pod-for.name: web-${n} }
  annotations: { openshift.io/deployment-config.name: web, openshift.io/deployment.name: web-${n} }
spec:
  nodeName: ${node}
  automountServiceAccountToken: false
  restartPolicy: Never
  containers: [{ name: deployment, image: "localhost:5000/lab/pod:v1", imagePullPolicy: Never, command: [sh, -c, "true"] }]
`;
const pdbManifest = `
---
apiVersion: policy/v1beta1
kind: PodDisruptionBudget
metadata: { name: report, namespace: demo }
spec: { minAvailable: 1, selector: { matchLabels: { app: report } } }
`;

/** Grants what 3.11's default policy does: the API server may call the kubelets, and kubelets may file and renew CSRs. */
const policyManifest = [
  ["system:kubelet-api-admin", "Group", "system:node-admins"],
  ["system:node-bootstrapper", "User", "node-bootstrapper"],
  ["system:certificates.k8s.io:certificatesigningrequests:selfnodeclient", "Group", "system:nodes"],
]
  .map(
    ([role = "", kind = "", name = ""]) => `
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: { name: "lab:${name}" }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "${role}" }
subjects: [{ apiGroup: rbac.authorization.k8s.io, kind: ${kind}, name: "${name}" }]
`,
  )
  .join("");

/** The options that distinguish one lab cluster from another. */
export interface LabKind {
  readonly grace: number;
  readonly programs: Programs;
  readonly shape: readonly Shape[];
}

/** Returns the cache folder for the initial state of such a cluster. */
export function initialStateFolder(hosts: LabHosts, { grace, programs, shape }: LabKind): string {
  const masters = Object.keys(hosts).filter(isMasterName).length;
  return buildOutputs.golden(
    `${masters}-${grace}-${programsKey(programs)}${shape.map((entry) => `-${entry}`).join("")}`,
  );
}

/** Returns the folder with the hosts' file trees and etcd data, and creates it if it is not cached yet. */
export async function makeInitialState(hosts: LabHosts, kind: LabKind): Promise<string> {
  const folder = initialStateFolder(hosts, kind);
  if (existsSync(folder)) return folder;
  const { programs, shape } = kind;
  const masters = Object.keys(hosts).filter(isMasterName);
  const members = etcdHostsIn(hosts, shape);
  const part = `${folder}.part`;
  rmSync(part, { recursive: true, force: true });
  mkdirSync(join(part, "etcd"), { recursive: true });
  await writeTrees(join(part, "trees"), hosts, kind);
  await removeHosts();
  await withProgress(`first boot of ${masters.length} masters and the other hosts`, () =>
    bootCluster(hosts, programs, join(part, "trees"), { shape }),
  );
  await withProgress("giving the cluster some life", () => fillCluster(masters, members, part, shape));
  await podman("stop", "--time", "20", ...new Set([...masters, ...members].map(containerName)));
  for (const member of members) await saveEtcd(member, join(part, "etcd"), shape);
  await removeHosts();
  renameSync(part, folder);
  return folder;
}

async function fillCluster(
  masters: readonly string[],
  members: readonly string[],
  folder: string,
  shape: readonly Shape[],
): Promise<void> {
  const port = labBalancerPort(shape);
  const node = shape.includes("short-names") ? (name: string) => name : qualifiedName;
  const first = masters[0] ?? "master-0";
  const manifest = join(folder, "life.yaml");
  writeFileSync(
    manifest,
    workloadManifest +
      policyManifest +
      pdbManifest +
      masters.map((name, n) => finishedPodsManifest(node(name), n + 1)).join(""),
  );
  // Validation is off, because the lab's `oc` would reject topologySpreadConstraints, which a 3.11 API does not know.
  const apply = () =>
    runCommand("bash", [
      "-c",
      'podman exec -i "$1" oc apply --validate=false -f - <"$2"',
      "apply",
      containerName(first),
      manifest,
    ]);
  // Pods are admitted only once the namespace has its service account. The 3.11 controllers take over a minute for
  // that.
  await apply().catch(async () => {
    await untilTrue(
      "the namespace demo has its service account",
      240,
      async () => (await labKubectl(["-n", "demo", "get", "serviceaccount", "default", "-o", "name"], port)) !== "",
    );
    return apply();
  });
  const v2 =
    "ETCDCTL_API=2 etcdctl --cert-file /etc/etcd/peer.crt --key-file /etc/etcd/peer.key --ca-file /etc/etcd/ca.crt";
  const member = members[0] ?? first;
  await podman(
    "exec",
    containerName(member),
    "sh",
    "-c",
    `${v2} --endpoints https://${qualifiedName(member)}:2379 set /openshift.com/network/config '{"Network":"10.128.0.0/14","SubnetLen":24,"Backend":{"Type":"vxlan"}}'`,
  );
  await untilTrue("the cluster's pods run, and those that end have ended", 180, async () => {
    const pods = (await labKubectl(["-n", "demo", "get", "pods", "--no-headers"], port)).split("\n");
    const count = (state: RegExp) => pods.filter((line) => state.test(line)).length;
    return count(/ Running /) >= 4 + masters.length && count(/ Completed /) >= 2 * masters.length;
  });
  if (shape.includes("aged")) await runInHost(first, 'oc adm cordon "$1"', node(first));
}

async function untilTrue(what: string, seconds: number, condition: () => Promise<boolean>): Promise<void> {
  const end = Date.now() + seconds * 1000;
  while (!(await condition())) {
    if (Date.now() > end) throw new Failed(`${what}: not so after ${seconds} s.`);
    await sleep(1000);
  }
}
