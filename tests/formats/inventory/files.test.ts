/** Tests inventories with several files: which files are edited, in which order, and how the result is verified. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { oldCopiesToDelete } from "../../../providers/cluster/inventory/facts.ts";
import { stayingAs } from "../../../providers/engine/model/change-hosts.ts";
import type { World } from "../../../providers/engine/model/world.ts";
import { renderSteps } from "../../../providers/engine/pages/steps.ts";
import { type GroupFirstHost, editInventories } from "../../../providers/formats/inventory/edit.ts";
import {
  type FileText,
  hostsInGroupOrder,
  inventoryGroups,
  readInventories,
} from "../../../providers/formats/inventory/files.ts";
import { InventoryTexts } from "../../../providers/formats/inventory/texts.ts";
import { planInventory } from "../../../providers/actions/inventory/plan.ts";
import { preflightTexts as judge } from "../../support/preflight.ts";
import { fileFactsOf, removalPlanOf, worldAfter } from "../../support/world.ts";

const asNamedTexts = (texts: Readonly<Record<string, string>>): FileText[] =>
  Object.entries(texts).map(([path, text]) => ({ path, text }));
const edits = (
  texts: Readonly<Record<string, string>>,
  leaving: readonly string[],
  firsts: readonly GroupFirstHost[] = [],
) =>
  editInventories(
    readInventories(asNamedTexts(texts)),
    leaving.map((name) => ({ name, addresses: ["10.0.0.9"] })),
    firsts,
  ).edits.map(({ path, text }) => [path, text]);
const first = (name: string): GroupFirstHost => ({ group: "masters", host: { name, addresses: [] } });

describe("an inventory with several files", () => {
  it("loses the host in every file that lists it, even if a file's groups are declared in another file", () =>
    assert.deepEqual(
      edits(
        {
          "01-masters": "[masters]\nm1\nm2\n",
          "02-other": "[lb]\nl1\n",
          "03.yml": "etcd:\n  hosts:\n    m1:\n    m2: { a: 1 }\n",
          "04-all": "[OSEv3:children]\nmasters\netcd\n[masters:vars]\na=1\n",
        },
        ["m2"],
      ),
      [
        ["01-masters", "[masters]\nm1\n"],
        ["03.yml", "etcd:\n  hosts:\n    m1:\n"],
      ],
    ));

  it("loses an alias in every file, and in the file that gives its address last", () => {
    const texts = {
      a: "[masters]\nalias ansible_host=10.0.0.9\nm1\n",
      b: "[etcd]\nalias\nm1\n",
      c: "[nodes]\nm1\nalias\n",
    };
    const made = edits(texts, ["m2"]);
    assert.deepEqual(
      made.map(([path]) => path),
      ["b", "c", "a"],
    );
    // After a kill at any point, the remaining edits are still found.
    for (const count of [1, 2]) {
      const half = { ...texts, ...Object.fromEntries(made.slice(0, count)) } as Record<string, string>;
      assert.deepEqual(edits(half, ["m2"]), made.slice(count));
    }
  });

  it("moves a group's new first host within the file in which the group begins", () => {
    const texts = { a: "[masters]\nm1\nm2\nm3\n", b: "[masters]\nm4\n" };
    assert.deepEqual(edits(texts, ["m3"], [first("m2")]), [["a", "[masters]\nm2\nm1\n"]]);
    assert.throws(
      () => edits(texts, ["m3"], [first("m4")]),
      /The first hosts of the group are in a, but m4 is listed in another file/,
    );
  });

  const refused: [what: string, texts: Record<string, string>, why: RegExp][] = [
    ["a line in the second file that cannot be parsed", { a: "[m]\nm2\n", b: "[m\n" }, /Refusal: b: Inventory line 1 /],
    ["a group that no file declares", { a: "[m]\nm2\n", b: "[x:children]\nnone\n" }, /group none/],
    [
      "two names of one address with different ports",
      { a: "[m]\nx ansible_host=10.0.0.9\n", b: "[m]\ny ansible_host=10.0.0.9 ansible_port=23\n" },
      /Two inventory hosts point to \S+:\n- x \(address \S+, set in line 2 of a\)\n- y \(address \S+, set in line 2 of b\)\nThey use different SSH ports/,
    ],
  ];
  for (const [what, texts, why] of refused)
    it(`refuses: ${what}`, () => assert.throws(() => edits(texts, ["m2"]), why));

  it("treats two names with the same address and line number in different files as one host", () =>
    assert.deepEqual(edits({ a: "[m]\nx ansible_host=10.0.0.9\n", b: "[m]\ny ansible_host=10.0.0.9\n" }, ["m2"]), [
      ["a", "[m]\n"],
      ["b", "[m]\n"],
    ]));

  it("resolves host order and groups across all files", () => {
    const all = readInventories(asNamedTexts({ a: "[masters]\nm2\n", b: "[masters]\nm1\n[etcd]\nm1\n" }));
    const hosts = ["m1", "m2", "m3"].map((name) => ({ name, addresses: [] }));
    assert.deepEqual(hostsInGroupOrder(all, "masters", hosts), ["m2", "m1"]);
    assert.deepEqual(inventoryGroups(all), { all: ["m1", "m2"], masters: ["m1", "m2"], etcd: ["m1"] });
  });
});

describe("AnsibleInventory with an inventory folder", () => {
  const { world, change } = removalPlanOf(4, [3]);
  const texts = [
    "[masters]\nmaster-[0:3].example.com\n",
    "[etcd]\nmaster-[0:3].example.com\n",
    "[lb]\nlb-0.example.com\n",
  ];
  const [a, b, c] = texts.map((text, at) => fileFactsOf(`/srv/inventory/0${at}`, text));
  assert.ok(a && b && c);
  const kept = ["00.before-101010-abcdef.orig", "00.before-101009-abcdef"];
  const folder: World = {
    ...world,
    inventory: { texts: new InventoryTexts([{ ...a, kept }, b, c]), folder: "/srv/inventory" },
  };
  const keeping = (keep: number) => ({
    ...change,
    settings: { ...change.settings, backup: { ...change.settings.backup, keep } },
  });

  it("plans one step for each changed file, and can resume after any of them", () => {
    const steps = planInventory(folder, change);
    assert.deepEqual(
      steps.map(({ title }) => title),
      ["00", "01"].map((name) => `/srv/inventory/${name}: remove master-3.example.com from every group`),
    );
    const half = steps.slice(0, 1).reduce(worldAfter, folder);
    assert.deepEqual(planInventory(half, change), steps.slice(1));
    assert.deepEqual(planInventory(steps.reduce(worldAfter, folder), change), []);
  });
  it("shows how many backup copies are kept, and which are deleted", () => {
    assert.match(
      renderSteps(planInventory(folder, keeping(7))),
      /saved in the same folder, and listed in \.gitignore there\. Only the newest 7 copies are kept\.(?! After)/,
    );
    const [step] = planInventory(folder, keeping(2));
    assert.ok(step?.do === "edit-inventory");
    assert.deepEqual(step.surplus, ["/srv/inventory/00.before-101009-abcdef"]);
    assert.match(
      renderSteps([step]),
      /newest 2 copies are kept\. .* deletes the older copy \/srv\/inventory\/00\.before-101009-abcdef\.\)$/m,
    );
    assert.equal(oldCopiesToDelete({ ...a, kept }, 1).length, 2);
  });
  const beside: World = {
    ...folder,
    inventory: {
      texts: new InventoryTexts([a]),
      hostVars: [
        "/srv/host_vars/master-3.example.com",
        "/srv/host_vars/192.168.55.21.yaml",
        "/srv/host_vars/master-2.example.com.yml",
        "/srv/host_vars/master-3.example.com.bak",
      ],
      named: [
        { path: "/srv/group_vars/all.yml", lines: [3, 8] },
        { path: "/srv/host_vars/master-3.example.com/main.yml", lines: [1] },
      ],
    },
  };
  it("reports the host_vars of a leaving host, and moves them only if configured", () => {
    const messageFrom = (wanted: typeof change) =>
      judge(beside, wanted, stayingAs(change, "master")).notes.filter((note) => /_vars/.test(note));
    const inventory = { ...change.settings.inventory, moveHostVars: true };
    const asked = { ...change, settings: { ...change.settings, inventory } };
    const names =
      "/srv/group_vars/all.yml refers to a host being retired (line 3, 8). This file is not edited, so update it manually if needed.";
    assert.deepEqual(
      messageFrom(change).map((note) => note.replace(/ has variables .*/, "")),
      ["/srv/host_vars/master-3.example.com", "/srv/host_vars/192.168.55.21.yaml", names],
    );
    assert.deepEqual(messageFrom(asked), [names]);
    assert.deepEqual(
      planInventory(beside, change).map((step) => step.do),
      ["edit-inventory"],
    );
    const steps = planInventory(beside, asked);
    assert.deepEqual(
      steps.map((step) => step.do),
      ["move-host-vars", "edit-inventory"],
    );
    assert.match(
      renderSteps(steps),
      /this machine: move \/srv\/host_vars\/master-3\.example\.com, \S+21\.yaml into the subfolder retired-<run>/,
    );
    assert.deepEqual(planInventory(steps.reduce(worldAfter, beside), asked), []);
    assert.deepEqual(
      planInventory(steps.slice(0, 1).reduce(worldAfter, beside), asked).map((step) => step.do),
      ["edit-inventory"],
    );
  });
  it("finds the masters in any of the files", () =>
    assert.deepEqual(judge(folder, change, stayingAs(change, "master")).refusals, []));
});
