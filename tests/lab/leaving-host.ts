/** Tests problems of a leaving host that a drain does not notice: it stores data, or its node service is stopped. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually, runScriptOn } from "./stack.ts";

const leavingNode = "master-3.example.com";
/**
 * Storage as openshift-ansible deploys it: a DaemonSet of servers, and a volume whose endpoints list them. On startup,
 * the controllers delete endpoints that have no Service.
 */
const storage = `
apiVersion: apps/v1
kind: DaemonSet
metadata: { name: glusterfs-storage, namespace: demo }
spec:
  selector: { matchLabels: { app: glusterfs } }
  template:
    metadata: { labels: { app: glusterfs } }
    spec:
      nodeSelector: { kubernetes.io/hostname: ${leavingNode} }
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 1
      containers: [{ name: glusterfs, image: "localhost:5000/lab/pod:v1", imagePullPolicy: Never }]
---
apiVersion: v1
kind: Endpoints
metadata: { name: glusterfs-cluster, namespace: demo }
subsets: [{ addresses: [{ ip: 192.168.55.13 }, { ip: 192.168.55.21 }], ports: [{ port: 1 }] }]
---
apiVersion: v1
kind: Service
metadata: { name: glusterfs-cluster, namespace: demo }
spec: { ports: [{ port: 1 }] }
---
apiVersion: v1
kind: PersistentVolume
metadata: { name: orders }
spec:
  capacity: { storage: 1Gi }
  accessModes: [ReadWriteOnce]
  glusterfs: { endpoints: glusterfs-cluster, endpointsNamespace: demo, path: orders }
---
apiVersion: v1
kind: Pod
metadata: { name: bare, namespace: demo }
spec:
  nodeName: ${leavingNode}
  automountServiceAccountToken: false
  terminationGracePeriodSeconds: 1
  containers: [{ name: bare, image: "localhost:5000/lab/pod:v1", imagePullPolicy: Never }]
`;

/** Declares the tests. The stack must be adopted, with the line of master-3 deleted. */
export function leavingHostTests(refused: (...sentences: RegExp[]) => Promise<void>): void {
  test("a host that holds part of the cluster's storage, runs a bare pod, or has a dead node service is refused", async () => {
    try {
      const made = await runScriptOn("master-0", `oc create -f - <<'X'\n${storage}\nX`);
      assert.equal(made.code, 0, made.output);
      await eventually("the storage runs", 60, async () => {
        const { output } = await runScriptOn("master-0", "oc get pods -n demo -l app=glusterfs --no-headers");
        return output.includes(" Running ") ? undefined : output;
      });
      await runScriptOn("master-3", "systemctl stop origin-node");
      await refused(
        /Retiring master-3\.example\.com would lose data .*`lost-replicas:master-3\.example\.com`/s,
        /master-3\.example\.com runs the storage server demo\/glusterfs-storage-\w+/,
        /master-3\.example\.com serves the GlusterFS volume orders\./,
        /demo\/bare.*evict-bare-pods:master-3\.example\.com/s,
        /The node service is not running on master-3\.example\.com\.\s+Pods on this host cannot be stopped/,
      );
    } finally {
      await runScriptOn("master-3", "systemctl start origin-node");
      await runScriptOn(
        "master-0",
        "oc delete ds/glusterfs-storage svc/glusterfs-cluster pod/bare -n demo; oc delete pv/orders",
      );
      await eventually("master-3 is ready again, without the storage", 120, async () => {
        const { output } = await runScriptOn(
          "master-0",
          `oc get node ${leavingNode} --no-headers; oc get pods -n demo -l app=glusterfs --no-headers 2>/dev/null`,
        );
        return /^\S+ +Ready\b.*\n$/.test(output) ? undefined : output;
      });
    }
  });
}
