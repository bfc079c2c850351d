/** What `recover` advises, and where following it leads. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { diagnosisText } from "../../commands/doctor/page.ts";
import { surveyPage } from "../../commands/recover/survey-page.ts";
import { recoveryChoices } from "../../providers/actions/recovery/choices.ts";
import { masterPaths } from "../../providers/cluster/paths.ts";
import type { RecoveryRequest } from "../../providers/formats/recovery-record.ts";
import { newMachineRisk, smallClusterRisks } from "../../simulator/config.ts";
import { failAt, killAt } from "../harness/interruption.ts";
import { WriteAuditor } from "../harness/invariants/sources.ts";
import { addEncryptionKeys } from "../../simulator/model/encryption.ts";
import { addMaster, reinstall, restoreByHand, setPower, site } from "../../simulator/model/install.ts";
import { renameData } from "../../simulator/model/machine.ts";
import { makeSick } from "../../simulator/model/sickness.ts";
import { adoptedStack } from "../harness/prepared-stacks.ts";
import type { Stack } from "../harness/stack.ts";
import { assertRecoveryRefused, fromSet, recommended, recovered } from "./recoveries.ts";
import { assertNoUpdate, masterName, oneLineOf, powerOff, quickUp, refusalOfUp } from "./support.ts";

const [first, second, third, fourth] = [masterName(0), masterName(1), masterName(2), masterName(3)];
const gone = [first, third];
const threeMasters = (): Promise<Stack> => adoptedStack({ masters: 3, flannel: false });
const pageOf = async (stack: Stack): Promise<string> => oneLineOf(surveyPage(await stack.survey(), 0));
const fromMember = (member: string, lost: string[] = []): RecoveryRequest => ({
  source: { member },
  gone: lost,
  leaveOut: [],
  rollBack: false,
});

function switchAll(stack: Stack, names: readonly string[], isOn: boolean): Stack {
  for (const name of names) setPower(stack.cluster, stack.cluster.machine(name), isOn);
  return stack;
}

function written(stack: Stack): Stack {
  stack.waitDays(1).cluster.acceptWrites();
  return stack;
}

function damaged(stack: Stack, ...names: readonly string[]): Stack {
  for (const name of names) makeSick(stack.cluster, stack.cluster.machine(name), "etcd-damaged");
  return stack;
}

const countWrites = ({ cluster }: Stack): number => cluster.log?.writes.length ?? 0;

describe("the recommended source", () => {
  it("is the backup if the survivor fell behind before it, and the survivor's plan says so", async () => {
    const stack = powerOff(await threeMasters(), second);
    switchAll(switchAll(written(stack).nightlyBackup(), gone, false), [second], true);
    assert.deepEqual(await recommended(stack), fromSet(stack, { gone }));
    const { plan } = await recovered(stack.copy(), fromMember(second, gone));
    assert.match(plan, /It has revision 9000\. Less would be lost with backup set \S+ which has revision 9100/);
    assert.doesNotMatch((await recovered(stack, await recommended(stack))).plan, /Less would be lost/);
  });

  it("is offered with the backup that a manual restore has made incomparable", async () => {
    const stack = await threeMasters();
    const { source } = fromSet(stack);
    restoreByHand(written(written(stack)).nightlyBackup().cluster, "set" in source ? source.set : "");
    switchAll(written(stack), gone, false);
    assert.deepEqual(
      recoveryChoices(await stack.survey()).map(({ request }) => request),
      [fromMember(second, gone), fromSet(stack, { gone })],
    );
    assert.match(await pageOf(stack), /cannot be compared with backup set \S+ \(revision 9200\), because one of them/);
  });

  it("is never what a roll-back has discarded", async () => {
    const stack = await threeMasters();
    const request = fromSet(stack, { rollBack: true });
    await recovered(written(stack), request);
    stack.cluster.archives = stack.cluster.archives.filter(({ data }) => data?.recovery === undefined);
    assert.deepEqual((await recommended(damaged(stack, first, second, third))).source, request.source);
    assert.match(
      await pageOf(stack),
      /revision 9100\. Not recommended: a finished recovery discarded it.* replaced it/,
    );
  });

  it("is the set of the later recovery, even if no host knows either, and the clock was wrong", async () => {
    const stack = await threeMasters();
    const request = fromSet(stack, { rollBack: true });
    await recovered(stack, request);
    written(stack).waitDays(400).nightlyBackup().waitDays(-400);
    await recovered(stack, request);
    const last = stack.cluster.machine(first).recovery?.id;
    for (const machine of stack.cluster.machines) delete machine.recovery;
    const [choice] = recoveryChoices(await damaged(stack, first, second, third).survey());
    assert.equal(choice?.copy?.position?.recovery, last ?? assert.fail());
  });

  it("is said to lack the data that a manual restore has moved away, until that is moved back", async () => {
    const stack = switchAll(written(await threeMasters()), gone, false);
    const machine = stack.cluster.machine(second);
    const data = machine.etcdData;
    renameData(machine, "/var/lib/etcd.old/member");
    stack.cluster.settle();
    assert.match(
      await pageOf(stack),
      /Less would be lost with \S+ on master-1.* mv -fT \S+etcd\.old\/member \S+etcd\/member`/,
    );
    Object.assign(machine, { etcdData: data, keptData: [] });
    await recovered(stack, await recommended(stack));
    assert.equal(countWrites(stack), 1);
  });

  it("is checked by invariants that can fail", async () => {
    const stack = switchAll(written(await threeMasters()), gone, false);
    const auditor = new WriteAuditor(stack.cluster);
    const { source } = fromSet(stack);
    const copy = { kind: "set", name: "", label: `backup set ${"set" in source ? source.set : ""}` } as const;
    const silent = auditor.checkRecommendation(copy, "", []);
    auditor.confirm(true, false)("");
    await recovered(stack, fromSet(stack, { gone }));
    assert.deepEqual(
      [...silent, ...auditor.checkWiping([first]), ...auditor.finish()].map(({ invariant }) => invariant),
      [10, 11, 11],
    );
  });
});

describe("a recovery that is called off", () => {
  async function failedRecovery(stop: ReturnType<typeof failAt>): Promise<Stack> {
    const stack = await threeMasters();
    const request = fromSet(stack, { gone });
    await switchAll(damaged(written(stack), second), gone, false).recover(request, { stop });
    return switchAll(stack, gone, true);
  }

  it("keeps a quorum that returns before the point of no return", async () => {
    const stack = await failedRecovery(failAt("replace-data", "after"));
    const page = await pageOf(stack);
    assert.match(
      page,
      /^etcd has a quorum\..* restored it from a backup, and never started it.* To call the recovery off/,
    );
    assert.doesNotMatch(page + (await refusalOfUp(stack)), /reinstall/);
    await assertRecoveryRefused(stack, fromSet(stack), "quorum-present");
    await recovered(stack, await recommended(stack));
    assert.deepEqual([countWrites(stack), stack.cluster.restores, stack.cluster.voters.length], [1, [], 3]);
  });

  it("gives way to the set of a recovery that was finished while its host was off", async () => {
    const stack = switchAll(written(await threeMasters()), gone, false);
    await stack.recover(fromMember(second, gone), { stop: killAt("build-member") });
    switchAll(powerOff(stack, second), [first], true);
    await recovered(stack, fromMember(first, [second, third]));
    switchAll(powerOff(written(stack).nightlyBackup(), first), [second], true);
    assert.deepEqual(
      recoveryChoices(await stack.survey()).map(({ purpose, request }) => [purpose, request.source]),
      [
        ["call off", fromSet(stack).source],
        ["continue", { member: second }],
      ],
    );
  });

  it("shows both clusters if the quorum returns later, and keeps the one that the user chooses", async () => {
    const stack = await failedRecovery(failAt("verify-write"));
    const page = await pageOf(stack);
    assert.match(
      page,
      /^There are two clusters\. Wipe neither.* recovered cluster: - master-1.* old cluster: - master-0/,
    );
    assert.doesNotMatch(page + (await refusalOfUp(stack)) + diagnosisText(await stack.doctor()), /reinstall/);
    const [old = assert.fail(), recent = assert.fail()] = recoveryChoices(await stack.survey());
    const other = stack.copy();
    await assertRecoveryRefused(other, recent.request, "gone-host-revived");
    await recovered(switchAll(other, gone, false), recent.request);
    assert.match(
      (await recovered(stack, old.request)).summary,
      /may have removed master-0\S+ master-2\S+ from the pools/,
    );
    assert.deepEqual([countWrites(stack), countWrites(other)], [1, 0]);
  });

  it("stops by itself at the point of no return, and before its end, if a gone host answers", async () => {
    for (const [at, restores] of [["stop-pods", 0] as const, ["verify-write", 1] as const]) {
      const stack = switchAll(await threeMasters(), gone, false);
      const incident = { at, happen: () => switchAll(stack, [third], true) };
      const { error } = await stack.recover(fromSet(stack, { gone }), { incident });
      assert.match(error, /^master-2\S+ is running again.* Wipe no machine/);
      assert.equal(stack.cluster.restores.length, restores);
    }
  });

  for (const [masters, stop] of [[3, killAt("stop-pods")] as const, [1, killAt("replace-data", "after")] as const])
    it(`keeps the current data of ${masters} after a roll-back is killed at ${String(stop.at)}`, async () => {
      const stack = await adoptedStack({ masters, flannel: false }, { acknowledge: [...smallClusterRisks] });
      const request = fromSet(stack, { rollBack: true });
      await written(stack).recover(request, { stop });
      assert.match(await refusalOfUp(stack), /can still be called off/);
      assert.match(await pageOf(stack), /To finish the roll-back.* To call the roll-back off and keep the data of/);
      const [, { request: callOff } = assert.fail()] = recoveryChoices(await stack.survey());
      await stack.recover(callOff, { stop: killAt("build-member") });
      await recovered(stack, callOff);
      assert.deepEqual([countWrites(stack), stack.cluster.restores], [1, []]);
    });
});

describe("the record of a recovery", () => {
  it("[slow] reaches replaced masters, so that a second recovery blames only the old machines", async () => {
    const stack = switchAll(await threeMasters(), gone, false);
    await recovered(stack, fromMember(second, gone));
    for (const name of gone) stack.deleteLine(name);
    await quickUp(stack.acknowledge(...smallClusterRisks, ...gone.map((name) => `host-gone:${name}`)));
    for (const name of gone) {
      const machine = reinstall(stack.cluster, stack.cluster.machine(name));
      await stack.putLine(name).acknowledge(newMachineRisk(machine), "second-member").mustUp();
    }
    await assertNoUpdate(stack);
    assert.doesNotMatch(await pageOf(powerOff(stack.copy(), second)), /Urgent/);
    switchAll(stack.nightlyBackup(), [first, second], false);
    await recovered(stack, fromSet(stack, { gone: [first, second] }));
    const { urgent = [] } = await switchAll(stack, [first, second], true).doctor();
    assert.deepEqual(
      urgent.map((text) => /Power (\S+) off/.exec(text)?.[1]),
      [first, second],
    );
  });

  it("reaches a master that openshift-ansible has added", async () => {
    const stack = await threeMasters();
    await recovered(stack, fromSet(stack, { rollBack: true }));
    const added = addMaster(stack.cluster, site.master(3), { everywhere: true });
    assert.match(
      (await stack.putLine(fourth).acknowledge("even-members").mustUp()).plan,
      /last recovery's record to master-3/,
    );
    assert.equal(added.recovery?.id, stack.cluster.machine(first).recovery?.id);
    await assertNoUpdate(stack);
  });

  it("of a host that was off for its end does not make the recovered data count as unused", async () => {
    const stack = await threeMasters();
    const [request, { archives }] = [fromSet(stack, { rollBack: true }), stack.cluster];
    await stack.recover(request, { stop: killAt("stop-pods") });
    await recovered(powerOff(stack, second), { ...request, gone: [second] });
    stack.cluster.archives = archives;
    switchAll(switchAll(written(stack), gone, false), [second], true);
    await stack.recover(fromMember(second, gone), { stop: killAt("verify-write") });
    const writes = switchAll(stack, gone, true).cluster.machine(first).etcdData?.log?.writes;
    await stack.recover(fromMember(first), { stop: killAt("build-member") });
    assert.doesNotMatch(await pageOf(stack), /never started it/);
    await recovered(stack, await recommended(stack));
    assert.deepEqual(stack.cluster.log?.writes, writes ?? assert.fail());
  });

  it("condemns neither of two clusters that were recovered separately", async () => {
    const stack = switchAll(await threeMasters(), gone, false);
    const { archives } = stack.cluster;
    await recovered(stack, fromMember(second, gone));
    stack.cluster.archives = archives;
    await recovered(switchAll(powerOff(stack, second), [first], true), fromMember(first, [second, third]));
    const page = await pageOf(switchAll(stack, [second], true));
    assert.match(page, /was recovered separately.* Wipe neither/);
    assert.doesNotMatch(page, /reinstall|--from-member/);
  });
});

describe("the survey finds", () => {
  it("the sets and the empty masters, if the only survivor has no member", async () => {
    const stack = await adoptedStack({ masters: 4, flannel: false });
    await quickUp(stack.putLine(fourth, { etcd: false }));
    const lost = [first, second, third];
    const page = await pageOf(switchAll(written(stack).nightlyBackup(), lost, false));
    assert.match(page, /its member was removed.* reinstall at least one of those masters/);
    assert.doesNotMatch(page, /Most members|Not recommended/);
    stack.acknowledge(...lost.map((name) => newMachineRisk(reinstall(stack.cluster, stack.cluster.machine(name)))));
    await recovered(stack, await recommended(stack));
    assert.deepEqual([countWrites(stack), stack.cluster.voters.length, stack.cluster.servingMasters.length], [1, 3, 4]);
  });

  it("the manifests in pods-stopped", async () => {
    const stack = await threeMasters();
    for (const machine of stack.cluster.voters) {
      stack.cluster.write(machine, `${masterPaths.podsStopped}/etcd.yaml`, "kind: Pod\n");
      Object.assign(machine, { manifests: {}, running: {} });
    }
    const [page, doctor] = [await pageOf(stack), oneLineOf(diagnosisText(await stack.doctor()))];
    for (const text of [page, doctor])
      assert.match(text, /mv -n \S+pods-stopped\/\*\.yaml \/etc\/origin\/node\/pods\//);
    assert.doesNotMatch(page + doctor, /systemctl|No usable data|Not recommended/);
  });

  it("etcd as both a service and a pod, as a retirement and doctor do", async () => {
    const stack = await adoptedStack({ masters: 4, flannel: false });
    const machine = stack.cluster.machine(fourth);
    stack.cluster.startService(machine, "etcd");
    const advice = /both as a service and as the static pod.*`mv -bf \S+etcd\.yaml \/root\//;
    assert.match(oneLineOf(diagnosisText(await stack.doctor())), advice);
    await assertRecoveryRefused(stack, fromSet(stack, { rollBack: true }), "etcd-twice", advice);
    assert.match(oneLineOf(await refusalOfUp(stack.copy().deleteLine(fourth))), advice);
    Reflect.deleteProperty(machine.manifests, "etcd.yaml");
    await recovered(stack.copy(), fromSet(stack, { rollBack: true }));
    await quickUp(stack.deleteLine(fourth));
  });

  it("a master that is only in the pools", async () => {
    const stack = (await adoptedStack({ members: [0, 1, 2].map(site.etcd), flannel: false })).deleteLine(fourth);
    const request = fromSet(stack, { rollBack: true });
    await assertRecoveryRefused(stack, request, "gone-host-answers", /^192\.168\.55\.21 is still running/);
    await recovered(stack.copy().putLine(fourth), request);
    await recovered(powerOff(stack, fourth), { ...request, gone: [site.master(3).address] });
    assert.ok(stack.cluster.balancers.every(({ haproxy }) => !haproxy?.loaded.includes("master3")));
  });

  it("no member in a name that only etcd.conf has, unless it answers", async () => {
    const stack = damaged(await threeMasters(), first, second, third);
    const listed = "ETCD_INITIAL_CLUSTER=old.example.com=https://192.168.55.99:2380,";
    stack.cluster.edit(stack.cluster.machine(first), masterPaths.etcdConf, (text) =>
      text.replace("ETCD_INITIAL_CLUSTER=", listed),
    );
    assert.match(await pageOf(stack), /old\.example\.com is named only in etcd\.conf/);
    assert.deepEqual((await recommended(stack)).gone, []);
    await recovered(stack.copy(), fromSet(stack, { gone: ["old.example.com"] }));
    stack.cluster.addMachine("old.example.com", "192.168.55.99").otherPorts = [2380];
    await assertRecoveryRefused(stack, fromSet(stack), "gone-host-answers");
  });
});

it("a snapshot is refused until every master has its encryption key again", async () => {
  const stack = await threeMasters();
  const addKey = (name: string): void => {
    for (const machine of stack.cluster.servingMasters) addEncryptionKeys(stack.cluster, machine, [name]);
  };
  addKey("old");
  const request = fromSet(stack.nightlyBackup(), { rollBack: true });
  for (const machine of stack.cluster.servingMasters) machine.keys = { ...machine.keys, entries: {} };
  addKey("new");
  await assertRecoveryRefused(stack, request, "encryption-key-lost", /does not have: old\. \S+\.tar\.gz has it, in/);
  await recovered(stack.copy().acknowledge(`key-lost:${"set" in request.source ? request.source.set : ""}`), request);
  addKey("old");
  await recovered(stack, request);
});

it("the summary names a master whose Node is not Ready, and the service catalog", async () => {
  const stack = switchAll(await threeMasters(), gone, false);
  assert.match(
    (await recovered(stack.copy(), fromMember(second, gone))).summary,
    /Nodes are Ready\..* kube-service-catalog/,
  );
  stack.cluster.node(second).ready = false;
  assert.match((await recovered(stack, fromMember(second, gone))).summary, /These Nodes are not Ready: - master-1/);
});
