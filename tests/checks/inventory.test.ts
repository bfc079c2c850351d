/** Tests Preflight's notes about an inventory with templates, duplicate variables, or lines left by a scale-up. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { AnsibleVerdict } from "../../providers/cluster/inventory/ansible-check.ts";
import { isLeaving } from "../../providers/engine/model/change-hosts.ts";
import { inventoryReturnNotes } from "../../providers/actions/inventory/plan-return.ts";
import { planInventory } from "../../providers/actions/inventory/plan.ts";
import { preflightTexts as judge } from "../support/preflight.ts";
import { inventoryOfFile, inventoryText, master, masterAddress, mastersOf, removalPlanOf } from "../support/world.ts";

const { world, change } = removalPlanOf(4, [3]);
const templateNotes = (text: string, before: Readonly<Record<string, string>> | undefined = mastersOf(4)) =>
  judge({ ...world, inventory: inventoryOfFile("/h", text) }, change, before).notes.filter((message) =>
    /template/.test(message),
  );

describe("an ansible_host that is a template", () => {
  const alias = `${inventoryText(3)}[new_masters]\nm3\n`;

  it("does not prevent the removal of a host that is listed by its name", () => {
    const text = `${inventoryText(4)}[x]\nmaster-3.example.com ansible_host="{{ lookup('dig', inventory_hostname) }}"\n`;
    assert.deepEqual(templateNotes(text), []);
    const [step] = planInventory({ ...world, inventory: inventoryOfFile("/h", text) }, change);
    assert.equal(step?.do === "edit-inventory" && step.edit.after, `${inventoryText(3)}[x]\n`);
  });

  it("is reported, without its value, if it may hide the leaving host, both as a host and as a group variable", () => {
    for (const text of [
      `${alias}[x]\nm3 ansible_host="{{ canary }}"\n`,
      `${alias}[x]\nm3\n[x:vars]\nansible_host={{ canary }}\n`,
    ]) {
      const [note, ...none] = templateNotes(text);
      assert.match(
        note ?? "",
        /^Could not find master-3\.example\.com in the inventory by name or by address\. If the inventory host m3 is the same machine, remove m3 from the inventory manually\. .* ansible_host of m3: the value is a template/,
      );
      assert.deepEqual(none, []);
      assert.doesNotMatch(note ?? "", /canary/);
      assert.deepEqual(planInventory({ ...world, inventory: inventoryOfFile("/h", text) }, change), []);
    }
  });

  it("is not reported if the host has already left, or if the address is not a template", () => {
    const text = `${alias}[x]\nm3 ansible_host="{{ canary }}"\n`;
    assert.deepEqual(templateNotes(text, mastersOf(3)), []);
    assert.deepEqual(templateNotes(`${alias}[x]\nm3 ansible_host=${masterAddress(3)}\n`), []);
    assert.deepEqual(templateNotes(alias), []);
    assert.equal(isLeaving(master(3), change), true);
  });
});

it("a master left in [new_masters] by a scale-up must be moved manually, and is not added a second time", () => {
  const text = `[new_masters]\n${master(3)}\n[new_nodes]\n${master(3)}\n${inventoryText(3)}`;
  const steady = removalPlanOf(4, []);
  const left = { ...steady.world, inventory: inventoryOfFile("/h", text) };
  const remedy =
    /Move its line from \[new_masters\] \(line 2\) to \[masters\], and from \[new_nodes\] \(line 4\) to \[nodes\]\.$/;
  assert.match(judge(left, steady.change, undefined).refusals.join("\n"), remedy);
  assert.match(inventoryReturnNotes(left, steady.change).join("\n"), remedy);
});

it("a duplicate YAML variable is reported with its lines, the last value wins, and both lines are kept", () => {
  const staying = `masters:\n  vars:\n    a: canary\n    a: { b: 1,\n      b: 2 }\n  hosts:\n    master-[0:2].example.com:\n`;
  const text = `${staying}    m3:\n      ansible_host: 10.0.0.1\n      ansible_host: ${masterAddress(3)}\n`;
  const twice = { ...world, inventory: inventoryOfFile("/h.yml", text) };
  const { refusals, notes } = judge(twice, change, mastersOf(4));
  assert.deepEqual(refusals, []);
  assert.match(notes.join("\n"), /\/h\.yml sets a variable more than once \(line 4, 5, 10\)\. The last value is used/);
  const [step] = planInventory(twice, change);
  assert.equal(step?.do === "edit-inventory" && step.edit.after, staying);
});

describe("a group whose first host depends on Ansible's version", () => {
  const lines = (...numbers: number[]): string => numbers.map((n) => `${master(n)}\n`).join("");
  const masters = `[masters]\n${lines(0, 1, 2, 3)}`;
  const withChild = (own: number[], child: number[]): string =>
    `${masters}[etcd]\n${lines(...own)}[etcd:children]\nmore\n[more]\n${lines(...child)}`;
  const twoChildren = `[a]\n${lines(0, 1)}[b]\n${lines(2, 3)}[masters:children]\na\nb\n[etcd]\n${lines(0, 1, 2, 3)}`;
  const cases: [what: string, text: string, leaving: number[], expected: "note" | "refusal" | "nothing"][] = [
    ["own hosts and a child group", withChild([0, 1], [2, 3]), [], "note"],
    ["two child groups", twoChildren, [], "note"],
    ["only one child group", `${masters}[etcd:children]\nmasters\n`, [0], "nothing"],
    ["the same first host everywhere", withChild([0, 1, 2], [0, 1, 3]), [0], "nothing"],
    ["the etcd CA stays where it is", withChild([0, 1], [2, 3]), [3], "note"],
    ["the etcd CA would move", withChild([0, 1], [2, 3]), [0], "refusal"],
    ["the first hosts differ only afterwards", withChild([0, 1], [0, 2, 3]), [0], "refusal"],
    ["the first hosts differ only beforehand", withChild([0], [1, 2, 3]), [0], "nothing"],
    ["every master gets OpenShift's CA", twoChildren, [0], "note"],
  ];
  for (const [what, text, leaving, expected] of cases)
    it(`${what}: ${expected}`, () => {
      const plan = removalPlanOf(4, leaving);
      const result = judge({ ...plan.world, inventory: inventoryOfFile("/h", text) }, plan.change, mastersOf(4));
      const count = (messages: readonly string[]): number =>
        messages.filter((message) => /depends on Ansible's version.*any of master-.*directly in/s.test(message)).length;
      assert.deepEqual(
        [count(result.notes), count(result.refusals)],
        [Number(expected === "note"), Number(expected === "refusal")],
      );
    });
});

describe("a YAML inventory, whose order Ansible ignores on Python 2", () => {
  /** Returns how many notes and refusals the order causes. */
  function countFor(leaving: number, order: readonly number[], ansible: AnsibleVerdict): number[] {
    const hosts = order.map((n) => `    ${master(n)}:\n`).join("");
    const inventory = inventoryOfFile("/h.yml", `masters:\n  hosts:\n${hosts}etcd:\n  hosts:\n${hosts}`);
    const plan = removalPlanOf(4, [leaving]);
    const { notes, refusals } = judge({ ...plan.world, inventory, ansible }, plan.change, mastersOf(4));
    return [notes, refusals].map((messages) => messages.filter((message) => message.includes("On Python 2")).length);
  }
  const secondIsFirst = { agrees: true, firstEtcdHost: master(2) } as const;

  it("is refused if the etcd CA would go to another host than Ansible's first, until that host is moved up", () => {
    assert.deepEqual(countFor(0, [0, 1, 2, 3], secondIsFirst), [0, 1]);
    assert.deepEqual(countFor(0, [0, 2, 1, 3], secondIsFirst), [0, 0]);
  });
  it("does not matter if the CA stays", () => assert.deepEqual(countFor(3, [0, 1, 2, 3], secondIsFirst), [0, 0]));
  it("gets a note if Ansible could not be asked", () =>
    assert.deepEqual(countFor(0, [0, 1, 2, 3], { unanswered: "not installed" }), [1, 0]));
});
