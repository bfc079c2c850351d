/** `recover` when every master is an empty machine. recover.test.ts kills it at every step. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { surveyPage } from "../../commands/recover/survey-page.ts";
import { recoveryChoices } from "../../providers/actions/recovery/choices.ts";
import { masterPaths } from "../../providers/cluster/paths.ts";
import { editsOfStep } from "../../providers/engine/pages/steps.ts";
import { parseBackupSetId } from "../../providers/formats/backup-names.ts";
import { newMachineRisk, smallClusterRisks } from "../../simulator/config.ts";
import { killAt } from "../harness/interruption.ts";
import { reinstall, site, type ClusterShape } from "../../simulator/model/install.ts";
import { nodeUnit, textOf } from "../../simulator/model/machine.ts";
import { adoptedStack } from "../harness/prepared-stacks.ts";
import type { RecoveryRun } from "../harness/recovery.ts";
import { assertRecoveryRefused, fromSet, recommended, recovered, withEmptyMasters } from "./recoveries.ts";
import { assertNoUpdate, masterName, oneLineOf, powerOff, refusalOfUp } from "./support.ts";
import type { Stack } from "../harness/stack.ts";

const [first, second, third] = [masterName(0), masterName(1), masterName(2)];
const allLost = async (shape: ClusterShape = {}): Promise<Stack> =>
  withEmptyMasters(await adoptedStack({ masters: 3, ...shape }));

async function assertRebuilds(stack: Stack, masters = 3): Promise<RecoveryRun> {
  const run = await recovered(stack, await recommended(stack));
  assert.equal(stack.cluster.servingMasters.length, masters);
  return run;
}

for (const shape of [{}, { sdn: true, clones: true }])
  it(`[slow] a project without a state rebuilds the masters with their CAs, and adopts them: ${JSON.stringify(shape)}`, async () => {
    const stack = await adoptedStack({ masters: 3, ...shape });
    const { pki } = stack.cluster.machine(first);
    withEmptyMasters(stack).restoreState();
    assert.match(
      oneLineOf(surveyPage(await stack.survey(), 0)),
      /master-0\S+ is an empty machine\. Its newest usable archive/,
    );
    const { steps } = await assertRebuilds(stack);
    assert.equal(steps.filter((step) => step.do === "start-flannel").length, "sdn" in shape ? 0 : 3);
    assert.deepEqual(stack.cluster.machine(first).pki, pki);
    await stack.mustUp();
    await assertNoUpdate(stack);
  });

it("an unsigned set is not recommended, but the page has the command that names it", async () => {
  const survey = await (await allLost()).survey();
  const [own = assert.fail()] = survey.sets;
  const forged = { ...own, name: "20990101-000000-abcdef", revision: "999999", owner: "untrusted" } as const;
  for (const sets of [[forged], [forged, own]]) {
    const page = surveyPage({ ...survey, sets }, 0);
    assert.deepEqual(page.match(/(?<=--from )\S+$/gm), sets.map(({ name }) => name).reverse());
    assert.match(oneLineOf(page), /Not recommended: no signature .* Run this only if nobody else could write/);
    assert.equal(recoveryChoices({ ...survey, sets }).length, sets.length - 1);
  }
});

it("[slow] `up` and `doctor` point to the recovery", async () => {
  const stack = await allLost();
  assert.match((await stack.doctor()).urgent?.join() ?? "", /\brecover`/);
  for (const each of [stack.copy(), stack.copy().acknowledge(), stack.restoreState()])
    assert.match(await refusalOfUp(each), /\brecover`/);
});

it("lists the missing software and the confirmations of all machines at once", async () => {
  const stack = (await allLost()).acknowledge();
  const machines = [first, second, third].map((name) => stack.cluster.machine(name));
  for (const machine of machines)
    machine.lacks = {
      packages: machine.name === third ? "yum install p" : undefined,
      images: ["docker pull i"],
      optionalMissing: [],
    };
  const { refusals, steps } = await stack.recover(fromSet(stack));
  assert.deepEqual(steps, []);
  assert.match(
    oneLineOf(refusals[0]?.message ?? ""),
    /on master-0\S+ master-1\S+ .?docker pull i.* on master-2\S+ .?yum install p.*docker pull i/,
  );
  for (const machine of machines) delete machine.lacks;
  await assertRebuilds(stack.acknowledge(...refusals.flatMap(({ risks }) => risks)));
});

it("gives no keys to a machine that has taken the place of the confirmed one, or that is a node", async () => {
  const stack = await allLost();
  const happen = () => reinstall(stack.cluster, site.master(0));
  assert.match(
    (await stack.recover(fromSet(stack), { incident: { at: "restore-master", happen } })).error,
    /different machine/,
  );
  await assertRecoveryRefused(stack, fromSet(stack), "machine-empty");
  const machine = stack.cluster.machine(first);
  stack.acknowledge(...stack.config.acknowledge, newMachineRisk(machine)).cluster.startService(machine, nodeUnit);
  await assertRecoveryRefused(stack, fromSet(stack), "restore-occupied");
  stack.cluster.stopService(machine, nodeUnit);
  await assertRebuilds(stack);
});

it("accepts a master whose entry is an alias only if its archive has the machine's host name", async () => {
  const stack = await allLost();
  const { cluster, config } = stack;
  stack
    .deleteLine(first)
    .putLine("alias", { address: site.master(0).address })
    .acknowledge(...config.acknowledge.map((risk) => risk.replace(first, "alias")));
  cluster.archives = cluster.archives.map((archive) =>
    archive.host === first ? { ...archive, host: "alias" } : archive,
  );
  await assertRecoveryRefused(stack, fromSet(stack), "restore-other-name");
  cluster.archives = cluster.archives.map(({ content, ...archive }) => {
    const certificates = content.pki.certificates.map((each) => ({ ...each, names: [first] }));
    return { ...archive, content: { ...content, pki: { ...content.pki, certificates } } };
  });
  const { steps } = await assertRebuilds(stack);
  assert.deepEqual(
    steps.flatMap(editsOfStep).filter(({ before }) => before.path !== masterPaths.etcdConf),
    [],
  );
});

it("refuses expired certificates until the clocks are set as it advises", async () => {
  const stack = (await allLost()).waitDays(21 * 365);
  await assertRecoveryRefused(stack, fromSet(stack), "restore-outdated", /master-2\S+ \S+master\.server\.crt expired/);
  const [, time] =
    /date --set @(\d+)/.exec((await stack.recover(fromSet(stack))).refusals[0]?.message ?? "") ?? assert.fail();
  for (const machine of stack.cluster.machines) machine.clockOffset = Number(time) - stack.cluster.now;
  await assertRebuilds(stack);
});

it("[slow] uses an older archive of a master that missed the last backup, unless it is outdated or missing", async () => {
  const start = withEmptyMasters((await adoptedStack({ masters: 3 })).waitDays(1).nightlyBackup());
  const { archives } = start.cluster;
  start.cluster.archives = archives.filter(({ host, set }) => host !== third || set !== archives[0]?.set);
  const { steps } = await assertRebuilds(start.copy());
  assert.equal(
    new Set(steps.flatMap((step) => (step.do === "restore-master" ? parseBackupSetId(step.archive) : []))).size,
    2,
  );
  for (const code of ["restore-outdated", "restore-no-archive"] as const) {
    const stack = start.copy();
    stack.cluster.archives = stack.cluster.archives.flatMap((archive) => {
      if (archive.host !== third) return archive;
      return code === "restore-no-archive"
        ? []
        : { ...archive, content: { ...archive.content, image: `${archive.content.image}-old` } };
    });
    await assertRecoveryRefused(stack, fromSet(stack), code, /--gone master-2/);
    await assertRebuilds(powerOff(stack, third), 2);
    await stack
      .restoreState()
      .deleteLine(third)
      .acknowledge(`host-gone:${third}`, ...smallClusterRisks)
      .mustUp();
  }
});

it("[slow] a master that gets its machine later is replaced, although the new state has never had it", async () => {
  const stack = powerOff(await allLost(), third).restoreState();
  await assertRebuilds(stack, 2);
  await stack
    .deleteLine(third)
    .acknowledge(`host-gone:${third}`, ...smallClusterRisks)
    .mustUp();
  await stack
    .putLine(third)
    .acknowledge(newMachineRisk(reinstall(stack.cluster, site.master(2))))
    .mustUp();
  assert.equal(stack.cluster.voters.length, 3);
});

it("[slow] the set from before a retirement does not bring the retired master back", async () => {
  const stack = await adoptedStack({ masters: 4 });
  await stack.deleteLine(masterName(3)).mustUp();
  await assertRebuilds(withEmptyMasters(stack));
  for (const name of [first, second, third])
    assert.doesNotMatch(textOf(stack.cluster.machine(name), masterPaths.masterConfig), /master-3/);
  stack.cluster.deleteNode(masterName(3));
  await stack.restoreState().mustUp();
});

it("continues with another set, and without a machine that fails", async () => {
  const stack = await adoptedStack({ masters: 3 });
  const older = fromSet(stack);
  withEmptyMasters(stack.waitDays(1).nightlyBackup());
  await stack.recover(fromSet(stack), { stop: killAt("build-member") });
  await recovered(powerOff(stack, first), { ...older, gone: [first] });
  assert.equal(stack.cluster.servingMasters.length, 2);
});

it("[slow] prefers the data on an etcd disk that has survived the reinstallation, or on one dedicated member", async () => {
  const stack = await adoptedStack({ masters: 3 });
  const { etcdData } = stack.cluster.machine(second);
  withEmptyMasters(stack).cluster.machine(second).etcdData = etcdData;
  for (const each of [stack, await allLost({ members: [site.master(0), site.master(1), site.etcd(2)] })]) {
    await assertRebuilds(each);
    assert.deepEqual([each.cluster.voters.length, each.cluster.restores], [3, []]);
  }
});

const dedicated = { members: [0, 1, 2].map(site.etcd) };

it("[slow] keeps the data of dedicated etcd hosts that have survived", async () => {
  const stack = await allLost(dedicated);
  await assertRecoveryRefused(stack, fromSet(stack), "quorum-present", /To rebuild the masters with the current data/);
  await recovered(stack.copy(), fromSet(stack, { rollBack: true }));
  await assertRebuilds(stack);
  assert.deepEqual([stack.cluster.voters.length, stack.cluster.restores], [3, []]);
});

it("uses new dedicated etcd hosts once they have their files and an enabled service", async () => {
  const stack = await allLost(dedicated);
  const hosts = stack.cluster.voters.map((old) => ({ old, fresh: reinstall(stack.cluster, old) }));
  await assertRecoveryRefused(stack, fromSet(stack), "recovery-no-host", /outage\.md#every-master-is-lost/);
  for (const {
    old: { files, pki },
    fresh,
  } of hosts)
    Object.assign(fresh, { files, pki, services: { etcd: { enabled: true, since: undefined } } });
  await assertRebuilds(stack);
  assert.equal(stack.cluster.voters.length, 3);
});
