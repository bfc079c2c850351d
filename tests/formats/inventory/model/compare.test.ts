import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { readInventory } from "../../../../providers/formats/inventory/file.ts";
import { inventoryDifference, verifyInventoryEdit } from "../../../../providers/formats/inventory/model/compare.ts";
import { resolveInventory } from "../../../../providers/formats/inventory/model/resolve.ts";
import { resolveOneFile } from "../one-file.ts";
import { mergedVariables } from "../read.ts";

const resolveIni = (text: string) => resolveOneFile(text, "ini");
const before = `[masters]
m0
m1 x=1
[nodes]
m0 label="{'a': 'b'}"
m1
n1
[all:children]
nodes
[nodes:vars]
secret=CANARY
[empty]
`;
const good = before.replace("m1 x=1\n", "").replace("m1\n", "");
const leaving = new Set(["m1"]);

describe("the verification of an edit", () => {
  it("passes when only the leaving host is gone", () => {
    assert.equal(inventoryDifference(resolveIni(before), resolveIni(good), { leaving }), undefined);
    assert.doesNotThrow(() => verifyInventoryEdit(resolveIni(before), resolveIni(good), { leaving }));
  });

  it("fails if an overridden mapping is lost, because hash_behaviour = merge would have merged it", () => {
    const both = resolveIni(`[a]\nm0 x="{'a': 1}"\n[b]\nm0 x="{'b': 2}"\n[b:vars]\ny={'a': 1}\ny={'b': 2}\n`);
    for (const [entry, what] of [
      [`[a]\nm0\n[b]\nm0 x="{'b': 2}"\n[b:vars]\ny={'a': 1}\ny={'b': 2}\n`, "m0 would get a different value for x"],
      [`[a]\nm0 x="{'a': 1}"\n[b]\nm0 x="{'b': 2}"\n[b:vars]\ny={'b': 2}\n`, "m0 would get a different value for y"],
    ] as const)
      assert.equal(inventoryDifference(both, resolveIni(entry), { leaving }), what);
  });

  const cases: [string, string, string][] = [
    ["the host is still listed somewhere", good.replace("n1", "n1\nm1"), "m1 would still be in nodes"],
    ["another host is removed", good.replace("n1\n", ""), "n1 would be removed"],
    ["a host is added", good.replace("n1", "n1\nn2"), "n2 would be added"],
    ["a host leaves a group", good.replace("[masters]\nm0\n", "[masters]\n"), "m0 would leave the group masters"],
    ["a host joins a group", good.replace("[empty]\n", "[empty]\nn1\n"), "n1 would join the group empty"],
    ["a host's variable changes", good.replace("'b'", "'c'"), "m0 would get a different value for label"],
    ["a host's variable is removed", good.replace(/ label=.*/, ""), "m0 would get a different value for label"],
    ["a host's variable is added", good.replace("n1", "n1 y=2"), "n1 would get a different value for y"],
    ["a group's variable changes", good.replace("CANARY", "OTHER"), "m0 would get a different value for secret"],
    [
      "a variable of a group without hosts changes",
      `${good}[empty:vars]\nx=1\n`,
      "the group empty would get a different value for x",
    ],
    ["a group is removed", good.replace("[empty]\n", ""), "the group empty would be removed"],
    [
      "a group's priority changes",
      good.replace("secret", "ansible_group_priority=9\nsecret"),
      "the group nodes would get a different priority",
    ],
    [
      "a group's parents change",
      `${good}[nodes:children]\nempty\n`,
      "the group empty would get different parent groups",
    ],
    [
      "the order changes",
      good.replace(`m0 label="{'a': 'b'}"\nn1`, `n1\nm0 label="{'a': 'b'}"`),
      "the group all would list its hosts in a different order",
    ],
  ];
  for (const [what, after, sentence] of cases)
    it(`fails when ${what}`, () => {
      assert.notEqual(after, good);
      assert.equal(inventoryDifference(resolveIni(before), resolveIni(after), { leaving }), sentence);
      assert.throws(
        () => verifyInventoryEdit(resolveIni(before), resolveIni(after), { leaving }),
        (error: Error) => {
          assert.equal(
            error.message,
            `Cannot safely remove m1 from the inventory. The automatic edit would have an unintended result: ${sentence}. Edit the inventory manually.`,
          );
          return error.name === "Refusal" && !/CANARY|OTHER/.test(error.message);
        },
      );
    });

  it("ignores the position of a moved host, but compares the order of the others", () => {
    const after = good.replace(`m0 label="{'a': 'b'}"\nn1`, `n1\nm0 label="{'a': 'b'}"`);
    assert.equal(
      inventoryDifference(resolveIni(before), resolveIni(after), { leaving, moved: new Set(["n1"]) }),
      undefined,
    );
    assert.ok(inventoryDifference(resolveIni(before), resolveIni(after), { leaving, moved: new Set(["x"]) }));
  });
});

describe("merging variables", () => {
  const of = (text: string, host = "m"): Record<string, string> =>
    Object.fromEntries(
      [...mergedVariables(resolveIni(text).hosts.get(host) ?? assert.fail())].map(([key, { text: value }]) => [
        key,
        value,
      ]),
    );
  const groups = "[a]\nm\n[b]\nm\n[a:vars]\nx=a\n[b:vars]\nx=b\n";
  const cases: [string, string, string][] = [
    ["groups are ordered by name", groups, "b"],
    ["groups are ordered by priority", `${groups}[a:vars]\nansible_group_priority=2\n`, "a"],
    ["group depth outranks priority", `${groups}[a:vars]\nansible_group_priority=2\n[c:children]\nb\n`, "b"],
    ["the host's own variable wins", `${groups}[z]\nm x='m n'\n`, "m n"],
    ["the host's last line wins", "[a]\nm x=1\n[b]\nm x=2\n", "2"],
    [
      "the group all has the lowest precedence",
      "[all:vars]\nx=all\nansible_group_priority=99\n[a]\nm\n[a:vars]\nx=a\n",
      "a",
    ],
    ["a group with the same name as the host", "[m]\nm x=1\n[n]\nm\n[m:vars]\nx=2\n[m:children]\n", "2"],
  ];
  for (const [what, text, value] of cases) it(what, () => assert.equal(of(text)["x"], value));

  it("takes the port from the first line that lists the host", () => {
    assert.deepEqual(of("[a]\nm:22\n[b]\nm:23\n"), { ansible_port: "22" });
    assert.deepEqual(of("[a]\nm\n[b]\nm:23\n"), {});
  });

  it("lets the last of several files win, and knows the groups of earlier files", () => {
    const files = ["[a]\nm x=1\n[a:vars]\ny=1\n", "[b:children]\na\n[a:vars]\ny=2\n[all]\nm x=2\n"];
    const { hosts, groups: all } = resolveInventory(files.map((text) => readInventory(text, "ini").inventory));
    const m = hosts.get("m") ?? assert.fail();
    assert.deepEqual(m.groups, ["a", "all", "b"]);
    assert.deepEqual(
      [...mergedVariables(m)].map(([key, { text }]) => `${key}=${text}`),
      ["y=2", "x=2"],
    );
    assert.deepEqual(all.get("b")?.hosts, ["m"]);
  });

  it("refuses a priority that is not a number, and an ungrouped host that has a group's name", () => {
    assert.throws(
      () => resolveIni("[a]\n[a:vars]\nansible_group_priority=high\n"),
      /^Refusal: ansible_group_priority of .* group a is not a number/,
    );
    assert.throws(
      () => resolveIni("[all]\na\n[a]\n"),
      /^Refusal: The inventory uses the name a twice: for a group, and for a host that is not in any group\./,
    );
  });
});
