/** Runs the real probes with kubectl against fixture objects, then retires hosts in the simulator using those facts. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { parse } from "yaml";
import { sshDriver } from "../../../providers/actions/apply-over-ssh.ts";
import { ifKnown } from "../../../providers/formats/facts.ts";
import type { RemoteHost } from "../../../providers/remote/host/host.ts";
import { site } from "../../../simulator/model/install.ts";
import { nodeLabels } from "../../../simulator/model/workloads.ts";
import { adoptedStack } from "../../harness/prepared-stacks.ts";
import type { Stack } from "../../harness/stack.ts";
import { masterName, nodeName, oneLineOf, refusalOfUp } from "../../simulation/support.ts";
import { FakeShellHost } from "../../support/fake-host.ts";
import { type ApiObject, type FakeApiOptions, kubectlScript, withFakeApi } from "./fake-api.ts";

/** Runs the probes on a master where `files.example.com` resolves to node-1. */
async function collectFacts(objects: readonly ApiObject[], options: FakeApiOptions = {}) {
  const fakeHost = new FakeShellHost(["mktemp", "python", "python3"]);
  const host = { ask: (script: string) => fakeHost.run(script) } as unknown as RemoteHost;
  const { probes } = sshDriver;
  try {
    return await withFakeApi(objects, options, async (url) => {
      fakeHost.fake("oc", kubectlScript(url));
      fakeHost.fake("getent", `[ "$2" = files.example.com ] && echo "${site.node(1).address} STREAM $2"`);
      const capacity = await probes.capacity(host, [nodeName(1)], { hosts: {} });
      return {
        room: capacity,
        storage: await probes.storage(host, ifKnown(capacity)),
        egress: await probes.egress(host),
      };
    });
  } finally {
    fakeHost.remove();
  }
}

/** Returns a stack whose cluster has the fixture's objects instead of the default pods. */
async function stackWith(fixture: string): Promise<Stack> {
  const text = readFileSync(join(import.meta.dirname, `../../fixtures/dependents/${fixture}.yaml`), "utf8");
  const given = parse(text, { merge: true }) as ApiObject[];
  const ready = { status: { phase: "Running", conditions: [{ type: "Ready", status: "True" }] } };
  const facts = await collectFacts(given.map((object) => ({ ...(object.kind === "Pod" && ready), ...object })));
  const [capacity, storage, egress] = [ifKnown(facts.room), ifKnown(facts.storage), ifKnown(facts.egress)];
  assert.ok(capacity && storage && egress, JSON.stringify(facts));
  const stack = await adoptedStack({ nodes: 5, routers: 2 }, { retireNodes: true });
  const { cluster } = stack;
  cluster.pods = [...cluster.pods.filter(({ labels }) => labels.has("router")), ...capacity.pods];
  cluster.services = [...capacity.services];
  cluster.volumes = [...storage.volumes];
  cluster.glusterEndpoints = storage.endpoints;
  cluster.aliases = storage.resolved;
  cluster.projects = [...egress.projects];
  for (const { name, egressIPs, egressCIDRs } of egress.subnets) cluster.node(name).egress = { egressIPs, egressCIDRs };
  for (const node of cluster.nodes) {
    const own = capacity.nodes.find(({ name }) => name === node.name)?.labels ?? [];
    const labels = [...nodeLabels(node), ...own, ["kubernetes.io/hostname", node.name]];
    node.marks = { labels: labels.map((label) => label.join("=")), taints: [] };
  }
  return stack;
}

const refusalWithout = (stack: Stack, name: string): Promise<string> => refusalOfUp(stack.copy().deleteLine(name));

async function assertNothingDependsOn(stack: Stack, name: string): Promise<void> {
  const { notes } = await stack.copy().deleteLine(name).mustUp();
  assert.doesNotMatch(notes.join("\n"), new RegExp(`^${name} (?:serves|has|runs|hosts) `, "m"));
}

describe("data on a leaving host", () => {
  it("is refused if it is in a host directory, except for logs and read-only mounts", async () => {
    const stack = await stackWith("host-folders");
    const expected = {
      [site.infra(1).name]: /only copy of the hostPath volume registry-volume \(default\/registry-claim\)/,
      [nodeName(1)]: /hostPath data of openshift-logging\/logging-es-data-master-aaaa-1-bbbbb \(\/srv\/indices\)/,
      [nodeName(3)]: /only copy of the hostPath volume pv-database/,
      [nodeName(4)]: /only copy of the local volume pv-reports/,
    };
    for (const [name, pattern] of Object.entries(expected)) assert.match(await refusalWithout(stack, name), pattern);
    await assertNothingDependsOn(stack, nodeName(2));
  });

  it("is refused if the host exports it by NFS, but not if a file server only has a similar name", async () => {
    const stack = await stackWith("nfs");
    assert.match(await refusalWithout(stack, masterName(0)), /serves the NFS volume registry-volume/);
    assert.match(await refusalWithout(stack, nodeName(3)), /serves the NFS volume pv0007 \(shop\/database\)/);
    await assertNothingDependsOn(stack, nodeName(4));
  });

  it("is found however the volume refers to its host", async () => {
    const stack = await stackWith("forms");
    const expected = [
      /serves the iSCSI volume iscsi\. \S+ serves the Ceph volume rbd\. \S+ serves the NFS volume by-alias\./,
      /only copy of 2 local volumes: by-field, by-annotation\. \S+ has the only copy of the hostPath volume by-provisioner\./,
      /has the hostPath data of shop\/importer-1-aaaaa \(\/srv\/my data\)\. /,
      /serves the NFS volume of the pod shop\/importer-1-aaaaa\./,
    ];
    for (const [at, pattern] of expected.entries())
      assert.match(await refusalWithout(stack, nodeName(at + 1)), pattern);
  });

  it("is refused for a GlusterFS server until the advice is followed, but not for a GlusterFS client", async () => {
    const stack = await stackWith("gluster");
    const refusal = await refusalWithout(stack, nodeName(1));
    assert.match(refusal, /in the Endpoints shop\/glusterfs-dynamic-database/);
    assert.match(refusal, /`oc label node node-1\.example\.com glusterfs-`/);
    await assertNothingDependsOn(stack, nodeName(4));

    const accepted = await stack
      .copy()
      .deleteLine(nodeName(1))
      .acknowledge(`lost-replicas:${nodeName(1)}`)
      .mustUp();
    assert.match(
      oneLineOf(accepted.plan),
      /manual steps Use `oc edit endpoints` to replace the address .* shop\/glusterfs-dynamic-database/,
    );

    stack.cluster.pods = stack.cluster.pods.filter(({ selector }) => !selector.has("glusterfs"));
    stack.cluster.glusterEndpoints = new Map([["shop/glusterfs-dynamic-database", ["192.168.55.60"]]]);
    await assertNothingDependsOn(stack, nodeName(1));
  });
});

it("Elasticsearch pods that share only a Service are drained one at a time", async () => {
  const start = await stackWith("elasticsearch");
  for (const atOnce of [1, 2]) {
    const stack = start.copy().configure({ drain: { atOnce } });
    const { steps } = await stack.deleteLine(nodeName(1)).deleteLine(nodeName(2)).mustUp();
    const drains = steps.filter((step) => step.do === "drain-node");
    assert.deepEqual(
      drains.map(({ wave, awaits }) => [wave?.number, awaits.map(({ controller }) => controller)]),
      [
        [0, []],
        [1, ["logging-es-data-master-aaaa-1"]],
      ],
    );
  }
});

it("an egress IP that no other node takes over is refused, with the commands that move it", async () => {
  const stack = await stackWith("egress");
  const refusal = await refusalWithout(stack, nodeName(3));
  assert.match(refusal, /hosts the egress IP 192\.168\.55\.200 \(project billing\)/);
  assert.match(refusal, /`oc patch hostsubnet \S+ --type merge -p '\{"egressIPs":\["192\.168\.55\.200"\]\}'`/);
  await assertNothingDependsOn(stack, nodeName(4));
});

it("a pod with nodeName in its template is refused, and does not block the drain once that is acknowledged", async () => {
  const stack = (await stackWith("pinned")).deleteLine(nodeName(1));
  assert.match(
    await refusalOfUp(stack),
    /shop\/licences-1-aaaaa, which cannot be rescheduled because its template sets `nodeName/,
  );
  const { plan } = await stack.acknowledge("no-host-left:licences-1").mustUp();
  assert.doesNotMatch(oneLineOf(plan), /No pod stays Pending|evict 1 pod/);
  assert.equal(stack.cluster.findNode(nodeName(1)), undefined);
});

it("volumes are still listed if the pods cannot be listed", async () => {
  const volume = { kind: "PersistentVolume", metadata: { name: "pv-1" }, spec: { nfs: { server: "10.0.0.9" } } };
  const { room: capacity, storage } = await collectFacts([volume], { failing: "/api/v1/pods" });
  assert.equal(ifKnown(capacity), undefined);
  assert.deepEqual(ifKnown(storage)?.volumes[0]?.servers, [{ protocol: "NFS", host: "10.0.0.9" }]);
});

describe("the egress IPs", () => {
  it("are empty if the cluster has no SDN API", async () => {
    assert.deepEqual((await collectFacts([], { hasSdn: false })).egress, { subnets: [], projects: [] });
  });

  it("are unknown if any query fails, except for lack of the API", async () => {
    for (const failing of ["hostsubnets", "netnamespaces"].map((name) => `/apis/network.openshift.io/v1/${name}`))
      assert.match(JSON.stringify((await collectFacts([], { failing })).egress), /^\{"unknown":.*denied/);
  });
});
