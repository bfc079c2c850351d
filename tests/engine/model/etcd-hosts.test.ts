/** Tests adoption and a master's retirement where some or all etcd members run on hosts that are not masters. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { MasterFacts } from "../../../providers/cluster/master/facts.ts";
import { declaredResources } from "../../../providers/engine/lifecycle/declared-resources.ts";
import { withLeaving, withStaying } from "../../../providers/engine/model/change-edits.ts";
import { withObservedNames } from "../../../providers/engine/model/host-names.ts";
import { removalPlanners } from "../../../providers/engine/model/resource-plans.ts";
import type { Step } from "../../../providers/engine/model/step.ts";
import type { Change, World } from "../../../providers/engine/model/world.ts";
import { checkSettings } from "../../../providers/formats/check-settings.ts";
import { asMasters } from "../../../providers/formats/roles.ts";
import { declaredHosts } from "../../../providers/formats/settings.ts";
import { resourceChain, retirementChain } from "../../../providers/resources/chain.ts";
import { planSnapshot } from "../../../providers/resources/etcd-snapshot/plan.ts";
import {
  type EtcdHosts,
  clientUrlsOn,
  etcdAddress,
  etcdHost,
  etcdHostEntries,
  mixed,
  singleMember,
  threeDedicatedHosts,
  worldWithEtcdOn,
} from "../../support/etcd-hosts-world.ts";
import { preflightTexts as judge } from "../../support/preflight.ts";
import { master, masterAddress, mastersOf, memberIdOf, settingsWith, worldAfter } from "../../support/world.ts";

const count = 4;
const numbers = [0, 1, 2, 3];

function buildCluster(
  places: EtcdHosts,
  leaving: readonly number[],
  acknowledge: readonly string[] = [],
  declared = true,
) {
  const pick = (stays: boolean) =>
    Object.fromEntries(numbers.filter((n) => leaving.includes(n) !== stays).map((n) => [master(n), masterAddress(n)]));
  const settings = checkSettings({
    ...settingsWith(pick(true), acknowledge),
    ...(declared && { etcd: { hosts: etcdHostEntries(places) } }),
  });
  const world = worldWithEtcdOn(places, leaving, declared);
  const change: Change = withLeaving(
    withStaying({ hosts: {}, settings }, declaredHosts(settings, pick(true))),
    asMasters(pick(false)),
  );
  return { world, change: withObservedNames(world, change) };
}

const refusalMessages = (world: World, change: Change, before?: Record<string, string>): string[] => {
  const { refusals, transient } = judge(world, change, before);
  return [...refusals, ...transient];
};

/** Runs every step of the chain, planning each from the facts that the previous step leaves. */
function runAllSteps(world: World, change: Change): { steps: (readonly [string, Step])[]; then: World } {
  let then = world;
  const steps = declaredResources(retirementChain, change.settings).flatMap(({ kind, inputs }) =>
    kind.plan(then, change, inputs, resourceChain).map((step) => {
      then = worldAfter(then, step);
      return [kind.type, step] as const;
    }),
  );
  return { steps, then };
}
const left = (world: World, change: Change): Step[] =>
  removalPlanners(change, resourceChain).flatMap(({ plan }) => plan(world, change));

function assertEtcdUnchanged(places: EtcdHosts): void {
  const { world, change } = buildCluster(places, [3]);
  assert.deepEqual(refusalMessages(world, change, mastersOf(count)), []);
  const { steps, then } = runAllSteps(world, change);
  assert.ok(!steps.some(([type]) => type === "EtcdMembership"));
  assert.deepEqual(left(then, change), []);
}

describe("etcd on dedicated hosts", () => {
  it("is adopted, and the snapshot is taken on an etcd host", () => {
    const { world, change } = buildCluster(threeDedicatedHosts, []);
    assert.deepEqual(refusalMessages(world, change), []);
    const steps = planSnapshot(world, change);
    assert.deepEqual(
      steps.map(({ do: what, host }) => `${what} ${host}`),
      [...threeDedicatedHosts.map((host) => `backup ${host}`), `snapshot ${etcdHost(2)}`],
    );
    assert.match(steps.at(-1)?.commands?.[0] ?? "", new RegExp(`--endpoints https://${etcdAddress(2)}:2379 `));
  });

  it("is unchanged when a master leaves", () => {
    const { world, change } = buildCluster(threeDedicatedHosts, [3]);
    assert.deepEqual(refusalMessages(world, change, mastersOf(count)), []);
    const { steps, then } = runAllSteps(world, change);
    const types = new Set(steps.map(([type]) => type));
    assert.ok(types.has("StaticPods") && types.has("MasterConfig") && types.has("NodeRemoval"));
    for (const type of ["EtcdMembership", "FlannelNetwork", "CertificateAuthority"]) assert.ok(!types.has(type), type);
    assert.deepEqual(left(then, change), []);
  });

  it("keeps its CA when the first master leaves, while the OpenShift CA's serial is handed over", () => {
    const { world, change } = buildCluster(threeDedicatedHosts, [0]);
    assert.deepEqual(refusalMessages(world, change, mastersOf(count)), []);
    const { steps, then } = runAllSteps(world, change);
    const handed = steps.flatMap(([, step]) => (step.do === "hand-over" ? [`${step.authority} ${step.host}`] : []));
    assert.deepEqual(
      handed,
      [1, 2, 3].map((n) => `openshift ${master(n)}`),
    );
    assert.deepEqual(left(then, change), []);
  });

  it("is reported by host name if its hosts are not declared", () => {
    const { world, change } = buildCluster(threeDedicatedHosts, [], [], false);
    assert.deepEqual(refusalMessages(world, change), [
      `No master runs etcd, and no etcd hosts are configured. The masters use etcd at ${clientUrlsOn(threeDedicatedHosts).join(", ")}. List the etcd hosts in \`openshift-masters:etcd.hosts\`, in the same format as the masters:\n  etcd-0.example.com: { address: … }`,
    ]);
  });

  it("blocks a removal if a member on any host is unhealthy", () => {
    const { world, change } = buildCluster(threeDedicatedHosts, [3]);
    const facts = world.hosts[etcdHost(1)] as MasterFacts;
    const unhealthy = {
      ...facts,
      etcd: facts.etcd && { ...facts.etcd, healthy: false, detail: "context deadline exceeded" },
    };
    const masters = { ...world.hosts, [etcdHost(1)]: unhealthy };
    assert.match(
      refusalMessages({ ...world, hosts: masters }, change, mastersOf(count)).join("\n"),
      /The etcd member on etcd-1\.example\.com is not healthy\. .*: context deadline exceeded\. .* Read the log with `journalctl -u etcd`/,
    );
  });

  it("does not make two masters enough, however many members it has", () => {
    const { world, change } = buildCluster(threeDedicatedHosts, [2, 3]);
    assert.deepEqual(refusalMessages(world, change, mastersOf(count)), [
      "Only 2 masters would remain. A highly available cluster needs at least three. If you deleted a host's entry from the stack configuration by mistake, put it back. To continue anyway, acknowledge `below-three-masters`.",
    ]);
  });
});

describe("etcd on two of four masters and one other host", () => {
  it("etcd is unchanged when a master without a member leaves", () => assertEtcdUnchanged(mixed));

  it("a leaving master's member is removed from etcd and from the other host's etcd.conf", () => {
    const risks = ["below-three-masters", "even-members"];
    const { world, change } = buildCluster(mixed, [1], risks);
    assert.deepEqual(refusalMessages(world, change, mastersOf(count)), []);
    const { steps, then } = runAllSteps(world, change);
    const hostSteps = steps.flatMap(([type, step]) => (type === "EtcdMembership" ? [step] : []));
    const removed = hostSteps.flatMap((step) => (step.do === "remove-member" ? [step.member] : []));
    assert.deepEqual(removed, [memberIdOf(1)]);
    const edits = hostSteps.filter((step) => step.do === "edit").map(({ host }) => host);
    assert.deepEqual(edits, [master(0), etcdHost(2)]);
    assert.deepEqual(left(then, change), []);
  });
});

describe("etcd on one of four masters", () => {
  it("is adopted unchanged", () => {
    const { world, change } = buildCluster(singleMember, []);
    assert.deepEqual(refusalMessages(world, change), []);
  });

  it("etcd is unchanged when a master without a member leaves", () => assertEtcdUnchanged(singleMember));

  it("the master with the only member cannot leave", () => {
    const { world, change } = buildCluster(singleMember, [0]);
    assert.deepEqual(refusalMessages(world, change, mastersOf(count)), [
      "This change would retire every host that runs etcd. etcd runs only on master-0.example.com. Put the deleted entries back into the stack configuration. Add etcd members on remaining hosts with openshift-ansible, and run `pulumi up`. Then retire the old hosts.",
    ]);
  });
});
