/** `recover` on the simulated cluster. Every run is also checked against the invariants of a recovery. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { diagnosisText } from "../../commands/doctor/page.ts";
import { lockRecovery, prepareRecovery, recoverySettings } from "../../commands/recover/run.ts";
import { surveyPage } from "../../commands/recover/survey-page.ts";
import { recoveryChoices } from "../../providers/actions/recovery/choices.ts";
import type { Sickness } from "../../simulator/model/sicknesses.ts";
import { planCutOff } from "../../providers/actions/recovery/plan-cut-off.ts";
import { decideScope } from "../../providers/actions/recovery/scope.ts";
import { missingHosts } from "../../providers/actions/recovery/survey.ts";
import { masterPaths } from "../../providers/cluster/paths.ts";
import { Session } from "../../providers/engine/lifecycle/session.ts";
import { requireMasterFacts } from "../../providers/engine/model/planner.ts";
import { recoverCommandLine, type RecoveryRequest } from "../../providers/formats/recovery-record.ts";
import { checkSettings } from "../../providers/formats/check-settings.ts";
import { messageOf } from "../../providers/formats/text/explained-error.ts";
import { retirementChain } from "../../providers/resources/chain.ts";
import { newMachineRisk, smallClusterRisks } from "../../simulator/config.ts";
import { describeStep } from "../harness/describe.ts";
import { simulatedDriver } from "../../simulator/driver/driver.ts";
import { Interrupter, killAt } from "../harness/interruption.ts";
import { addNode, reinstall, setPower, site } from "../../simulator/model/install.ts";
import { components, type Machine } from "../../simulator/model/machine.ts";
import { makeSick } from "../../simulator/model/sickness.ts";
import { adoptedStack } from "../harness/prepared-stacks.ts";
import type { Stack } from "../harness/stack.ts";
import { isFullRun, sampleOf, sampleOfRuns } from "../support/samples.ts";
import { assertRecoveryRefused, fromSet, recommended, recovered, withEmptyMasters } from "./recoveries.ts";
import { assertAdviceResolves, requestedOperations } from "./requests.ts";
import {
  assertNoAction,
  assertNoUpdate,
  etcdName,
  filesOfSite,
  kindsInOrder,
  masterName,
  oneLineOf,
  powerOff,
  quickUp,
  refusalOfUp,
  startedOn,
} from "./support.ts";

const [first, second, third] = [masterName(0), masterName(1), masterName(2)];
const [fromSecond, noOptions] = [{ member: second }, { gone: [], leaveOut: [], rollBack: false }];
const withoutTwo: RecoveryRequest = { ...noOptions, source: fromSecond, gone: [first, third] };

const threeMasters = (): Promise<Stack> => adoptedStack({ masters: 3 });
const twoLost = async (): Promise<Stack> => powerOff(powerOff(await threeMasters(), first), third);
const namesOf = (machines: readonly Machine[]): string[] => machines.map(({ name }) => name).sort();
/** These cases take minutes, so only `npm run test:all` tries all of them. */
const someOf = <T>(cases: readonly T[]): T[] => cases.filter((_case, at) => isFullRun || at % 8 === 4);

function sicken(stack: Stack, sickness: Sickness, ...names: readonly string[]): Stack {
  for (const name of names) makeSick(stack.cluster, stack.cluster.machine(name), sickness);
  return stack;
}

const allDamaged = async (): Promise<Stack> => sicken(await threeMasters(), "etcd-damaged", first, second, third);

function deleteGone(stack: Stack, gone: readonly string[]): Stack {
  for (const name of gone) stack.deleteLine(name);
  return stack.acknowledge(
    ...stack.config.acknowledge,
    "below-three-masters",
    ...gone.map((name) => `host-gone:${name}`),
  );
}

const situations: Readonly<Record<string, () => Promise<[Stack, RecoveryRequest]>>> = {
  "two of three masters are lost": async () => [await twoLost(), withoutTwo],
  "two masters are lost, and a backup is used": () =>
    twoLost().then((stack) => [stack, fromSet(stack, { gone: [first, third] })]),
  "all data is damaged": () => allDamaged().then((stack) => [stack, fromSet(stack)]),
  "a healthy cluster is rolled back": () => threeMasters().then((stack) => [stack, fromSet(stack, { rollBack: true })]),
  "every master is an empty machine": () => threeMasters().then((stack) => [withEmptyMasters(stack), fromSet(stack)]),
  "one dedicated etcd host is lost, and one is damaged": async () => {
    const stack = await adoptedStack({ masters: 3, members: [0, 1, 2].map(site.etcd) });
    return [sicken(powerOff(stack, etcdName(0)), "etcd-damaged", etcdName(1)), await recommended(stack)];
  },
};

for (const [title, prepare] of sampleOf(Object.entries(situations), 2))
  it(`${title}: the recovery ends the same after a kill at any point, and a plain up follows`, async () => {
    const [start, request] = await prepare();
    const whole = start.copy();
    const { steps } = await recovered(whole, request);
    const last = steps.findLastIndex((step) => step.do === "record-recovery");
    const stops = [...steps.keys()]
      .slice(0, last)
      .flatMap((at) => [killAt(at, "within"), ...(isFullRun ? [killAt(at + 1)] : [])]);
    for (const stop of sampleOfRuns(stops, 8, 5)) {
      const stack = start.copy();
      assert.notEqual((await stack.recover(request, { stop })).error, "");
      if (stack.cluster.machines.some(({ recovery }) => recovery))
        assert.ok((await refusalOfUp(stack)).includes(recoverCommandLine(request)));
      await recovered(stack, request);
      const outcomeOf = ({ cluster }: Stack) => [
        filesOfSite(cluster),
        cluster.machines.map(startedOn),
        cluster.machines.map(({ services }) => services.flanneld?.enabled),
        cluster.restores.length,
      ];
      assert.deepEqual(outcomeOf(stack), outcomeOf(whole), JSON.stringify(stop));
    }
    const { notes } = await deleteGone(whole, request.gone).mustUp();
    assert.doesNotMatch(notes.join(), /member-changed/);
    await assertNoUpdate(whole);
  });

it("a recovery of every member takes no longer after ten minutes of crashes", async () => {
  const secondsAfter = async (outage: number): Promise<number> => {
    const stack = await allDamaged();
    const started = stack.cluster.tick(outage);
    await recovered(stack, fromSet(stack));
    return stack.cluster.now - started;
  };
  assert.equal(await secondsAfter(600), await secondsAfter(0));
});

describe("after a recovery", () => {
  it("[slow] the lost masters are retired and replaced in the printed order, and every list has them again", async () => {
    const stack = await twoLost();
    const { summary } = await recovered(stack, withoutTwo);
    assert.match(
      summary,
      /Delete the entries of master-0, master-2, .*\[host-gone:.*, below-three-masters\] .* API is briefly down again.* Replace master-0, master-2, one at a time/,
    );
    const outage = /Warning: Only one master remains, so the API is unavailable/;
    deleteGone(stack, withoutTwo.gone);
    assert.doesNotMatch(oneLineOf((await stack.copy().configure({ restart: "later" }).mustUp()).plan), outage);
    assert.match(oneLineOf((await stack.mustUp()).plan), outage);
    for (const name of withoutTwo.gone) {
      const machine = reinstall(stack.cluster, stack.cluster.machine(name));
      await stack.putLine(name).acknowledge(newMachineRisk(machine), "second-member").mustUp();
    }
    assert.deepEqual(namesOf(stack.cluster.voters), [first, second, third]);
    for (const [path, text] of Object.entries(filesOfSite(stack.cluster)))
      for (const n of [0, 1, 2]) assert.match(text, new RegExp(`master-?${n}`), path);
    assert.equal((await stack.doctor()).urgent, undefined);
    const again = sicken(stack.copy(), "etcd-damaged", first, second, third);
    await recovered(again, await recommended(again));
    await stack
      .deleteLine(first)
      .acknowledge(...smallClusterRisks)
      .mustUp();
    await stack.putLine(first).mustUp();
  });

  it("[slow] a master with a new member can be retired at once", async () => {
    const stack = await adoptedStack({ masters: 4 });
    await recovered(stack, fromSet(stack, { rollBack: true }));
    await stack.deleteLine(third).mustUp();
    assert.equal(stack.cluster.members.length, 3);
  });

  it("a gone master that starts again is reported first, and is put back only without its old data", async () => {
    const stack = await twoLost();
    await recovered(stack, withoutTwo);
    const old = stack.cluster.machine(first);
    setPower(stack.cluster, old, true);
    assert.match(await refusalOfUp(stack), /gone-host-revived/);
    await assertRecoveryRefused(stack, { ...noOptions, source: { member: first } }, "gone-host-revived");
    await deleteGone(powerOff(stack, first), withoutTwo.gone).mustUp();
    setPower(stack.cluster, old, true);
    assert.match(diagnosisText(await stack.doctor()), /^master-0\S+ is running again/);
    assert.match(
      (await sicken(stack.copy(), "commands-fail", first).doctor()).urgent?.join() ?? "",
      /^master-0\S+ answers again.* could not be checked/,
    );
    assert.match(await refusalOfUp(stack.putLine(first).acknowledge("second-member")), /gone-host-revived/);
    for (const manifest of components) stack.cluster.setManifest(old, manifest, "disabled");
    assert.ok((await stack.mustUp()).actions.includes("set-aside-data master-0"));
    assert.deepEqual(namesOf(stack.cluster.voters), [first, second]);
  });

  it("[slow] a lost master is retired although the snapshot has the Node of its earlier machine", async () => {
    const stack = await threeMasters();
    const request = fromSet(stack, { gone: [first, third] });
    await quickUp(stack.acknowledge(newMachineRisk(reinstall(stack.cluster, site.master(2)))));
    await recovered(powerOff(powerOff(stack, first), third), request);
    await deleteGone(stack, request.gone).mustUp();
    assert.equal(stack.cluster.findNode(third), undefined);
  });

  it("[slow] an old snapshot's Nodes are listed in the plan, and a retired master stays retired", async () => {
    const stack = await adoptedStack({ masters: 4 });
    const request = fromSet(stack, { rollBack: true });
    await quickUp(stack.deleteLine(masterName(3)).putLine(addNode(stack.cluster, site.node(1)).name));
    const { plan, steps } = await recovered(stack, request);
    assert.match(
      plan,
      /Every project goes back in time, but no volume does.* not declared: master-3.* no Node for node-1/,
    );
    assert.deepEqual(kindsInOrder(steps).slice(0, 2), ["backup", "snapshot"]);
    assert.ok(steps.every((step) => step.do !== "prune"));
    stack.cluster.deleteNode(masterName(3));
    await assertNoAction(stack);
  });
});

describe("a recovery that cannot go on as planned", () => {
  it("forces the first member again if the second never starts, and the second rejoins later", async () => {
    const stack = await allDamaged();
    const request = fromSet(stack);
    const happen = () => (stack.cluster.machine(second).etcdFault = "crashes");
    await stack.recover(request, { incident: { at: "add-member", happen } });
    assert.equal(stack.cluster.hasQuorum, false);
    const { summary } = await recovered(stack, { ...request, leaveOut: [second] });
    assert.deepEqual([namesOf(stack.cluster.voters), stack.cluster.restores.length], [[first, third], 1]);
    assert.match(summary, /Set `etcd: false` for master-1/);
    await stack.putLine(second, { etcd: false }).mustUp();
    stack.cluster.machine(second).etcdFault = undefined;
    await stack.putLine(second).mustUp();
    assert.equal(stack.cluster.voters.length, 3);
  });

  for (const name of [first, second])
    it(`[slow] ends as the survey advises if ${name} fails at any step`, async () => {
      const start = await allDamaged();
      const { steps } = await recovered(start.copy(), fromSet(start));
      for (const at of someOf(
        [...steps.keys()].slice(
          0,
          steps.findLastIndex((step) => step.do === "record-recovery"),
        ),
      )) {
        const stack = start.copy();
        await stack.recover(fromSet(start), { incident: { at, happen: () => powerOff(stack, name) } });
        await recovered(stack, await recommended(stack));
        assert.equal(stack.cluster.voters.length, 2);
      }
    });

  it("keeps the current data if the quorum comes back before anything was replaced", async () => {
    const stack = await twoLost();
    await stack.recover(fromSet(stack, { gone: [first, third] }), { stop: killAt("stop-pods") });
    for (const name of [first, third]) setPower(stack.cluster, stack.cluster.machine(name), true);
    await assertRecoveryRefused(stack, fromSet(stack), "quorum-present", /pass a healthy member to --from-member/);
    assert.match((await recovered(stack, await recommended(stack))).plan, /This replaces the unfinished recovery/);
    assert.deepEqual([stack.cluster.voters.length, stack.cluster.restores], [3, []]);
  });
});

describe("the survey", () => {
  it("recommends the member with the newest data, or a backup that is newer still", async () => {
    const stack = await adoptedStack({ masters: 4 });
    const fallBehind = (name: string, lag: number) =>
      Object.assign(stack.cluster.machine(name).etcdData ?? {}, { lag });
    assert.deepEqual(recoveryChoices(await stack.survey()), []);
    powerOff(powerOff(stack, first), masterName(3));
    fallBehind(second, 5000);
    assert.deepEqual((await recommended(stack)).source, { member: third });
    fallBehind(third, 4000);
    assert.deepEqual((await recommended(stack)).source, fromSet(stack).source);
  });

  it("suggests starting a stopped member, and takes its data only once it is enabled", async () => {
    const stack = powerOff(await threeMasters(), first);
    const setEtcd = (state: "enabled" | "disabled") =>
      stack.cluster.setManifest(stack.cluster.machine(second), "etcd.yaml", state);
    setEtcd("disabled");
    assert.match(
      oneLineOf(surveyPage(await stack.survey(), 0)),
      /Try this first:.* master-1\S+ is still a member, start its etcd/,
    );
    await assertRecoveryRefused(
      powerOff(stack, third),
      withoutTwo,
      "recovery-source-unusable",
      /may have been removed/,
    );
    await assertRecoveryRefused(stack, fromSet(stack, { gone: [first, third] }), "recovery-no-host");
    setEtcd("enabled");
    await recovered(stack, withoutTwo);
  });
});

describe("a recovery is refused", () => {
  it("while etcd has a quorum", async () => {
    const stack = powerOff(await threeMasters(), first);
    for (const source of [fromSecond, fromSet(stack).source])
      await assertRecoveryRefused(stack, { ...noOptions, source, gone: [first] }, "quorum-present");
    await recovered(stack, fromSet(stack, { gone: [first], rollBack: true }));
  });

  it("until every missing member is off and named, even one whose entry was deleted", async () => {
    const stack = sicken(powerOff(await threeMasters(), first), "etcd-damaged", third).deleteLine(first);
    await assertRecoveryRefused(stack, withoutTwo, "usage", /master-2\S+ is named with --gone, but it answers/);
    stack.cluster.machine(third).ssh = false;
    await assertRecoveryRefused(stack, withoutTwo, "gone-host-answers", /gets an answer from 192.168.55.13:8443/);
    await assertRecoveryRefused(
      powerOff(stack, third),
      { ...withoutTwo, gone: [third] },
      "gone-not-confirmed",
      /--gone master-0/,
    );
    await recovered(stack, withoutTwo);
  });

  it("until etcd.conf shows which members there were", async () => {
    const stack = await allDamaged();
    const replace = (from: string, to: string) =>
      stack.cluster.edit(stack.cluster.machine(second), masterPaths.etcdConf, (text) => text.replace(from, to));
    replace("ETCD_INITIAL_CLUSTER=", "ETCD_INITIAL_CLUSTER=no-url,");
    await assertRecoveryRefused(stack, fromSet(stack), "initial-member-invalid", /master-1.*etcd\.conf/);
    replace("no-url,", "");
    await recovered(stack, fromSet(stack));
  });

  it("until the host and this machine have space for their copies", async () => {
    const stack = await twoLost();
    stack.cluster.etcdBytes = 2 ** 40;
    const { refusals, steps } = await stack.recover(withoutTwo);
    assert.deepEqual([refusals.map(({ code }) => code), steps], [["disk-full", "disk-space"], []]);
    stack.cluster.etcdBytes = 2 ** 30;
    await recovered(stack, withoutTwo);
  });

  it("with a set or a host of another cluster", async () => {
    const stack = await allDamaged();
    const request = fromSet(stack);
    for (const machine of [first, second, third].map((name) => stack.cluster.machine(name))) {
      machine.pki = { ...machine.pki, trust: { ...machine.pki.trust, etcd: ["other"] } };
      await assertRecoveryRefused(
        stack,
        request,
        "recovery-other-cluster",
        machine.name === third ? /^Backup set/ : /same etcd CA/,
      );
    }
  });

  const sicknesses = {
    "disk-read-only": "disk-read-only",
    "containerd-hung": "runtime-down",
    "commands-fail": "gone-host-answers",
    "etcd-cert-expired": "member-unhealthy",
  } as const;
  for (const [sickness, code] of Object.entries(sicknesses))
    it(`with ${sickness} on a member, until that is left out`, async () => {
      const stack = sicken(await threeMasters(), sickness as Sickness, third);
      const request = fromSet(stack, { rollBack: true });
      await assertRecoveryRefused(stack, request, code);
      if (code === "member-unhealthy") await recovered(stack, { ...request, leaveOut: [third] });
      else await recovered(powerOff(stack, third), { ...request, gone: [third] });
    });
});

it("a dead load balancer becomes a manual step, and a reinstalled master needs no --gone", async () => {
  const stack = powerOff(await twoLost(), site.balancer(0).name);
  reinstall(stack.cluster, stack.cluster.machine(first));
  const { plan } = await recovered(stack, { ...withoutTwo, gone: [third] });
  assert.match(plan, /Remove master-0\S+ master-2\S+ from haproxy on lb-0/);
});

it("what cannot be read is listed, even if no host is lost", async () => {
  const stack = powerOff(await allDamaged(), site.balancer(0).name);
  const survey = await stack.survey();
  const facts = requireMasterFacts(survey.world, first);
  const unreadable = [`${masterPaths.flanneld} is not a readable file`];
  const hosts = { ...survey.world.hosts, [first]: { ...facts, unreadable } };
  const { manual } = planCutOff({ ...decideScope(survey, fromSet(stack), "new"), world: { ...survey.world, hosts } });
  assert.match(
    manual.join("\n"),
    /^Check haproxy on lb-0.*\nCheck \S+flanneld on master-0.* is not a readable file\.$/,
  );
  const page = surveyPage({ ...survey, sets: [], unreadableSets: ["20261123-101500-abc123"] }, 0);
  assert.match(page, /Backup sets:\n {2}- 20261123-101500-abc123: not usable/);
});

for (const [title, { before, request }] of Object.entries(requestedOperations))
  it(`[slow] the quorum is lost in the middle of ${title}, and up finishes after the recovery`, async () => {
    const start = await adoptedStack(
      { masters: 5, nodes: 3 },
      { retireNodes: true, acknowledge: [...smallClusterRisks] },
    );
    if (before?.(start, 0)) await quickUp(start);
    request(start, 0);
    const { steps } = await quickUp(start.copy());
    const points = [...steps.entries()].filter(([at, step]) => step.do !== steps[at - 1]?.do);
    for (const [turn, [at, step]] of someOf(points).entries()) {
      const stack = start.copy();
      await quickUp(stack, killAt(at, "within"));
      const gone = [1, 3, 4].map(masterName);
      for (const name of gone) powerOff(stack, name);
      const wanted = structuredClone(stack.config);
      // The refusal advises declaring a member that still runs.
      if (first in missingHosts(await stack.survey())) stack.putLine(first);
      try {
        await recovered(stack, turn % 2 === 0 ? await recommended(stack) : fromSet(stack, { gone }));
        await assertAdviceResolves(deleteGone(stack.configure(wanted), gone), wanted);
      } catch (cause) {
        throw new Error(`after a kill in ${describeStep(step)}: ${messageOf(cause)}`, { cause });
      }
    }
  });

describe("if the hosts change between the plan and the lock", () => {
  const stopApiOn = (stack: Stack, name: string) => () => {
    for (const manifest of ["apiserver.yaml", "controller.yaml"] as const)
      stack.cluster.setManifest(stack.cluster.machine(name), manifest, "disabled");
  };

  for (const [what, etcd, expected] of [
    ["brings the quorum back", "enabled", "quorum-present"],
    ["answers only on its API port", "disabled", "gone-host-answers"],
  ] as const)
    it(`a gone host that ${what} is noticed before any step`, async () => {
      const stack = await twoLost();
      const machine = stack.cluster.machine(first);
      const afterPlan = () => {
        stack.cluster.setManifest(machine, "etcd.yaml", etcd);
        setPower(stack.cluster, machine, true);
        machine.ssh = false;
      };
      const run = await stack.recover(withoutTwo, { afterPlan });
      assert.deepEqual([run.refusals.map(({ code }) => code), run.steps], [[expected], []]);
    });

  it("the wait for the gone hosts' ports is not added to the other queries", async () => {
    const { cluster, config } = await twoLost();
    const driver = simulatedDriver(cluster, new Interrupter(undefined, () => undefined, undefined));
    const asked: string[] = [];
    const probes: typeof driver.probes = {
      ...driver.probes,
      openPorts: (...args) => (asked.push(`ports ${args[0].name}`), driver.probes.openPorts(...args)),
      master: (...args) => (asked.push("facts"), driver.probes.master(...args)),
    };
    const settings = recoverySettings(checkSettings({ ...config }), withoutTwo.gone);
    const session = new Session(retirementChain, settings, { ...driver, probes }, { only: "recover" });
    const shown = await prepareRecovery(session, withoutTwo);
    session.forget();
    asked.length = 0;
    await lockRecovery(session, shown).finally(() => session.close());
    const beforeFacts = asked.slice(0, asked.indexOf("facts"));
    assert.ok(beforeFacts.includes(`ports ${second}`), asked.join());
    assert.deepEqual(new Set(asked.slice(beforeFacts.length)), new Set(["facts"]), "the answers are used");
  });

  it("a new recovery is refused", async () => {
    const stack = await allDamaged();
    const run = await stack.recover(fromSet(stack), { afterPlan: stopApiOn(stack, third) });
    assert.match(run.error, /The hosts have changed since the plan was shown/);
    assert.deepEqual(run.steps, []);
  });

  it("a continued recovery goes on if a step has become needless, but not if it needs another", async () => {
    const stack = await allDamaged();
    const request = fromSet(stack);
    await stack.recover(request, { stop: killAt("stop-pods", "after") });
    const other = stack.copy();
    const startApi = () => other.cluster.setManifest(other.cluster.machine(first), "apiserver.yaml", "enabled");
    assert.match((await other.recover(request, { afterPlan: startApi })).error, /The hosts have changed/);
    stack.cluster.setManifest(stack.cluster.machine(third), "apiserver.yaml", "enabled");
    const run = await stack.recover(request, { afterPlan: stopApiOn(stack, third) });
    assert.deepEqual([run.error, run.refusals], ["", []]);
  });
});
