/** Tests which inventory is selected by default, using real files. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { describe, it } from "node:test";
import { ansibleAccess } from "../../../commands/init/ansible-log-in.ts";
import { defaultInventory } from "../../../providers/cluster/inventory/collect-default.ts";
import { loginFromAnsibleCfg, loginFromEnvironment } from "../../../providers/formats/inventory/ansible-cfg.ts";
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

describe("the names that only Ansible 2.6 and 2.7 follow", () => {
  const selected = (options: string, environment: Record<string, string> = {}): string => {
    putCfgFile("checkout/ansible.cfg", `[defaults]\n${options}\n`);
    const { path, through } = defaultInventory(cfgSurroundings(environment));
    return `${path.replace(`${cfgFolder}/checkout/`, "")}, ${through}`;
  };

  it("select the inventory, unless a newer name is set", () => {
    assert.match(selected("hostfile = a"), /^a, which is set in \S+ as `hostfile` \(ignored since Ansible 2\.8\)$/);
    assert.match(selected("inventory = b\nhostfile = a"), /^b, /);
    assert.match(selected("hostfile = a", { ANSIBLE_HOSTS: "c" }), /^c, .* ANSIBLE_HOSTS \(ignored since/);
    assert.throws(() => selected("hostfile ="), /sets `hostfile` to an empty value/);
  });

  it("are refused if the versions would read different inventories, until ANSIBLE_INVENTORY decides", () => {
    assert.throws(
      () => selected("inventory = b", { ANSIBLE_HOSTS: "c" }),
      /ANSIBLE_HOSTS to \S+\/c, but later .*\/b\./,
    );
    assert.match(selected("inventory = b", { ANSIBLE_HOSTS: "b" }), /^b, /);
    assert.match(selected("inventory = b", { ANSIBLE_HOSTS: "c", ANSIBLE_INVENTORY: "d" }), /^d, /);
  });

  const fromFile = (option: string) => loginFromAnsibleCfg(`[defaults]\n${option}\n`, "ansible.cfg");
  const logIns: [what: string, values: Map<string, string>, become: boolean, note: RegExp][] = [
    ["sudo", fromFile("sudo = True"), true, /^$/],
    ["ANSIBLE_SUDO", loginFromEnvironment({ ANSIBLE_SUDO: "1" }), true, /^$/],
    ["su", fromFile("su = yes"), true, /ansible_su .* Only sudo is supported/],
    ["ANSIBLE_SU", loginFromEnvironment({ ANSIBLE_SU: "no" }), false, /^$/],
    ["ansible_sudo_password", new Map([["ansible_sudo_password", "x"]]), false, /passwords are not supported/],
    ["ansible_su_pass", new Map([["ansible_su_pass", "x"]]), false, /passwords are not supported/],
  ];
  for (const [what, values, become, note] of logIns)
    it(`include ${what}`, () => {
      const { logIn, notTaken } = ansibleAccess("m0", (variable) => values.get(variable) ?? "");
      assert.equal(logIn.become, become);
      assert.match(notTaken.join(), note);
    });
});
