/** Tests the properties that the planners of all resources share, and how their plans fit together. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { planInventory } from "../../providers/actions/inventory/plan.ts";
import { planFlannel } from "../../providers/actions/plan-flannel.ts";
import { planMasterConfig } from "../../providers/actions/plan-master-config.ts";
import { planBalancer } from "../../providers/actions/pools/plan.ts";
import { planStaticPods } from "../../providers/actions/static-pods/plan.ts";
import { planBackups } from "../../providers/backup/plan.ts";
import { changeOf } from "../../providers/engine/ledger/change.ts";
import { withLeaving } from "../../providers/engine/model/change-edits.ts";
import { leavingHostNames, leavingHosts } from "../../providers/engine/model/change-hosts.ts";
import { clusterPlanners } from "../../providers/engine/model/resource-plans.ts";
import type { Step } from "../../providers/engine/model/step.ts";
import type { Planner, World } from "../../providers/engine/model/world.ts";
import { diffInStep, editsOfStep } from "../../providers/engine/pages/steps.ts";
import { HaproxyConfig } from "../../providers/formats/haproxy/config.ts";
import type { Role } from "../../providers/formats/roles.ts";
import { FactsUnavailable, Refusal } from "../../providers/formats/text/refusal.ts";
import { resourceChain } from "../../providers/resources/chain.ts";
import { planControllers } from "../../providers/resources/controllers/plan.ts";
import { planMembership } from "../../providers/resources/etcd-membership/plan.ts";
import { planSnapshot } from "../../providers/resources/etcd-snapshot/plan.ts";
import { planDrain } from "../../providers/resources/node-drain/plan.ts";
import { planNodeRemoval } from "../../providers/resources/node-removal/plan.ts";
import { planEndpoints } from "../../providers/resources/service-endpoints/plan.ts";
import { retiringLedger } from "../engine/ledger/ledgers.ts";
import { chainPlanners } from "../support/chain-planners.ts";
import {
  configuredAt,
  fileFactsOf,
  healthyWorld,
  inventoryOfFile,
  master,
  masterAddress,
  memberIdOf,
  probedAt,
  removalPlanOf,
  replaceOrThrow,
  startedAt,
  unreachable,
  withBalancer,
  withCluster,
  withEtcd,
  withFile,
  withHaproxyConfig,
  withMaster,
  worldAfter,
} from "../support/world.ts";
import { briefSteps, changedText, onlyStep, worldAfterSteps } from "./plan-helpers.ts";

const [lb0, lb1] = ["lb-0.example.com", "lb-1.example.com"];

describe("retiring one of four masters", () => {
  const { world, change } = removalPlanOf(4, [3]);

  it("stops the controllers and waits for their leases to move before it stops the API", () => {
    const steps = [...planControllers(world, change), ...planStaticPods(world, change)];
    assert.deepEqual(
      steps.map((step) => step.do === "disable-manifest" && [step.host, step.manifest, step.port, step.lease]),
      [
        [master(3), "controller.yaml", 8444, true],
        [master(3), "apiserver.yaml", 8443, false],
      ],
    );
    assert.deepEqual(steps[0]?.commands, [
      "mkdir -p /etc/origin/node/pods/disabled",
      "mv /etc/origin/node/pods/controller.yaml /etc/origin/node/pods/disabled/controller.yaml",
    ]);
  });

  it("every edit includes the original text and its hash, and its diff shows a removed line", () => {
    for (const [, plan] of chainPlanners)
      for (const step of plan(world, change))
        for (const edit of editsOfStep(step)) {
          assert.deepEqual(edit.before, fileFactsOf(edit.before.path, edit.before.text));
          assert.match(diffInStep(step, edit), /^-/m);
        }
  });

  it("the only steps on the leaving host stop its own pods and services", () => {
    const steps = chainPlanners.flatMap(([, plan]) => plan(world, change)).filter((step) => step.host === master(3));
    assert.deepEqual(
      steps.map((step) => step.do),
      ["disable-manifest", "disable-manifest", "disable-manifest", "stop-node-service"],
    );
  });
});

describe("the roles of a leaving host decide which resources have steps", () => {
  const { world, change } = removalPlanOf(4, [3]);
  const { address } = leavingHosts(change)[master(3)] ?? assert.fail();
  const stepsIn = (plan: Planner, roles: readonly Role[]): string[] =>
    briefSteps(plan(world, withLeaving(change, { [master(3)]: { address, roles } })));
  const byRole: readonly [Role, ...string[]][] = [
    [
      "master",
      "Controllers",
      "LoadBalancerPool lb-0",
      "LoadBalancerPool lb-1",
      "StaticPods",
      "MasterConfig",
      "ServiceEndpoints",
    ],
    ["etcd", "EtcdMembership"],
    ["node", "LoadBalancerPool lb-0", "LoadBalancerPool lb-1", "NodeDrain", "NodeRemoval"],
  ];
  for (const [role, ...planners] of byRole)
    it(`the role ${role} adds steps to ${planners.join(", ")}`, () =>
      assert.deepEqual(
        chainPlanners
          .filter(([, plan]) => stepsIn(plan, [role]).length > stepsIn(plan, []).length)
          .map(([name]) => name),
        planners,
      ));
});

describe("when no host leaves", () => {
  for (const count of [1, 3, 4]) {
    const { world, change } = removalPlanOf(count, []);
    for (const [name, plan] of chainPlanners)
      it(`${name} plans nothing for ${count} masters`, () => assert.deepEqual(plan(world, change), []));
  }
  it("no resource repairs files that were broken manually", () => {
    const { world, change } = removalPlanOf(4, []);
    const mess = withFile(
      withHaproxyConfig(world, lb0, (text) => replaceOrThrow(text, "master3 192.168.55.21", "x 10.9.9.9")),
      master(1),
      "etcdConf",
      () => "",
    );
    assert.deepEqual(
      chainPlanners.flatMap(([, plan]) => plan(mess, change)),
      [],
    );
  });
});

describe("work that is already done is not planned again", () => {
  const run = (count: number, leaving: number[], leader = 0) => {
    const { change } = removalPlanOf(count, leaving);
    return { world: healthyWorld(count, leavingHostNames(change), leader), change };
  };

  it("after a resource's steps are applied, its plan is empty and no other plan has new steps", () => {
    const { world: start, change } = run(4, [3], 3);
    let world = start;
    for (const [name, plan] of chainPlanners) {
      const before = chainPlanners.map(([, each]) => briefSteps(each(world, change)));
      world = worldAfterSteps(world, plan(world, change));
      assert.deepEqual(plan(world, change), [], name);
      for (const [at, [other, each]] of chainPlanners.entries())
        for (const step of briefSteps(each(world, change)))
          assert.ok(before[at]?.includes(step), `${name} made ${other} plan ${step}`);
    }
    assert.deepEqual(
      chainPlanners.flatMap(([, plan]) => plan(world, change)),
      [],
    );
  });

  it("after an interruption at any step, exactly the remaining steps are planned", () => {
    for (const [count, leaving] of [
      [4, [3]],
      [5, [1, 4]],
    ] as const) {
      const { world: start, change } = run(count, [...leaving], 1);
      let world = start;
      for (const [name, plan] of chainPlanners) {
        const all = plan(world, change);
        for (const [at, step] of all.entries()) {
          // One edit removes all leaving hosts. The restart that follows is detected from the age of the process.
          assert.deepEqual(
            briefSteps(plan(world, change)),
            briefSteps(all.slice(at)),
            `${name} before ${briefSteps([step]).join("")}`,
          );
          world = worldAfter(world, step);
        }
      }
      assert.deepEqual(
        chainPlanners.flatMap(([, plan]) => plan(world, change)),
        [],
      );
    }
  });

  it("for two leaving masters, each file is edited once and each API is restarted once", () => {
    const { world, change } = run(5, [1, 4]);
    const step = onlyStep(planBalancer(lb1)(world, change));
    assert.deepEqual(changedText(step), [
      "-    server      master1 192.168.55.12:8443 check",
      "-    server      master4 192.168.55.22:8443 check",
    ]);
    assert.deepEqual(
      planMembership(world, change).flatMap((step) => (step.do === "remove-member" ? [step.member] : [])),
      [memberIdOf(1), memberIdOf(4)],
    );
    assert.deepEqual(
      [...planControllers(world, change), ...planStaticPods(world, change)].map(
        (step) => step.do === "disable-manifest" && [step.host, step.port, step.lease],
      ),
      [
        [master(1), 8444, false],
        [master(4), 8444, true],
        [master(1), 8443, false],
        [master(4), 8443, false],
      ],
    );
    const counts = planMasterConfig(world, change)
      .flatMap(editsOfStep)
      .map((edit) => /masterCount: \d/.exec(edit.after)?.[0]);
    assert.deepEqual(
      counts.filter(Boolean),
      Array.from({ length: 3 }, () => "masterCount: 3"),
    );
    assert.equal(planMasterConfig(world, change).filter((step) => step.do === "restart-master").length, 3);
  });

  const { world, change } = run(4, [3]);
  it("Controllers and StaticPods plan nothing if the manifests are moved and the ports are closed", () => {
    const done = withMaster(world, master(3), {
      pods: ["etcd.yaml"],
      listeners: [{ port: 2379, since: startedAt }],
    });
    assert.deepEqual([planControllers(done, change), planStaticPods(done, change)], [[], []]);
  });
});

describe("when the leaving host is gone and that is acknowledged", () => {
  const { world: whole, change } = removalPlanOf(4, [3], [`host-gone:${master(3)}`]);
  const world = unreachable(whole, master(3));
  const plans: [string, Planner][] = [["MasterBackup", planBackups], ["EtcdSnapshot", planSnapshot], ...chainPlanners];

  for (const [name, plan] of plans)
    it(`${name} skips the steps on that host and keeps all others`, () => {
      const [here, usual] = [plan(world, change), plan(whole, removalPlanOf(4, [3]).change)];
      assert.deepEqual(
        briefSteps(here).filter((step) => step.endsWith(master(3))),
        [],
      );
      const isOnLeaving = (step: Step) => step.host === master(3) || step.do === "drain";
      assert.deepEqual(briefSteps(here), briefSteps(usual.filter((step) => !isOnLeaving(step))));
    });
  it("a host that does answer is still backed up and drained", () => {
    assert.ok(briefSteps(planBackups(whole, change)).includes(`backup ${master(3)}`));
    assert.ok(briefSteps(planDrain(whole, change)).includes(`drain ${master(0)}`));
  });
});

describe("a file that cannot be edited is refused with its host and path", () => {
  const { world, change } = removalPlanOf(4, [3]);
  const cases: [what: string, plan: Planner, world: World, message: RegExp][] = [
    [
      "haproxy",
      planBalancer(lb0),
      withHaproxyConfig(world, lb0, (text) => text.replace(/ {4}server {6}master[0-2].*\n/g, "")),
      /^lb-0\.example\.com: .* \/etc\/haproxy\/haproxy\.cfg line 23 \(backend atomic-openshift-api\)\. That backend would then have no active server/,
    ],
    [
      "etcd.conf",
      planMembership,
      withFile(world, master(1), "etcdConf", (text) =>
        text.replace("ETCD_INITIAL_CLUSTER=", "ETCD_INITIAL_CLUSTER=$X,"),
      ),
      /^master-1\.example\.com: \/etc\/etcd\/etcd\.conf: .*expansion/,
    ],
    [
      "master-config",
      planMasterConfig,
      withFile(world, master(2), "masterConfig", (text) => `${text}\n- x: [\n`),
      /^master-2\.example\.com: \/etc\/origin\/master\/master-config\.yaml: .*not valid YAML/,
    ],
    [
      "flanneld",
      planFlannel,
      withFile(world, master(0), "flanneld", () => "FLANNEL_ETCD_ENDPOINTS=https://master-3.example.com:2379\n"),
      /^master-0\.example\.com: \/etc\/sysconfig\/flanneld: .*empty/,
    ],
    [
      "the inventory",
      planInventory,
      { ...world, inventory: inventoryOfFile("/h", "[masters\n") },
      /^\/h: Inventory line 1 /,
    ],
  ];
  for (const [what, plan, state, message] of cases)
    it(what, () => assert.throws(() => plan(state, change), { name: "Refusal", message }));
});

describe("a planner refuses if it lacks the facts that it needs", () => {
  const { world, change } = removalPlanOf(4, [3]);
  const refused = { unreachable: "connection refused" };
  const silent: World = { ...world, cluster: refused };
  const unknown = withCluster(world, { nodes: [], pods: {}, unknown: ["nodes: connection refused"] });
  const [lost0, lost1, lost3] = [0, 1, 3].map((n) => unreachable(world, master(n))) as [World, World, World];
  const handshake = "Timed out while waiting for handshake";
  const checkSsh = (name: string) =>
    `Make sure that ${name} runs at its configured address and is reachable over SSH. Then try again.`;
  const retryOrReport = "Run the command again. If the error repeats, report it as a bug in openshift-masters.";
  const unreachableMessage = (n: number) =>
    `Could not query ${master(n)}. ${master(n)}: ${handshake}. ${checkSsh(master(n))}`;
  const checkOc =
    "Make sure that at least one configured master is reachable over SSH. Check that `oc get nodes` works on the masters. Then try again.";
  const noCluster = `Could not query the cluster. connection refused. ${checkOc}`;
  const noNodes = `Could not query the cluster. These queries failed:\n- nodes: connection refused\n${checkOc}`;
  const checkEtcd = "Check that the remaining etcd hosts are reachable and that etcd is healthy on them.";
  const noEtcd = `Could not query a healthy etcd member on any remaining host. The member list is needed to plan the removal of an etcd member. ${checkEtcd}`;
  const noMember = withEtcd(world, ({ members }) => ({ members: members.slice(0, 3) }));
  const withoutHosts = (state: World): World => ({ ...state, hosts: {} });
  const cases: [what: string, plan: Planner, world: World, message: string][] = [
    ["a remaining master, for the snapshot", planSnapshot, lost0, unreachableMessage(0)],
    [
      "every remaining master's etcd, for the snapshot",
      planSnapshot,
      withEtcd(world, { healthy: false }),
      `Cannot take an etcd snapshot, because no remaining host has a healthy etcd member. ${checkEtcd}`,
    ],
    [
      "a load balancer that does not answer",
      planBalancer(lb0),
      unreachable(world, lb0),
      `Could not query ${lb0}. ${lb0}: ${handshake}. ${checkSsh(lb0)}`,
    ],
    [
      "a load balancer that was not queried",
      planBalancer(lb1),
      { ...world, balancers: {} },
      `Could not query ${lb1}. ${retryOrReport}`,
    ],
    [
      "a load balancer without its file",
      planBalancer(lb0),
      withBalancer(world, lb0, {
        config: new HaproxyConfig([]),
        filesOutput: "the host did not report which files haproxy loads",
      }),
      `Could not use the haproxy configuration /etc/haproxy/haproxy.cfg on the load balancer ${lb0}. The host did not report which files haproxy loads. Make sure that \`config\` in \`openshift-masters:loadBalancers.${lb0}\` names the file that haproxy uses, and that the file is readable. Then try again.`,
    ],
    ["the cluster, for the drain", planDrain, silent, noCluster],
    ["the list of nodes, for the drain", planDrain, unknown, noNodes],
    ["the leaving master, for its controllers", planControllers, lost3, unreachableMessage(3)],
    ["the leaving master, for its pods", planStaticPods, lost3, unreachableMessage(3)],
    ["the leaving master and the cluster, for its pods", planStaticPods, { ...lost3, cluster: refused }, noCluster],
    ["every remaining master's etcd", planMembership, withEtcd(world, { healthy: false }), noEtcd],
    ["every remaining master", planMembership, withoutHosts(world), noEtcd],
    ["the leaving master, for its etcd pod", planMembership, lost3, unreachableMessage(3)],
    ["a remaining master, for its etcd.conf", planMembership, unreachable(noMember, master(1)), unreachableMessage(1)],
    ["a remaining master, for its master-config", planMasterConfig, lost1, unreachableMessage(1)],
    [
      "a remaining master that was not queried",
      planMasterConfig,
      withoutHosts(world),
      `Could not query ${master(1)}. ${retryOrReport}`,
    ],
    ["a remaining master, for its flannel", planFlannel, lost1, unreachableMessage(1)],
    ["the cluster, for the endpoints", planEndpoints, silent, noCluster],
    ["the list of nodes, for the endpoints", planEndpoints, unknown, noNodes],
    ["the leaving master, for its node service", planNodeRemoval, lost3, unreachableMessage(3)],
    ["the cluster, for the Node", planNodeRemoval, silent, noCluster],
    ["the list of nodes, for the Node", planNodeRemoval, unknown, noNodes],
    [
      "the inventory",
      planInventory,
      { ...world, inventory: { unreachable: "ENOENT" } },
      "Could not read the Ansible inventory. ENOENT.",
    ],
  ];
  for (const [what, plan, state, message] of cases)
    it(what, () =>
      assert.throws(
        () => plan(state, change),
        (error) => {
          assert.ok(error instanceof FactsUnavailable && error instanceof Refusal);
          assert.deepEqual([error.name, error.message], ["Refusal", message]);
          return true;
        },
      ),
    );

  const local = { freeBackupBytes: undefined, keyProblem: undefined };
  const nothing: World = { hosts: {}, balancers: {}, nodes: {}, inventory: refused, cluster: refused, local };
  for (const [name, plan] of chainPlanners)
    it(`${name} needs no facts if no host leaves`, () =>
      assert.deepEqual(plan(nothing, removalPlanOf(4, []).change), []));
  it("clusterPlanners has the chain's planners, except those for the CAs, controllers, drain, static pods, return and addition", () => {
    const cluster = chainPlanners.filter(
      ([name]) =>
        !["CertificateAuthority", "Controllers", "NodeDrain", "StaticPods", "MasterReturn", "MasterAddition"].includes(
          name,
        ),
    );
    assert.deepEqual(
      clusterPlanners(change, resourceChain).map((plan) => briefSteps(plan(world, change))),
      cluster.map(([, plan]) => briefSteps(plan(world, change))),
    );
  });
  it("a leaving host may be unreachable once its Node and its member are deleted", () => {
    const withoutNode = withCluster(lost3, ({ nodes }) => ({ nodes: nodes.filter(({ name }) => name !== master(3)) }));
    assert.throws(() => planStaticPods(withoutNode, change), /Could not query master-3/);
    const removal = planMembership(world, change).find((step) => step.do === "remove-member");
    const forgotten = worldAfter(withoutNode, removal ?? assert.fail("no removal"));
    assert.deepEqual(planControllers(forgotten, change), []);
    assert.deepEqual(planStaticPods(forgotten, change), []);
    assert.deepEqual(planNodeRemoval(forgotten, change), []);
    assert.deepEqual(
      briefSteps(planMembership(forgotten, change)),
      [0, 1, 2].map((n) => `edit ${master(n)}`),
    );
  });
});

it("in the test fixtures, a host is configured, then started, then probed", () =>
  assert.ok(configuredAt < startedAt && startedAt < probedAt));

it("a Change is plain data", () => {
  const change = changeOf(retiringLedger({ [master(3)]: masterAddress(3) }), removalPlanOf(4, [3]).change.settings);
  assert.deepEqual(structuredClone(change), change);
});

it("the run begins in the first resource and ends in the last", () => {
  const positionsOf = (key: string): number[] => resourceChain.flatMap((kind, at) => (key in kind ? at : []));
  assert.deepEqual([positionsOf("checkChange"), positionsOf("endsRun")], [[0], [resourceChain.length - 1]]);
});
