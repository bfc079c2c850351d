/** Tests that `doctor` and the refusals show one list of findings, and that nothing depends on its wording. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type Diagnosis, listProblems, noChangeOf } from "../../commands/doctor/diagnosis.ts";
import { diagnosisText } from "../../commands/doctor/page.ts";
import { sicknesses } from "../../simulator/model/sicknesses.ts";
import { examineHosts } from "../../providers/actions/fitness/collect.ts";
import { diagnoseCluster } from "../../providers/checks/diagnosis/diagnose.ts";
import { refusalsOfCauses } from "../../providers/checks/finding-refusals.ts";
import { type Finding, withCauses } from "../../providers/engine/model/health/findings.ts";
import { checkSettings } from "../../providers/formats/check-settings.ts";
import { isReachable } from "../../providers/formats/facts.ts";
import { linesOfParagraphs } from "../../providers/formats/text/explained-error.ts";
import { type RefusalCode, manualLocationByCode } from "../../providers/formats/text/refusal-codes.ts";
import { Refusal } from "../../providers/formats/text/refusal.ts";
import { smallClusterRisks } from "../../simulator/config.ts";
import { removeMemberOf } from "../../simulator/model/install.ts";
import { makeSick } from "../../simulator/model/sickness.ts";
import { adoptedStack } from "../harness/prepared-stacks.ts";
import type { Stack } from "../harness/stack.ts";
import { sampleOf } from "../support/samples.ts";
import { masterName, oneLineOf, powerOff, quickUp } from "./support.ts";

const [m0, m1, m2, m3] = [masterName(0), masterName(1), masterName(2), masterName(3)];

const situations: Record<string, (stack: Stack) => unknown> = {
  ...Object.fromEntries(
    sicknesses.map((name) => [name, ({ cluster }: Stack) => makeSick(cluster, cluster.machine(m1), name)]),
  ),
  "a missing member": ({ cluster }) => removeMemberOf(cluster, cluster.machine(m1)),
  "a master that is off": (stack) => powerOff(stack, m1),
  "a lost quorum": (stack) => powerOff(powerOff(stack, m0), m1),
  "a finished recovery": (stack) =>
    powerOff(powerOff(stack, m0), m1).recover({
      source: { member: m2 },
      gone: [m0, m1],
      leaveOut: [],
      rollBack: false,
    }),
};

async function stackIn(situation: string): Promise<Stack> {
  const stack = await adoptedStack();
  await situations[situation]?.(stack);
  return stack;
}

describe("doctor and the refusal give the same cause and the same first remedy", () => {
  // A hung mount that no evicted pod uses blocks nothing.
  for (const situation of sampleOf(Object.keys(situations).filter((name) => name !== "mount-hung")))
    it(situation, async () => {
      const stack = await stackIn(situation);
      const [problem] = (await stack.doctor()).problems;
      const [refusal] = (await stack.deleteLine(m3).preflight()).reasons;
      assert.ok(problem && refusal);
      assert.equal(problem.summary.replace(/ The same applies .*/, ""), refusal.explanation.summary);
      assert.equal(problem.fix[0], linesOfParagraphs(refusal.explanation.fix)[0]);
    });
});

it("does not advise the unused etcd service of a master whose manifest is missing", async () => {
  const stack = await adoptedStack();
  const machine = stack.cluster.machine(m1);
  delete machine.manifests["etcd.yaml"];
  delete machine.running["etcd.yaml"];
  machine.services.etcd = { enabled: false, since: undefined };
  const [problem] = (await stack.doctor()).problems;
  assert.match(problem?.fix[0] ?? "", /etcd\.yaml is missing .* put that file back\. Only if it ran as a service, /);
});

describe("with a token for every explanation, nothing else changes", () => {
  let count = 0;
  const token = (): string => `t${((count += 1) * 2_654_435_761) % 2 ** 32}.`;
  const withToken = ({ code, host, part, variant }: Finding): Finding => ({
    code,
    host,
    ...(part && { part }),
    ...(variant !== undefined && { variant }),
    explanation: { summary: token(), details: token(), fix: token() },
  });
  const refusedCodes = (findings: readonly Finding[]): string[] => {
    const refusals = findings.flatMap(({ code, host, explanation }) =>
      code in manualLocationByCode ? new Refusal(code as RefusalCode, explanation, { about: host }) : [],
    );
    return refusalsOfCauses({ refusals, transient: [] }, findings).refusals.map(({ code, host }) => `${code} ${host}`);
  };
  const titlesOf = (diagnosis: Diagnosis): string[] =>
    diagnosisText(diagnosis)
      .split("\n\n")
      .slice(2)
      .map((section) => `${section.split(":\n")[0] ?? ""} ${section.match(/^ {2}- /gm)?.length ?? 0}`);

  for (const situation of sampleOf(Object.keys(situations)))
    it(situation, async () => {
      const stack = await stackIn(situation);
      const findings = await stack.runCommand(async (session) => {
        const { world, change } = await session.collectFacts(noChangeOf(session.settings), undefined, ["sdn"]);
        return diagnoseCluster({
          world: { ...world, ...(await examineHosts(session, { world, change }, "all")) },
          change,
        });
      });
      const tokens = withCauses(findings.map(withToken));
      const shapeOf = (list: readonly Finding[]) => ({
        causes: list.map(({ causedBy }) => causedBy && list.indexOf(causedBy)),
        problems: listProblems(list, noChangeOf(checkSettings({ ...stack.config }))).map((each) => [
          each.code,
          each.hosts,
          each.affects,
        ]),
        refusals: refusedCodes(list),
      });
      assert.notDeepEqual(shapeOf(findings).problems, []);
      assert.deepEqual(shapeOf(tokens), shapeOf(findings));

      const diagnosis = await stack.doctor();
      const known = new Map<string, string>();
      const replace = (text: string): string => known.get(text) ?? known.set(text, token()).get(text) ?? "";
      const replaced: Diagnosis = {
        ...diagnosis,
        problems: diagnosis.problems.map((each) => ({ ...each, summary: token(), details: [token()], fix: [token()] })),
        unchecked: diagnosis.unchecked.map(replace),
        notChecked: diagnosis.notChecked?.map(replace),
        masters: diagnosis.masters.map((answer) => ({
          ...answer,
          obstacles: answer.obstacles.map(replace),
          toKnow: answer.toKnow.map(replace),
          dependents: answer.dependents?.map(replace),
          uncheckedDependents: answer.uncheckedDependents?.map(replace),
        })),
      };
      assert.deepEqual(titlesOf(replaced), titlesOf(diagnosis));
    });
});

it("an alarm on one master does not hide an I/O error on another", async () => {
  const stack = await stackIn("etcd-nospace");
  const diagnosis = await stack.doctor((probes) => ({
    master: async (...args) => {
      const facts = await probes.master(...args);
      return args[0].name === m2 && isReachable(facts) ? { ...facts, notChecked: ["a file (I/O error)"] } : facts;
    },
  }));
  assert.match(
    oneLineOf(diagnosisText(diagnosis)),
    /NOSPACE.* Not checked: - Not checked for master-2\S+ .*I\/O error/,
  );
});

it("[slow] two runs of `up` give a master its member back, as advised", async () => {
  const stack = await stackIn("a missing member");
  const [problem] = (await stack.doctor()).problems;
  assert.match(problem?.fix[0] ?? "", /^Add `etcd: false` .* A second run without that setting adds a new member/);
  await quickUp(stack.putLine(m1, { etcd: false }));
  await quickUp(stack.putLine(m1));
  assert.deepEqual([stack.cluster.voters.length, (await stack.doctor()).problems], [4, []]);
});

it("[slow] after a recovery, doctor says to keep the old machines off, and its advice ends the problem", async () => {
  const stack = await stackIn("a finished recovery");
  const text = oneLineOf(diagnosisText(await stack.doctor()));
  assert.match(text, /etcd was recovered without master-0\S+ The same applies to master-1\S+ Keep the old machine off/);
  assert.doesNotMatch(text, /machine is running|scaleup|Other problems|To fix or accept/);
  await quickUp(
    stack
      .deleteLine(m0)
      .deleteLine(m1)
      .acknowledge(...smallClusterRisks, `host-gone:${m0}`, `host-gone:${m1}`),
  );
  assert.deepEqual((await stack.doctor()).problems, []);
});

describe("an expired certificate gets the playbook that renews it", () => {
  const cases = Object.entries({
    "/etc/etcd/ca.crt": "openshift-etcd/redeploy-ca.yml",
    "/etc/etcd/peer.crt": "openshift-etcd/redeploy-certificates.yml",
    "/etc/origin/master/ca.crt": "openshift-master/redeploy-openshift-ca.yml",
    "/etc/origin/master/master.etcd-client.crt": "openshift-etcd/redeploy-certificates.yml",
    "/etc/origin/master/master.server.crt": "openshift-master/redeploy-certificates.yml",
  });
  for (const [path, playbook] of sampleOf(cases))
    it(path, async () => {
      const stack = await adoptedStack();
      const machine = stack.cluster.machine(m1);
      const others = machine.pki.certificates.filter((each) => each.path !== path);
      machine.pki = { ...machine.pki, certificates: [...others, { path, ends: stack.cluster.now - 86_400 }] };
      const texts = [(await stack.doctor()).problems[0]?.fix[0], (await stack.deleteLine(m3).preflight()).refusal];
      for (const text of texts) assert.equal(/playbooks\/([\w/-]+\.yml)/.exec(text ?? "")?.[1], playbook);
    });
});

it("doctor fits 80 columns with a pending retirement and long names, and loses no column", async () => {
  const diagnosis = await (await adoptedStack()).deleteLine(m3).doctor();
  const json = JSON.stringify(diagnosis);
  for (const name of ["master-", "openshift-production-master-"]) {
    const text = diagnosisText(JSON.parse(json.replaceAll("master-", name)) as Diagnosis);
    assert.deepEqual(text.match(/^.{81,}$/gm), null);
    assert.match(text, / can retire\?[^]* last backup$/m);
  }
});
