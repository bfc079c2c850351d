/** Tests the checks for what depends on a host that is being retired: data, egress IPs and workloads. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { checkRetirement, retirementOf } from "../../commands/doctor/diagnosis.ts";
import { isStorageServer } from "../../providers/checks/dependents/data.ts";
import type { CapacityPod } from "../../providers/cluster/api/capacity-facts.ts";
import type { HostEgress } from "../../providers/cluster/api/egress.ts";
import { type HostPath, type PersistentVolume, noVolumes } from "../../providers/cluster/api/volumes.ts";
import { Session } from "../../providers/engine/lifecycle/session.ts";
import type { Step } from "../../providers/engine/model/step.ts";
import type { World } from "../../providers/engine/model/world.ts";
import { checkSettings } from "../../providers/formats/check-settings.ts";
import { isReachable } from "../../providers/formats/facts.ts";
import { resourceChain, retirementChain } from "../../providers/resources/chain.ts";
import { preflight } from "../../providers/resources/preflight/resource.ts";
import { runPreflightChecks } from "../../providers/resources/preflight/run-checks.ts";
import { simulatedDriver } from "../../simulator/driver/driver.ts";
import { Interrupter, failAt, killAt } from "../harness/interruption.ts";
import { type Cluster, masterRoleLabel } from "../../simulator/model/cluster.ts";
import { type ClusterShape, site } from "../../simulator/model/install.ts";
import { appPdb, appPod, nfsVolume, routerReplica } from "../../simulator/model/workloads.ts";
import { adoptedStack } from "../harness/prepared-stacks.ts";
import type { Run, Stack, UpOptions } from "../harness/stack.ts";
import {
  afterEachKill,
  assertNoAction,
  etcdName,
  masterName,
  nodeName,
  oneLineOf,
  powerOff,
  quickUp,
  refusalOfUp,
} from "./support.ts";

const [master2, master3, node1, node2] = [masterName(2), masterName(3), nodeName(1), nodeName(2)];

async function stackWith(change: (cluster: Cluster) => unknown): Promise<Stack> {
  const stack = await adoptedStack({ nodes: 4, routers: 2 }, { retireNodes: true });
  change(stack.cluster);
  return stack;
}

/** Returns Preflight's result after this host's line is deleted. */
async function preflightWithout(
  name: string,
  change: (cluster: Cluster) => unknown,
): Promise<{ refusal: string; notes: string }> {
  const { refusal, notes } = await (await stackWith(change)).deleteLine(name).preflight();
  return { refusal: oneLineOf(refusal), notes: notes.join("\n") };
}

const refusalFor = async (name: string, change: (cluster: Cluster) => unknown): Promise<string> =>
  (await preflightWithout(name, change)).refusal;

const servedBy = (server: string) => (cluster: Cluster) => cluster.volumes.push(nfsVolume("pv-1", server));

describe("a volume that a host serves", () => {
  for (const server of [master3, site.master(3).address, "master-3", "MASTER-3.example.com."])
    it(`is refused if its server is ${server}`, async () => {
      assert.match(
        await refusalFor(master3, servedBy(server)),
        /serves the NFS volume pv-1 \(demo\/data\)\. Move the data to another host\. To retire the host anyway, acknowledge `lost-replicas:master-3/,
      );
    });

  it("is not attributed to the host if its server is another host, or is in another domain", async () => {
    const other = await preflightWithout(master3, servedBy(master2));
    assert.doesNotMatch(other.refusal + other.notes, /pv-1|resolve/);
    const foreign = await preflightWithout(master3, servedBy("master-3.example.org"));
    assert.equal(foreign.refusal, "");
    assert.match(foreign.notes, /Could not resolve the name of the storage server master-3\.example\.org/);
  });

  it("[slow] is refused if its server is an address that only the host itself reports", async () => {
    const probes: UpOptions["probes"] = (simulated) => ({
      master: async (host, folder) => {
        const facts = await simulated.master(host, folder);
        const addresses = ["172.17.0.1", ...(host.name === master3 ? ["10.8.0.3"] : [])];
        return isReachable(facts) ? { ...facts, identity: { ...facts.identity, addresses } } : facts;
      },
    });
    const refusalWith = async (server: string): Promise<string> =>
      (await (await stackWith(servedBy(server))).deleteLine(master3).up({ probes, skipPreview: true })).refusal;
    assert.match(await refusalWith("10.8.0.3"), /serves the NFS volume pv-1/);
    assert.equal(await refusalWith("172.17.0.1"), "");
  });

  it("may be unknown to the cluster, so membership in [nfs] is reported", async () => {
    const { refusal, notes } = await preflightWithout(
      master3,
      ({ inventory }) => (inventory.text += `\n[nfs]\n${master3}\n`),
    );
    assert.equal(refusal, "");
    assert.match(notes, /master-3\.example\.com is in the inventory group \[nfs\]/);
  });

  it("[slow] is shown in the plan and in the summary once its loss is acknowledged", async () => {
    const stack = (await stackWith(servedBy(master3))).deleteLine(master3).acknowledge(`lost-replicas:${master3}`);
    const { plan, summary } = await stack.mustUp();
    for (const page of [plan, summary])
      assert.match(oneLineOf(page), /dependents master-3\.example\.com serves the NFS volume pv-1/);
  });

  it("[slow] is refused on an etcd host too, but not if a master only leaves etcd", async () => {
    const stack = await adoptedStack({ members: [0, 1, 2, 3].map((n) => site.etcd(n)) });
    servedBy(etcdName(3))(stack.cluster);
    assert.match(await refusalOfUp(stack.deleteLine(etcdName(3))), /serves the NFS volume pv-1/);
    await quickUp((await stackWith(servedBy(master3))).putLine(master3, { etcd: false }));
  });

  it("is only reported for a host that is gone", async () => {
    const stack = await stackWith(servedBy(node1));
    powerOff(stack, node1);
    const { plan } = await stack.deleteLine(node1).acknowledge(`host-gone:${node1}`).mustUp();
    assert.match(oneLineOf(plan), /serves the NFS volume pv-1/);
  });
});

describe("a retirement that has begun", () => {
  const members = [0, 1, 2, 3].map((n) => site.etcd(n));
  const cases: Record<string, readonly [ClusterShape, firstStep: Step["do"]]> = {
    [master3]: [{}, "balance"],
    [node1]: [{ nodes: 3 }, "cordon"],
    [etcdName(3)]: [{ members }, "remove-member"],
  };
  for (const [name, [shape, firstStep]] of Object.entries(cases))
    it(`[slow] of ${name} is not stopped by a new dependent`, async () => {
      const start = (await adoptedStack(shape, { retireNodes: true })).deleteLine(name);
      await afterEachKill(start, async (stack, killed) => {
        const hasBegun = killed.steps.slice(0, -1).some((step) => step.do === firstStep);
        if (!hasBegun) return;
        servedBy(name)(stack.cluster);
        await quickUp(stack);
      });
      await quickUp(start, killAt(firstStep, "after"));
      servedBy(name)(start.cluster);
      assert.match(oneLineOf((await start.mustUp()).plan), /dependents \S+ serves the NFS volume/);
    });

  it("[slow] does not report what was moved away after a failed backup", async () => {
    const stack = (await stackWith(servedBy(master3))).deleteLine(master3).acknowledge(`lost-replicas:${master3}`);
    await quickUp(stack, failAt("backup"));
    stack.cluster.volumes = [];
    const { plan, summary } = await stack.mustUp();
    assert.doesNotMatch(plan + summary, /dependents/);
  });

  it("[slow] is not inferred from a failed backup or from an administrator's cordon", async () => {
    const failed = (await stackWith(() => undefined)).deleteLine(master3);
    await quickUp(failed, failAt("backup"));
    servedBy(master3)(failed.cluster);
    assert.match(await refusalOfUp(failed), /serves the NFS volume/);
    for (const name of [master3, node1]) {
      const cordoned = await stackWith(servedBy(name));
      cordoned.cluster.node(name).unschedulable = true;
      assert.match(await refusalOfUp(cordoned.deleteLine(name)), /serves the NFS volume/);
    }
  });
});

describe("a hostPath mount", () => {
  const mounting =
    (path: Partial<HostPath>, more: Partial<CapacityPod> = {}) =>
    (cluster: Cluster) => {
      const writablePaths = [{ path: "/srv/data", type: "", ...path }];
      cluster.pods.push(appPod("db", node1, { volumes: { ...noVolumes, writablePaths }, ...more }));
    };

  it("[slow] counts as data unless it is runtime state, a log, a device or a socket", async () => {
    for (const path of ["/srv/data", "/var/logs", "/running", "/"])
      assert.match(await refusalFor(node1, mounting({ path })), /has the hostPath data of demo\/db-node-1/, path);
    for (const path of ["/run/a", "/var/run", "/var/log/a", "/dev/a", "/sys", "/proc/1", "/etc/localtime", "/a/b.sock"])
      assert.equal(await refusalFor(node1, mounting({ path })), "", path);
  });

  it("[slow] is still in the plan and the summary of a run that resumes after the drain or the Node's deletion", async () => {
    const start = (await stackWith(mounting({}))).deleteLine(node1).acknowledge(`lost-replicas:${node1}`);
    for (const step of ["delete-node", "edit-inventory"] as const) {
      const stack = start.copy();
      await quickUp(stack, killAt(step));
      const { plan, summary } = await stack.mustUp();
      for (const page of [plan, summary])
        assert.match(oneLineOf(page), /dependents node-1\S+ has the hostPath data/, step);
    }
  });

  it("of a static pod or a DaemonSet does not count as data", async () => {
    for (const more of [{ owner: "DaemonSet" }, { owner: "", mirror: true }])
      assert.equal(await refusalFor(node1, mounting({}, more)), "");
  });

  it("counts as data for a storage server, but not for a storage client", () => {
    const isServer = (controller: string, owner = "DaemonSet"): boolean =>
      isStorageServer({ owner, controller, name: "a" });
    for (const server of ["glusterfs-storage", "glusterfs-registry", "portworx"]) assert.ok(isServer(server), server);
    for (const server of ["rook-ceph-osd-0", "rook-ceph-mon-a"]) assert.ok(isServer(server, "ReplicaSet"), server);
    for (const other of ["glusterblock-provisioner", "csi-glusterfsplugin", "quobyte-client", "sdn", "ceph-monitoring"])
      assert.ok(!isServer(other), other);
    assert.ok(!isServer("gluster-dashboard-1", "ReplicationController"));
  });
});

describe("a local volume", () => {
  const onAny = (key: string, ...values: string[]): PersistentVolume => ({
    ...nfsVolume("pv-1", ""),
    servers: [],
    hostVolume: { kind: "local", path: "/mnt/a", type: "" },
    affinity: [[{ key, operator: "In", values }]],
  });
  const userOn = (node: string): CapacityPod =>
    appPod("db", node, { volumes: { ...noVolumes, claims: [{ name: "demo/data", isWritable: true }] } });

  it("that matches several hosts is on the host where its pod runs, and is reported as unknown without a pod", async () => {
    const withUsers =
      (...users: CapacityPod[]) =>
      (cluster: Cluster) => {
        cluster.volumes.push(onAny("role", "node"));
        cluster.pods.push(...users);
      };
    assert.match(await refusalFor(node1, withUsers(userOn(node1))), /has the only copy of the local volume pv-1/);
    assert.doesNotMatch(JSON.stringify(await preflightWithout(node1, withUsers(userOn(node2)))), /pv-1/);
    const unused = await preflightWithout(node1, withUsers());
    assert.equal(unused.refusal, "");
    assert.match(
      unused.notes,
      /node-1\S+ may store the data of the volume pv-1 .* The data could also be on another node\. Before you wipe node-1/,
    );
  });

  it("keeps its pod Pending, and no later drain waits for that pod", async () => {
    const stack = await stackWith((cluster) => {
      cluster.volumes.push(onAny("metadata.name", node1));
      cluster.pods.push(userOn(node1), appPod("db", node2));
    });
    const run = await stack.deleteLine(node1).deleteLine(node2).acknowledge(`lost-replicas:${node1}`).mustUp();
    assert.match(
      run.notes.join(),
      /demo\/db-node-1 would stay Pending, because no remaining node matches the node affinity of the pod's volume/,
    );
    assert.deepEqual(awaitedIn(run).at(-1), ["db 1"]);
  });
});

const awaitedIn = ({ steps }: Run): string[][] =>
  steps.flatMap((step) =>
    "awaits" in step ? [step.awaits.map(({ controller, ready }) => `${controller} ${ready}`)] : [],
  );

describe("an egress IP", () => {
  const [ip, second] = ["192.168.55.200", "192.168.55.201"];
  const hosting =
    (more: (cluster: Cluster) => unknown = () => undefined) =>
    (cluster: Cluster) => {
      cluster.projects = [{ name: "billing", egressIPs: [ip] }];
      cluster.node(node1).egress = { egressIPs: [ip], egressCIDRs: [] };
      more(cluster);
    };
  const withRange = (cidr: string) => (cluster: Cluster) =>
    (cluster.node(node2).egress = { egressIPs: [], egressCIDRs: [cidr] });
  const withTwo = (cluster: Cluster) => (cluster.projects = [{ name: "billing", egressIPs: [ip, second] }]);

  const cases: Record<string, readonly [more: (cluster: Cluster) => unknown, isLost: boolean]> = {
    "another node's range covers it": [withRange("192.168.55.192/27"), false],
    "another node's range does not cover it": [withRange("192.168.55.224/27"), true],
    "the node with the range is not Ready": [
      (cluster) => [withRange("192.168.55.0/24")(cluster), (cluster.node(node2).ready = false)],
      true,
    ],
    "a range covers it, but its project has two": [
      (cluster) => [withRange("192.168.55.0/24")(cluster), withTwo(cluster)],
      true,
    ],
    "its project has a second one on another node": [
      (cluster) => [withTwo(cluster), (cluster.node(node2).egress = { egressIPs: [second], egressCIDRs: [] })],
      false,
    ],
    "no project uses it": [(cluster) => (cluster.projects = []), false],
  };
  for (const [what, [more, isLost]] of Object.entries(cases))
    it(`is ${isLost ? "refused" : "not refused"} if ${what}`, async () => {
      assert.match(await refusalFor(node1, hosting(more)), isLost ? /egress-lost:node-1/ : /^$/);
    });

  it("is refused if the node with the matching egress CIDR leaves too", async () => {
    const stack = await stackWith(hosting(withRange("192.168.55.0/24")));
    assert.match(await refusalOfUp(stack.deleteLine(node1).deleteLine(node2)), /egress-lost:node-1/);
  });

  function runPatchesOf(refusal: string, cluster: Cluster): void {
    for (const [, name = "", fields = ""] of refusal.matchAll(/oc patch hostsubnet (\S+) --type merge -p '(.*?)'/g)) {
      const node = cluster.node(name);
      node.egress = { egressIPs: [], egressCIDRs: [], ...node.egress, ...(JSON.parse(fields) as object) };
    }
  }

  it("[slow] of one leaving node is not overwritten by the commands for another", async () => {
    const stack = await stackWith(hosting());
    stack.cluster.projects.push({ name: "shop", egressIPs: [second] });
    stack.cluster.node(node2).egress = { egressIPs: [second], egressCIDRs: [] };
    runPatchesOf(await refusalOfUp(stack.deleteLine(node1).deleteLine(node2)), stack.cluster);
    await quickUp(stack);
    assert.deepEqual(stack.cluster.nodes.flatMap(({ egress }) => egress?.egressIPs ?? []).sort(), [ip, second]);
  });

  it("[slow] is no longer refused after the suggested commands are run", async () => {
    for (const egressCIDRs of [[], ["192.168.55.192/27"]]) {
      const stack = await stackWith(
        hosting((cluster) => (cluster.node(node1).egress = { egressIPs: [ip], egressCIDRs })),
      );
      runPatchesOf(await refusalOfUp(stack.deleteLine(node1)), stack.cluster);
      await quickUp(stack);
      assert.match(JSON.stringify(stack.cluster.nodes), egressCIDRs.length === 0 ? /55\.200/ : /55\.192\/27/);
    }
  });
});

describe("the egress IPs of a master that returns", () => {
  const [ip, second] = ["192.168.55.200", "192.168.55.201"];
  const manual = { egressIPs: [ip, second], egressCIDRs: [] };

  async function retiredWith(egress: HostEgress): Promise<Stack> {
    const stack = await stackWith((cluster) => (cluster.node(master3).egress = egress));
    await quickUp(stack.deleteLine(master3));
    await quickUp(stack.waitDays(3).configure({ backup: { stamp: "later" } }));
    return stack.putLine(master3);
  }

  it("[slow] are restored exactly once, even if runs are killed", async () => {
    await afterEachKill(await retiredWith(manual), async (stack) => {
      await quickUp(stack);
      assert.deepEqual(stack.cluster.node(master3).egress, manual);
      delete stack.cluster.node(master3).egress;
      await assertNoAction(stack);
    });
  });

  it("[slow] stay on the node that uses them now, and the plan says so", async () => {
    const stack = await retiredWith(manual);
    stack.cluster.node(node1).egress = { egressIPs: [ip], egressCIDRs: [] };
    const { plan } = await stack.mustUp();
    assert.match(
      oneLineOf(plan),
      /does not get its former egress IP 192\.168\.55\.200 back, because the node node-1\.example\.com now uses that IP/,
    );
    assert.deepEqual(stack.cluster.node(master3).egress?.egressIPs, [second]);
  });

  it("[slow] are assigned by the SDN if the master had an egress CIDR", async () => {
    const stack = await retiredWith({ egressIPs: [ip], egressCIDRs: ["192.168.55.192/27"] });
    await quickUp(stack);
    assert.deepEqual(stack.cluster.node(master3).egress, { egressIPs: [], egressCIDRs: ["192.168.55.192/27"] });
  });

  it("[slow] are still remembered after an abandoned return", async () => {
    const stack = await retiredWith(manual);
    await quickUp(stack, killAt("restore-node"));
    await quickUp(stack.deleteLine(master3));
    await quickUp(stack.putLine(master3));
    assert.deepEqual(stack.cluster.node(master3).egress, manual);
  });
});

describe("the last router", () => {
  const onlyOn = (node: string, more: Partial<CapacityPod>) => (cluster: Cluster) => {
    cluster.node(node).marks = { labels: [...cluster.node(node).marks.labels, "shard=edge"], taints: [] };
    cluster.pods.push({
      ...routerReplica(node),
      name: "edge-a",
      controller: "edge",
      config: "",
      selector: new Map([["shard", "edge"]]),
      ...more,
    });
  };

  for (const owner of ["DaemonSet", "StatefulSet", "ReplicationController"])
    for (const name of [master3, node1])
      it(`of a ${owner} on ${name} is refused`, async () => {
        assert.match(
          await refusalFor(name, onlyOn(name, { owner })),
          /runs the router default\/edge.*`no-host-left:edge`/,
        );
      });

  it("is not refused if another host has a ready router pod, or can run one", async () => {
    const withPeer = (ready: boolean) => (cluster: Cluster) => {
      onlyOn(node1, { owner: "DaemonSet" })(cluster);
      onlyOn(node2, { owner: "DaemonSet", name: "edge-b", ready })(cluster);
    };
    assert.equal(await refusalFor(node1, withPeer(true)), "");
    assert.match(await refusalFor(node1, withPeer(false)), /no-host-left:edge/);
    const anyMaster = new Map([masterRoleLabel.split("=") as [string, string]]);
    assert.equal(await refusalFor(master3, onlyOn(master3, { owner: "StatefulSet", selector: anyMaster })), "");
  });
});

describe("an application", () => {
  const member = (name: string, node: string, more: Partial<CapacityPod> = {}): CapacityPod =>
    appPod(name, node, {
      labels: new Map([
        ["app", "db"],
        ["member", name],
      ]),
      ...more,
    });

  it("[slow] whose pods share only a PDB is drained one pod at a time", async () => {
    const stack = await stackWith((cluster) => {
      cluster.pods.push(member("a", node1), member("b", node2));
      cluster.budgets = [appPdb("db", 1)];
    });
    assert.deepEqual(awaitedIn(await stack.deleteLine(node1).deleteLine(node2).mustUp()), [[], ["a 1"]]);
  });

  it("is not formed by a Service in another namespace, or by a Service without a selector", async () => {
    const stack = await stackWith((cluster) => {
      cluster.pods.push(member("a", node1), member("b", node2));
      cluster.services = [
        { namespace: "other", selector: new Map([["app", "db"]]) },
        { namespace: "demo", selector: new Map() },
      ];
    });
    assert.deepEqual(awaitedIn(await stack.deleteLine(node1).deleteLine(node2).mustUp()), [[], []]);
  });

  const withService =
    (...pods: CapacityPod[]) =>
    (cluster: Cluster) => {
      cluster.pods.push(...pods);
      cluster.services = [{ namespace: "demo", selector: new Map([["app", "db"]]) }];
    };

  it("[slow] is waited for between the drains of two masters", async () => {
    const stack = await adoptedStack({ masters: 5 });
    withService(member("a", master3), member("b", masterName(4)))(stack.cluster);
    const [, second] = awaitedIn(await stack.deleteLine(master3).deleteLine(masterName(4)).mustUp());
    assert.ok(second?.includes("a 1"), String(second));
  });

  it("[slow] is waited for after an interrupted run, but not forever", async () => {
    const stack = (await stackWith(withService(member("a", node1), member("b", node2))))
      .deleteLine(node1)
      .deleteLine(node2);
    const { steps } = await quickUp(stack.copy());
    await quickUp(stack, killAt(steps.findLastIndex((step) => step.do === "drain-node")));
    const { cluster } = stack;
    cluster.pods = cluster.pods.map((pod) =>
      pod.controller === "a" ? { ...pod, ready: false, created: cluster.now } : pod,
    );
    assert.deepEqual(awaitedIn(await quickUp(stack.copy())), [["a 1"]]);
    const late = await quickUp(stack.waitDays(1));
    assert.deepEqual(awaitedIn(late), [[]]);
    assert.match(
      late.notes.join(),
      /evicts the pod demo\/b-node-2, but another pod of the same application is not ready\. .* repair demo\/a-node-1 first/,
    );
  });
});

describe("doctor", () => {
  async function diagnoseWithout(name: string, stack: Stack) {
    const settings = checkSettings({ ...stack.config });
    const session = new Session(
      retirementChain,
      settings,
      simulatedDriver(stack.cluster, new Interrupter(undefined, () => undefined)),
    );
    return session.collectFacts(retirementOf(name, settings), undefined, preflight.extraFacts);
  }

  it("[slow] reports what depends on each master", async () => {
    const stack = await stackWith(servedBy(master3));
    const answers = [];
    for (const name of [master2, master3]) {
      const { world, change } = await diagnoseWithout(name, stack);
      const { answer, risks, dependents } = checkRetirement(name, { world, change }, () => 1);
      answers.push([answer, risks, dependents]);
    }
    assert.deepEqual(answers, [
      ["yes", [], []],
      ["with a risk", [`lost-replicas:${master3}`], [`${master3} serves the NFS volume pv-1 (demo/data)`]],
    ]);
  });

  it("reports which check could not be run, as Preflight does", async () => {
    const { world, change } = await diagnoseWithout(master3, await stackWith(() => undefined));
    const without = (part: keyof World): World => ({ ...world, [part]: { unknown: "denied" } });
    for (const [part, code, text] of [
      ["storage", "volume-query-failed", /Could not check whether master-3\S+ stores .* volume\. Cause: denied/],
      ["room", "volume-query-failed", /Could not check whether master-3\S+ has hostPath data .* Cause: denied/],
      ["egress", "egress-query-failed", /Could not check whether master-3\S+ hosts egress IPs.*: denied/],
    ] as const) {
      const { transient } = runPreflightChecks(without(part), change, undefined, resourceChain);
      assert.deepEqual(
        transient.map((refusal) => refusal.code),
        [code],
      );
      const { answer, dependents } = checkRetirement(master3, { world: without(part), change }, () => 1);
      assert.equal(answer, "no");
      assert.match(String(dependents), text);
    }
  });
});

describe("a cluster whose pods cannot be listed", () => {
  const probes = () => ({ capacity: () => Promise.resolve({ unknown: "denied" }) });

  it("lets a master retire only with `lost-replicas`", async () => {
    const stack = (await adoptedStack()).deleteLine(master3);
    assert.match(
      oneLineOf((await stack.up({ probes })).refusal),
      /hostPath data.*denied.*acknowledge `lost-replicas:master-3/,
    );
    await stack.acknowledge(`lost-replicas:${master3}`).mustUp({ probes });
    assert.equal(stack.cluster.findNode(master3), undefined);
  });

  for (const name of [master3, nodeName(0)])
    it(`only reports that for the dead ${name}`, async () => {
      const stack = await adoptedStack({ nodes: 2 }, { retireNodes: true });
      powerOff(stack, name);
      const { plan } = await stack.deleteLine(name).acknowledge(`host-gone:${name}`).mustUp({ probes });
      assert.match(oneLineOf(plan), /Could not check whether \S+ has hostPath data/);
      assert.equal(stack.cluster.findNode(name), undefined);
    });

  it("retires a node without a forecast, if only the other Nodes' pods are missing", async () => {
    const stack = await adoptedStack({ nodes: 2 }, { retireNodes: true });
    const { plan } = await stack.deleteLine(nodeName(0)).mustUp({
      probes: (real) => ({
        capacity: async (...args) => ({
          ...(await real.capacity(...args)),
          isPartial: true,
          noForecast: "too many pods",
        }),
      }),
    });
    assert.match(oneLineOf(plan), /Could not check whether the evicted pods fit .* Cause: too many pods/);
    assert.doesNotMatch(oneLineOf(plan), /evicted pod fits/);
  });
});
