/** The faults and ways out that the matrix of sicknesses does not cover. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setImmediate } from "node:timers/promises";
import { type Sickness, sicknesses } from "../../simulator/model/sicknesses.ts";
import { masterPaths } from "../../providers/cluster/paths.ts";
import { smallClusterRisks } from "../../simulator/config.ts";
import { failAt, killAt } from "../harness/interruption.ts";
import { applyRemedy } from "../harness/invariants/advice.ts";
import { checkRetryHelps } from "../harness/invariants/second-run.ts";
import { installCluster, site } from "../../simulator/model/install.ts";
import { textOf } from "../../simulator/model/machine.ts";
import { cureMachine, makeSick, podWithHungVolume } from "../../simulator/model/sickness.ts";
import { appPod } from "../../simulator/model/workloads.ts";
import { adoptedStack } from "../harness/prepared-stacks.ts";
import { Stack } from "../harness/stack.ts";
import { afterEachKill, assertNoUpdate, masterName, oneLineOf, powerOff, quickUp, refusalOfUp } from "./support.ts";

const [m0, m1, m2, m3] = [masterName(0), masterName(1), masterName(2), masterName(3)];

function sick(stack: Stack, name: string, sickness: Sickness): Stack {
  makeSick(stack.cluster, stack.cluster.machine(name), sickness);
  return stack;
}

function append(stack: Stack, name: string, path: string, lines: string): Stack {
  stack.cluster.edit(stack.cluster.machine(name), path, (text) => text + lines);
  return stack;
}

/** The last remedy is the one that needs no repair. */
async function leaveWithoutRepair(stack: Stack): Promise<void> {
  const { reasons } = await stack.preflight();
  applyRemedy(stack, reasons[0]?.remedies.at(-1) ?? assert.fail(), stack.config);
  await quickUp(stack);
}

for (const sickness of sicknesses.filter((each) => /^(?:kubelet|runtime|disk|mount|stray)/.test(each)))
  it(`[slow] with ${sickness}, an up that has nothing to do works, and so does one that takes backups`, async () => {
    const stack = sick(await adoptedStack(), m0, sickness);
    await assertNoUpdate(stack);
    const { steps } = await quickUp(stack.configure({ backup: { ...stack.config.backup, stamp: "again" } }));
    assert.ok(steps.some((step) => step.do === "backup" && step.host === m0));
  });

for (const sickness of sicknesses.filter((each) => each !== "etcd-nospace"))
  it(`[slow] with ${sickness}, a master of a cluster that is not adopted yet is retired as the manual says`, async () => {
    const stack = sick(new Stack(installCluster({ masters: 4 })), m1, sickness);
    if ((await stack.preflight()).reasons.length === 0) await quickUp(stack);
    await quickUp(powerOff(stack.saveHost(m1), m1).deleteLine(m1).acknowledge(`host-gone:${m1}`));
    assert.deepEqual(stack.cluster.voters.map(({ name }) => name).sort(), [m0, m2, m3]);
  });

describe("a leaving host that cannot do its steps", () => {
  it("is refused with the whole way out", async () => {
    const stack = sick(await adoptedStack(), m0, "disk-read-only").deleteLine(m0);
    assert.match(
      await refusalOfUp(stack),
      /affects \/etc\/origin\/node\/pods.* 1\. Save what can be read.*--host master-0\S+=192\.168\.55\.8.* 2\. Power master-0\S+ off.* 3\. Add `host-gone:master-0/,
    );
  });

  it("[slow] leaves, whenever during its retirement it gets sick", async () => {
    await afterEachKill((await adoptedStack()).deleteLine(m0), async (stack) => {
      if (!(await sick(stack, m0, "disk-read-only").up({ skipPreview: true })).succeeded)
        await leaveWithoutRepair(stack);
      assert.deepEqual([stack.cluster.members.length, stack.cluster.findNode(m0)], [3, undefined]);
    });
  });

  it("[slow] is refused for a hanging volume only if its pod is to be evicted", async () => {
    const stack = sick(await adoptedStack(), m3, "mount-hung").deleteLine(m3);
    stack.cluster.pods.push(appPod("shop", m3));
    assert.match(oneLineOf((await stack.copy().mustUp()).plan), /A mount on master-3\S* does not respond/);
    stack.cluster.pods.push(appPod("files", m3, { name: podWithHungVolume }));
    assert.match(await refusalOfUp(stack), /The drain would wait for demo\/nfs-client/);
    await leaveWithoutRepair(stack);
  });

  it("[slow] is refused if only its Node shows the fault", async () => {
    const stack = (await adoptedStack()).deleteLine(m3);
    stack.cluster.node(m3).ready = false;
    assert.match(await refusalOfUp(stack), /The Node of master-3\S+ is NotReady/);
    assert.doesNotMatch(await refusalOfUp(sick(stack.copy(), m1, "etcd-nospace")), /NotReady/);
    await leaveWithoutRepair(stack);
  });

  it("is not to be powered off while etcd needs its member", async () => {
    const stack = sick(sick(await adoptedStack(), m1, "etcd-damaged"), m3, "containerd-hung").deleteLine(m3);
    const refusal = await refusalOfUp(stack.acknowledge(`member-down:${m1}`));
    assert.match(refusal, /Do not power master-3\S+ off now/);
    assert.doesNotMatch(refusal, /host-gone/);
  });

  for (const [masters, other] of [
    [4, "containerd-hung"],
    [4, "commands-fail"],
    [3, "containerd-hung"],
    [3, "commands-fail"],
  ] as const)
    it(`[slow] leaves together with a host that has ${other}, without costing ${masters} members their quorum`, async () => {
      const stack = await adoptedStack({ masters }, { acknowledge: [...smallClusterRisks] });
      sick(sick(stack, m2, other), m0, "disk-read-only")
        .deleteLine(m2)
        .deleteLine(m0);
      // A host that cannot be read hides the plan, so the second fault may show only in the second round.
      for (let round = 0; round < 2; round += 1)
        for (const { remedies } of (await stack.preflight()).reasons) {
          applyRemedy(stack, remedies.at(-1) ?? assert.fail(), stack.config);
          assert.ok(2 * stack.cluster.voters.length > stack.cluster.members.length);
        }
      await quickUp(stack);
      assert.deepEqual(
        [m0, m2].map((name) => stack.cluster.machine(name).powered),
        [false, false],
      );
      assert.equal(stack.cluster.members.length, masters - 2);
    });

  it("[slow] gets the same way out if only its backup meets the fault", async () => {
    const stack = (await adoptedStack()).deleteLine(m0);
    const errorAt = async (trial: Stack, name: string): Promise<string> =>
      oneLineOf((await trial.up({ stop: failAt((step) => step.do === "backup" && step.host === name) })).error);
    assert.doesNotMatch(await errorAt(stack.copy(), m1), /power/i);
    const degraded = sick(stack.copy(), m1, "etcd-damaged").acknowledge(`member-down:${m1}`);
    assert.match(await errorAt(degraded, m0), /Do not power master-0\S+ off now/);
    assert.match(
      await errorAt(stack, m0),
      /only if the disk of master-0.* 1\. Save what can be read.* 2\. Power master-0\S+ off/,
    );
    stack.saveHost(m0);
    await quickUp(powerOff(stack, m0).acknowledge(`host-gone:${m0}`));
    assert.equal(stack.cluster.findNode(m0), undefined);
  });

  it("[slow] loses its member first if etcd has only two", async () => {
    const stack = await adoptedStack({ masters: 3 }, { acknowledge: [...smallClusterRisks, "one-master"] });
    await quickUp(stack.deleteLine(m2));
    assert.match(
      await refusalOfUp(sick(stack, m0, "containerd-hung").deleteLine(m0)),
      /As root on master-1.*ETCDCTL_API=3 etcdctl --cert .* --endpoints https:\/\/192\.168\.55\.12:2379 member remove .* Power master-0/,
    );
    await leaveWithoutRepair(stack);
    assert.deepEqual(
      stack.cluster.voters.map(({ name }) => name),
      [m1],
    );
  });
});

it("[slow] a full disk on the last load balancer refuses the change before the first is edited", async () => {
  const stack = sick(await adoptedStack(), site.balancer(1).name, "disk-full").deleteLine(m3);
  assert.match(await refusalOfUp(stack), /A disk of lb-1\S+ has no free space.*haproxy\.cfg/);
  await leaveWithoutRepair(stack);
});

for (const [sickness, cause] of [
  ["etcd-damaged", /does not start.*master-logs etcd etcd/],
  ["etcd-cert-expired", /these have expired: \/etc\/etcd/],
  ["partitioned", /sees no leader.*port 2380/],
] as const)
  it(`the refusal for an unhealthy member tells ${sickness} from other causes`, async () =>
    assert.match(await refusalOfUp(sick(await adoptedStack(), m1, sickness)), cause));

it("[slow] a master with a damaged member is retired and restored, instead of having its retirement reversed", async () => {
  const stack = sick(await adoptedStack(), m3, "etcd-damaged");
  await quickUp(stack.deleteLine(m3), killAt("cordon"));
  assert.match(await refusalOfUp(stack.putLine(m3)), /cannot be restored while its etcd member is not healthy/);
  await leaveWithoutRepair(stack);
  await quickUp(stack.putLine(m3));
  assert.equal(stack.cluster.voters.length, 4);
});

it("[slow] a restore does not end in success if its member has failed since the Node was restored", async () => {
  const stack = await adoptedStack();
  await quickUp(stack.deleteLine(m3));
  await quickUp(stack.putLine(m3), killAt("restore-node", "after"));
  assert.match(await refusalOfUp(sick(stack, m3, "etcd-damaged")), /cannot be restored while its etcd member/);
  await leaveWithoutRepair(stack);
});

it("[slow] a reversal of two masters whose API servers crash finishes once each is repaired", async () => {
  const stack = sick(sick(await adoptedStack({ masters: 5 }), m2, "api-down"), m3, "api-down");
  await quickUp(stack.deleteLine(m2).deleteLine(m3), killAt("cordon"));
  const failed = await stack.putLine(m2).putLine(m3).up();
  assert.match(oneLineOf(failed.error), /apiserver\.yaml does not start/);
  assert.deepEqual(await checkRetryHelps(stack, failed), []);
  for (const name of [m2, m3]) cureMachine(stack.cluster, stack.cluster.machine(name));
  await quickUp(stack);
});

it("[slow] a master that is cut off is not restored, even without a member", async () => {
  const stack = sick(await adoptedStack(), m3, "partitioned");
  await quickUp(stack.deleteLine(m3));
  assert.match(await refusalOfUp(stack.putLine(m3, { etcd: false })), /cannot reach any etcd member.*:2379/);
});

it("a disabled API server is refused with the command that starts it", async () => {
  const stack = await adoptedStack();
  stack.cluster.setManifest(stack.cluster.machine(m1), "apiserver.yaml", "disabled");
  assert.match(await refusalOfUp(stack), /is disabled.* `mv -n \S+\/disabled\/apiserver\.yaml/);
});

it("after a query of the cluster has failed, the other masters are asked at the same time", async () => {
  let [open, mostOpen] = [0, 0];
  const cluster = async () => {
    mostOpen = Math.max(mostOpen, (open += 1));
    await setImmediate();
    open -= 1;
    return { unreachable: "oc timed out" };
  };
  const { refusal } = await (await adoptedStack()).up({ refresh: false, probes: () => ({ cluster }) });
  assert.deepEqual([refusal.includes("oc timed out"), mostOpen], [true, 3]);
});

it("[slow] a restart needs a writable haproxy.cfg only on a load balancer without an admin socket", async () => {
  const stack = await adoptedStack();
  await quickUp(stack.deleteLine(m3), killAt("restart-master"));
  assert.match(await refusalOfUp(sick(stack.copy(), site.balancer(0).name, "disk-read-only")), /lb-0\S+ are read-only/);
  await quickUp(sick(stack, site.balancer(1).name, "disk-read-only"));
});

it("[slow] a reversal is refused if the Node could not be restored, also as a recovery", async () => {
  const stack = await adoptedStack();
  await quickUp(stack.deleteLine(m3), killAt("cordon", "after"));
  assert.match(await refusalOfUp(sick(powerOff(stack.copy(), m2), m1, "etcd-nospace").putLine(m3)), /NOSPACE/);
  await quickUp(stack.putLine(m3), killAt("restore-node"));
  assert.match(await refusalOfUp(sick(stack, m3, "containerd-hung")), /container runtime on master-3/);
  cureMachine(stack.cluster, stack.cluster.machine(m3));
  await quickUp(stack);
});

it("a reversal beside a dead master does not wait for a third master whose API server is down", async () => {
  const stack = await adoptedStack({ masters: 5 }, { acknowledge: [...smallClusterRisks] });
  await quickUp(stack.deleteLine(m3), killAt("cordon", "after"));
  const { error, violations } = await sick(powerOff(stack, m2), m0, "api-down").putLine(m3).up();
  assert.match(oneLineOf(error), /The retirement of master-3\S+ is reversed/);
  assert.deepEqual(violations, []);
});

for (const way of ["repaired", "retired"])
  it(`[slow] a reversal beside a master that is cut off leaves the pools until that master is ${way}`, async () => {
    const stack = await adoptedStack();
    await quickUp(stack.deleteLine(m3), killAt("cordon", "after"));
    const { error, steps } = await sick(stack, m1, "partitioned").putLine(m3).up();
    assert.match(oneLineOf(error), /is reversed.* That run also puts master-3\S+ back into the load balancer pools/);
    assert.ok(steps.every((step) => step.do !== "balance"));
    if (way === "retired") stack.deleteLine(m1);
    else cureMachine(stack.cluster, stack.cluster.machine(m1));
    await quickUp(stack);
    for (const { haproxy } of stack.cluster.balancers) assert.match(haproxy?.loaded ?? "", /^\s*server +master3 /m);
  });

it("doctor names a copy of a manifest, and how to move it", async () => {
  const { masters } = await sick(await adoptedStack(), m1, "stray-manifest").doctor();
  assert.deepEqual(
    masters.map(({ answer }) => answer),
    ["no", "no", "no", "no"],
  );
  assert.match(masters[1]?.against.join() ?? "", /mv -bf \/etc\/origin\/node\/pods\/apiserver\.yaml\.bak/);
});

describe("an edit that no API server has loaded", () => {
  const withAudit = async (policyFile: string, enabled = true): Promise<Stack> =>
    append(
      await adoptedStack(),
      m1,
      masterPaths.masterConfig,
      `auditConfig:\n  enabled: ${String(enabled)}\n  policyFile: ${policyFile}\n`,
    ).deleteLine(m3);

  it("[slow] is named in the plan", async () => {
    const { plan } = await (await withAudit("/etc/audit-rules/api.yaml", false)).mustUp();
    assert.deepEqual(oneLineOf(plan).match(/master-\d(?=\S* loads an earlier edit)/g), ["master-1"]);
  });

  it("[slow] is refused if the pod does not mount its file, unless the restart is postponed", async () => {
    const stack = await withAudit("/etc/audit-rules/api.yaml");
    assert.match(await refusalOfUp(stack), /api\.yaml \(outside the folders that the pod mounts\).*`later`/);
    await quickUp(stack.configure({ restart: "later" }));
    assert.match(await refusalOfUp(stack.configure({ restart: "now" })), /api\.yaml/);
  });

  it("[slow] is refused if it is not valid YAML, even if the run only restarts the API servers", async () => {
    const stack = (await adoptedStack()).configure({ restart: "later" });
    await quickUp(stack.deleteLine(m3));
    append(stack, m1, masterPaths.masterConfig, "auditConfig:\n\tenabled: [true\n");
    assert.match(await refusalOfUp(stack.configure({ restart: "now" })), /master-1.*YAML/);
    stack.cluster.edit(stack.cluster.machine(m1), masterPaths.masterConfig, (text) =>
      text.replace(/auditConfig.*/s, ""),
    );
    await quickUp(stack);
  });

  it("[slow] is refused while its file is missing", async () => {
    const stack = await withAudit("audit.yaml");
    stack.cluster.machine(m1).missingFiles = ["/etc/origin/master/audit.yaml"];
    assert.match(await refusalOfUp(stack), /\/etc\/origin\/master\/audit\.yaml \(does not exist\)/);
    stack.cluster.machine(m1).missingFiles = [];
    await quickUp(stack);
  });
});

describe("ETCD_FORCE_NEW_CLUSTER", () => {
  const force = (stack: Stack, name: string, value = "true"): Stack =>
    append(stack, name, masterPaths.etcdConf, `ETCD_FORCE_NEW_CLUSTER=${value}\n`);

  it("[slow] is reported on a running member, by the plan and by doctor", async () => {
    const stack = force(force(await adoptedStack(), m1, '"True"'), m2, "false");
    assert.match(JSON.stringify(await stack.doctor()), /ETCD_FORCE_NEW_CLUSTER is set on master-1/);
    const { plan } = await stack.deleteLine(m3).mustUp();
    assert.deepEqual(oneLineOf(plan).match(/(?<=ETCD_FORCE_NEW_CLUSTER is set on )master-\d/g), ["master-1"]);
  });

  it("[slow] is turned off by a rejoin", async () => {
    const stack = await adoptedStack();
    await quickUp(stack.putLine(m3, { etcd: false }));
    await quickUp(force(stack, m3).putLine(m3));
    assert.deepEqual(textOf(stack.cluster.machine(m3), masterPaths.etcdConf).match(/FORCE.*/g), [
      "FORCE_NEW_CLUSTER=false",
    ]);
  });

  it("[slow] refuses to start a member that a retirement stopped", async () => {
    const stack = force(await adoptedStack(), m0);
    await quickUp(stack.deleteLine(m0), killAt("remove-member"));
    assert.match(await refusalOfUp(powerOff(stack.copy(), m2)), /ETCD_FORCE_NEW_CLUSTER is set on master-0/);
    assert.match(await refusalOfUp(stack.putLine(m0)), /ETCD_FORCE_NEW_CLUSTER is set on master-0/);
    stack.cluster.edit(stack.cluster.machine(m0), masterPaths.etcdConf, (text) => text.replace(/.*FORCE.*\n/, ""));
    await quickUp(stack);
  });
});

it("[slow] an API server whose configuration is not YAML is not restarted until the file is corrected", async () => {
  const stack = (await adoptedStack()).deleteLine(m3);
  const edit = (how: (text: string) => string) =>
    stack.cluster.edit(stack.cluster.machine(m1), masterPaths.masterConfig, how);
  edit((text) => `${text}extra: *missing\n`);
  assert.match(await refusalOfUp(stack), /master-config\.yaml is not a valid YAML document/);
  edit((text) => text.replace("extra: *missing\n", ""));
  await quickUp(stack);
});
