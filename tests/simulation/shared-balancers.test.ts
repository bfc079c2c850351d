/** Tests a haproxy that runs on a master or a node. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { masterPaths } from "../../providers/cluster/paths.ts";
import { type Ledger, emptyLedger } from "../../providers/engine/ledger/ledger.ts";
import { requestsOf } from "../../providers/engine/ledger/requests.ts";
import { checkSettings } from "../../providers/formats/check-settings.ts";
import { killAt } from "../harness/interruption.ts";
import { editHaproxies, installCluster, installHaproxy, site } from "../../simulator/model/install.ts";
import { textOf } from "../../simulator/model/machine.ts";
import { backendText, haproxyCfg, haproxyPath } from "../../simulator/model/texts.ts";
import { Stack } from "../harness/stack.ts";
import {
  afterEachKill,
  assertNoAction,
  filesOfSite,
  masterName,
  oneLineOf,
  quickUp,
  refusalOfUp,
  startedOn,
} from "./support.ts";

const [first, other, shared, infra] = [masterName(0), masterName(2), masterName(3), site.infra(0).name];
const fourMasters = [0, 1, 2, 3].map(site.master);

/** Four masters and two routers, with haproxy on the first master, the last master and the first router. */
function installed(): Stack {
  const cluster = installCluster({ routers: 2, balancers: 0 });
  const routers = backendText("router80", [0, 1].map(site.infra), 80);
  for (const name of [first, shared, infra]) {
    const text = haproxyCfg(fourMasters, name === first) + routers;
    installHaproxy(cluster, cluster.machine(name), name === infra ? text : text.replace("*:8443", "*:9443"));
  }
  return new Stack(cluster).configure({ retireNodes: true });
}

let prepared: Promise<Stack> | undefined;
async function adopted(): Promise<Stack> {
  prepared ??= (async () => {
    const stack = installed();
    await assertNoAction(stack);
    return stack;
  })();
  return (await prepared).copy();
}

const groupsOf = ({ cluster }: Stack, name: string): string[] =>
  ["masters", "etcd", "nodes", "routers", "lb"].filter((group) => cluster.inventoryGroup(group).includes(name));

/** The load balancers whose running haproxy has a line for the host. */
const poolsWith = ({ cluster }: Stack, name: string): string[] =>
  cluster.balancers
    .filter(({ haproxy }) => haproxy?.loaded.includes(`${cluster.machine(name).address}:`))
    .map((balancer) => balancer.name);

function assertOnlyBalancer(stack: Stack, name: string): void {
  assert.deepEqual(groupsOf(stack, name), ["lb"]);
  assert.deepEqual(poolsWith(stack, name), []);
  assert.deepEqual(startedOn(stack.cluster.machine(name)), []);
  assert.equal(stack.cluster.findNode(name), undefined);
}

describe("haproxy on a master", () => {
  it("[slow] is edited when another master is retired", async () => {
    const stack = await adopted();
    await stack.deleteLine(other).mustUp();
    assert.deepEqual([poolsWith(stack, other), groupsOf(stack, other)], [[], []]);
    assert.deepEqual(poolsWith(stack, shared), [first, shared, infra]);
    await assertNoAction(stack);
  });

  for (const name of [first, shared])
    it(`[slow] keeps running when ${name} is retired, and the master can return`, async () => {
      const stack = await adopted();
      const before = textOf(stack.cluster.machine(name), haproxyPath);
      const { plan } = await stack.deleteLine(name, "masters").mustUp();

      assert.match(oneLineOf(plan), /dependents \S+ is still configured as a load balancer/);
      assertOnlyBalancer(stack, name);
      await assertNoAction(stack);

      await stack.waitDays(3).putLine(name).mustUp();
      assert.deepEqual(groupsOf(stack, name), ["masters", "etcd", "nodes", "lb"]);
      assert.equal(stack.cluster.machine(name).haproxy?.loaded, before);
      await assertNoAction(stack);
    });

  it("[slow] a retirement that is killed is finished, or reversed", async () => {
    const start = await adopted();
    const pools = poolsWith(start, shared);
    await afterEachKill(start.deleteLine(shared, "masters"), async (stack) => {
      const reversed = stack.copy().putLine(shared);
      await quickUp(stack);
      assertOnlyBalancer(stack, shared);
      await quickUp(reversed);
      assert.deepEqual(poolsWith(reversed, shared), pools);
      assert.deepEqual(groupsOf(reversed, shared), ["masters", "etcd", "nodes", "lb"]);
    });
  });

  it("[slow] a return that is killed is finished", async () => {
    const start = (await adopted()).deleteLine(shared, "masters");
    await quickUp(start);
    await afterEachKill(start.putLine(shared), async (stack) => {
      await quickUp(stack);
      // The API restarts may be postponed to another run.
      await quickUp(stack);
      assert.deepEqual(poolsWith(stack, shared), [first, shared, infra]);
      assert.deepEqual(groupsOf(stack, shared), ["masters", "etcd", "nodes", "lb"]);
    });
  });

  it("[slow] is still edited after its own master was retired", async () => {
    const stack = (await adopted()).deleteLine(shared, "masters");
    await quickUp(stack);
    await stack.deleteLine(other).acknowledge("below-three-masters", "even-members").mustUp();
    assert.deepEqual(poolsWith(stack, other), []);
    assertOnlyBalancer(stack, shared);
  });

  for (const step of ["cordon", "remove-member"] as const)
    it(`[slow] a retirement that is killed after ${step} is finished even if its state is lost`, async () => {
      const stack = (await adopted()).deleteLine(shared, "masters");
      await quickUp(stack, killAt(step, "after"));
      await stack.restoreState().mustUp();
      assertOnlyBalancer(stack, shared);
    });

  it("a working master that is declared only as a load balancer is not retired", async () =>
    assert.match(
      await refusalOfUp(installed().deleteLine(shared, "masters")),
      /The master master-3\S+ \S+ is not in the stack configuration/,
    ));

  it("[slow] deleting both lines needs balancer-forgotten", async () => {
    const stack = (await adopted()).deleteLine(shared);
    assert.match(await refusalOfUp(stack), /balancer-forgotten:master-3\.example\.com/);
    await stack.acknowledge(`balancer-forgotten:${shared}`).mustUp();
    assert.deepEqual([groupsOf(stack, shared), poolsWith(stack, shared)], [[], [shared]]);
    await stack.deleteLine(other).acknowledge("below-three-masters", "even-members").mustUp();
  });

  it("[slow] a master whose two lines were deleted returns with both", async () => {
    const stack = await adopted();
    await stack.deleteLine(first).acknowledge(`balancer-forgotten:${first}`).mustUp();
    await stack.putLine(first).putLine(first, {}, "loadBalancers").acknowledge().mustUp();
    assert.deepEqual(groupsOf(stack, first), ["masters", "etcd", "nodes", "lb"]);
    assert.deepEqual(poolsWith(stack, first), [first, shared, infra]);
    await assertNoAction(stack);
  });

  it("[slow] deleting only the load balancer's line changes nothing, and is remembered for the next retirement", async () => {
    const stack = (await adopted()).deleteLine(shared, "loadBalancers");
    await assertNoAction(stack);
    assert.match(await refusalOfUp(stack.deleteLine(other)), /balancer-forgotten:master-3\.example\.com/);
  });

  it("a line that moves from masters to loadBalancers is still refused", async () => {
    const stack = (await adopted()).deleteLine(other).putLine(other, {}, "loadBalancers");
    assert.match(
      await refusalOfUp(stack),
      /is still a master.* as both a master and a load balancer\. Run `pulumi up`/,
    );
  });

  for (const [what, from, to, refusal] of [
    ["binds the API's port", "*:9443", "192.168.55.7:8443", /use the same port\. haproxy binds 192\.168\.55\.7:8443 /],
    [
      "reaches its own API on loopback",
      "192.168.55.21:",
      "127.0.0.1:",
      /uses 127\.0\.0\.1:8443.* Change the address in that line to 192\.168\.55\.21/,
    ],
  ] as const)
    it(`is refused if it ${what}`, async () => {
      const stack = installed();
      const machine = stack.cluster.machine(shared);
      installHaproxy(stack.cluster, machine, textOf(machine, haproxyPath).replace(from, to));
      assert.match(await refusalOfUp(stack), refusal);
    });

  it("may share the API's port if each has its own address", async () => {
    const stack = installed();
    const machine = stack.cluster.machine(shared);
    installHaproxy(stack.cluster, machine, textOf(machine, haproxyPath).replace("*:9443", "192.168.55.7:8443"));
    const file = machine.files[masterPaths.masterConfig] ?? assert.fail();
    const text = `${file.text.replace(/^servingInfo:\n(?: .*\n)*/m, "")}servingInfo:\n  bindAddress: 192.168.55.21:8443\n`;
    machine.files[masterPaths.masterConfig] = { ...file, text };
    assert.deepEqual((await stack.preflight()).reasons, []);
  });

  it("is refused if `api` is the master's own API", async () => {
    const stack = installed();
    Object.assign(stack.config.loadBalancers[shared] ?? {}, { api: "192.168.55.21:8443" });
    assert.match(
      await refusalOfUp(stack),
      /does not point to haproxy\. The setting is \S+, which is the address of the API server on the same host/,
    );
  });

  it("[slow] keeps the line of a local service on loopback", async () => {
    const stack = await adopted();
    editHaproxies(stack.cluster, (text) => `${text}\nbackend metrics\n    server local 127.0.0.1:9100\n`);
    await stack.deleteLine(shared, "masters").mustUp();
    assert.match(textOf(stack.cluster.machine(shared), haproxyPath), /127\.0\.0\.1:9100/);
  });
});

describe("haproxy on a node", () => {
  const retiring = async (): Promise<Stack> =>
    (await adopted()).deleteLine(infra, "nodes").acknowledge(`lost-replicas:${infra}`);

  it("[slow] keeps running when the node is retired", async () => {
    const stack = await retiring();
    const { plan } = await stack.mustUp();
    assert.match(oneLineOf(plan), /dependents \S+ is still configured as a load balancer/);
    assertOnlyBalancer(stack, infra);
    await assertNoAction(stack);
    await stack.deleteLine(other).mustUp();
    assert.deepEqual(poolsWith(stack, other), []);
  });

  it("[slow] a retirement that is killed is finished", async () =>
    afterEachKill(await retiring(), async (stack) => {
      await quickUp(stack);
      assertOnlyBalancer(stack, infra);
    }));

  it("[slow] a line that moves from nodes to loadBalancers retires nothing", async () => {
    const stack = installed().deleteLine(infra, "loadBalancers");
    await quickUp(stack);
    const before = filesOfSite(stack.cluster);
    await assertNoAction(stack.deleteLine(infra).putLine(infra, {}, "loadBalancers"));
    assert.deepEqual(filesOfSite(stack.cluster), before);
  });

  it("deleting the node's line retires it only if the host was already declared in both lists", () => {
    const { config } = installed().deleteLine(infra, "nodes");
    const { address } = site.infra(0);
    const retired = (record: Ledger["hosts"][string]): readonly string[] =>
      requestsOf({ ...emptyLedger, hosts: { [infra]: record } }, checkSettings({ ...config }))["node retirement"];
    assert.deepEqual(retired({ node: { address }, sharedBalancer: address }), [infra]);
    assert.deepEqual(retired({ node: { address } }), []);
  });
});
