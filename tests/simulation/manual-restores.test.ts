/** What a manual restore of etcd leaves behind: wrong peer URLs, and separate clusters. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { diagnosisText } from "../../commands/doctor/page.ts";
import { surveyPage } from "../../commands/recover/survey-page.ts";
import { needRules } from "../../providers/actions/collect-needs.ts";
import { recoveryChoices } from "../../providers/actions/recovery/choices.ts";
import { rankSources } from "../../providers/actions/recovery/ranking.ts";
import { masterPaths } from "../../providers/cluster/paths.ts";
import { preflight } from "../../providers/resources/preflight/resource.ts";
import { newMachineRisk, smallClusterRisks } from "../../simulator/config.ts";
import { killAt } from "../harness/interruption.ts";
import { applyRemedy } from "../harness/invariants/advice.ts";
import { classOf } from "../harness/invariants/violation.ts";
import { logOf } from "../../simulator/model/cluster.ts";
import { reinstall, removeMemberOf } from "../../simulator/model/install.ts";
import { peerUrlOf } from "../../simulator/model/machine.ts";
import { restoreApart, setPeerUrls, wrongPeerUrls } from "../../simulator/model/restored-apart.ts";
import { makeSick } from "../../simulator/model/sickness.ts";
import { adoptedStack } from "../harness/prepared-stacks.ts";
import type { Stack } from "../harness/stack.ts";
import { fromSet, recommended, recovered } from "./recoveries.ts";
import { assertNoAction, masterName, oneLineOf, powerOff, quickUp, refusalOfUp } from "./support.ts";

const [first, second, third] = [masterName(0), masterName(1), masterName(2)];
const threeMasters = (): Promise<Stack> =>
  adoptedStack({ masters: 3, flannel: false }, { acknowledge: [...smallClusterRisks] });

function withWrongUrl(stack: Stack, kind: keyof typeof wrongPeerUrls = "localhost"): Stack {
  const machine = stack.cluster.machine(first);
  setPeerUrls(stack.cluster, machine.etcdData?.member, [wrongPeerUrls[kind](machine)]);
  return stack;
}

describe("beside a wrong peer URL", () => {
  const joins: Record<string, (stack: Stack) => Promise<unknown>> = {
    "[slow] a rejoin as the second member": async (stack) => {
      stack.acknowledge(...smallClusterRisks, "one-master", "second-member");
      for (const name of [second, third]) await quickUp(stack.putLine(name, { etcd: false }));
      stack.putLine(second);
    },
    "[slow] a return": async (stack) => {
      await quickUp(stack.deleteLine(third));
      stack.putLine(third);
    },
    "a replacement": (stack) => {
      const risk = newMachineRisk(reinstall(stack.cluster, stack.cluster.machine(third)));
      return Promise.resolve(stack.acknowledge(...smallClusterRisks, risk));
    },
  };
  for (const [title, request] of Object.entries(joins))
    it(`${title} is refused until the printed command is run`, async () => {
      const stack = await threeMasters();
      await request(stack);
      const { reasons, refusal } = await withWrongUrl(stack).preflight();
      assert.deepEqual(
        reasons.map(({ code }) => code),
        ["peer-url-wrong"],
      );
      assert.match(oneLineOf(refusal), /http:\/\/localhost:2380 does not lead .* member update/);
      for (const remedy of reasons[0]?.remedies ?? []) applyRemedy(stack, remedy, stack.config);
      assert.ok((await quickUp(stack)).steps.some((step) => step.do === "join-member"));
    });

  it("[slow] doctor names it, and a retirement goes on", async () => {
    const stack = withWrongUrl(await threeMasters());
    assert.match(oneLineOf(diagnosisText(await stack.doctor())), /localhost:2380 does not lead .* member update/);
    await quickUp(stack.deleteLine(third));
  });

  it("[slow] invariant 1 fails if a member is added", async (t) => {
    const stack = await threeMasters();
    await quickUp(stack.putLine(third, { etcd: false }));
    t.mock.method(preflight, "checkChange", () => ({ refusals: [], transient: [], notes: [] }));
    t.mock.method(needRules["etcd ready for member"], "check", () => Promise.resolve({ reasons: [] }));
    const { violations } = await withWrongUrl(stack).putLine(third).up({ skipPreview: true });
    assert.deepEqual(violations.map(classOf), ["1: a member is added beside a wrong peer URL"]);
  });

  it("the model's second member never starts", async () => {
    const { cluster } = withWrongUrl(await threeMasters());
    for (const name of [second, third]) removeMemberOf(cluster, cluster.machine(name));
    const machine = Object.assign(cluster.machine(second), { etcdData: undefined });
    const joinWith = (url: string): boolean => {
      const conf = `ETCD_INITIAL_CLUSTER=${first}=${url},${second}=${peerUrlOf(machine)}\nETCD_INITIAL_CLUSTER_STATE=existing\n`;
      cluster.write(machine, masterPaths.etcdConf, conf);
      setPeerUrls(cluster, cluster.machine(first).etcdData?.member, [url]);
      return cluster.hasQuorum;
    };
    cluster.addMember([peerUrlOf(machine)]);
    assert.deepEqual([wrongPeerUrls.localhost(), peerUrlOf(cluster.machine(first))].map(joinWith), [false, true]);
  });

  for (const kind of Object.keys(wrongPeerUrls) as (keyof typeof wrongPeerUrls)[])
    it(`${kind === "localhost" ? "" : "[slow] "}a recovery corrects ${kind}, and takes it for no host`, async () => {
      const stack = withWrongUrl(await threeMasters(), kind);
      makeSick(stack.cluster, stack.cluster.machine(second), "etcd-damaged");
      const request = await recommended(powerOff(stack, third));
      assert.deepEqual([request.source, request.gone], [{ member: first }, [third]]);
      await recovered(stack, request);
      assert.deepEqual(stack.cluster.members[0]?.peerURLs, [peerUrlOf(stack.cluster.machine(first))]);
    });
});

describe("separate clusters", () => {
  async function restoredApart(from: "snapshot" | "force", ...names: readonly string[]): Promise<Stack> {
    const stack = await threeMasters();
    for (const name of names) {
      const id = stack.cluster.machine(name).etcdData?.member ?? "";
      restoreApart(stack.cluster, stack.cluster.machine(name), from);
      stack.cluster.removeMember(id);
    }
    return stack;
  }

  for (const from of ["snapshot", "force"] as const)
    it(`${from === "force" ? "[slow] " : ""}are named, and recover keeps the chosen one (${from})`, async () => {
      const stack = await restoredApart(from, second, third);
      const doctor = oneLineOf(diagnosisText(await stack.doctor()));
      for (const text of [doctor, await refusalOfUp(stack)]) {
        assert.match(text, /run 3 separate etcd clusters.*(?:master-\S+ cluster ID \w+, revision \d+.*){3}/);
        assert.match(text, /recover`, which shows each cluster/);
        assert.doesNotMatch(text, /Wait until|etcd: false/);
      }
      const survey = await stack.survey();
      assert.match(oneLineOf(surveyPage(survey, 0)), /separate etcd clusters.*(?:To keep the data of .*){3}/);
      const { etcdData } = stack.cluster.machine(third);
      const { plan } = await recovered(stack, recoveryChoices(survey)[2]?.request ?? assert.fail());
      assert.match(
        plan,
        /compared with the data of master-\S+ \(revision \d+\), because they run as separate clusters/,
      );
      assert.deepEqual(stack.cluster.log?.writes, etcdData && logOf(etcdData).writes);
      await assertNoAction(stack);
    });

  it("[slow] stay incomparable through interrupted recoveries, although they share a cluster ID", async () => {
    const stack = await restoredApart("force", second, third);
    for (const member of [third, second]) {
      const request = { gone: [], leaveOut: [], rollBack: false, source: { member } };
      assert.match((await stack.recover(request, { stop: killAt("add-member") })).error, /on purpose/);
      const ranking = rankSources(await stack.survey());
      const old = ranking.copies.filter(({ kind, position }) => kind !== "set" && position && !position.recovery);
      assert.ok(old.some(({ host }) => host === undefined) && old.some(({ host }) => host !== undefined));
      const covered = old.filter((copy) => old.some((other) => other !== copy && ranking.covers(other, copy)));
      assert.deepEqual(
        covered.map(({ label }) => label),
        [],
      );
    }
  });

  it("[slow] are each saved before a roll-back", async () => {
    const stack = await restoredApart("snapshot", third);
    const { steps } = await recovered(stack, fromSet(stack, { rollBack: true }));
    assert.equal(steps.filter((step) => step.do === "backup" && step.what === "etcd-data").length, 3);
  });

  const stops: Record<string, () => Promise<Stack>> = {
    "`etcd: false`": async () => (await restoredApart("snapshot", third)).putLine(third, { etcd: false }),
    "[slow] a retirement": async () => (await restoredApart("force", third)).deleteLine(third),
    "[slow] a rejoin": async () => {
      const stack = await threeMasters();
      const [{ cluster }, machine] = [stack, stack.cluster.machine(third)];
      const member = cluster.memberOn(machine) ?? assert.fail();
      await quickUp(stack.putLine(third, { etcd: false }));
      cluster.members.push(member);
      restoreApart(cluster, machine, "snapshot");
      cluster.removeMember(member.id);
      cluster.setManifest(machine, "etcd.yaml", "enabled");
      return stack.putLine(third);
    },
  };
  for (const [title, request] of Object.entries(stops))
    it(`${title} stops one only with its risk, and the plan says so`, async () => {
      const stack = await request();
      assert.deepEqual(
        (await stack.preflight()).reasons.flatMap(({ risks }) => risks),
        [`writes-lost:${third}`],
      );
      const { plan } = await stack.acknowledge(...smallClusterRisks, `writes-lost:${third}`).mustUp();
      assert.match(oneLineOf(plan), /runs a separate etcd cluster\. This change stops it, and abandons its writes/);
    });

  it("[slow] hold up no retirement that has begun, but one that has ended excuses nothing", async () => {
    const stack = await threeMasters();
    await quickUp(stack.putLine(third, { etcd: false }), killAt("remove-member", "before"));
    restoreApart(stack.cluster, stack.cluster.machine(third), "snapshot");
    assert.match(oneLineOf((await stack.mustUp()).plan), /abandons its writes/);
    stack.cluster.setManifest(stack.cluster.machine(third), "etcd.yaml", "enabled");
    assert.match(await refusalOfUp(stack), /writes-lost/);
  });

  it("[slow] invariant 11 fails if one is stopped without a word", async (t) => {
    const stack = (await restoredApart("snapshot", third)).putLine(third, { etcd: false });
    t.mock.method(preflight, "checkChange", () => ({ refusals: [], transient: [], notes: [] }));
    assert.deepEqual((await stack.up()).violations.map(classOf), ["11: a separate cluster is stopped without a word"]);
  });
});
