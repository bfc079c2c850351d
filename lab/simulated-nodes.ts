/** Simulates kubelets: their Nodes stay Ready, pods that are bound to them run, and deleted pods terminate. */
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { type LabPodObject, requestLabApi, hasReadyCondition, openLabApi } from "./cluster-api.ts";

export interface SimulatedNode {
  readonly name: string;
  readonly address: string;
  readonly machineId: string;
}

export interface NodeSimulator {
  /** Stops the heartbeats. The controllers mark the Nodes as not ready 40 s later. */
  stop(): Promise<void>;
}

/** The label that shows whether a worker node's kubelet is `real` or `simulated`. */
export const kubeletLabel = "lab.example.com/kubelet";

const watchSeconds = 15;
const resources = { cpu: "4", memory: "16Gi", pods: "250" };
const now = (): string => new Date().toISOString().replace(/\.\d+/, "");
const readyCondition = (): object => ({
  type: "Ready",
  status: "True",
  reason: "KubeletReady",
  message: "kubelet is posting ready status",
  lastHeartbeatTime: now(),
});

/** Creates the Node, as a kubelet does at its first start. */
export async function registerSimulatedNode({ name, address, machineId }: SimulatedNode): Promise<void> {
  const labels = { "kubernetes.io/hostname": name, "node-role.kubernetes.io/compute": "true" };
  await requestLabApi("POST", "/api/v1/nodes", {
    metadata: { name, labels: { ...labels, [kubeletLabel]: "simulated" } },
    status: {
      addresses: [
        { type: "InternalIP", address },
        { type: "Hostname", address: name },
      ],
      capacity: resources,
      allocatable: resources,
      conditions: [{ ...readyCondition(), lastTransitionTime: now() }],
      nodeInfo: { machineID: machineId, operatingSystem: "linux", architecture: "amd64" },
    },
  });
}

/** Uses a patch, which fails for a deleted Node and therefore never recreates it. */
const sendHeartbeat = (node: string): Promise<unknown> =>
  requestLabApi("PATCH", `/api/v1/nodes/${node}/status`, { status: { conditions: [readyCondition()] } });

async function syncPod(pod: LabPodObject): Promise<void> {
  const { name, namespace, uid, deletionTimestamp } = pod.metadata;
  const path = `/api/v1/namespaces/${namespace}/pods/${name}`;
  if (deletionTimestamp !== undefined) {
    await requestLabApi("DELETE", path, { gracePeriodSeconds: 0, preconditions: { uid } });
    return;
  }
  if (hasReadyCondition(pod) || ["Succeeded", "Failed"].includes(pod.status.phase)) return;
  const since = now();
  const running = { ready: true, started: true, restartCount: 0, state: { running: { startedAt: since } } };
  const types = ["Initialized", "ContainersReady", "Ready"];
  await requestLabApi("PATCH", `${path}/status`, {
    status: {
      phase: "Running",
      startTime: since,
      conditions: types.map((type) => ({ type, status: "True", lastTransitionTime: since })),
      containerStatuses: pod.spec.containers.map(({ name, image }) => ({ name, image, ...running })),
    },
  });
}

/** Each watch starts by listing all pods, which retries whatever failed during the previous watch. */
async function watchPods(nodes: readonly string[], stopped: AbortSignal): Promise<void> {
  const signal = AbortSignal.any([stopped, AbortSignal.timeout((watchSeconds + 5) * 1000)]);
  const events = await openLabApi("GET", `/api/v1/pods?watch=true&timeoutSeconds=${watchSeconds}`, signal);
  for await (const line of createInterface({ input: events })) {
    const { type, object } = JSON.parse(line) as { type: string; object: LabPodObject };
    if (["ADDED", "MODIFIED"].includes(type) && nodes.includes(object.spec.nodeName ?? ""))
      await syncPod(object).catch(() => undefined);
  }
}

/**
 * Simulates the kubelets of these Nodes, if they exist. It survives API outages, and creates no objects.
 * @param heartbeatSeconds the interval between a Node's heartbeats, which must be less than the controllers' 40 s
 */
export function simulateKubelets(nodes: readonly string[], heartbeatSeconds = 10): NodeSimulator {
  const stopping = new AbortController();
  const { signal } = stopping;
  const pause = (milliseconds: number): Promise<void> =>
    sleep(milliseconds, undefined, { signal }).catch(() => undefined);
  const sendHeartbeats = async (): Promise<void> => {
    // The heartbeats are spread out evenly, so that they share a connection.
    for (let turn = 0; !signal.aborted; turn += 1) {
      void sendHeartbeat(nodes[turn % nodes.length] ?? "").catch(() => undefined);
      await pause((heartbeatSeconds * 1000) / nodes.length);
    }
  };
  const syncPods = async (): Promise<void> => {
    while (!signal.aborted)
      await watchPods(nodes, signal)
        .catch(() => undefined)
        .then(() => pause(200));
  };
  const running = Promise.all([sendHeartbeats(), syncPods()]);
  return {
    stop: async (): Promise<void> => {
      stopping.abort();
      await running;
    },
  };
}
