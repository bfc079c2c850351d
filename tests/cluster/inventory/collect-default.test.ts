/** Tests which inventory is selected by default, using real files. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { describe, it } from "node:test";
import { defaultInventory } from "../../../providers/cluster/inventory/collect-default.ts";
import {
  cfgFolder,
  cfgSurroundings,
  cfgWithInventory,
  defaultInventoryCases,
  putCfgFile,
  useCfgFolder,
  writeCaseFiles,
} from "../../resources/ansible-inventory/default-cases.ts";

useCfgFolder();

describe("the default inventory", () => {
  for (const example of defaultInventoryCases) {
    it(example.what, () => {
      writeCaseFiles(example);
      const { path, through } = defaultInventory(cfgSurroundings(example.environment));
      assert.equal(path, join(cfgFolder, example.path));
      assert.match(through, example.through);
    });
  }

  const refused: [what: string, value: string, why: RegExp][] = [
    [
      "several",
      "a, b",
      /^\S+ansible\.cfg names several inventories \(a, b\), and one is edited: name a file or folder/,
    ],
    ["a list of one host", "m1,", /names a list of hosts/],
    ["a template", "{{ here }}/hosts", /which has a template/],
    ["an unset variable", "$SITE/hosts", /names the inventory \$SITE\/hosts, which has .* an unset variable/],
    ["another user's home", "~nobody-else/hosts", /another user's home/],
    ["quotes", "'hosts'", /takes quotes .* for a part of the name: write the path alone/],
    ["nothing", "", /ansible\.cfg says `inventory` without a path: name a file or folder/],
    ["two inventory settings", "a\ninventory = b", /names the inventory 2 times \(a; b\)/],
    ["a line that Ansible does not understand", "a\nb", /cannot read \S+ansible\.cfg: line 5 is neither a section nor/],
  ];
  for (const [what, value, message] of refused)
    it(`refuses ${what}`, () => {
      putCfgFile("checkout/ansible.cfg", cfgWithInventory(value));
      assert.throws(() => defaultInventory(cfgSurroundings()), { message });
    });
  it("refuses a key before the first section", () => {
    putCfgFile("checkout/ansible.cfg", "inventory = ./hosts\n");
    assert.throws(
      () => defaultInventory(cfgSurroundings()),
      /line 1 stands in front of the first section, such as \[defaults\]/,
    );
  });
});
