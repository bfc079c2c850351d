/** Tests that `doctor` and the refusals name each cause once, and leave its consequences out. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, it } from "node:test";
import { doctorExitStatus } from "../../commands/doctor.ts";
import { diagnosisHtml, diagnosisText } from "../../commands/doctor/page.ts";
import { diagnosisSchema } from "../../commands/doctor/diagnosis.ts";
import { type Sickness, sicknesses } from "../../simulator/model/sicknesses.ts";
import { isReachable } from "../../providers/formats/facts.ts";
import { explanationText } from "../../providers/formats/text/explained-error.ts";
import { killAt } from "../harness/interruption.ts";
import { reinstall, setPower, site } from "../../simulator/model/install.ts";
import { makeSick } from "../../simulator/model/sickness.ts";
import { adoptedStack } from "../harness/prepared-stacks.ts";
import { Stack } from "../harness/stack.ts";
import { healthyWorld } from "../support/world.ts";
import { assertDiagnosed } from "./expected-diagnoses.ts";
import { etcdName, masterName, nodeName, oneLineOf, powerOff, quickUp } from "./support.ts";

const [m0, m1, m2, m3] = [masterName(0), masterName(1), masterName(2), masterName(3)];
const threeMasters = (): Promise<Stack> => adoptedStack({ masters: 3 });

function sicken(stack: Stack, sickness: Sickness, ...names: readonly string[]): Stack {
  for (const name of names) makeSick(stack.cluster, stack.cluster.machine(name), sickness);
  return stack;
}

async function examine(stack: Stack) {
  const diagnosis = diagnosisSchema.parse(await stack.doctor());
  const page = diagnosisText(diagnosis);
  const statuses = [false, true].map((isStrict) => doctorExitStatus(diagnosis, isStrict));
  return { ...diagnosis, page, text: oneLineOf(page), statuses, codes: diagnosis.problems.map(({ code }) => code) };
}

it("names reinstalled masters once, and blames neither their members nor the cluster's CA", async () => {
  const stack = await adoptedStack({ masters: 4 });
  reinstall(stack.cluster, stack.cluster.machine(m1));
  const { codes, masters } = await examine(stack);
  assert.deepEqual([codes, masters.flatMap(({ obstacles }) => obstacles)], [["machine-empty"], []]);
  reinstall(stack.cluster, stack.cluster.machine(m2));
  const { problems, text } = await examine(stack);
  assert.match(problems[0]?.fix[0] ?? "", /^Run `npm run recover`/);
  assert.doesNotMatch(text, /not in the stack configuration|restore that file|does not trust|unknown +unknown/);
});

it("[slow] calls a healthy cluster of three healthy, in ten lines", async () => {
  const { page, statuses } = await examine(await threeMasters());
  assert.equal(
    page,
    `The cluster is healthy.
3 of 3 masters ready, 3 of 3 etcd members healthy, 4 of 4 nodes ready
            can retire?  fault  API    etcd    pools  cert expiry  last backup
  master-0  with a risk  –      ready  leader  up     2045-12-31   today
  master-1  with a risk  –      ready  member  up     2045-12-31   today
  master-2  with a risk  –      ready  member  up     2045-12-31   today

To retire any master, accept these risks in Pulumi.<stack>.yaml:
  openshift-masters:acknowledge: [below-three-masters, even-members]
`,
  );
  assert.deepEqual(statuses, [0, 0]);
});

it("tells a cluster of one master that it has no redundancy, and not how to retire that master", async () => {
  const { text } = await examine(await adoptedStack({ masters: 1 }));
  assert.match(text, /^The only master is healthy, but the cluster has no redundancy\./);
  assert.doesNotMatch(text, /retiring|acknowledge|Check the entries/);
});

it("[slow] mentions the adoption if a sick master has never been backed up", async () => {
  const stack = sicken(await adoptedStack(), "disk-read-only", m0);
  assert.doesNotMatch((await examine(stack)).text, /not adopted/);
  stack.cluster.archives = [];
  assert.match((await examine(stack)).text, /you can still retire it.* If the cluster is not adopted yet/);
});

for (const sickness of sicknesses)
  it(`[slow] ${sickness}: the first five lines have the cause and the next command`, async () => {
    const { page, problems, statuses, hosts: rows } = await examine(sicken(await threeMasters(), sickness, m1));
    assert.ok(rows[1]?.fault);
    assertDiagnosed(page, sickness);
    assert.deepEqual([problems.map(({ hosts }) => hosts), statuses[1]], [[[m1]], 1]);
    assert.doesNotMatch(page, /^(?:To fix or accept|Not checked|Certificates)/m);
    // Only a command that must be copied whole may be wider than the screen.
    for (const line of page.split("\n")) assert.ok(line.length <= 80 || /^ *`.*`\.$/.test(line), line);
  });

it("marks a master whose only fault is its disk, and does not count it as ready", async () => {
  const diagnosis = await examine(sicken(await adoptedStack(), "disk-read-only", m0));
  assert.match(diagnosis.text, /^The cluster is degraded.* 3 of 4 masters ready.* master-0 no DISK .* master-1 no – /);
  assert.match(diagnosisHtml(diagnosis), /data-label="fault">DISK</);
  assert.deepEqual(
    diagnosis.hosts.map(({ healthy, fault }) => fault ?? healthy),
    ["disk", true, true, true],
  );
});

it("[slow] begins with a retired master that is back, with or without the state, until it is stopped", async () => {
  const stack = powerOff(await adoptedStack(), m3);
  stack.cluster.tick(600);
  await quickUp(stack.deleteLine(m3).acknowledge(`host-gone:${m3}`));
  const machine = stack.acknowledge().cluster.machine(m3);
  setPower(stack.cluster, machine, true);
  stack.cluster.tick(600);
  stack.cluster.settle();
  const { text, codes, statuses } = await examine(stack);
  assert.match(text, /^master-3\S+ \S+ was retired, but appears again .* `oc delete node master-3/);
  assert.doesNotMatch(text, /destroy|Notes:/);
  assert.deepEqual([codes, statuses], [["retired-master-active"], [1, 1]]);
  const withoutState = await examine(stack.copy().restoreState());
  assert.deepEqual([withoutState.codes, withoutState.statuses], [["master-undeclared"], [1, 1]]);
  powerOff(stack, m3).cluster.nodes = stack.cluster.nodes.filter(({ name }) => name !== m3);
  stack.cluster.tick(600);
  stack.cluster.settle();
  assert.deepEqual((await examine(stack)).statuses, [0, 0]);
});

it("[slow] shows the step, time and user of an interrupted run, until any machine has finished it", async (context) => {
  const archive = mkdtempSync(join(tmpdir(), "doctor-"));
  context.after(() => rmSync(archive, { recursive: true }));
  const stack = await Stack.adopt({ masters: 4 }, { backup: { archive } });
  await quickUp(stack.deleteLine(m3), killAt("remove-member"));
  const common = { at: "2026-11-23T10:15:00Z", run: "101500-abc123", state: "begin" };
  const lines = [
    { ...common, kind: "run", user: "alice", machine: "admin-1", leaves: [m3] },
    { ...common, kind: "step", step: 1, resource: "EtcdMembership", host: m0, title: "remove the member" },
  ];
  writeFileSync(join(archive, "transcript.jsonl"), lines.map((line) => JSON.stringify(line)).join("\n"));
  for (const each of [stack, stack.copy().restoreState()])
    assert.match(
      (await examine(each)).text,
      /^A run .* was interrupted at the step "remove the member" on master-0.* alice@admin-1 .* 2026-11-23 10:15/,
    );
  await quickUp(stack);
  assert.deepEqual((await examine(stack)).codes, []);
});

describe("without a quorum", () => {
  it("doctor does not advise starting a machine that was given up", async () => {
    const stack = powerOff(powerOff(await threeMasters(), m1), m2).acknowledge(`host-gone:${m1}`);
    assert.equal((await stack.doctor()).problems[0]?.fix[0], `First start the machines that do not answer: ${m2}.`);
  });

  it("doctor says so, and shows each host's SSH error once", async () => {
    const { page, text, hosts, statuses } = await examine(powerOff(powerOff(await threeMasters(), m1), m2));
    assertDiagnosed(page, "lost quorum");
    assert.equal(text.match(/Timed out/g)?.length, 2);
    assert.match(text, /master-1\S+ is unreachable\. The same applies to master-2/);
    assert.doesNotMatch(text, /no member|remove-an-etcd-member/);
    assert.deepEqual(
      [hosts.map(({ etcd }) => etcd), statuses],
      [
        ["not healthy", "unknown", "unknown"],
        [1, 1],
      ],
    );
  });

  it("doctor lists why the members failed, and does not blame the survivor", async () => {
    const stack = sicken(sicken(await threeMasters(), "etcd-damaged", m1), "etcd-cert-expired", m2);
    const { problems } = await examine(stack);
    assert.deepEqual(
      problems.map(({ code, hosts }) => [code, ...hosts]),
      [["etcd-down"], ["member-unhealthy", m1], ["etcd-certificate-expiry", m2]],
    );
  });

  it("[slow] doctor says so in the first seconds too, while the survivor still reports its leader", async () => {
    const stack = powerOff(powerOff(await threeMasters(), m1), m2);
    const diagnosis = await stack.doctor((simulated) => ({
      master: async (host, folder) => {
        const facts = await simulated.master(host, folder);
        if (!isReachable(facts)) return facts;
        const status = { ...(facts.etcd?.status ?? assert.fail("no status")), leaderId: "40bef1f6c79b3163" };
        return { ...facts, etcd: facts.etcd && { ...facts.etcd, status } };
      },
      // The API server stays up, so oc runs and reports its own timeout.
      cluster: () =>
        Promise.resolve({ ...healthyWorld(3, []).cluster, nodes: [], unknown: ["nodes: context deadline exceeded"] }),
    }));
    const text = oneLineOf(diagnosisText(diagnosis));
    assert.match(
      text,
      /^etcd seems to have lost its quorum: 1 of 3 members is left\. First start .* Run `[^`]*recover`/,
    );
    assert.doesNotMatch(text, /To fix or accept/);
    assert.equal(diagnosis.problems[0]?.manual, "docs/outage.md");
  });

  it("a refusal begins with it", async () => {
    const { reasons } = await powerOff(powerOff(await threeMasters(), m1), m2).preflight();
    assert.deepEqual(
      reasons.map(({ code }) => code),
      ["etcd-down", "host-unreachable", "host-unreachable"],
    );
    assert.match(reasons[0]?.message ?? "", /^etcd has lost its quorum: 1 of 3 members is left\.[^]*recover`/);
  });

  it("masters that only refuse commands are not mistaken for that", async () => {
    assert.deepEqual((await examine(sicken(await threeMasters(), "commands-fail", m1, m2))).codes, [
      "host-unreachable",
    ]);
    assert.match(
      (await examine(sicken(await threeMasters(), "commands-fail", m0, m1, m2))).text,
      /^None of the 3 masters could be checked/,
    );
  });
});

describe("a refusal has one error for one cause", () => {
  for (const [sickness, code] of [
    ["api-down", "api-not-ready"],
    ["partitioned", "member-unhealthy"],
    ["etcd-cert-expired", "member-unhealthy"],
  ] as const)
    it(sickness, async () => {
      const { reasons } = await sicken(await adoptedStack(), sickness, m1)
        .deleteLine(m0)
        .preflight();
      assert.deepEqual(
        reasons.map((reason) => reason.code),
        [code],
      );
    });

  it("doctor gives an API server that is down the code of its refusal", async () => {
    assert.deepEqual((await examine(sicken(await threeMasters(), "api-down", m1))).codes, ["api-not-ready"]);
  });

  it("[slow] a full disk on which etcd has failed", async () => {
    const stack = sicken(await adoptedStack({ masters: 6 }), "disk-full", m1);
    stack.cluster.machine(m1).etcdFault = "crashes";
    stack.cluster.settle();
    assert.deepEqual(
      (await examine(stack)).problems.map(({ code, affects }) => [code, ...affects]),
      [["disk-full", "member"]],
    );
    assert.deepEqual(
      (await stack.deleteLine(m0).preflight()).reasons.map(({ code }) => code),
      ["disk-full"],
    );
  });
});

it("[slow] the risks that were accepted for two masters do not let one more retire", async () => {
  const stack = (await adoptedStack()).deleteLine(m2).deleteLine(m3).acknowledge("below-three-masters", "even-members");
  await quickUp(stack, killAt("remove-member"));
  const { masters, standing, codes } = await examine(stack);
  assert.deepEqual(codes, ["run-unfinished"]);
  assert.match(standing, /^2 of 2 masters ready, 2 more being retired/);
  for (const { answer, risks } of masters.filter(({ name }) => [m0, m1].includes(name)))
    assert.deepEqual([answer, risks], ["with a risk", ["one-master"]]);
});

describe("a pending removal", () => {
  const pending = /^The remaining hosts are healthy, and the retirement of master-3\S+ is pending\. Run `[^`]*preview`/;

  it("[slow] is what a deleted entry means, until the retirement is finished", async () => {
    const stack = (await adoptedStack()).deleteLine(m3);
    const { text, statuses } = await examine(stack);
    assert.match(text, pending);
    assert.match(text, /4 of 4 etcd members healthy.* master-3 pending, \d min/);
    assert.deepEqual(statuses, [0, 1]);
    await quickUp(stack, killAt("remove-member"));
    const killed = await examine(stack);
    assert.match(killed.text, /^A run that changes master-3\S+ was interrupted\. Run `[^`]*preview`.* has no record/);
    assert.match(killed.standing, /^3 of 3 masters ready, 1 more being retired/);
    assert.deepEqual(killed.statuses, [1, 1]);
    await quickUp(stack);
    assert.match((await examine(stack)).text, /^The cluster is healthy\./);
  });

  it("of a dead master says what it needs", async () => {
    const { text } = await examine(powerOff(await adoptedStack(), m3).deleteLine(m3));
    assert.match(text, /is pending.* before retiring master-3\S+: .*`host-gone:master-3/);
  });

  it("[slow] may be that of an etcd member", async () => {
    assert.match(
      (await examine((await adoptedStack()).putLine(m3, { etcd: false }))).text,
      /the removal of master-3\S+ from etcd is pending/,
    );
    const separate = (await adoptedStack({ masters: 3, members: [0, 1, 2, 3].map(site.etcd) })).deleteLine(etcdName(3));
    assert.deepEqual((await examine(separate)).pending, [etcdName(3)]);
  });

  it("is not assumed for a master that the state does not know", async () => {
    const { text, codes } = await examine((await adoptedStack()).deleteLine(m3).restoreState());
    assert.deepEqual(codes, ["member-undeclared"]);
    assert.match(text, /3 of 3 etcd members healthy \(1 more not checked\)/);
    assert.doesNotMatch(text, /member remove/);
  });
});

it("blames a load balancer that is down, and not the masters", async () => {
  const { text, codes, standing } = await examine(powerOff(await adoptedStack(), site.balancer(1).name));
  assert.match(standing, /^4 of 4 masters ready, .* 1 of 2 load balancers working/);
  assert.deepEqual([codes, text.match(/Timed out/g)?.length], [["balancer-unreachable"], 1]);
});

it("[slow] --strict fails for what does not block a retirement", async () => {
  const [withoutBackups, withDeadNode] = [await adoptedStack(), powerOff(await adoptedStack(), nodeName(0))];
  withoutBackups.cluster.archives = [];
  const { text, statuses } = await examine(withoutBackups);
  assert.match(text, /^The cluster is healthy, but check the backups below\. Run `[^`]*backup`/);
  assert.deepEqual(statuses, [0, 1]);
  assert.match((await examine(withDeadNode)).text, /^The cluster is degraded: the Node of node-0\S+ is NotReady/);
});

it("blames a partition for the API servers that still wait for the silent member", async () => {
  const stack = sicken(sicken(await adoptedStack(), "partitioned", m1), "api-down", m2);
  const { page, codes } = await examine(stack);
  assert.deepEqual(codes, ["host-cut-off"]);
  assert.doesNotMatch(page, /To fix or accept/);
});

it("[slow] quotes a host's own error in the first five lines, and keeps what depends on that host", async () => {
  const output = ["WARNING: Your password has expired.", "Password change required but no TTY available."];
  const unreachable = explanationText({
    summary: `Collecting facts on ${m1} failed after 0.3 s: exit code 1.`,
    output,
  });
  const diagnosis = await (
    await adoptedStack()
  ).doctor((simulated) => ({
    master: (host, folder) =>
      host.name === m1 ? Promise.resolve({ unreachable, output, answered: {} }) : simulated.master(host, folder),
  }));
  const dependents = [`${m1} stores the data of the volume db.`];
  const page = diagnosisText({ ...diagnosis, masters: diagnosis.masters.map((answer) => ({ ...answer, dependents })) });
  assertDiagnosed(page, "commands-fail");
  assert.match(page, /stores the data of the volume db/);
});
