/** Tests the refusals that keep a retirement from harming users under the default settings. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { masterPaths } from "../../providers/cluster/paths.ts";
import { isReachable } from "../../providers/formats/facts.ts";
import { smallClusterRisks } from "../../simulator/config.ts";
import { killAt } from "../harness/interruption.ts";
import { addUser } from "../../simulator/model/encryption.ts";
import { installCluster, site } from "../../simulator/model/install.ts";
import { appPod } from "../../simulator/model/workloads.ts";
import { adoptedStack } from "../harness/prepared-stacks.ts";
import { Stack, type UpOptions } from "../harness/stack.ts";
import { masterName, nodeName, oneLineOf, powerOff, quickUp } from "./support.ts";

const [m0, m1, m2, m3] = [masterName(0), masterName(1), masterName(2), masterName(3)];
const [lb0, lb1] = [site.balancer(0).name, site.balancer(1).name];

async function risksOf(stack: Stack, probes?: UpOptions["probes"]): Promise<string[]> {
  const { reasons } = await (probes ? stack.up({ probes, skipPreview: true }) : stack.preflight());
  return reasons.flatMap(({ risks, code }) => (risks.length > 0 ? risks : code));
}

/** Makes the kubeconfigs use these URLs. A name without addresses does not resolve. */
const withApiUrls =
  (urls: Readonly<Record<string, readonly string[]>>): UpOptions["probes"] =>
  (simulated) => ({
    hostLeftovers: async (...asked) => {
      const facts = await simulated.hostLeftovers(...asked);
      const api = Object.entries(urls).flatMap(([url, addresses]) =>
        addresses.length === 0 ? [] : { name: new URL(url).hostname, addresses },
      );
      const kubeconfigs = Object.keys(urls).map((server) => ({
        path: masterPaths.nodeKubeconfig,
        cluster: "api",
        server,
        lines: [5],
      }));
      return isReachable(facts) ? { ...facts, api, kubeconfigs } : facts;
    },
  });

describe("an undeclared load balancer", () => {
  const undeclared = (): Promise<Stack> => adoptedStack({}, { loadBalancers: {} });
  const [internal, external] = ["https://api.example.com:8443", "https://Console.example.com:8443"];
  const masters = [0, 1, 2, 3].map((n) => site.master(n).address);
  const f5 = ["198.51.100.7"];
  const cases = [
    ["the name resolves to the masters", { [internal]: masters }, []],
    ["only the public name does not resolve", { [internal]: masters, [external]: [] }, []],
    ["the name resolves to an appliance", { [internal]: f5 }, ["api.example.com"]],
    ["only the public name resolves to an appliance", { [internal]: masters, [external]: f5 }, ["console.example.com"]],
    ["the port on the masters is a proxy's", { "https://api.example.com": masters }, ["api.example.com"]],
    ["no name resolves", { [internal]: [] }, ["api.example.com"]],
    ["the URL has an IPv6 address", { "https://[fd00::7]:8443": [] }, ["fd00--7"]],
  ] as const;
  for (const [title, urls, names] of cases)
    it(`is ${names.length === 0 ? "not assumed" : "refused"} if ${title}`, async () => {
      const stack = (await undeclared()).deleteLine(m3);
      stack.cluster.inventory.text = stack.cluster.inventory.text.replaceAll(/^lb-\d.*\n/gm, "");
      const answer = (await stack.doctor(withApiUrls(urls))).masters[0];
      assert.deepEqual(
        answer?.risks.filter((risk) => risk.startsWith("balancer")),
        names.map((name) => `balancer-forgotten:${name}`),
      );
    });

  it("in [lb] is refused, unless the API's name resolves to the masters", async () => {
    const stack = (await undeclared()).deleteLine(m3);
    assert.deepEqual(await risksOf(stack), [`balancer-forgotten:${lb0}`, `balancer-forgotten:${lb1}`]);
    assert.deepEqual(await risksOf(stack, withApiUrls({ [internal]: masters })), []);
  });

  it("[slow] is refused beside a declared one, and is updated once it is declared", async () => {
    const stack = new Stack(installCluster()).deleteLine(lb1);
    await quickUp(stack);
    assert.deepEqual(await risksOf(stack.deleteLine(m3)), [`balancer-forgotten:${lb1}`]);
    const { steps } = await stack.putLine(lb1).mustUp();
    assert.ok(steps.some((step) => step.do === "balance" && step.host === lb1));
  });

  it("[slow] does not block a begun retirement, and is an open step while its risk is acknowledged", async () => {
    const risks = [`balancer-forgotten:${lb0}`, `balancer-forgotten:${lb1}`];
    const stack = (await undeclared()).deleteLine(m3).acknowledge(...risks);
    const { plan } = await stack.mustUp({ stop: killAt("remove-member") });
    assert.match(oneLineOf(plan), /take the master being retired out of the pools of lb-0/);
    await quickUp(stack.configure({ acknowledge: [] }));
    const poolSteps = async () => (await stack.report()).actions.filter(({ title }) => title.includes("pools of"));
    assert.equal((await poolSteps()).length, 0);
    stack.acknowledge(...risks);
    assert.equal((await poolSteps()).length, 2);
  });
});

describe("a workload that fits on no remaining host", () => {
  async function withShop(host: string, otherReplica?: { ready: boolean }): Promise<Stack> {
    const stack = await adoptedStack({ nodes: 2 }, { retireNodes: true });
    const selector = new Map([["zone", "dmz"]]);
    const node = stack.cluster.node(host);
    node.marks = { ...node.marks, labels: [...node.marks.labels, "zone=dmz"] };
    stack.cluster.pods.push(appPod("shop", host, { selector }));
    if (otherReplica) stack.cluster.pods.push(appPod("shop", m0, { selector, ...otherReplica }));
    return stack.deleteLine(host);
  }

  it("is refused unless another of its pods is ready", async () => {
    assert.deepEqual(await risksOf(await withShop(m3)), ["no-host-left:shop"]);
    assert.deepEqual(await risksOf(await withShop(nodeName(0))), ["no-host-left:shop"]);
    assert.deepEqual(await risksOf(await withShop(m3, { ready: false })), ["no-host-left:shop"]);
    assert.deepEqual(await risksOf(await withShop(m3, { ready: true })), []);
  });

  it("is only reported on a dead host", async () => {
    assert.deepEqual(await risksOf(powerOff(await withShop(m3), m3).acknowledge(`host-gone:${m3}`)), []);
  });

  it("[slow] does not block a node's retirement that has begun", async () => {
    const stack = (await withShop(nodeName(0))).acknowledge("no-host-left:shop");
    await quickUp(stack, killAt("drain-node"));
    assert.deepEqual(await risksOf(stack.configure({ acknowledge: [] })), []);
  });
});

describe("what users need in order to log in", () => {
  it("is refused until a remaining master has it", async () => {
    const stack = (await adoptedStack()).deleteLine(m3);
    addUser(stack.cluster, stack.cluster.machine(m3), "alice");
    assert.deepEqual(await risksOf(stack), [`login-lost:${m3}`]);
    addUser(stack.cluster, stack.cluster.machine(m0), "alice");
    assert.deepEqual(await risksOf(stack), []);
  });

  it("is refused although an administrator has cordoned the master and stopped its controllers", async () => {
    const stack = (await adoptedStack()).deleteLine(m3);
    const { cluster } = stack;
    addUser(cluster, cluster.machine(m3), "alice");
    cluster.setManifest(cluster.machine(m3), "controller.yaml", "disabled");
    (cluster.findNode(m3) ?? assert.fail()).unschedulable = true;
    assert.deepEqual(await risksOf(stack), [`login-lost:${m3}`]);
  });

  it("includes an identity provider that has no file", async () => {
    const stack = (await adoptedStack()).deleteLine(m3);
    const addLdap = (name: string): void =>
      stack.cluster.edit(
        stack.cluster.machine(name),
        masterPaths.masterConfig,
        (text) => `${text}oauthConfig:\n  identityProviders:\n  - name: corp\n    provider: { url: "ldap://dc" }\n`,
      );
    addLdap(m3);
    assert.deepEqual(await risksOf(stack), [`login-lost:${m3}`]);
    addLdap(m1);
    assert.deepEqual(await risksOf(stack), []);
  });
});

describe("going down to one master", () => {
  it("needs its own risk in the middle of a change to two, but not to finish", async () => {
    const stack = (await adoptedStack()).deleteLine(m2).deleteLine(m3);
    await quickUp(stack.acknowledge(...smallClusterRisks), killAt("drain"));
    assert.deepEqual(await risksOf(stack), []);
    assert.deepEqual(await risksOf(stack.deleteLine(m0)), ["one-master"]);
    await quickUp(stack.acknowledge(...smallClusterRisks, "one-master"), killAt("remove-member"));
    assert.deepEqual(await risksOf(stack.configure({ acknowledge: [...smallClusterRisks] })), []);
  });

  it("includes going down to one etcd member", async () => {
    const stack = await adoptedStack({ members: [0, 1].map(site.master) }, { acknowledge: [...smallClusterRisks] });
    assert.deepEqual(await risksOf(stack.putLine(m1, { etcd: false })), ["one-master"]);
  });
});

describe("a pod that is already terminating", () => {
  for (const [secondsOver, expected] of [
    [10, []],
    [3600, [`stuck-pods:${m3}`]],
  ] as const)
    it(`is named ${secondsOver} s after its grace period, and needs ${expected.length} risks`, async () => {
      const stack = (await adoptedStack()).deleteLine(m3);
      const pod = {
        ...appPod("ledger", m3, { ending: true, ready: false }),
        graceEnds: stack.cluster.now - secondsOver,
      };
      stack.cluster.pods.push(pod);
      const { refusal, notes } = await stack.preflight();
      assert.match(oneLineOf([refusal, ...notes].join()), /[Tt]erminating.*demo\/ledger-master-3/);
      assert.deepEqual(await risksOf(stack), expected);
    });
});

describe("an administrator's own edit", () => {
  function editEverywhere(stack: Stack): Stack {
    stack.waitDays(300);
    for (const machine of stack.cluster.machines)
      for (const path of [masterPaths.masterConfig, masterPaths.flanneld].filter((each) => each in machine.files))
        stack.cluster.edit(machine, path, (text) => `${text}# for Saturday\n`);
    return stack;
  }
  const restarts = async (stack: Stack): Promise<number> =>
    (await quickUp(stack)).actions.filter((action) => action.startsWith("restart")).length;

  it("[slow] restarts neither an API server nor flanneld, after a retirement or a return", async () => {
    const stack = await adoptedStack({ flannel: true });
    await quickUp(stack.deleteLine(m3));
    assert.equal(await restarts(editEverywhere(stack.copy())), 0);
    await quickUp(stack.putLine(m3));
    assert.equal(await restarts(editEverywhere(stack)), 0);
  });

  const shapes = { "on the masters": {}, "on its own hosts": { members: [0, 1, 2].map(site.etcd) } };
  for (const [title, shape] of Object.entries(shapes))
    it(`[slow] does not cancel a postponed restart, even if the state is lost, with etcd ${title}`, async () => {
      const stack = await adoptedStack(shape, { restart: "later" });
      await quickUp(stack.deleteLine(m3));
      editEverywhere(stack).configure({ restart: "now" });
      assert.deepEqual([await restarts(stack.copy().restoreState()), await restarts(stack)], [3, 3]);
      assert.equal(await restarts(stack), 0);
    });
});
