/** Tests the first lines of a plan that retires nodes. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { planHtml } from "../../../commands/documents/plan-html.ts";
import { planMarkdown } from "../../../commands/documents/plan-markdown.ts";
import { withHostNames, withNodesLeaving } from "../../../providers/engine/model/change-edits.ts";
import { planDocument, planSchema } from "../../../providers/engine/pages/document.ts";
import { type Plan, outlineOf } from "../../../providers/engine/pages/outline.ts";
import { renderPlan } from "../../../providers/engine/pages/plan-page.ts";
import { asNodes } from "../../../providers/formats/roles.ts";
import { mastersOf, removalPlanOf, withCluster } from "../../support/world.ts";
import { planOf } from "./plan.ts";

const { world, change } = removalPlanOf(4, [3]);
const ofMaster = planOf(world, change, mastersOf(4), { notes: ["a note"] });
const worker = (n: number): string => `worker-${n}.example.com`;
const workers = (count: number): string[] => Array.from({ length: count }, (_, n) => worker(n));

/** A master leaves too, so that the page is as full as possible. @param renamed hosts whose Nodes have other names */
function retiring(lines: number, nodes: number, renamed: readonly string[] = []): Plan {
  const leavingNodes = asNodes(Object.fromEntries(workers(lines).map((name, n) => [name, `192.0.2.${n}`])));
  const called = Object.fromEntries(
    renamed.map((name, n) => [name, { node: `ip-10-0-0-${n}.ec2.internal`, others: [] }]),
  );
  const seen = withCluster(world, (cluster) => ({
    nodes: [
      ...cluster.nodes.filter(({ name }) => name in mastersOf(4)),
      ...workers(nodes).map((name) => ({ name, ready: true, unschedulable: false })),
    ],
  }));
  return { ...ofMaster, world: seen, change: withHostNames(withNodesLeaving(change, leavingNodes), called) };
}

describe("the warning that most nodes are retired", () => {
  for (const [lines, nodes, share] of [
    [6, 10, "6 of the 10 Nodes"],
    [2, 3, "2 of the 3 Nodes"],
    [1, 1, "the only Node"],
    [5, 10, undefined],
    [1, 2, undefined],
    [3, 0, undefined],
  ] as const)
    it(`${lines} lines are deleted, and there are ${nodes} Nodes`, () => {
      const { warnings } = outlineOf(retiring(lines, nodes));
      assert.deepEqual(
        warnings.map((warning) => /retires (.*) that (?:is|are) not (?:a )?master/.exec(warning)?.[1]),
        share === undefined ? [] : [share],
      );
    });

  it("is right below the title, on the page and in each document", () => {
    const plan = retiring(6, 10);
    assert.match(renderPlan(plan).split("\n\n")[1] ?? "", /^Warning: This change retires 6 of the 10 Nodes/);
    const document = planSchema.parse(planDocument(plan, new Date()));
    assert.deepEqual(document.warnings, outlineOf(plan).warnings);
    assert.match(planMarkdown(document, "up"), /^# .*\n\n> \*\*Warning:\*\* This change retires 6 /);
    assert.match(planHtml(document, "up"), /<\/h1>\s*<p class="cut"><strong>Warning:<\/strong> This change retires 6 /);
    assert.ok(!("warnings" in planDocument(retiring(5, 10), new Date())));
  });

  it("names every node, because the user approves that list", () => {
    for (const renamed of [[], workers(100)]) {
      const lines = renderPlan(retiring(100, 100, renamed), "footer").split("\n");
      assert.ok(lines.every((line) => line.length <= 76));
      assert.equal(lines.join(" ").match(/\bworker-\d+/g)?.length, 100);
    }
  });
});

describe("a declared node whose Node has a different name", () => {
  it("is shown with its Node's name in the headline", () => {
    assert.match(
      outlineOf(retiring(1, 10, [worker(0)])).title,
      /Retire node worker-0\.example\.com \(192\.0\.2\.0\), registered as Node ip-10-0-0-0\.ec2\.internal$/,
    );
    assert.doesNotMatch(outlineOf(retiring(1, 10)).title, /Node/);
  });

  it("is listed first if there are many nodes", () => {
    assert.match(
      outlineOf(retiring(60, 200, [worker(59)])).title,
      /Retire 60 nodes: worker-59 \(Node ip-10-0-0-0\.ec2\.internal\), worker-0, worker-1, /,
    );
  });
});
