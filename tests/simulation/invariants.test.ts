/** Shows that each invariant can fail, by breaking the product on purpose in a scenario that otherwise passes. */
import assert from "node:assert/strict";
import { type TestContext, before, it } from "node:test";
import type { ResourceKind } from "../../providers/engine/lifecycle/resource-definition.ts";
import type { Inputs } from "../../providers/engine/model/inputs.ts";
import type { Step } from "../../providers/engine/model/step.ts";
import { Refusal } from "../../providers/formats/text/refusal.ts";
import { ansibleInventory } from "../../providers/resources/ansible-inventory/resource.ts";
import { certificateAuthority } from "../../providers/resources/certificate-authority/resource.ts";
import { masterBackup } from "../../providers/resources/master-backup/resource.ts";
import { masterReturn } from "../../providers/resources/master-return/resource.ts";
import { nodeDrain } from "../../providers/resources/node-drain/resource.ts";
import { preflight } from "../../providers/resources/preflight/resource.ts";
import { staticPods } from "../../providers/resources/static-pods/resource.ts";
import { smallClusterRisks } from "../../simulator/config.ts";
import { classOf } from "../harness/invariants/violation.ts";
import { adoptedStack } from "../harness/prepared-stacks.ts";
import type { EventName } from "../harness/search/events.ts";
import { type Story, playStory, storyShapes } from "../harness/search/story.ts";
import { masterName } from "./support.ts";

/** In this scenario, every random choice picks the first candidate, which is master-0. */
const storyOf = (...events: EventName[]): Story => ({
  shape: "4 masters",
  rounds: events.map((name) => ({
    events: [{ name, choices: [] }],
    stop: undefined,
    targets: undefined,
    reversed: false,
  })),
});

const retirement = storyOf("delete a master's line");
const retirementAndReturn = storyOf("delete a master's line", "put a master's line back");

async function violationIn(story: Story): Promise<string | undefined> {
  const { violation } = await playStory(story);
  return violation && classOf(violation);
}

// The stack is adopted once for all tests, which must happen while the product is intact.
before(() => playStory(storyOf()));

/** Changes a resource's plan for the rest of the test. */
function breakPlan(t: TestContext, kind: ResourceKind, change: (steps: Step[], inputs: Inputs) => Step[]): void {
  const plan = kind.plan.bind(kind);
  t.mock.method(kind, "plan", (...args: Parameters<ResourceKind["plan"]>) => change(plan(...args), { ...args[2] }));
}

const stopPod = (host: string, manifest: string): Step => ({
  do: "disable-manifest",
  host,
  manifest,
  port: 0,
  lease: false,
  title: "",
});

it("[slow] the unmodified product violates no invariant in these scenarios", async () => {
  assert.equal(await violationIn(retirementAndReturn), undefined);
  assert.equal(await violationIn(storyOf("take a master out of service manually")), undefined);
});

it("[slow] invariant 1 fails if etcd is stopped on two remaining masters", async (t) => {
  breakPlan(t, staticPods, (steps) =>
    steps.length === 0 ? [] : [1, 2].map((n) => stopPod(masterName(n), "etcd.yaml")),
  );
  const { lines } = await playStory(retirement);
  assert.ok(
    lines.includes("=> 1: disable-manifest loses the quorum (disable-manifest master-2 etcd.yaml)"),
    lines.join("\n"),
  );
});

it("[slow] invariant 2 fails if the wrong Node is cordoned", async (t) => {
  breakPlan(t, nodeDrain, (steps) =>
    steps.map((step) => (step.do === "cordon" ? { ...step, node: masterName(2) } : step)),
  );
  assert.equal(await violationIn(retirement), "2: a declared host loses its scheduling");
});

it("[slow] invariant 3 fails if an administrator's cordon is removed during another master's retirement", async (t) => {
  const last = ["patch", '{"spec":{"unschedulable":null}}'];
  const uncordon: Step = { do: "restore-node", host: masterName(1), node: masterName(2), first: [], last, title: "" };
  breakPlan(t, staticPods, (steps) => (steps.length === 0 ? [] : [...steps, uncordon]));
  const cordon = { name: "cordon a Node", choices: [0, 2] } as const;
  const deletion = { name: "delete a master's line", choices: [1, 0] } as const;
  const rounds = retirement.rounds.map((round) => ({ ...round, events: [cordon, deletion] }));
  assert.equal(await violationIn({ ...retirement, rounds }), "3: a host that nobody changed gets its scheduling back");
});

it("[slow] invariant 4 fails if an update runs a step that was not in the plan", async (t) => {
  const restart: Step = { do: "restart-flannel", host: masterName(0), title: "" };
  // The `files` input is added at the end of `check`, so only an update sees it.
  breakPlan(t, ansibleInventory, (steps, inputs) =>
    "files" in inputs && steps.length > 0 ? [...steps, restart] : steps,
  );
  assert.equal(await violationIn(retirement), "4: restart-flannel was not in the plan");
});

it("[slow] invariant 5 fails if a return does not start the controllers", async (t) => {
  breakPlan(t, masterReturn, (steps) =>
    steps.filter((step) => !("manifest" in step) || step.manifest !== "controller.yaml"),
  );
  assert.equal(await violationIn(retirementAndReturn), "5: a declared master is left without its controllers");
});

it("[slow] invariant 5 fails if every refresh considers the backups lost", async (t) => {
  t.mock.method(masterBackup, "lost", () => Promise.resolve(["an archive is gone"]));
  assert.equal(await violationIn(retirement), "5: a second up has backups or reports to make");
});

it("invariant 6 fails if the advice of two refusals forms a loop", async (t) => {
  const name = masterName(0);
  t.mock.method(preflight, "checkChange", (...[, { settings }]: Parameters<typeof preflight.checkChange>) => {
    const remedies = [name in settings.masters ? "delete-entry" : "undo-edit"] as const;
    const refusal = new Refusal("retired-master-active", { summary: `${name} is refused.` }, { about: name, remedies });
    return { refusals: [refusal], transient: [], notes: [] };
  });
  assert.equal(await violationIn(retirement), "6: the refusals lead in a circle");
});

it("[slow] invariant 6 fails if a step fails in every run", async (t) => {
  breakPlan(t, staticPods, (steps) => steps.map((step) => stopPod(step.host, "missing.yaml")));
  assert.equal(await violationIn(retirement), "6: StaticPods fails in every run");
});

/** These masters have no member, so the product's own check before a member's removal does not stop the run. */
const withoutMember: Story = { ...retirement, shape: "4 masters, etcd on 3 hosts of its own" };

it("[slow] invariant 7 fails if a master is not backed up", async (t) => {
  const stack = await adoptedStack(storyShapes[withoutMember.shape], { acknowledge: [...smallClusterRisks] });
  breakPlan(t, masterBackup, () => []);
  stack.cluster.archives = [];
  const { violations } = await stack.deleteLine(masterName(3)).up();
  assert.deepEqual(violations.map(classOf), ["7: a host leaves without a backup"]);
});

it("[slow] invariant 8 fails if a CA is not handed over", async (t) => {
  breakPlan(t, certificateAuthority, () => []);
  assert.equal(await violationIn(withoutMember), "8: a host leaves with the only copy of a CA");
});
