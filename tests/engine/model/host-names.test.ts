/** Tests adoption and retirement of hosts whose names differ between the configuration, the cluster, etcd and the host. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { parseClusterFacts } from "../../../providers/cluster/api/facts.ts";
import { type BalancerFacts, parseBalancerFacts } from "../../../providers/cluster/haproxy/facts.ts";
import { inventoryFiles } from "../../../providers/cluster/inventory/facts.ts";
import { type MasterFacts, parseMasterFacts } from "../../../providers/cluster/master/facts.ts";
import { withHostNames, withLeaving, withStaying } from "../../../providers/engine/model/change-edits.ts";
import { type HostNames, aliasesByHost, stayingHosts } from "../../../providers/engine/model/change-hosts.ts";
import { withDeclaredNames, withObservedNames } from "../../../providers/engine/model/host-names.ts";
import { removalPlanners } from "../../../providers/engine/model/resource-plans.ts";
import type { Change, World } from "../../../providers/engine/model/world.ts";
import { checkSettings } from "../../../providers/formats/check-settings.ts";
import { type HostAddresses, isReachable } from "../../../providers/formats/facts.ts";
import { type ClusterHost, asMasters } from "../../../providers/formats/roles.ts";
import { resourceChain } from "../../../providers/resources/chain.ts";
import { planDrain } from "../../../providers/resources/node-drain/plan.ts";
import { preflightTexts as judge } from "../../support/preflight.ts";
import {
  balancerAddresses,
  balancerParts,
  clusterParts,
  haproxyText,
  healthyWorld,
  inventoryOfFile,
  inventoryText,
  master,
  masterAddress,
  masterParts,
  mastersOf,
  probeOutput,
  removalPlanOf,
  settingsWith,
  withCluster,
  worldAfter,
} from "../../support/world.ts";

const count = 4;
const all = [0, 1, 2, 3];

interface NamesOfHosts {
  /** The name in the configuration. */
  readonly declared: (n: number) => string;
  /** The name of the Node. */
  readonly node: (n: number) => string;
  /** The output of `hostname`. `hostname -f` and etcd both use `master-N.example.com`. */
  readonly hostname?: (n: number) => string;
  /** The host's line in the inventory. */
  readonly line?: (n: number) => string;
}

/** Builds the facts of a healthy cluster that uses these names. */
function buildCluster(leaving: readonly number[], names: NamesOfHosts, called: Record<string, HostNames> = {}) {
  const { declared, node, hostname = master, line = master } = names;
  const { settings } = removalPlanOf(count, []).change;
  const hosts = (some: readonly number[]): HostAddresses =>
    Object.fromEntries(some.map((n) => [declared(n), masterAddress(n)]));
  const staying = hosts(all.filter((n) => !leaving.includes(n)));
  const parts = clusterParts(count, leaving.map(master));
  const nodes = all.reduce(
    (text, n) => text.replace(`name=${master(n)}&`, `name=${node(n)}&`),
    (parts["nodes"] as readonly [string, number])[0],
  );
  const world = healthyWorld(count, leaving.map(master));
  const masters = all.map((n) => {
    const facts = world.hosts[master(n)];
    assert.ok(isReachable(facts));
    return [declared(n), { ...facts, identity: { ...facts.identity, hostname: hostname(n), fullName: master(n) } }];
  });
  const { lb } = { lb: inventoryText(count).split("[lb]")[1] ?? "" };
  const groups = ["masters", "etcd", "nodes"].map((group) => `[${group}]\n${all.map((n) => `${line(n)}\n`).join("")}`);
  const raw = parseClusterFacts(probeOutput({ ...parts, nodes: [nodes, 0] }));
  const pods = Object.fromEntries(leaving.map((n) => [declared(n), raw.pods[master(n)] ?? []]));
  const change: Change = withHostNames(
    withLeaving(
      withStaying(
        { hosts: {}, settings: { ...settings, ...checkSettings(settingsWith(staying)) } },
        asMasters(staying),
      ),
      asMasters(hosts(leaving)),
    ),
    called,
  );
  const state: World = {
    ...world,
    hosts: Object.fromEntries(masters) as World["hosts"],
    cluster: { ...raw, pods },
    inventory: inventoryOfFile("/srv/stack/hosts", `${groups.join("\n")}\n[lb]${lb.split("\n[nodes]")[0] ?? ""}\n`),
  };
  const known = withObservedNames(state, change);
  return { world: { ...state, cluster: withDeclaredNames(state.cluster, known) }, change: known, before: hosts(all) };
}

const namings: Readonly<Record<string, NamesOfHosts>> = {
  "Nodes with short names, declared by them": {
    declared: (n) => `master-${n}`,
    node: (n) => `master-${n}`,
    hostname: (n) => `master-${n}`,
  },
  "Nodes with short names, declared by the full ones": {
    declared: master,
    node: (n) => `master-${n}`,
    hostname: (n) => `master-${n}`,
  },
  "Nodes named by the cloud, declared by the inventory's names": {
    declared: master,
    node: (n) => `ip-${masterAddress(n).replaceAll(".", "-")}.eu-west-1.compute.internal`,
  },
  "names of the inventory alone, with ansible_host": {
    declared: (n) => `ocp-m${n}`,
    node: (n) => `ocp-m${n}.internal`,
    line: (n) => `ocp-m${n} ansible_host=${masterAddress(n)}`,
  },
};

for (const [shape, names] of Object.entries(namings))
  describe(shape, () => {
    it("is adopted", () => {
      const { world, change } = buildCluster([], names);
      assert.deepEqual(judge(world, change, undefined).refusals, []);
      const { transient, notes } = judge(world, change, undefined);
      assert.deepEqual(transient, []);
      assert.doesNotMatch(notes.join(), /not in the stack configuration|is not configured/);
      const isOther = names.declared(1) !== names.node(1);
      assert.equal(notes.join().includes(`The Node name of ${names.declared(1)} is ${names.node(1)}`), isOther);
    });
    it("retires one of four masters, and no file that OpenShift reads refers to it afterwards", () => {
      const { world, change, before } = buildCluster([3], names, aliasesByHost(buildCluster([], names).change));
      assert.deepEqual(judge(world, change, before).refusals, []);
      const steps = [planDrain, ...removalPlanners(change, resourceChain).map(({ plan }) => plan)].flatMap((plan) =>
        plan(world, change),
      );
      const commands = steps.flatMap((step) => step.commands ?? []).join("\n");
      assert.match(commands, new RegExp(`oc adm drain ${names.node(3)} `));
      assert.match(commands, new RegExp(`oc delete node ${names.node(3)}$`, "m"));
      const then = removalPlanners(change, resourceChain).reduce(
        (state, { plan }) => plan(state, change).reduce((now, step) => worldAfter(now, step), state),
        world,
      );
      for (const n of [0, 1, 2]) {
        const facts = then.hosts[names.declared(n)];
        assert.ok(isReachable(facts));
        const { masterConfig, masterEnv, flanneld, etcdConf } = facts.files;
        for (const file of [masterConfig, masterEnv, flanneld, etcdConf])
          assert.doesNotMatch(file?.text ?? assert.fail(), /master-3|ocp-m3|192\.168\.55\.21\b/, file?.path);
      }
      assert.ok(isReachable(then.inventory));
      for (const { text } of inventoryFiles(then.inventory)) assert.doesNotMatch(text, /master-3|ocp-m3/);
      assert.deepEqual(
        removalPlanners(change, resourceChain).flatMap(({ plan }) => plan(then, change)),
        [],
      );
    });
  });

it("refuses to retire a host that cannot be matched with its name in the cluster", () => {
  const { world, change, before } = buildCluster([3], {
    declared: master,
    node: (n) => `cloud-${n}`,
  });
  assert.deepEqual(judge(world, change, before).refusals, [
    "master-3.example.com cannot be retired yet, because its Node name is not recorded. The cluster has no Node called master-3.example.com. The host's address, 192.168.55.21, belongs to Node cloud-3, but no earlier run has confirmed that this Node is the same host. " +
      "Put the entry of master-3.example.com back in the stack configuration and run `pulumi up`, which records the Node name. Then delete the entry again.",
  ]);
});

it("refuses and lists both Nodes if two match a host, unless one of them was recorded earlier", () => {
  const names: NamesOfHosts = {
    declared: (n) => `ocp-m${n}`,
    node: (n) => `master-${n}`,
    hostname: (n) => `master-${n}`,
  };
  const stale = "master-3.example.com";
  const with2 = (called?: Record<string, HostNames>) => {
    const { world, change, before } = buildCluster([], names, called);
    assert.ok(isReachable(world.cluster));
    const raw = world.cluster.nodes.map(({ called: nodeName, ...node }) => ({ ...node, name: nodeName ?? node.name }));
    const old = { name: stale, unschedulable: false, ready: false, address: masterAddress(3) };
    const cluster = { ...world.cluster, nodes: [...raw, old] };
    const known = withObservedNames({ ...world, cluster }, withHostNames(change, called ?? {}));
    return judge({ ...world, cluster: withDeclaredNames(cluster, known) }, known, called && before).refusals;
  };
  assert.deepEqual(with2(), [
    `ocp-m3 matches 2 Nodes, so its own Node cannot be identified. These Nodes match:\n- master-3 (${masterAddress(3)}, Ready)\n- ${stale} (${masterAddress(3)}, NotReady)\n` +
      "Delete the Nodes whose machines no longer exist, with `oc delete node`. Alternatively, use the name of the correct Node as the master's name in `openshift-masters:masters`.",
  ]);
  assert.deepEqual(with2(aliasesByHost(buildCluster([], names).change)), []);
});

describe("APIs and load balancers on port 443, with the controllers on the default port 8444", () => {
  const on443 = (text: string): string => text.replaceAll(":8443", ":443");
  const hosts = (leaving: readonly number[]) => {
    const { world, change } = removalPlanOf(count, leaving);
    const masters = all.map((n): [string, MasterFacts] => {
      const parts = masterParts(n, count);
      const started = (parts["started"] as string).replace(/^8443 /m, "443 ");
      return [master(n), parseMasterFacts(probeOutput({ ...parts, "api-port": "443", started }))];
    });
    const balancers = Object.keys(balancerAddresses).map((name): [string, BalancerFacts] => {
      const text = on443(haproxyText(count, name.startsWith("lb-1")));
      const parts = { ...balancerParts(name, count), "config:1": text };
      return [name, { ...parseBalancerFacts(probeOutput(parts), "/etc/haproxy/haproxy.cfg"), api: `${name}:443` }];
    });
    const state = { ...world, hosts: Object.fromEntries(masters), balancers: Object.fromEntries(balancers) };
    return { world: state, change: withObservedNames(state, change) };
  };
  it("is adopted", () => {
    const { world, change } = hosts([]);
    const { refusals, transient } = judge(world, change, undefined);
    assert.deepEqual([...refusals, ...transient], []);
  });
  it("stops the leaving API on its own port, and takes the others out of the pools while they restart", () => {
    const { world, change } = hosts([3]);
    const { refusals, transient } = judge(world, change, mastersOf(count));
    assert.deepEqual([...refusals, ...transient], []);
    const steps = removalPlanners(change, resourceChain).flatMap(({ plan }) => plan(world, change));
    assert.deepEqual(
      steps.flatMap((step) => (step.do === "disable-manifest" ? [step.port] : [])),
      [8444, 443, 2379],
    );
    const restarts = steps.filter((step) => step.do === "restart-master");
    assert.equal(restarts.length, 3);
    for (const { port, commands = [] } of restarts) {
      assert.equal(port, 443);
      assert.match(commands.join("\n"), /set server atomic-openshift-api\/master\d state drain/);
    }
  });
  it("refuses a `kind: command` load balancer that is configured with another port", () => {
    const { world, change } = hosts([]);
    const messageFrom = (apiPort: number) => {
      const command = { kind: "command", set: "true", verify: "true", apiPort, environment: {} } as const;
      const settings = { ...change.settings, loadBalancers: { ...change.settings.loadBalancers, f5: command } };
      return judge(world, { ...change, settings }, undefined).refusals;
    };
    assert.deepEqual(messageFrom(443), []);
    assert.match(
      messageFrom(8443).join(),
      /^The load balancer f5 .* `apiPort` setting is 8443, .* listen on port 443\. Set `apiPort: 443`/,
    );
  });
});

it("reads each host's roles only a few times, however many Nodes there are", () => {
  const { world, change } = removalPlanOf(count, [3]);
  const asked = (nodes: number): number => {
    let times = 0;
    const names = Array.from({ length: nodes }, (_, n) => `node-${n}.example.com`);
    const host = (): ClusterHost => ({
      address: "192.0.2.1",
      get roles() {
        times += 1;
        return ["node"] as const;
      },
    });
    const stays = { ...stayingHosts(change), ...Object.fromEntries(names.map((name) => [name, host()])) };
    // No Node has a master's name, so all Nodes are searched for each master.
    const { cluster } = withCluster(world, {
      nodes: names.map((name) => ({ name, ready: true, unschedulable: false })),
    });
    withObservedNames({ hosts: world.hosts, cluster }, withStaying(change, stays));
    return times / nodes;
  };
  assert.equal(asked(200), asked(20));
});
