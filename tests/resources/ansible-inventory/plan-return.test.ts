/** Tests that a declared, working master is restored in the inventory, with its variables and at its old position. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { withLeaving } from "../../../providers/engine/model/change-edits.ts";
import type { Step } from "../../../providers/engine/model/step.ts";
import type { Change, World } from "../../../providers/engine/model/world.ts";
import { InventoryTexts } from "../../../providers/formats/inventory/texts.ts";
import { planInventoryReturn } from "../../../providers/actions/inventory/plan-return.ts";
import { ansibleInventory } from "../../../providers/resources/ansible-inventory/resource.ts";
import {
  fileFactsOf,
  inventoryOfFile,
  master,
  removalPlanOf,
  unreachable,
  withMaster,
  worldAfter,
} from "../../support/world.ts";

const m = (n: number): string => master(n);
const before = `[masters]\n${m(0)}\n# the one in room 2\n${m(1)} x='a b' # c\n${m(2)}\n[etcd]\nmaster-[0:2].example.com a=1\n`;
const without1 = `[masters]\n${m(0)}\n# the one in room 2\n${m(2)}\n[etcd]\n${m(0)} a=1\n${m(2)} a=1\n`;
const keptCopyOf = (text: string, name = "hosts") => fileFactsOf(`/srv/${name}.before-101010-abcdef.orig`, text);

const { world, change: removing } = removalPlanOf(4, [3]);
const change: Change = withLeaving(removing, {});
const worldWithCopies = (text: string, former: readonly string[]): World => ({
  ...world,
  inventory: inventoryOfFile("/srv/hosts", text, { former: former.map((name) => keptCopyOf(name)) }),
});
const texts = (steps: readonly Step[]) =>
  steps.map((step) => (step.do === "edit-inventory" ? [step.edit.before.path, step.edit.after] : [step.do]));

describe("a working master that is missing from the inventory", () => {
  it("is restored at its old position, after which nothing more is planned", () => {
    const state = worldWithCopies(without1, [before]);
    const steps = ansibleInventory.plan(state, change);
    assert.deepEqual(texts(steps), [["/srv/hosts", before]]);
    assert.match(
      steps[0]?.title ?? "",
      /^\/srv\/hosts: restore the lines of the configured master master-1\.example\.com from \/srv\/hosts\.before-101010-abcdef\.orig$/,
    );
    assert.deepEqual(ansibleInventory.plan(steps.reduce(worldAfter, state), change), []);
  });

  it("is restored with its variables in each file of a folder, from the newest copy that lists it", () => {
    const files = [
      {
        ...fileFactsOf("/srv/hosts", `[masters]\n${m(0)}\n${m(2)}\n`),
        former: [keptCopyOf(`[masters]\n${m(0)}\n`), keptCopyOf(`[masters]\n${m(0)}\n${m(1)} x=1\n${m(2)}\n`)],
      },
      {
        ...fileFactsOf("/srv/inv/b", `[etcd]\n${m(0)}\n${m(2)}\n`),
        former: [keptCopyOf(`[etcd]\n${m(0)}\n${m(1)} y=2\n${m(2)}\n`, "b")],
      },
    ];
    const state: World = { ...world, inventory: { texts: new InventoryTexts(files), folder: "/srv/inv" } };
    const steps = ansibleInventory.plan(state, change);
    assert.deepEqual(texts(steps), [
      ["/srv/inv/b", `[etcd]\n${m(0)}\n${m(1)} y=2\n${m(2)}\n`],
      ["/srv/hosts", `[masters]\n${m(0)}\n${m(1)} x=1\n${m(2)}\n`],
    ]);
    // The run is killed between the two edits.
    assert.deepEqual(
      texts(ansibleInventory.plan(steps.slice(0, 1).reduce(worldAfter, state), change)),
      texts(steps.slice(1)),
    );
    assert.deepEqual(ansibleInventory.plan(steps.reduce(worldAfter, state), change), []);
  });

  it("is restored in the same edit as a second missing master", () => {
    const both = `[masters]\n${m(0)} a=0\n${m(1)}\n${m(2)}\n`;
    const state = worldWithCopies(`[masters]\n${m(2)}\n`, [both]);
    const steps = planInventoryReturn(state, change);
    assert.deepEqual(texts(steps), [["/srv/hosts", both]]);
    assert.match(
      steps[0]?.title ?? "",
      /restore the lines of the configured masters master-0\.example\.com, master-1\.example\.com from/,
    );
    // The lifecycle requires an empty plan after the steps have run.
    assert.deepEqual(planInventoryReturn(steps.reduce(worldAfter, state), change), []);
  });

  it("is restored even if another master cannot be", () => {
    const state = worldWithCopies(`[masters]\n${m(2)}\n`, [`[masters]\n${m(1)} k=v\n${m(2)}\n`]);
    assert.deepEqual(texts(planInventoryReturn(state, change)), [["/srv/hosts", `[masters]\n${m(1)} k=v\n${m(2)}\n`]]);
    assert.match(
      ansibleInventory.notes(state, change).join(),
      /^master-0\.example\.com is a configured master, .* No backup copy of the inventory lists it/,
    );
  });

  const yaml = (lines: readonly string[]) => `masters:\n  hosts:\n${lines.map((line) => `    ${line}\n`).join("")}`;
  const inYaml = (now: string, former: string): World => ({
    ...world,
    inventory: inventoryOfFile("/srv/h.yml", now, {
      former: [fileFactsOf("/srv/h.yml.before-101010-abcdef.orig", former)],
    }),
  });
  const [m0, m1, m2] = [`${m(0)}:`, `${m(1)}: { x: "a b" } # c`, `${m(2)}:`];

  it("is restored in a YAML inventory", () => {
    const state = inYaml(yaml([m0, m2]), yaml([m0, m1, m2]));
    const steps = ansibleInventory.plan(state, change);
    assert.deepEqual(texts(steps), [["/srv/h.yml", yaml([m0, m1, m2])]]);
    assert.deepEqual(ansibleInventory.plan(steps.reduce(worldAfter, state), change), []);
    assert.deepEqual(ansibleInventory.notes(state, change), []);
  });

  it("is restored even if its groups and its name are spread over several files", () => {
    const etcd = (names: readonly string[]) =>
      `etcd:\n  hosts:\n${names.map((name) => `    ${name}: # ${name}\n`).join("")}`;
    const hosts = (more: string) => `[all:children]\netcd\n[masters]\n${m(0)}\n${more}${m(2)}\n`;
    const addresses = (more: string) => `${m(0)}\n${more}${m(2)}\n`;
    const file = (name: string, now: string, former: string) => ({
      ...fileFactsOf(`/srv/inv/${name}`, now),
      former: [fileFactsOf(`/srv/inv/${name}.before-101010-abcdef.orig`, former)],
    });
    const alias = "second ansible_host=192.168.55.12\n";
    const state: World = {
      ...world,
      inventory: {
        texts: new InventoryTexts([
          file("a.yml", etcd([m(0), m(2)]), etcd([m(0), "second", m(2)])),
          file("b", hosts(""), hosts("second k=v\n")),
          file("c", addresses(""), addresses(alias)),
        ]),
        folder: "/srv/inv",
      },
    };
    const steps = ansibleInventory.plan(state, change);
    assert.deepEqual(texts(steps), [
      ["/srv/inv/a.yml", etcd([m(0), "second", m(2)])],
      ["/srv/inv/c", addresses(alias)],
      ["/srv/inv/b", hosts("second k=v\n")],
    ]);
    assert.deepEqual(ansibleInventory.plan(steps.reduce(worldAfter, state), change), []);
    assert.deepEqual(ansibleInventory.notes(state, change), []);
  });

  it("is not restored if Ansible disagrees with the edit", () => {
    const state = inYaml(yaml([m0, m2]), yaml([m0, m1, m2]));
    const no = { difference: "m9 would be removed from the group masters", back: [m(1)] };
    assert.deepEqual(ansibleInventory.plan({ ...state, ansible: no }, change), []);
    assert.match(
      ansibleInventory.notes({ ...state, ansible: no }, change).join(),
      /^This run cannot add master-1.* the automatic edit would give a wrong result: m9 would/,
    );
    // A difference that Ansible reports for a removal does not affect the return.
    assert.equal(ansibleInventory.plan({ ...state, ansible: { difference: "m9" } }, change).length, 1);
  });

  it("is restored by the same edit that removes a leaving host", () => {
    const state = worldWithCopies(`${without1}[lb]\n${m(3)}\n`, [before]);
    const steps = ansibleInventory.plan(state, removing);
    assert.deepEqual(texts(steps), [["/srv/hosts", `${before}[lb]\n`]]);
    assert.match(
      steps[0]?.title ?? "",
      /: remove master-3\S+ from every group; restore the lines of the configured master master-1/,
    );
    assert.deepEqual(ansibleInventory.plan(steps.reduce(worldAfter, state), removing), []);
  });

  const gone = worldWithCopies(without1, [before]);
  const none: [what: string, world: World, told: RegExp | undefined][] = [
    ["a master that is already listed", worldWithCopies(before, [before]), undefined],
    ["a master that cannot be reached", unreachable(gone, m(1)), undefined],
    [
      "a master whose API is not ready",
      withMaster(gone, m(1), { readiness: { ready: false, asked: "", seen: "" } }),
      undefined,
    ],
    ["a master whose etcd cannot be queried", withMaster(gone, m(1), { etcd: undefined }), undefined],
    [
      "a master that no copy lists",
      worldWithCopies(without1, [without1]),
      /is missing from \[masters\] .* No backup copy of the inventory lists it/,
    ],
    [
      "a master whose section is gone",
      worldWithCopies(`[masters]\n${m(0)}\n${m(2)}\n`, [before]),
      /copy line 7 from the inventory's backup .* Its former section \[etcd\] no longer exists/,
    ],
    [
      "a master in a YAML inventory that was reindented",
      inYaml(yaml([m0, m2]).replaceAll("  ", "   "), yaml([m0, m1, m2])),
      /Add the host to the inventory manually\. The inventory's backup .* lists the host in these groups: masters \(line 4\)\. .* is now indented differently from line 4 of the backup/,
    ],
    ["a master in an inventory that cannot be parsed", worldWithCopies("[masters\n", [before]), undefined],
    ["a master in an inventory that cannot be read", { ...world, inventory: { unreachable: "no" } }, undefined],
  ];
  for (const [what, state, expected] of none)
    it(`does not restore ${what}`, () => {
      assert.deepEqual(ansibleInventory.plan(state, change), []);
      const notes = ansibleInventory.notes(state, change);
      assert.equal(notes.length, expected === undefined ? 0 : 1, notes.join());
      if (expected !== undefined) assert.match(notes[0] ?? "", expected);
    });
});
