/** Tests the generated documents, including that text from hosts and administrators is always escaped. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { planDifferences } from "../../commands/approved.ts";
import { diagnosisHtml, diagnosisText } from "../../commands/doctor/page.ts";
import {
  checkRetirement,
  diagnosisSchema,
  hostStates,
  noChangeOf,
  listProblems,
  retirementOf,
} from "../../commands/doctor/diagnosis.ts";
import { driftAndCertificates } from "../../commands/doctor/drift.ts";
import { html } from "../../commands/documents/html.ts";
import { planHtml } from "../../commands/documents/plan-html.ts";
import { planMarkdown } from "../../commands/documents/plan-markdown.ts";
import { recordHtml } from "../../commands/documents/record-html.ts";
import { diagnoseCluster } from "../../providers/checks/diagnosis/diagnose.ts";
import { changedFiles } from "../../providers/engine/lifecycle/approval.ts";
import { leavingHostNames, leavingNodes } from "../../providers/engine/model/change-hosts.ts";
import type { World } from "../../providers/engine/model/world.ts";
import { describeCurrentStatus } from "../../providers/engine/pages/cluster-status.ts";
import { type PlanDocument, planDocument, planSchema } from "../../providers/engine/pages/document.ts";
import { stepLabel } from "../../providers/engine/pages/steps.ts";
import { checkSettings } from "../../providers/formats/check-settings.ts";
import { isReachable } from "../../providers/formats/facts.ts";
import { HaproxyConfig } from "../../providers/formats/haproxy/config.ts";
import { InventoryTexts } from "../../providers/formats/inventory/texts.ts";
import { parseRecord } from "../../providers/remote/record/read.ts";
import { planOf } from "../engine/pages/plan.ts";
import { fc } from "../support/fast-check.ts";
import {
  fileFactsOf,
  healthyWorld,
  master,
  mastersOf,
  probedAt,
  removalPlanOf,
  settingsWith,
  withCluster,
  withMaster,
} from "../support/world.ts";

const made = new Date("2026-12-20T10:00:00Z");
const { world, change } = removalPlanOf(4, [3]);
const plan = planOf(world, change, mastersOf(4), { left: ["/etc/hosts names it"], notes: ["a <b>note</b>"] });
const document = planDocument(plan, made);

/** The same World, with one byte changed in a load balancer's file. */
const touched = ((): World => {
  const facts = world.balancers["lb-0.example.com"];
  assert.ok(isReachable(facts));
  const config = new HaproxyConfig(facts.config.files.map((file) => ({ ...file, sha256: "0".repeat(64) })));
  return { ...world, balancers: { ...world.balancers, "lb-0.example.com": { ...facts, config } } };
})();

describe("a plan", () => {
  it("is JSON that matches its schema, and shows the new content of every file", () => {
    assert.deepEqual(planSchema.parse(JSON.parse(JSON.stringify(document))), document);
    assert.deepEqual(
      document.cluster.masters.map(({ name, leaves }) => [name.slice(0, 8), leaves]),
      [0, 1, 2, 3].map((n) => [`master-${n}`, n === 3]),
    );
    const files = document.parts.flatMap(({ steps }) => steps.flatMap((step) => step.files));
    assert.ok(files.length > 10);
    for (const { path, before, after, diff } of files) {
      assert.match(`${before} ${after}`, /^[0-9a-f]{64} [0-9a-f]{64}$/, path);
      assert.match(diff, /^[-+].*$/m, path);
    }
  });

  it("keeps its name while nothing changes, and gets another name if one byte changes", () => {
    assert.match(document.plan, /^[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}$/);
    const later = plan.parts.map((part) => ({
      ...part,
      steps: part.steps.map((step) =>
        step.do === "snapshot" ? { ...step, revision: "77", title: step.title.replaceAll(step.revision, "77") } : step,
      ),
    }));
    assert.equal(planDocument({ ...plan, parts: later }, new Date()).plan, document.plan);
    // The master that leads the controllers determines which API restarts last.
    const led = withCluster(world, { controllers: { "openshift-master-controllers": master(1) } });
    const other = planDocument(planOf(led, change, mastersOf(4)), made);
    assert.notDeepEqual(other.parts, document.parts);
    assert.equal(other.plan, document.plan);
    assert.deepEqual(planDifferences(document, other), []);
    assert.notEqual(planDocument(planOf(touched, change, mastersOf(4)), made).plan, document.plan);
  });

  it("reports how it differs from the approved plan, and which of its files have changed since", () => {
    assert.deepEqual(planDifferences(document, document), []);
    const later = JSON.parse(JSON.stringify(document).replaceAll(/revision \d+/g, "revision 99999")) as PlanDocument;
    assert.notDeepEqual(later, document);
    assert.deepEqual(planDifferences(document, later), []);
    const other = planDocument(
      planOf(world, { ...change, settings: { ...change.settings, acknowledge: ["authority-lost"] } }, mastersOf(4)),
      made,
    );
    assert.deepEqual(planDifferences(document, other), ["only in the current plan: acknowledged risk authority-lost"]);
    assert.deepEqual(changedFiles(document, world, change), []);
    assert.deepEqual(changedFiles(document, touched, change), ["lb-0.example.com: /etc/haproxy/haproxy.cfg"]);
  });

  it("says that it continues, lists each step once, and draws no API that is stopped", () => {
    const name = "master-3.example.com";
    const parts = plan.parts.map((part) => ({ ...part, open: part.steps.map(stepLabel) }));
    const stopped = withMaster(world, name, { pods: ["etcd.yaml"] });
    const resumed = planDocument({ ...plan, world: stopped, parts, resumed: [name] }, made);
    assert.deepEqual(resumed.parts, document.parts);
    assert.match(
      planHtml(resumed, ""),
      /Continue retiring[^]*An earlier run began[^]*API stopped, etcd, to be retired/,
    );
    assert.match(planMarkdown(resumed, ""), /An earlier run began/);
  });
  it("does not say that anything was stopped on a host that could not be queried", () => {
    const name = "master-3.example.com";
    const silent = { ...world, hosts: { ...world.hosts, [name]: { unreachable: "timed out" } } };
    const { continues } = planDocument({ ...plan, world: silent, parts: plan.parts.slice(-1), resumed: [name] }, made);
    assert.match(continues ?? "", /Already done: removed from the pools, etcd member removed/);
  });
  it("draws the leaving nodes, and shows only a count if there are too many", () => {
    const drawn = (nodesLeave: string[]): string[] => {
      const masters = document.cluster.masters.map((host) => ({ ...host, leaves: false }));
      return planHtml({ ...document, cluster: { ...document.cluster, masters, nodesLeave } }, "up")
        .split("<figure>")
        .slice(1);
    };
    const [today = "", afterwards = ""] = drawn(["node-7.example.com"]);
    assert.match(today, /aria-label="Nodes to retire">\s*<li class="leaves">node-7<small>node, to be retired/);
    assert.match(afterwards, />After</);
    assert.doesNotMatch(afterwards, /node-7/);
    const [many = ""] = drawn(Array.from({ length: 40 }, (_, n) => `node-${n}`));
    assert.equal(many.match(/node, to be retired/g)?.length, 11);
    assert.match(many, />29 more</);
    assert.equal(drawn([]).length, 1);
  });

  it("finds a changed file wherever the inventory has it", () => {
    const [other, changed] = [fileFactsOf("/srv/stack/a", "[lb]\n"), fileFactsOf("/srv/stack/hosts", "[masters]\n")];
    for (const inventory of [
      { texts: new InventoryTexts([other, changed]) },
      { texts: new InventoryTexts([other]), ignoredFiles: [changed] },
    ])
      assert.deepEqual(changedFiles(document, { ...world, inventory }, change), ["this machine: /srv/stack/hosts"]);
  });

  it("finds a changed inventory on another host", () => {
    const inventory = { ...change.settings.inventory, host: "admin.example.com", address: "192.168.55.2" };
    const remote = { ...change, settings: { ...change.settings, inventory } };
    const approved = planDocument(planOf(world, remote, mastersOf(4)), made);
    const texts = new InventoryTexts([fileFactsOf("/srv/stack/hosts", "[masters]\n")]);
    assert.deepEqual(changedFiles(approved, world, remote), []);
    assert.deepEqual(changedFiles(approved, { ...world, inventory: { texts } }, remote), [
      "admin.example.com: /srv/stack/hosts",
    ]);
  });
});

const hostile = `</pre><script>alert(1)</script>"' onload=x \`\`\`\n# [x](javascript:1) | *`;

/** The same plan, with the hostile text in every field that a host or an administrator can influence. */
const filled: PlanDocument = {
  ...document,
  title: hostile,
  leftToYou: [hostile],
  toKnow: [hostile],
  parts: document.parts.map((part) => ({
    ...part,
    on: hostile,
    steps: part.steps.map((step) => ({
      ...step,
      host: hostile,
      title: hostile,
      notes: [hostile],
      commands: [hostile],
    })),
  })),
};

describe("text from users is escaped", () => {
  it("in HTML, whatever it contains", () => {
    fc.assert(
      fc.property(fc.string({ unit: "grapheme" }), (text) => {
        const shown = String(html`<p title="${text}">${text}</p>`);
        assert.doesNotMatch(shown.slice('<p title="'.length, -"</p>".length).replace('">', ""), /[<>"']/);
      }),
      { seed: 7 },
    );
    const text = planHtml(filled, "up");
    assert.doesNotMatch(text, /<script|alert\(1\)<\/script/);
    assert.match(text, /default-src 'none'/);
  });
  it("in Markdown, where a link, a mention or a reference becomes code, as our commands do", () => {
    for (const [text = "", expected] of [
      ["see https://a.example/x or WWW.a.example", "see `https://a.example/x` or `WWW.a.example`"],
      ["@all a@b.example #12 g/p!12 GH-3 :x: $a$", "`@all` `a@b.example` `#12` `g/p!12` `GH-3` `:x:` `$a$`"],
      ["run `oc get pods | grep a_b`.", "run `oc get pods | grep a_b`."],
      ["`a`@all `b``c`", "`a` `@all` `b` `c`"],
      ["\\`a` <b> `@all", "\\\\`a` &lt;b> &#96;`@all`"],
      [" > a\n/close", "\\> a /close"],
    ])
      assert.equal(/## Notes\n\n- (.*)/.exec(planMarkdown({ ...document, toKnow: [text] }, "up"))?.[1], expected);
    const parts = document.parts.map((part) => ({ ...part, what: "a|b", on: "`a|@all`" }));
    assert.ok(planMarkdown({ ...document, parts }, "up").includes("\n| 1 | a\\|b | &#96;a\\|`@all`&#96; | "));
  });
  it("in Markdown, where it cannot form a tag or a link, or close a code block", () => {
    const text = planMarkdown(filled, "up");
    const blocks = /^( *)(`{3,})\w+\n[^]*?^\1\2\n/gm;
    const outside = text.replaceAll(blocks, "").replaceAll(/`[^`\n]+`/g, "");
    assert.doesNotMatch(outside, /<script|(?<!\\)\]\(/);
    assert.match(
      planMarkdown(document, "up"),
      /\n\| 7 \| etcd \| remove member ed4f0efd277d7599 \(master-3\) \| \d+ s \|\n/,
    );
  });
});

it("a plan in Markdown folds its details, in which a step that is the same on several hosts appears once", () => {
  const [shown = "", folded = "", rest = ""] = planMarkdown(document, "up").split(/^<\/?details>.*\n/m);
  assert.doesNotMatch(shown + rest, /```diff/);
  assert.match(folded, /^- \*\*3, 4, 5\. master-0\S+, master-1\S+, master-2\S+\*\*: .*etcd\.conf/m);
  assert.equal(folded.match(/^ *tar -cf/gm)?.length, 1);
});

describe("the doctor command", () => {
  const found = (count: number, seen = healthyWorld(count)) => {
    const settings = checkSettings(settingsWith(mastersOf(count)));
    const asked = Object.keys(settings.masters).map((name) => ({ name, change: retirementOf(name, settings) }));
    const causes = diagnoseCluster({ world: seen, change: noChangeOf(settings) });
    const answers = asked.map(({ name, change }) => checkRetirement(name, { world: seen, change }, () => 5, causes));
    const [unchanged, made] = [noChangeOf(settings), new Date(probedAt * 1000)];
    return {
      format: 1 as const,
      made: made.toISOString(),
      stack: "prod",
      problems: listProblems(causes, unchanged),
      pending: [],
      standing: describeCurrentStatus(seen, unchanged),
      hosts: hostStates({ world: seen, change: unchanged }, causes, {
        "master-1.example.com": (probedAt - 3 * 86_400) * 1000,
      }),
      masters: answers,
      ...driftAndCertificates({}, { expiringCerts: [], requests: [], failedChecks: [] }, made),
    };
  };
  it("reports which masters could be retired, and lists the risks to accept", () => {
    const four = found(4);
    assert.deepEqual(diagnosisSchema.parse(four), four);
    assert.deepEqual(
      four.masters.map(({ answer }) => answer),
      ["yes", "yes", "yes", "yes"],
    );
    assert.match(
      diagnosisText(four),
      /^ {2}master-1 {2}yes, \d min {3}– {6}ready {2}member {2}up {5}\d{4}-\d\d-\d\d {3}3 days old$/m,
    );
    const three = found(3);
    assert.deepEqual(three.masters[0]?.risks, ["below-three-masters", "even-members"]);
    assert.match(diagnosisText(three), /^To retire any master, accept these risks in Pulumi\.prod\.yaml:$/m);
    const line = "  openshift-masters:acknowledge: [below-three-masters, even-members]";
    assert.equal(
      diagnosisText(three)
        .split("\n")
        .filter((candidate) => candidate === line).length,
      1,
    );
    assert.ok(diagnosisHtml(three).includes(`<pre>${line}</pre>`));
    assert.match(diagnosisHtml(three), /Risks to accept[^]*tolerate[^]*<pre>/);
  });
  it("reports only on masters, even if a node's line is deleted and `retireNodes` is set", () => {
    const answerWith = (retireNodes: boolean) => {
      const settings = { ...checkSettings(settingsWith(mastersOf(4))), nodes: {}, retireNodes };
      const asked = retirementOf(master(3), settings);
      assert.deepEqual([leavingHostNames(asked), leavingNodes(asked)], [[master(3)], {}]);
      return checkRetirement(master(3), { world: { ...healthyWorld(4), nodes: {} }, change: asked }, () => 5);
    };
    assert.equal(answerWith(true).answer, "yes");
    assert.deepEqual(answerWith(true), answerWith(false));
  });
  it("reports what has to be repaired", () => {
    const seen = healthyWorld(4);
    const masters = { ...seen.hosts, "master-2.example.com": { unreachable: "no route to <host>" } };
    const page = found(4, { ...seen, hosts: masters });
    assert.deepEqual(
      page.masters.map(({ answer }) => answer),
      ["no", "no", "no", "no"],
    );
    assert.match(diagnosisText(page), /no route to <host>/);
    assert.match(diagnosisHtml(page), /no route to &lt;host&gt;/);
  });
  it("reports a broken etcd member once, and that its master can be retired", () => {
    const off = { etcd: undefined, etcdOutput: "nothing listens on port 2379" };
    const page = found(4, withMaster(healthyWorld(4), "master-2.example.com", off));
    assert.deepEqual(
      page.masters.map(({ answer }) => answer),
      ["no", "no", "yes", "no"],
    );
    const text = diagnosisText(page).replaceAll(/\s+/g, " ");
    assert.match(
      text,
      /^Stack prod: The cluster is degraded: the etcd member on master-2\S+ is not healthy.* retire it, even if the table says `no`: delete its entry/,
    );
    assert.doesNotMatch(text, /problems|To fix or accept/i);
    const markup = diagnosisHtml(page);
    assert.match(markup, /<h1>Cluster health of the stack prod<\/h1>[^]*<code>master-logs etcd etcd<\/code>/);
    assert.doesNotMatch(markup, /`/);
  });
});

it("the evidence page shows who ran which plan, the steps, and the previous attempt", () => {
  const of = (run: string, result: string, plan = {}) =>
    [
      {
        kind: "run",
        state: "begin",
        user: "root",
        machine: "vm",
        pid: 1,
        program: "x",
        leaves: ["m-3"],
        stays: ["m-0"],
        ...plan,
      },
      {
        kind: "step",
        state: "begin",
        step: 1,
        resource: "A",
        number: 1,
        of: 1,
        does: "edit",
        host: "m-0",
        title: "<i>edit</i>",
      },
      {
        kind: "step",
        state: "end",
        step: 1,
        resource: "A",
        number: 1,
        of: 1,
        does: "edit",
        host: "m-0",
        title: "<i>edit</i>",
        result,
        seconds: 2,
      },
      { kind: "run", state: "end", result, seconds: 3 },
    ].map((line) => JSON.stringify({ at: "2026-12-20T10:00:00Z", run, ...line }));
  const { runs } = parseRecord([...of("a", "failed"), ...of("b", "done", { plan: "7f3a-91c2-0b5d" })]);
  const [first, second] = runs;
  assert.ok(first !== undefined && second !== undefined);
  const backups = [{ host: "m-0", archive: "/srv/a.tar.gz", sha256: "f".repeat(64), bytes: 7 }];
  const text = recordHtml({
    runs: [first, second],
    isAlive: () => false,
    backups,
    unread: 0,
    digest: { sha256: "e".repeat(64), lines: 8 },
    proof: { good: false, sealed: true, lines: ["ALTERED: <b>"] },
  });
  for (const part of [
    "Retire m-3",
    "2 runs",
    "7f3a-91c2-0b5d",
    "&lt;i&gt;edit&lt;/i&gt;",
    "f".repeat(64),
    "e".repeat(64),
    ">failed<",
    "ALTERED: &lt;b&gt;",
  ])
    assert.ok(text.includes(part), part);
});
