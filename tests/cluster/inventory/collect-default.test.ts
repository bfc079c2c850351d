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
      /^\S+ansible\.cfg specifies several inventories .*`a, b`.* can edit only one .*Change the value to the full path of one inventory/,
    ],
    ["a list of one host", "m1,", /specifies a list of hosts/],
    ["a template", "{{ here }}/hosts", /contains a template/],
    ["an unset variable", "$SITE/hosts", /The path \$SITE\/hosts contains an environment variable that is not set/],
    ["another user's home", "~nobody-else/hosts", /another user's home/],
    ["quotes", "'hosts'", /treats quotes .* as part of the path\. Write the path on one line, without quotes/],
    [
      "nothing",
      "",
      /ansible\.cfg sets `inventory` to an empty value\. Change the value to the full path of one inventory/,
    ],
    ["two inventory settings", "a\ninventory = b", /sets `inventory` 2 times, with different values\.\n- a\n- b\n/],
    [
      "a line that Ansible does not understand",
      "a\nb",
      /ansible\.cfg has a syntax error, so Ansible cannot read it\. Line 5 is neither a section header nor/,
    ],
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
      /Line 1 comes before the first section header, such as \[defaults\]/,
    );
  });
});
