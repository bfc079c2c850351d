/** Tests that the preview, the summary and `doctor` agree on which master is degraded, and in which component. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { diagnosisText } from "../../commands/doctor/page.ts";
import { diagnosisSchema } from "../../commands/doctor/diagnosis.ts";
import type { Probes } from "../../providers/engine/lifecycle/probes.ts";
import type { HealthComponent } from "../../providers/engine/model/health/findings.ts";
import { isReachable } from "../../providers/formats/facts.ts";
import type { Cluster } from "../../simulator/model/cluster.ts";
import { editHaproxies, site } from "../../simulator/model/install.ts";
import { nodeUnit } from "../../simulator/model/machine.ts";
import { backendText } from "../../simulator/model/texts.ts";
import { adoptedStack } from "../harness/prepared-stacks.ts";
import type { Stack, UpOptions } from "../harness/stack.ts";
import { sampleOf } from "../support/samples.ts";
import { masterName, nodeName, oneLineOf, powerOff, quickUp, refusalOfUp } from "./support.ts";

const [m0, m1, m2, m3] = [masterName(0), masterName(1), masterName(2), masterName(3)];
const { address } = site.master(1);

const sdnStack = (): Promise<Stack> => adoptedStack({ sdn: true, nodes: 3 }, { retireNodes: true });

const disableControllers = (cluster: Cluster, ...names: readonly string[]): void => {
  for (const name of names) cluster.setManifest(cluster.machine(name), "controller.yaml", "disabled");
};

/** Hides the controllers' port on a master while `isDown` returns true. */
const withoutControllersPort =
  (isDown: (name: string) => boolean) =>
  (simulated: Probes): Partial<Probes> => ({
    master: async (host, directory) => {
      const facts = await simulated.master(host, directory);
      if (!isReachable(facts) || !isDown(host.name)) return facts;
      return { ...facts, listeners: facts.listeners.filter(({ port }) => port !== 8444) };
    },
  });

interface DegradedState {
  readonly part: HealthComponent;
  readonly text: RegExp;
  readonly change?: (stack: Stack) => unknown;
  readonly probes?: UpOptions["probes"];
}

const states: Readonly<Record<string, DegradedState>> = {
  "controllers that are disabled": {
    part: "controllers",
    change: ({ cluster }) => disableControllers(cluster, m1),
    text: /The controllers on master-1\S+ are disabled\. If nobody .* run `mv -n \S+disabled\/controller\.yaml /,
  },
  "controllers that crash": {
    part: "controllers",
    probes: withoutControllersPort((name) => name === m1),
    text: /The controllers on master-1\S+ are not running\. Read the log with `master-logs controllers controllers`/,
  },
  "a member that is down": {
    part: "member",
    change: (stack) => (stack.acknowledge(`member-down:${m1}`).cluster.machine(m1).etcdFault = "unhealthy"),
    text: /The etcd member on master-1\S+ is not healthy\. Read the log with `master-logs etcd etcd`/,
  },
  "a stopped node service": {
    part: "node",
    change: ({ cluster }) => cluster.stopService(cluster.machine(m1), nodeUnit),
    text: /The node service is not running on master-1\S+ Run `systemctl start origin-node`/,
  },
  "a deleted Node": {
    part: "node",
    change: ({ cluster }) => cluster.deleteNode(m1),
    text: /master-1\S+ is not registered as a Node\. To register it, run `systemctl restart origin-node`/,
  },
  "a disabled server line": {
    part: "pool",
    change: ({ cluster }) => editHaproxies(cluster, (text) => text.replace(`${address}:8443 check`, "$& disabled")),
    text: /master-1\S+ is disabled in the backend atomic-openshift-api on the load balancers lb-0\S+, lb-1\S+ Remove `disabled` from its server line in /,
  },
  "a server in maintenance": {
    part: "pool",
    change: ({ cluster }) => cluster.balancers[1]?.haproxy?.maintenance.push(address),
    text: /master-1\S+ is MAINT in the backend \S+ on the load balancer lb-1\S+ To enable the server, send `set server atomic-openshift-api\/master1 state ready`/,
  },
  "an API that is not in the Endpoints": {
    part: "endpoints",
    probes: (simulated) => ({
      cluster: async (...query) => {
        const facts = await simulated.cluster(...query);
        if (!isReachable(facts)) return facts;
        const addresses = facts.endpoints.addresses.filter((other) => other !== address);
        return { ...facts, endpoints: { ...facts.endpoints, addresses } };
      },
    }),
    text: /master-1\S+ is missing from the Endpoints of the kubernetes service\. Check `masterIP`/,
  },
  "an sdn pod that is not ready": {
    part: "sdn",
    change: ({ cluster }) => (cluster.machine(m1).sdnFault = true),
    text: /The sdn pod on master-1\S+ is not ready\. To find out why, run `oc -n openshift-sdn describe pod sdn-master-1`/,
  },
};

/** Makes the next `up` take new backups, so that it prints a summary without changing the cluster. */
function loseBackups(stack: Stack): Stack {
  stack.cluster.archives = [];
  return stack;
}

describe("a degraded master is reported with its fix, and is not repaired", () => {
  for (const [name, { part, text, change, probes }] of sampleOf(Object.entries(states), 4))
    it(name, async () => {
      const stack = await sdnStack();
      change?.(stack);
      const diagnosis = await stack.doctor(probes);
      assert.deepEqual(diagnosisSchema.parse(diagnosis), diagnosis);
      assert.deepEqual(
        diagnosis.hosts.map(({ healthy, faults }) => [healthy, ...faults.map((fault) => fault.part)]),
        [[true], [false, part], [true], [true]],
      );
      const { plan, summary, actions } = await loseBackups(stack).mustUp({ probes });
      for (const page of [plan, summary].map(oneLineOf)) {
        assert.match(page, /\b3 of 4 masters ready/);
        assert.match(page, text);
      }
      assert.match(oneLineOf(diagnosisText(diagnosis)), /^The cluster is degraded: .* 3 of 4 masters ready/);
      assert.deepEqual(
        diagnosis.problems.map(({ hosts }) => hosts),
        [[m1]],
      );
      assert.deepEqual(actions, []);
    });
});

describe("`doctor` also reports a fault for which every run is refused", () => {
  const faultsOf = async (stack: Stack): Promise<string[]> =>
    (await stack.doctor()).hosts.flatMap(({ faults }) => faults.map(({ problem }) => problem));

  it("a disabled API is reported without its side effects", async () => {
    const stack = await sdnStack();
    stack.cluster.setManifest(stack.cluster.machine(m1), "apiserver.yaml", "disabled");
    assert.match(await refusalOfUp(stack), /The API server on master-1\S+ is disabled/);
    assert.deepEqual(await faultsOf(stack), [`The API server on ${m1} is disabled.`]);
  });

  it("a host that is powered off is reported", async () => {
    assert.deepEqual(await faultsOf(powerOff(await sdnStack(), m1)), [`${m1} is unreachable.`]);
  });
});

it("[slow] a missing server line is a fault until `up` has restored it", async () => {
  const stack = await sdnStack();
  await quickUp(stack);
  editHaproxies(stack.cluster, (text) => text.replace(/.* master1 .*\n/, ""));
  const { plan, summary } = await stack.mustUp();
  assert.match(oneLineOf(plan), /master-1\S+ has no haproxy server line on the load balancers lb-0\S+, lb-1/);
  assert.match(summary, /4 of 4 masters ready/);
});

it("[slow] a pool that lists only some masters is not a fault of the other masters", async () => {
  const stack = await sdnStack();
  editHaproxies(stack.cluster, (text) => text + backendText("some", [0, 1, 2].map(site.master), 8443));
  assert.match((await stack.doctor()).standing, /^4 of 4 masters ready/);
});

it("a component that cannot be checked does not count as healthy", async () => {
  const { standing, hosts } = await (
    await sdnStack()
  ).doctor(() => ({ sdn: () => Promise.resolve({ unknown: "denied" }) }));
  assert.match(standing, /^0 of 4 masters ready/);
  assert.equal(hosts[0]?.faults[0]?.problem, `The sdn pod of ${m0} could not be checked.`);
});

it("[slow] SDN pods are not queried without OpenShift SDN, and a master with `etcd: false` needs no member", async () => {
  const stack = (await adoptedStack()).putLine(m3, { etcd: false });
  const { summary } = await stack.mustUp({ probes: () => ({ sdn: () => assert.fail("queried") }) });
  assert.match(summary, /4 of 4 masters ready/);
  assert.ok((await stack.doctor()).hosts.every(({ healthy }) => healthy));
});

it("[slow] a cordon is shown, and is not a fault", async () => {
  const stack = await sdnStack();
  stack.cluster.node(m1).unschedulable = true;
  const diagnosis = await stack.doctor();
  assert.deepEqual([diagnosis.hosts[1]?.cordoned, diagnosis.hosts[1]?.healthy], [true, true]);
  const { plan, summary } = await loseBackups(stack).mustUp();
  for (const page of [plan, summary, diagnosis.standing])
    assert.match(page, /4 of 4 masters ready \(master-1 cordoned\)/);
});

it("[slow] the summary waits for controllers that went down during the run, and reports them if they stay down", async () => {
  for (const [seconds, expected] of [
    [40, /3 of 3 masters ready/],
    [Infinity, /2 of 3 masters ready/],
  ] as const) {
    const stack = (await sdnStack()).deleteLine(m3);
    const { cluster } = stack;
    let since = Infinity;
    const probes = withoutControllersPort((name) => {
      if (cluster.findNode(m3) === undefined) since = Math.min(since, cluster.now);
      return name === m2 && cluster.now >= since && cluster.now < since + seconds;
    });
    assert.match((await stack.mustUp({ probes })).summary, expected);
  }
});

it("[slow] the summary reports a remaining master whose Node became NotReady during a retirement", async () => {
  const stack = (await sdnStack()).deleteLine(m3);
  const { cluster } = stack;
  const { plan, summary } = await stack.mustUp({
    probes: (simulated) => ({
      cluster: (...query) => {
        if (cluster.findNode(m3) === undefined) cluster.node(m1).ready = false;
        return simulated.cluster(...query);
      },
    }),
  });
  assert.doesNotMatch(plan, /NotReady/);
  assert.match(summary, /2 of 3 masters ready, 3 of 3 etcd members healthy, 5 of 6 nodes ready/);
  assert.match(summary, /degraded +The Node of master-1\.example\.com is NotReady\./);
  // The simulator words this problem itself. verification.test.ts checks the wording of the real step.
  assert.match(summary, /problems +the Node master-1\.example\.com is not Ready\n/);
});

describe("a change that would leave no controllers running", () => {
  it("[slow] is refused until one remaining master runs them", async () => {
    const stack = (await sdnStack()).deleteLine(m3);
    disableControllers(stack.cluster, m0, m1, m2);
    assert.match(await refusalOfUp(stack), /The controllers are not running on any remaining master.* run `mv /);
    stack.cluster.setManifest(stack.cluster.machine(m2), "controller.yaml", "enabled");
    assert.match((await stack.mustUp()).summary, /1 of 3 masters ready/);
  });

  it("is also refused for a node, whose pods would not be rescheduled, but other runs are allowed", async () => {
    const stack = await sdnStack();
    disableControllers(stack.cluster, m0, m1, m2, m3);
    assert.match(
      await refusalOfUp(stack.copy().deleteLine(nodeName(1))),
      /The controllers are not running on any remaining master/,
    );
    assert.match((await loseBackups(stack).mustUp()).summary, /0 of 4 masters ready/);
  });
});
