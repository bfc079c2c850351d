/** Tests that whenever a refusal offers an `acknowledge` line, pasting that line once lets the run proceed. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { parse } from "yaml";
import { z } from "zod";
import { mapValues } from "../../providers/formats/collections.ts";
import { type Unknown, isReachable } from "../../providers/formats/facts.ts";
import { settingsSchema } from "../../providers/formats/settings.ts";
import type { RefusalCode } from "../../providers/formats/text/refusal-codes.ts";
import { killAt } from "../harness/interruption.ts";
import { addEncryptionKeys, addUser } from "../../simulator/model/encryption.ts";
import { installKeepalived } from "../../simulator/model/floating-address.ts";
import { addMaster, editHaproxies, installCluster, reinstall, site } from "../../simulator/model/install.ts";
import { restoreApart } from "../../simulator/model/restored-apart.ts";
import { type NamedHost, backendText } from "../../simulator/model/texts.ts";
import { appPod, nfsVolume } from "../../simulator/model/workloads.ts";
import { adoptedStack } from "../harness/prepared-stacks.ts";
import { asFormat2 } from "../harness/released-state.ts";
import { Stack, type UpOptions } from "../harness/stack.ts";
import { beforeArrival, withFinishedFiles } from "../engine/ledger/scenario-helpers.ts";
import { sampleOf } from "../support/samples.ts";
import { etcdName, masterName, nodeName, powerOff, quickUp } from "./support.ts";

interface Scenario {
  /** The codes of the refusals that offer a risk to acknowledge. */
  readonly codes: readonly RefusalCode[];
  /** The names of the risks that the line adds, without the part after the first colon. */
  readonly risks: readonly string[];
  /** Creates a stack whose next `up` is refused. */
  readonly provoke: () => Promise<Stack>;
  readonly probes?: UpOptions["probes"];
}

const [m0, m1, m2, m3] = [masterName(0), masterName(1), masterName(2), masterName(3)];
const [node0, lb1] = [nodeName(0), site.balancer(1).name];

const withNodes = (): Promise<Stack> => adoptedStack({ nodes: 2 }, { retireNodes: true });
const withEtcdApart = (members: number): Promise<Stack> =>
  adoptedStack({ members: Array.from({ length: members }, (_, n) => site.etcd(n)) });

function withPool(stack: Stack, name: string, hosts: readonly NamedHost[], port: number): Stack {
  for (const host of hosts) stack.cluster.machine(host.name).otherPorts.push(...(port === 8443 ? [] : [port]));
  editHaproxies(stack.cluster, (text) => text + backendText(name, hosts, port));
  return stack;
}

function withNewMachineId(stack: Stack, name: string): Stack {
  stack.cluster.machine(name).id = stack.cluster.newId();
  return stack;
}

function withBarePod(stack: Stack, name: string): Stack {
  stack.cluster.pods.push(appPod("debug", name, { owner: "", controller: "" }));
  return stack;
}

async function withOnlyKey(): Promise<Stack> {
  const stack = await adoptedStack();
  addEncryptionKeys(stack.cluster, stack.cluster.machine(m0), ["key1"]);
  return stack.deleteLine(m0);
}

const denied = (): Promise<Unknown> => Promise.resolve({ unknown: "denied" });

/** Fakes pods with local data, because the simulated pods have no `emptyDir`. */
const withLocalData: UpOptions["probes"] = (simulated) => ({
  cluster: async (...asked) => {
    const facts = await simulated.cluster(...asked);
    if (!isReachable(facts)) return facts;
    return { ...facts, pods: mapValues(facts.pods, (pods) => pods.map((pod) => ({ ...pod, localData: true }))) };
  },
});

const scenarios: Readonly<Record<string, Scenario>> = {
  "three masters become two": {
    codes: ["below-three-masters", "even-members"],
    risks: ["below-three-masters", "even-members"],
    provoke: async () => (await adoptedStack({ masters: 3 })).deleteLine(m2),
  },
  "two masters become one": {
    codes: ["below-three-masters", "one-master"],
    risks: ["below-three-masters", "one-master"],
    provoke: async () => (await adoptedStack({ masters: 2 })).deleteLine(m1),
  },
  "two masters are left, and etcd has hosts of its own": {
    codes: ["below-three-masters"],
    risks: ["below-three-masters"],
    provoke: async () => (await withEtcdApart(3)).deleteLine(m2).deleteLine(m3),
  },
  "a second member joins": {
    codes: ["second-member"],
    risks: ["second-member"],
    provoke: async () => {
      const stack = await adoptedStack({ members: [0, 1].map(site.master) });
      await quickUp(stack.acknowledge("below-three-masters", "one-master").putLine(m1, { etcd: false }));
      return stack.putLine(m1);
    },
  },
  "a remaining etcd host is powered off": {
    codes: ["host-unreachable"],
    risks: ["member-down"],
    provoke: async () => powerOff(await withEtcdApart(3), etcdName(2)).deleteLine(m3),
  },
  "a remaining member is unhealthy": {
    codes: ["member-unhealthy"],
    risks: ["member-down"],
    provoke: async () => {
      const stack = await withEtcdApart(3);
      stack.cluster.machine(etcdName(2)).etcdFault = "unhealthy";
      return stack.deleteLine(m3);
    },
  },
  "the member of a remaining master is unhealthy": {
    codes: ["member-unhealthy"],
    risks: ["member-down"],
    provoke: async () => {
      const stack = await adoptedStack();
      stack.cluster.machine(m1).etcdFault = "unhealthy";
      return stack.deleteLine(m3);
    },
  },
  "one of three masters is powered off and leaves": {
    codes: ["below-three-masters", "even-members", "leaving-unreachable"],
    risks: ["below-three-masters", "even-members", "host-gone"],
    provoke: async () => powerOff(await adoptedStack({ masters: 3 }), m2).deleteLine(m2),
  },
  "a leaving etcd host is powered off": {
    codes: ["leaving-unreachable"],
    risks: ["host-gone"],
    provoke: async () => powerOff(await withEtcdApart(4), etcdName(3)).deleteLine(etcdName(3)),
  },
  "a leaving node is powered off": {
    codes: ["leaving-unreachable"],
    risks: ["host-gone"],
    provoke: async () => powerOff(await withNodes(), node0).deleteLine(node0),
  },
  "an undeclared master is powered off": {
    codes: ["undeclared-unreachable"],
    risks: ["host-gone"],
    provoke: () => Promise.resolve(powerOff(new Stack(installCluster()), m3).deleteLine(m3)),
  },
  "an undeclared master is powered off, and two are left": {
    codes: ["undeclared-unreachable", "below-three-masters", "even-members"],
    risks: ["host-gone", "below-three-masters", "even-members"],
    provoke: () => Promise.resolve(powerOff(new Stack(installCluster({ masters: 3 })), m2).deleteLine(m2)),
  },
  "the holder of the CAs is powered off, and no archive has them": {
    codes: ["leaving-unreachable", "authority-lost"],
    risks: ["host-gone", "authority-lost"],
    provoke: async () => {
      const stack = powerOff(await adoptedStack(), m0);
      stack.cluster.archives = [];
      return stack.deleteLine(m0);
    },
  },
  "a leaving master has a pod without a controller": {
    codes: ["bare-pods"],
    risks: ["evict-bare-pods"],
    provoke: async () => withBarePod(await adoptedStack(), m3).deleteLine(m3),
  },
  "a leaving node has a pod with local data": {
    codes: ["local-data"],
    risks: ["local-data"],
    provoke: async () => (await withNodes()).deleteLine(node0),
    probes: withLocalData,
  },
  "a load balancer is another machine": {
    codes: ["machine-changed"],
    risks: ["machine-changed"],
    provoke: async () => withNewMachineId(await adoptedStack(), lb1),
  },
  "a load balancer is another machine for the second time": {
    codes: ["machine-changed"],
    risks: ["machine-changed"],
    provoke: async () => {
      const stack = withNewMachineId(await adoptedStack(), lb1);
      await quickUp(stack.acknowledge(`machine-changed:${lb1}`));
      return withNewMachineId(stack, lb1);
    },
  },
  "a master was reinstalled by openshift-ansible, and another leaves": {
    codes: ["machine-changed", "member-changed"],
    risks: ["machine-changed", "member-changed"],
    provoke: async () => {
      const stack = await adoptedStack();
      addMaster(stack.cluster, site.master(2), { everywhere: true });
      return stack.deleteLine(m3);
    },
  },
  "a master is an empty machine": {
    codes: ["machine-empty"],
    risks: ["machine-changed"],
    provoke: async () => {
      const stack = await adoptedStack({ masters: 3 });
      reinstall(stack.cluster, site.master(2));
      return stack;
    },
  },
  "a returning master is an empty machine": {
    codes: ["machine-empty"],
    risks: ["machine-changed"],
    provoke: async () => {
      const stack = await beforeArrival("return");
      reinstall(stack.cluster, site.master(3));
      return stack;
    },
  },
  "a returning master has new hardware": {
    codes: ["restore-other-machine"],
    risks: ["machine-changed"],
    provoke: async () => {
      const [stack, { name, address }] = [await adoptedStack({ clones: true }), site.master(3)];
      await quickUp(stack.deleteLine(name));
      stack.cluster.machine(name).uuid = "4c4c4544-0042-3510-8054-b4c04f4e3332";
      return stack.putLine(name, { address });
    },
  },
  "an earlier release was killed in a return": {
    codes: ["operation-unclear"],
    risks: ["resume"],
    provoke: async () => {
      const stack = await beforeArrival("return");
      await quickUp(stack, killAt("join-member"));
      stack.state = asFormat2(stack.state);
      stack.cluster.journal = {};
      return withFinishedFiles(stack);
    },
  },
  "a load balancer's line is deleted together with a master's": {
    codes: ["balancer-forgotten"],
    risks: ["balancer-forgotten"],
    provoke: async () => (await adoptedStack()).deleteLine(lb1).deleteLine(m3),
  },
  "the load balancers were never declared": {
    codes: ["balancer-forgotten"],
    risks: ["balancer-forgotten"],
    provoke: async () => (await adoptedStack({}, { loadBalancers: {} })).deleteLine(m3),
  },
  "a master has the only copy of a user, and a pod that is stuck": {
    codes: ["login-lost", "stuck-pods"],
    risks: ["login-lost", "stuck-pods"],
    provoke: async () => {
      const stack = await adoptedStack();
      addUser(stack.cluster, stack.cluster.machine(m3), "alice");
      const stuckPod = { ...appPod("ledger", m3, { ending: true }), graceEnds: 1 };
      stack.cluster.pods.push(stuckPod);
      return stack.deleteLine(m3);
    },
  },
  "one master is left in a pool": {
    codes: ["server-line-needed"],
    risks: ["lone-server"],
    provoke: async () => withPool(await adoptedStack(), "site-a", [0, 3].map(site.master), 8443).deleteLine(m3),
  },
  "a leaving master has two pools of its own": {
    codes: ["pool-emptied"],
    risks: ["lone-server"],
    provoke: async () => {
      const stack = withPool(await adoptedStack(), "Master_3.api", [site.master(3)], 8443);
      return withPool(stack, "metrics:9100", [site.master(3)], 9100).deleteLine(m3);
    },
  },
  "both nodes of a pool leave, and one is its backup": {
    codes: ["pool-emptied", "no-host-left"],
    risks: ["lone-server", "no-host-left"],
    provoke: async () => {
      const stack = withPool(await withNodes(), "shard", [0, 1].map(site.node), 443);
      editHaproxies(stack.cluster, (text) => text.replace(/check\n$/, "check backup\n"));
      return stack.deleteLine(node0).deleteLine(nodeName(1));
    },
  },
  "a leaving node has two pools of its own": {
    codes: ["pool-emptied"],
    risks: ["lone-server"],
    provoke: async () => {
      const stack = withPool(await withNodes(), "shard80", [site.node(0)], 80);
      return withPool(stack, "shard443", [site.node(0)], 443).deleteLine(node0);
    },
  },
  "a leaving node is powered off, and had a pod without a controller": {
    codes: ["leaving-unreachable", "bare-pods"],
    risks: ["host-gone", "evict-bare-pods"],
    provoke: async () => powerOff(withBarePod(await withNodes(), node0), node0).deleteLine(node0),
  },
  "more nodes serve volumes than a page can list": {
    codes: ["host-stores-data", "no-host-left"],
    risks: ["lost-replicas", "no-host-left"],
    provoke: async () => {
      const stack = await adoptedStack({ nodes: 14 }, { retireNodes: true });
      const names = Array.from({ length: 13 }, (_, n) => nodeName(n));
      stack.cluster.volumes = names.map((name, n) => nfsVolume(`pv-${n}`, name));
      return names.reduce((now, name) => now.deleteLine(name), stack);
    },
  },
  "a master hosts a project's only egress IP": {
    codes: ["egress-lost"],
    risks: ["egress-lost"],
    provoke: async () => {
      const stack = await adoptedStack();
      stack.cluster.projects = [{ name: "billing", egressIPs: ["192.168.55.200"] }];
      stack.cluster.node(m3).egress = { egressIPs: ["192.168.55.200"], egressCIDRs: [] };
      return stack.deleteLine(m3);
    },
  },
  "a master has the API's only address, and the only copy of a key": {
    codes: ["api-address-held", "encryption-key-lost"],
    risks: ["address-lost", "key-lost"],
    provoke: async () => {
      const stack = await withOnlyKey();
      installKeepalived(stack.cluster);
      return stack;
    },
  },
  "the encryption keys cannot be read": {
    codes: ["key-query-failed"],
    risks: ["key-lost"],
    provoke: withOnlyKey,
    probes: () => ({ profile: denied }),
  },
  "volumes and egress IPs cannot be listed": {
    codes: ["volume-query-failed", "egress-query-failed"],
    risks: ["lost-replicas", "egress-lost"],
    provoke: async () => (await adoptedStack()).deleteLine(m3),
    probes: () => ({ storage: denied, egress: denied }),
  },
  "a master runs a pod with nodeName in its template": {
    codes: ["pod-pinned"],
    risks: ["no-host-left"],
    provoke: async () => {
      const stack = await adoptedStack();
      stack.cluster.pods.push(appPod("licences", m3, { pinned: true }));
      return stack.deleteLine(m3);
    },
  },
  "a master that leaves etcd runs a cluster of its own": {
    codes: ["clusters-separate"],
    risks: ["writes-lost"],
    provoke: async () => {
      const stack = await adoptedStack();
      restoreApart(stack.cluster, stack.cluster.machine(m3), "snapshot");
      return stack.putLine(m3, { etcd: false });
    },
  },
  "the service catalog lists only the leaving master's etcd member": {
    codes: ["etcd-list-emptied"],
    risks: ["etcd-list"],
    provoke: async () => {
      const stack = await adoptedStack();
      const catalog = { kind: "DaemonSet", namespace: "kube-service-catalog", name: "apiserver", key: "args" };
      stack.cluster.etcdLists = [{ ...catalog, urls: [`https://${m3}:2379`] }];
      return stack.deleteLine(m3);
    },
  },
  "all hosts of the router leave": {
    codes: ["no-host-left", "pool-emptied"],
    risks: ["no-host-left", "lone-server"],
    provoke: async () => {
      const stack = await adoptedStack({ routers: 2 }, { retireNodes: true });
      return stack.deleteLine(site.infra(0).name).deleteLine(site.infra(1).name);
    },
  },
};

const sortedSet = (words: readonly string[]): string[] => [...new Set(words)].sort();

/** Parses the refusal's `acknowledge` line in the same way as Pulumi would under `config:`. */
function offeredRisks(refusal: string): string[] {
  const lines = refusal.split("\n").filter((line) => /^\s*openshift-masters:acknowledge:/.test(line));
  assert.equal(lines.length, 1, refusal);
  const file: unknown = parse(`config:\n  openshift-masters:retireNodes: true\n${lines.join("")}\n`);
  const schema = z.object({ config: z.object({ "openshift-masters:acknowledge": z.array(z.string()) }) });
  return schema.parse(file).config["openshift-masters:acknowledge"];
}

describe("the `acknowledge` line of a refusal lets the next `up` succeed", () => {
  for (const [title, { codes, risks, provoke, probes }] of sampleOf(Object.entries(scenarios)))
    it(title, async () => {
      const stack = await provoke();
      const { refusal, reasons } = await stack.up({ probes });
      const offered = offeredRisks(refusal);
      const added = offered.filter((risk) => !stack.config.acknowledge.includes(risk));
      await stack.acknowledge(...offered).mustUp({ probes });
      const offering = reasons.filter((reason) => reason.risks.length > 0);
      assert.deepEqual(sortedSet(offering.map(({ code }) => code)), sortedSet(codes));
      assert.deepEqual(sortedSet(added.map((risk) => risk.replace(/:.*/, ""))), sortedSet(risks));
    });
});

it("every risk that can be acknowledged has a scenario", () => {
  const { pattern = "" } = z.toJSONSchema(settingsSchema.shape.acknowledge.unwrap().element);
  const names = pattern.replace(/\[[^\]]*\]/g, "").match(/[a-z]+(?:-[a-z]+)*/g) ?? [];
  assert.deepEqual(sortedSet(Object.values(scenarios).flatMap(({ risks }) => risks)), sortedSet(names));
});
