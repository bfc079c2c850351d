import assert from "node:assert/strict";
import { test } from "node:test";
import type { Step } from "../../../providers/engine/model/step.ts";
import { outlineOf } from "../../../providers/engine/pages/outline.ts";
import { planHash } from "../../../providers/engine/pages/plan-hash.ts";
import { invocation, setInvocation } from "../../../providers/formats/text/invocation.ts";
import { mastersOf, removalPlanOf } from "../../support/world.ts";
import { planOf } from "./plan.ts";

const { world, change } = removalPlanOf(4, [3], []);
const outline = outlineOf(planOf(world, change, mastersOf(4)));
const approvedHash = planHash(outline, change);

const hashWith = (edit: (step: Step) => Step): string =>
  planHash({ ...outline, parts: outline.parts.map((row) => ({ ...row, steps: row.steps.map(edit) })) }, change);

test("rewording titles, notes and comments keeps an approval valid", () => {
  const reworded = hashWith((step) => ({
    ...step,
    title: "another title",
    notes: ["another note"],
    commands: ["# another comment", ...(step.commands ?? []).map((command) => `${command}  # another remark`)],
  }));
  assert.equal(reworded, approvedHash);
});

test("a write to etcd keeps an approval valid", () => {
  assert.equal(
    hashWith((step) => (step.do === "snapshot" ? { ...step, revision: "987654321" } : step)),
    approvedHash,
  );
});

const edits: Readonly<Record<string, (step: Step) => Step>> = {
  "another member": (step) => (step.do === "remove-member" ? { ...step, member: "abc123" } : step),
  "another pod to evict": (step) => (step.do === "drain" ? { ...step, evicts: [...step.evicts, "shop/cart-1"] } : step),
  "another host": (step) => (step.do === "snapshot" ? { ...step, host: "other.example.com" } : step),
  "another command": (step) => ({ ...step, commands: [...(step.commands ?? []), "reboot"] }),
  "another byte in a file": (step) =>
    step.do === "edit" ? { ...step, edit: { ...step.edit, after: `${step.edit.after} ` } } : step,
};
for (const [difference, edit] of Object.entries(edits))
  test(`${difference} needs a new approval`, () => assert.notEqual(hashWith(edit), approvedHash));

test("other backup settings need a new approval", () => {
  for (const backup of [{ keep: 1 }, { archive: "/elsewhere" }, { encrypt: "./key.pub" }, { rehearsal: false }]) {
    const settings = { ...change.settings, backup: { ...change.settings.backup, ...backup } };
    assert.notEqual(planHash(outline, { ...change, settings }), approvedHash, JSON.stringify(backup));
  }
});

test("a plan has the same id in another checkout of the project", (t) => {
  const before = invocation;
  t.after(() => setInvocation(before));
  const hashIn = (folder: string, path: string): string => {
    setInvocation({ ...before, project: folder });
    return hashWith((step) => ({ ...step, commands: [`edit ${path}`] }));
  };
  assert.equal(hashIn("/builds/1", "/builds/1/hosts"), hashIn("/home/alice", "/home/alice/hosts"));
  assert.notEqual(hashIn("/builds/1", "/builds/10/hosts"), hashIn("/builds/2", "/builds/20/hosts"));
});
