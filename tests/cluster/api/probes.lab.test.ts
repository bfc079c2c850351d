/** Runs the cluster's probes with the lab's kubectl against a fake API, to verify their templates and schemas. */
import assert from "node:assert/strict";
import { after, it } from "node:test";
import { parsePdbFacts, pdbProbe } from "../../../providers/cluster/api/disruption-budgets.ts";
import { egressProbe, parseEgress } from "../../../providers/cluster/api/egress.ts";
import { parseClusterFacts } from "../../../providers/cluster/api/facts.ts";
import { clusterProbe } from "../../../providers/cluster/api/probe.ts";
import { parseVerificationFacts, verificationProbe } from "../../../providers/cluster/api/verification.ts";
import { type FakeApiOptions, kubectlScript, withFakeApi } from "../../checks/dependents/fake-api.ts";
import { FakeShellHost } from "../../support/fake-host.ts";
import { decodeProbeOutput } from "../../support/world.ts";
import { canarySecret, clusterObjects, heartbeatTime, leaseObjects, renewTime } from "./cluster-objects.ts";

const host = new FakeShellHost(["mktemp", "python", "python3"]);
after(() => host.remove());

/** Every call of `oc` also prints a warning before and after its output. */
const run = (script: string, objects = clusterObjects, options: FakeApiOptions = {}): Promise<string> =>
  withFakeApi(objects, options, async (url) => {
    host.fake("oc", `echo "Warning: a" >&2; (${kubectlScript(url)}); code=$?; echo "Warning: b" >&2; exit $code`);
    const { stdout } = await host.run(script);
    assert.ok(!decodeProbeOutput(stdout).includes(canarySecret), "a secret has left the host");
    return stdout;
  });

const [few, many] = [["m1"], ["m1", "m", "n1", "n2", "n3"]];
const pod = { namespace: "demo", owner: "", controller: "", mirror: false, localData: false, phase: "Running" };

for (const hosts of [few, many])
  it(`reads the Nodes, the endpoints, the leaders and the pods of ${hosts.length} hosts`, async () => {
    const { pods, ...facts } = parseClusterFacts(await run(clusterProbe(hosts)));
    assert.deepEqual(facts, {
      nodes: [
        {
          name: "m1",
          unschedulable: true,
          ready: true,
          address: "10.0.0.1",
          addresses: ["m1", "10.0.0.1", "fd00::1"],
          master: true,
          created: 1_698_832_800,
          machine: { machineId: "4be1", systemUuid: "4c4c4544-0042-3510-8054-b4c04f4e3332" },
          marks: {
            labels: ["node-role.kubernetes.io/master=", "zone=a"],
            taints: ["own=yes:NoSchedule", "bare=:NoExecute"],
          },
          returned: "1700000000",
        },
        {
          name: "n1",
          unschedulable: false,
          ready: false,
          address: "",
          addresses: [],
          master: false,
          created: 0,
          marks: { labels: [], taints: [] },
        },
      ],
      endpoints: { addresses: ["10.0.0.1", "10.0.0.2"], ports: { https: 8443, dns: 8053 } },
      controllers: { "openshift-master-controllers": "m1", "kube-controller-manager": "m2" },
      unknown: [],
    });
    assert.deepEqual(pods, {
      ...Object.fromEntries(hosts.map((name) => [name, []])),
      m1: [
        { ...pod, name: "web-1", uid: "u1", owner: "ReplicaSet", controller: "web", localData: true },
        { ...pod, name: "static", uid: "u2", mirror: true },
      ],
    });
  });

for (const hosts of [few, many])
  it(`reads the PDBs, the Jobs and the pod labels of ${hosts.length} hosts`, async () => {
    const facts = parsePdbFacts(await run(pdbProbe(hosts, true)), hosts, true);
    if ("unknown" in facts) assert.fail(facts.unknown);
    const labels = new Map([["app", "web"]]);
    assert.deepEqual(
      facts.budgets.map(({ name, allowed, rule, empty, selector }) => [name, allowed, rule, empty, selector]),
      [
        [
          "web",
          1_000_000,
          "minAvailable 2",
          false,
          { labels, requirements: [{ key: "x", operator: "Exists", values: [] }] },
        ],
        ["empty", 0, "maxUnavailable 50%", true, undefined],
      ],
    );
    assert.deepEqual(Object.fromEntries(facts.pods.get("m1") ?? []), {
      "demo/web-1": { labels, ending: true, graceEnds: Date.UTC(2026, 0) / 1000 },
      "demo/static": { labels: new Map(), ending: false },
    });
    assert.deepEqual(facts.jobs, new Set(["demo/running"]));
  });

it("reads heartbeats and Pending pods", async () => {
  const pending = { namespace: "demo", owner: "", controller: "", isScheduled: false };
  assert.deepEqual(parseVerificationFacts(await run(verificationProbe())), {
    nodes: [
      { name: "m1", ready: true, lastHeard: Date.parse(heartbeatTime), message: "a|b & c=d" },
      { name: "n1", ready: false, lastHeard: 0, message: "" },
    ],
    leases: {
      "openshift-master-controllers": { holder: "m1", renewed: heartbeatTime },
      "kube-controller-manager": { holder: "m2", renewed: heartbeatTime },
    },
    pending: [
      { ...pending, name: "unplaced", owner: "ReplicaSet", controller: "web", reason: "0/2 nodes are available" },
      { ...pending, name: "pulling", isScheduled: true, reason: "ErrImagePull, ContainerCreating" },
      { ...pending, name: "new", reason: "" },
    ],
    unknown: [],
  });
});

it("reads Lease objects, if the cluster has that API", async () => {
  const { nodes, leases } = parseVerificationFacts(
    await run(verificationProbe(), [...clusterObjects, ...leaseObjects]),
  );
  assert.equal(nodes[0]?.lastHeard, Date.parse(renewTime));
  assert.deepEqual(leases["kube-scheduler"], { holder: "m3", renewed: renewTime });
});

it("reads egress IPs", async () => {
  assert.deepEqual(parseEgress(await run(egressProbe())), {
    subnets: [
      { name: "m1", hostIP: "10.0.0.1", egressIPs: ["10.0.0.200"], egressCIDRs: ["10.0.0.192/26"] },
      { name: "n1", hostIP: "10.0.0.3", egressIPs: [], egressCIDRs: [] },
    ],
    projects: [{ name: "demo", egressIPs: ["10.0.0.200"] }],
  });
});

it("reports only the messages of a query that fails", async () => {
  const { nodes, unknown } = parseClusterFacts(
    await run(clusterProbe([]), clusterObjects, { failing: "/api/v1/nodes" }),
  );
  assert.deepEqual(nodes, []);
  assert.match(unknown.join("\n"), /^nodes: Error from server.*denied \/ Warning: b$/);
});
