/** Tests pools that lose their last server, and pools whose servers a playbook has renumbered. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { noChangeOf } from "../../commands/doctor/diagnosis.ts";
import { editHaproxies, site, addMaster, installCluster, reloadHaproxy } from "../../simulator/model/install.ts";
import { textOf } from "../../simulator/model/machine.ts";
import { parseServers } from "../../simulator/model/parsed.ts";
import { backendText, haproxyPath, serverLine } from "../../simulator/model/texts.ts";
import { adoptedStack } from "../harness/prepared-stacks.ts";
import { Stack } from "../harness/stack.ts";
import { afterEachKill, assertNoUpdate, masterName, quickUp, refusalOfUp, powerOff } from "./support.ts";

const apiPool = "atomic-openshift-api";

/** Returns a pool's servers as `name address`, for each load balancer. */
const serversIn = ({ cluster }: Stack, pool: string): string[][] =>
  cluster.balancers.map((machine) =>
    parseServers(textOf(machine, haproxyPath))
      .filter(({ section }) => section === `backend ${pool}`)
      .map(({ server, host }) => `${server} ${host}`),
  );

describe("a router shard's only host leaves", () => {
  const [infra0, infra1] = [site.infra(0), site.infra(1)];

  async function withShard(): Promise<Stack> {
    const stack = await adoptedStack({ routers: 2 }, { retireNodes: true });
    editHaproxies(stack.cluster, (text) => text + backendText("shard", [infra1], 443));
    return stack.deleteLine(infra1.name);
  }

  it("[slow] is refused once for all load balancers, with `lone-server`", async () => {
    const { reasons } = await (await withShard()).preflight();
    assert.deepEqual(
      reasons.map(({ code, risks }) => [code, risks]),
      [["pool-emptied", ["lone-server:shard"]]],
    );
  });

  it("[slow] leaves the pool empty once that is acknowledged, and the other pools keep their servers", async () => {
    const stack = (await withShard()).acknowledge("lone-server:shard");
    assert.match((await stack.mustUp()).notes.join("\n"), /leaves backend shard on .* without a server/);
    assert.deepEqual(serversIn(stack, "shard"), [[], []]);
    assert.deepEqual(serversIn(stack, "router443")[0], [`infra-0 ${infra0.address}`]);
    await assertNoUpdate(stack);
  });

  it("[slow] is finished after a kill", async () =>
    afterEachKill((await withShard()).acknowledge("lone-server:shard"), async (stack) => {
      await quickUp(stack);
      assert.deepEqual(serversIn(stack, "shard"), [[], []]);
    }));

  it("[slow] does not allow emptying a pool whose remaining server is DOWN", async () => {
    const stack = (await withShard()).acknowledge("lone-server:shard");
    editHaproxies(stack.cluster, (text) => text + serverLine(site.node(0), 443));
    assert.match(await refusalOfUp(stack), /would leave backend shard on \S+ without a server that is UP/);
  });
});

describe("`lone-server` does not empty the pool of the API", () => {
  const otherPool = backendText("other", [0, 1, 2].map(site.master), 8443);

  for (const [title, leaving, more] of [
    ["a master", site.master(3), ""],
    ["a master, although another pool has the other masters", site.master(3), otherPool],
    ["a node", site.node(0), otherPool],
  ] as const)
    it(`whose only server is ${title}`, async () => {
      const stack = await adoptedStack({}, { retireNodes: true });
      // The pool has a new name, so no missing server line is restored.
      editHaproxies(
        stack.cluster,
        (text) => text.replace(/(?: +server .*\n)+/, serverLine(leaving, 8443)).replaceAll(apiPool, "api") + more,
      );
      stack.cluster.machine(site.node(0).name).otherPorts.push(8443);
      stack.deleteLine(leaving.name).cluster.pods = [];
      for (const risks of [[], ["lone-server:api"]]) {
        const refusal = await refusalOfUp(stack.acknowledge(...risks));
        assert.match(refusal, /\(backend api\)\. That backend would then have no active server to receive traffic/);
        assert.doesNotMatch(refusal, /lone-server/);
      }
    });
});

describe("a master returns after a playbook has renumbered the servers", () => {
  for (const n of [0, 1, 2])
    it(`[slow] [slow] master-${n} gets a free name at its old position`, async () => {
      const stack = await adoptedStack();
      await quickUp(stack.deleteLine(masterName(n)));
      editHaproxies(stack.cluster, (text) => {
        let next = 0;
        return text.replaceAll(/ master\d /g, () => ` master${next++} `);
      });
      const { steps } = await stack.putLine(masterName(n)).mustUp();
      const names = ["master0", "master1", "master2"].toSpliced(n, 0, "master3");
      const pool = names.map((name, at) => `${name} ${site.master(at).address}`);
      assert.deepEqual(serversIn(stack, apiPool), [pool, pool]);
      const verified = steps.flatMap((step) =>
        step.do === "balance" ? [step.up.map(({ server }) => server).sort()] : [],
      );
      assert.deepEqual(verified, [names.toSorted(), names.toSorted()]);
      await assertNoUpdate(stack);
    });
});

describe("a load balancer that serves only routers", () => {
  const [lb0, lb1] = ["lb-0.example.com", "lb-1.example.com"];
  const [infra0, infra1] = [site.infra(0), site.infra(1)];
  const routers = `frontend apps\n    bind *:443\n    default_backend routers\n${backendText("routers", [infra0, infra1], 443)}`;

  function withRouters(more = ""): Stack {
    const cluster = installCluster({ routers: 2 });
    cluster.write(cluster.machine(lb1), haproxyPath, routers + more);
    reloadHaproxy(cluster.machine(lb1));
    return new Stack(cluster).configure({ retireNodes: true });
  }
  const codesOf = async (stack: Stack): Promise<string[]> => (await stack.preflight()).reasons.map(({ code }) => code);

  it("is adopted, and loses a retired node, but never its last one", async () => {
    const stack = withRouters();
    assert.match((await quickUp(stack)).notes.join("\n"), /lb-1\S+ serves only nodes/);
    await quickUp(stack.deleteLine(infra1.name));
    assert.deepEqual(serversIn(stack, "routers")[1], [`infra-0 ${infra0.address}`]);
    await assertNoUpdate(stack);
    assert.ok((await codesOf(stack.deleteLine(infra0.name))).includes("pool-emptied"));
  });

  it("[slow] is left alone when a master leaves, returns or is added", async () => {
    const stack = withRouters();
    await quickUp(stack);
    const { steps } = await quickUp(stack.deleteLine(masterName(3)));
    assert.deepEqual(
      steps.flatMap((step) => (step.do === "restart-master" ? step.balancers : [])),
      [lb0, lb0, lb0],
    );
    await quickUp(stack.putLine(masterName(3)));
    addMaster(stack.cluster, site.master(4));
    await quickUp(stack.putLine(masterName(4)));
    assert.equal(textOf(stack.cluster.machine(lb1), haproxyPath), routers);
    assert.equal(serversIn(stack, apiPool)[0]?.length, 5);
    await assertNoUpdate(stack);
  });

  for (const [what, more] of [
    ["lists a master", backendText("api", [site.master(0)], 8443)],
    ["has an unknown server at the API's port", backendText("api", [{ name: "x", address: "192.0.2.9" }], 8443)],
    ["binds the API's port for an empty pool", "listen api\n    bind *:8443\n"],
    ["has a server template", "backend api\n    server-template m 3 masters.example.com:8443\n"],
  ] as const)
    it(`is one of the API if it ${what}`, async () =>
      assert.ok((await codesOf(withRouters(more))).includes("server-line-missing")));

  it("does not stand for an API load balancer that is not declared", async () => {
    const stack = withRouters();
    stack.deleteLine(lb0);
    await quickUp(stack);
    assert.match(await refusalOfUp(stack.deleteLine(masterName(3))), /balancer-forgotten:/);
  });

  it("is not among the masters' pools in doctor, and is not a fault of theirs", async () => {
    const { hosts, problems } = await withRouters().doctor();
    assert.deepEqual(problems, []);
    assert.deepEqual(
      hosts.map(({ pools, healthy }) => ({ pools, healthy })),
      Array(4).fill({ pools: { [lb0]: "up" }, healthy: true }),
    );
  });

  it("does not count in the diagnosis as a load balancer through which the kubelets still report", async () => {
    const findings = await powerOff(withRouters(), lb0).runCommand(async (session) =>
      session.chain.diagnose(await session.collectFacts(noChangeOf(session.settings))),
    );
    assert.equal(findings.find(({ host }) => host === lb0)?.part, "last-balancer");
  });

  it("is not offered in place of a dead load balancer of the API", async () => {
    const stack = withRouters();
    await quickUp(stack);
    assert.match(await refusalOfUp(powerOff(stack, lb0).deleteLine(masterName(3))), /No other load balancer works/);
  });
});
