/** The objects of a small cluster, for the fake API. Some have every field that the probes read, and some have none. */
import type { ApiObject } from "../../checks/dependents/fake-api.ts";

/** This value is in a pod's spec and in a ConfigMap's data, and must never appear in a probe's output. */
export const canarySecret = "CANARYpassword";
export const heartbeatTime = "2026-01-01T00:00:00Z";
export const renewTime = "2026-01-01T00:00:07.000000Z";

const object = (kind: string, path: string, body: object = {}, metadata: object = {}): ApiObject => {
  const [name = "", namespace] = path.split("/").toReversed();
  return { kind, metadata: { name, ...(namespace !== undefined && { namespace }), ...metadata }, ...body };
};

const ledBy = (holderIdentity: string) => ({
  annotations: {
    "control-plane.alpha.kubernetes.io/leader": JSON.stringify({ holderIdentity, renewTime: heartbeatTime }),
  },
});

const ownerReferences = [
  { apiVersion: "v1", kind: "ConfigMap", name: "other", uid: "c" },
  { apiVersion: "apps/v1", kind: "ReplicaSet", name: "web", uid: "r", controller: true },
];

const nodes = [
  object(
    "Node",
    "m1",
    {
      spec: {
        unschedulable: true,
        taints: [
          { key: "own", value: "yes", effect: "NoSchedule", timeAdded: null },
          { key: "bare", effect: "NoExecute", timeAdded: heartbeatTime },
          { key: "node.kubernetes.io/unschedulable", effect: "NoSchedule" },
        ],
      },
      status: {
        addresses: [
          { type: "Hostname", address: "m1" },
          { type: "InternalIP", address: "10.0.0.1" },
          { type: "InternalIP", address: "fd00::1" },
        ],
        conditions: [
          { type: "DiskPressure", status: "False", message: "no" },
          { type: "Ready", status: "True", lastHeartbeatTime: heartbeatTime, message: "a|b & c=d." },
        ],
        nodeInfo: { machineID: "4be1", systemUUID: "4C4C4544-0042-3510-8054-B4C04F4E3332" },
      },
    },
    {
      creationTimestamp: "2023-11-01T10:00:00Z",
      labels: { "node-role.kubernetes.io/master": "", zone: "a" },
      annotations: { "openshift-masters/returned": "1700000000" },
    },
  ),
  object("Node", "n1"),
];

const waitingFor = (reason: string) => ({ state: { waiting: { reason } } });

const pods = [
  object(
    "Pod",
    "demo/web-1",
    {
      spec: {
        nodeName: "m1",
        containers: [{ name: "c", env: [{ name: "PASSWORD", value: canarySecret }] }],
        volumes: [{ name: "tmp", emptyDir: {} }],
      },
      status: { phase: "Running" },
    },
    { uid: "u1", ownerReferences, labels: { app: "web" }, deletionTimestamp: heartbeatTime },
  ),
  object(
    "Pod",
    "demo/static",
    {
      spec: { nodeName: "m1", volumes: [{ name: "emptyDir", hostPath: { path: "/etc" } }] },
      status: { phase: "Running" },
    },
    { uid: "u2", annotations: { "kubernetes.io/config.mirror": "5b1d9a" } },
  ),
  object(
    "Pod",
    "demo/unplaced",
    {
      status: {
        phase: "Pending",
        conditions: [{ type: "PodScheduled", status: "False", message: "0/2 nodes are available." }],
      },
    },
    { ownerReferences },
  ),
  object("Pod", "demo/pulling", {
    spec: { nodeName: "m10" },
    status: {
      phase: "Pending",
      conditions: [{ type: "PodScheduled", status: "True" }],
      containerStatuses: [
        { state: { running: {} } },
        ...["ErrImagePull", "ErrImagePull", "ContainerCreating"].map(waitingFor),
      ],
    },
  }),
  object("Pod", "demo/new", { status: { phase: "Pending" } }),
];

export const clusterObjects: readonly ApiObject[] = [
  ...nodes,
  ...pods,
  object("Endpoints", "default/kubernetes", {
    subsets: [
      {
        addresses: [{ ip: "10.0.0.1" }, { ip: "10.0.0.2" }],
        ports: [
          { name: "https", port: 8443 },
          { name: "dns", port: 8053 },
        ],
      },
    ],
  }),
  object("ConfigMap", "kube-system/openshift-master-controllers", {}, ledBy("m1")),
  object("ConfigMap", "kube-system/calico-config", { data: { password: canarySecret } }),
  object("Endpoints", "kube-system/kube-controller-manager", {}, ledBy("m2")),
  object("PodDisruptionBudget", "demo/web", {
    spec: {
      minAvailable: 2,
      selector: { matchLabels: { app: "web" }, matchExpressions: [{ key: "x", operator: "Exists" }] },
    },
    status: { disruptionsAllowed: 1_000_000, currentHealthy: 3, desiredHealthy: 2, expectedPods: 3 },
  }),
  object("PodDisruptionBudget", "demo/empty", { spec: { maxUnavailable: "50%", selector: {} }, status: {} }),
  object("Job", "demo/done", { status: { conditions: [{ type: "Complete", status: "True" }] } }),
  object("Job", "demo/running", { status: {} }),
  object("HostSubnet", "m1", { hostIP: "10.0.0.1", egressIPs: ["10.0.0.200"], egressCIDRs: ["10.0.0.192/26"] }),
  object("HostSubnet", "n1", { hostIP: "10.0.0.3", egressIPs: null }),
  object("NetNamespace", "demo", { egressIPs: ["10.0.0.200", "not an address"] }),
  object("NetNamespace", "default"),
];

/** 3.11 has no Lease objects. */
export const leaseObjects: readonly ApiObject[] = [
  object("Lease", "kube-system/kube-scheduler", { spec: { holderIdentity: "m3", renewTime } }),
  object("Lease", "kube-system/unused", { spec: {} }),
  object("Lease", "kube-node-lease/m1", { spec: { holderIdentity: "m1", renewTime } }),
];
