/** Which inventory Ansible takes by default: ours beside Ansible's own answer, with real files. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { chmodSync, mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterEach, beforeEach, describe, it } from "node:test";
import { type AnsibleSurroundings, defaultInventory } from "../../providers/ansible-inventory/look-default.ts";
import { withoutAnsible } from "./ansible.ts";

let cfgFolder: string;
beforeEach(() => {
  cfgFolder = mkdtempSync(join(realpathSync(tmpdir()), "cfg-"));
  for (const name of ["home", "checkout", "system"]) mkdirSync(join(cfgFolder, name), { mode: 0o755 });
});
afterEach(() => rmSync(cfgFolder, { recursive: true }));

const around = (environment: Record<string, string> = {}): AnsibleSurroundings => ({
  environment: Object.fromEntries(
    Object.entries(environment).map(([key, value]) => [key, value.replace("@", cfgFolder)]),
  ),
  folder: join(cfgFolder, "checkout"),
  home: join(cfgFolder, "home"),
  system: join(cfgFolder, "system"),
});
function put(name: string, text: string): void {
  mkdirSync(dirname(join(cfgFolder, name)), { recursive: true });
  writeFileSync(join(cfgFolder, name), text);
}

interface Case {
  readonly what: string;
  /** Path below the root → text. */
  readonly files?: Readonly<Record<string, string>>;
  readonly environment?: Record<string, string>;
  readonly open?: boolean;
  readonly path: string;
  readonly through: RegExp;
}
const cfgWithInventory = (path: string): string =>
  `[defaults]\n# comment\nforks = 5\ninventory = ${path}\n[ssh_connection]\ninventory=no\n`;
const cases: Case[] = [
  { what: "no ansible.cfg", path: "system/hosts", through: /^Ansible's default: there is no ansible\.cfg$/ },
  {
    what: "one that names none",
    files: { "home/.ansible.cfg": "[defaults]\nforks=5\n", "system/ansible.cfg": cfgWithInventory("/x") },
    path: "system/hosts",
    through: /^Ansible's default: \S+home\/\.ansible\.cfg names none$/,
  },
  {
    what: "the checkout's, relative to it",
    files: { "checkout/ansible.cfg": cfgWithInventory("./inv/hosts"), "home/.ansible.cfg": cfgWithInventory("/x") },
    path: "checkout/inv/hosts",
    through: /^which \S+checkout\/ansible\.cfg names$/,
  },
  {
    what: "the checkout's is passed over where everybody may write",
    files: { "checkout/ansible.cfg": cfgWithInventory("/x"), "home/.ansible.cfg": cfgWithInventory("~/hosts") },
    open: true,
    path: "home/hosts",
    through:
      /^which \S+home\/\.ansible\.cfg names; \S+checkout\/ansible\.cfg is not read, since everybody may write its folder$/,
  },
  {
    what: "ANSIBLE_CONFIG of this process, a folder",
    files: { "other/ansible.cfg": cfgWithInventory("hosts.yml"), "checkout/ansible.cfg": cfgWithInventory("/x") },
    environment: { ANSIBLE_CONFIG: "@/other" },
    path: "other/hosts.yml",
    through: /^which \S+other\/ansible\.cfg names$/,
  },
  {
    what: "ANSIBLE_CONFIG that is not there",
    files: { "checkout/ansible.cfg": cfgWithInventory("a") },
    environment: { ANSIBLE_CONFIG: "@/none" },
    path: "checkout/a",
    through: /checkout/,
  },
  {
    what: "ANSIBLE_INVENTORY of this process",
    files: { "checkout/ansible.cfg": cfgWithInventory("/x") },
    environment: { ANSIBLE_INVENTORY: "@/mine" },
    path: "mine",
    through: /^which ANSIBLE_INVENTORY of pulumi's environment names$/,
  },
];

/** Spelt as `configparser` takes them. */
const spellings: [what: string, text: string][] = [
  ["a colon", "[defaults]\ninventory: ./hosts\n"],
  ["capitals", "[defaults]\nINVENTORY = ./hosts\n"],
  ["a comment behind it", "[defaults] # ours\ninventory = ./hosts ; not [masters]\n"],
  ["the value on a line of its own", "[defaults]\ninventory =\n  # here\n  ./hosts\n"],
  ["indented, from Windows", "[defaults]\r\n  forks = 5\r\n  inventory=./hosts\r\n"],
  ["in the section for all others", "[DEFAULT]\ninventory = ./hosts\n[defaults]\nforks = 5\n"],
];
for (const [what, text] of spellings)
  cases.push({ what, files: { "checkout/ansible.cfg": text }, path: "checkout/hosts", through: /checkout/ });
cases.push({
  what: "no comment: a number sign behind the path",
  files: { "checkout/ansible.cfg": cfgWithInventory("hosts # ours") },
  path: "checkout/hosts # ours",
  through: /checkout/,
});

function writeCaseFiles({ files = {}, open = false }: Case): void {
  for (const [name, text] of Object.entries(files)) put(name, text);
  if (open) chmodSync(join(cfgFolder, "checkout"), 0o777);
}

describe("the default inventory", () => {
  for (const example of cases) {
    it(example.what, () => {
      writeCaseFiles(example);
      const { path, through } = defaultInventory(around(example.environment));
      assert.equal(path, join(cfgFolder, example.path));
      assert.match(through, example.through);
    });
    // its default lies below /etc, where no test writes
    if (example.path !== "system/hosts")
      it(`${example.what}: as Ansible says`, { skip: withoutAnsible }, () => {
        writeCaseFiles(example);
        const { environment, folder, home } = around(example.environment);
        const dumped = execFileSync("ansible-config", ["dump"], {
          cwd: folder,
          encoding: "utf8",
          env: { PATH: process.env["PATH"], LC_ALL: "C.UTF-8", HOME: home, ...environment },
          stdio: ["ignore", "pipe", "ignore"],
        });
        assert.match(dumped, new RegExp(`^DEFAULT_HOST_LIST\\(.*\\) = \\['${join(cfgFolder, example.path)}'\\]$`, "m"));
      });
  }

  const refused: [what: string, value: string, why: RegExp][] = [
    [
      "several",
      "a, b",
      /^\S+ansible\.cfg names several inventories \(a, b\), and one is edited: name a file or folder/,
    ],
    ["a list of one host", "m1,", /names a list of hosts/],
    ["a macro", "{{CWD}}/hosts", /which only Ansible can resolve/],
    ["a variable", "$HOME/hosts", /which only Ansible can resolve/],
    ["quotes", "'hosts'", /takes quotes .* for a part of the name: write the path alone/],
    ["nothing", "", /ansible\.cfg says `inventory` without a path: name a file or folder/],
    ["two of them", "a\ninventory = b", /names the inventory 2 times \(a; b\)/],
    ["a line that Ansible does not understand", "a\nb", /cannot read \S+ansible\.cfg: line 5 is neither a section nor/],
  ];
  for (const [what, value, message] of refused)
    it(`refused: ${what}`, () => {
      put("checkout/ansible.cfg", cfgWithInventory(value));
      assert.throws(() => defaultInventory(around()), { message });
    });
  it("refused: a key in front of the first section", () => {
    put("checkout/ansible.cfg", "inventory = ./hosts\n");
    assert.throws(
      () => defaultInventory(around()),
      /line 1 stands in front of the first section, such as \[defaults\]/,
    );
  });
});
