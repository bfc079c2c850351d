/** Every need that a step declares is broken just before that step, while the cached facts still look healthy. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { needsBeforeStep } from "../../providers/engine/lifecycle/needs.ts";
import type { Need } from "../../providers/engine/model/need.ts";
import type { Step } from "../../providers/engine/model/step.ts";
import { retirementChain } from "../../providers/resources/chain.ts";
import { newMachineRisk } from "../../simulator/config.ts";
import type { Cluster } from "../../simulator/model/cluster.ts";
import { reinstall, site } from "../../simulator/model/install.ts";
import { adoptedStack } from "../harness/prepared-stacks.ts";
import { hostFailures } from "../harness/search/failures.ts";
import type { Stack } from "../harness/stack.ts";
import { masterName, oneLineOf, quickUp } from "./support.ts";

const [m0, m1, m2, m3] = [masterName(0), masterName(1), masterName(2), masterName(3)];

type Prepare = () => Promise<Stack>;
const retire =
  (name: string): Prepare =>
  async () =>
    (await adoptedStack()).deleteLine(name);
const retireWithMemberDown: Prepare = async () => (await retire(m0)()).acknowledge(`member-down:${m1}`);
const rejoin: Prepare = async () => {
  const stack = await adoptedStack();
  await quickUp(stack.putLine(m3, { etcd: false }));
  return stack.putLine(m3);
};
const replace: Prepare = async () => {
  const stack = await adoptedStack({ masters: 5 });
  return stack.acknowledge(newMachineRisk(reinstall(stack.cluster, stack.cluster.machine(m2))));
};

/** Breaks something, and returns the function that repairs it. */
type Breakage = (cluster: Cluster, step: Step) => () => unknown;
const sickMember: Breakage = (cluster) => hostFailures["gets an unhealthy etcd"](cluster, cluster.machine(m1));
const hungRuntime: Breakage = (cluster, { host }) =>
  hostFailures["gets a hung runtime"](cluster, cluster.machine(host));
const lostBackups: Breakage = (cluster) => {
  const { archives } = cluster;
  cluster.archives = [];
  return () => (cluster.archives = archives);
};
const stoppedApi: Breakage = (cluster, { host }) => {
  const other = cluster.machine(host === m1 ? m2 : m1);
  cluster.setManifest(other, "apiserver.yaml", "disabled");
  return () => cluster.setManifest(other, "apiserver.yaml", "enabled");
};
const [withoutSocket, withSocket] = [site.balancer(0).name, site.balancer(1).name];
const emptyPool: Breakage = (cluster, { host }) => {
  const last = cluster.machine(host === withSocket ? m3 : host);
  const haproxy = cluster.machine(withSocket).haproxy ?? assert.fail();
  haproxy.maintenance = cluster.machines.filter((other) => other !== last).map(({ address }) => address);
  last.otherPorts = [8443];
  return () => ([haproxy.maintenance, last.otherPorts] = [[], []]);
};

const cases: readonly (readonly [Step["do"], Need["is"], Prepare, Breakage, RegExp])[] = [
  ["stop-leader", "quorum after removal", retire(m0), sickMember, /master-1.* is not healthy/],
  ["stop-leader", "backup and CAs kept", retire(m0), lostBackups, /has no verified backup/],
  ["stop-leader", "quorum while stopped", retireWithMemberDown, sickMember, /would cause a loss of quorum/],
  ["remove-member", "quorum after removal", retire(m3), sickMember, /master-1.* is not healthy/],
  ["remove-member", "backup and CAs kept", retire(m3), lostBackups, /has no verified backup/],
  ["remove-lost-member", "quorum after removal", replace, sickMember, /master-1.* is not healthy/],
  ["join-member", "etcd ready for member", rejoin, sickMember, /cannot join etcd while the member master-1/],
  ["restart-master", "other API servers ready", retire(m3), stoppedApi, /The API server on \S+ is not ready/],
  ["restart-master", "other master in pools", retire(m3), emptyPool, /no server other than \S+ is UP/],
  ["restart-master", "pod can start", retire(m3), hungRuntime, /container runtime on \S+ does not respond/],
  ["join-member", "pod can start", rejoin, hungRuntime, /container runtime on \S+ does not respond/],
  ["enable-manifest", "pod can start", replace, hungRuntime, /container runtime on \S+ does not respond/],
  ["take-out", "other master in pools", replace, emptyPool, /no server other than master2 is UP/],
  ["balance", "other server in pools", retire(m3), emptyPool, /no server other than master3 is UP/],
];

for (const [kind, need, prepare, fault, reason] of cases) {
  const at = (step: Step): boolean => step.do === kind && step.host !== withoutSocket;

  it(`${kind} is refused without "${need}", and the next run finishes after the repair`, async () => {
    const stack = await prepare();
    const { cluster } = stack;
    const hostsAndMembers = (): unknown => structuredClone([cluster.machines, cluster.members]);
    let [repair, before]: [() => unknown, unknown] = [() => assert.fail(), undefined];
    const happen = (step: Step): void => {
      repair = fault(cluster, step);
      cluster.settle();
      before = hostsAndMembers();
    };
    const { error, steps } = await stack.up({ skipPreview: true, incident: { at, happen } });
    assert.match(oneLineOf(error), new RegExp(`because a safety check failed\\. - .*${reason.source}`));
    assert.deepEqual(hostsAndMembers(), before);
    const step = steps.find(at) ?? assert.fail();
    const declared = needsBeforeStep(step, retirementChain).map(({ is }) => is);
    assert.deepEqual(new Set(declared), new Set(cases.flatMap(([other, tested]) => (other === kind ? tested : []))));
    repair();
    cluster.settle();
    await quickUp(stack);
  });

  if (fault === lostBackups) continue;
  it(`[slow] ${kind} waits for "${need}", and reads the facts again after each pause`, async (t) => {
    const stack = await prepare();
    const { cluster } = stack;
    let pauses = 0;
    const happen = (step: Step): void => {
      const repair = fault(cluster, step);
      cluster.settle();
      const tick = cluster.tick.bind(cluster);
      t.mock.method(cluster, "tick", (seconds = 1) => {
        if (seconds > 30 && (pauses += 1) === 1) repair();
        return tick(seconds);
      });
    };
    const { error } = await stack.up({ skipPreview: true, incident: { at, happen } });
    assert.deepEqual([error, pauses], ["", 1]);
  });
}

it("each need has its own time to clear", async (t) => {
  const stack = await retire(m3)();
  const { cluster } = stack;
  let pauses = 0;
  const happen = (step: Step): void => {
    let repair = stoppedApi(cluster, step);
    const tick = cluster.tick.bind(cluster);
    t.mock.method(cluster, "tick", (seconds = 1) => {
      if (seconds > 30 && (pauses += 1) >= 3) repair();
      if (seconds > 30 && pauses === 3) repair = emptyPool(cluster, step);
      return tick(seconds);
    });
  };
  const { error } = await stack.up({
    skipPreview: true,
    incident: { at: (step) => step.do === "restart-master", happen },
  });
  assert.deepEqual([error, pauses], ["", 4]);
});

it("every need that is checked before a step has a case", () => {
  assert.deepEqual(new Set(Object.keys(retirementChain.needRules)), new Set(cases.map(([, need]) => need)));
});

it("a step declares needs, unless it only reads, uses an API, or copes with a sick host by itself", () => {
  const kinds = Object.entries(retirementChain.actions).flatMap(([kind, { needs }]) => (needs ? [] : kind));
  const expected = `await-endpoints await-nodes backup check-fence commit-inventory cordon delete-finished delete-node
    drill move-leader prove-cluster prune record-cleanup record-end renew-kubeconfig report
    restart-flannel restart-kubelet scale snapshot verify-tls verify-write`;
  assert.deepEqual(kinds.toSorted(), expected.split(/\s+/));
});
