/** Test cases: Ansible configurations, and the default inventory that each of them selects. */
import { chmodSync, mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterEach, beforeEach } from "node:test";
import { type AnsibleContext } from "../../../providers/cluster/inventory/collect-default.ts";

export let cfgFolder: string;

/** Gives each test an empty `cfgFolder`. */
export function useCfgFolder(): void {
  beforeEach(() => {
    cfgFolder = mkdtempSync(join(realpathSync(tmpdir()), "cfg-"));
    for (const name of ["home", "checkout", "system"]) mkdirSync(join(cfgFolder, name), { mode: 0o755 });
  });
  afterEach(() => rmSync(cfgFolder, { recursive: true }));
}

export const cfgSurroundings = (environment: Record<string, string> = {}): AnsibleContext => ({
  environment: Object.fromEntries(
    Object.entries(environment).map(([key, value]) => [key, value.replace("@", cfgFolder)]),
  ),
  folder: join(cfgFolder, "checkout"),
  home: join(cfgFolder, "home"),
  system: join(cfgFolder, "system"),
});
export function putCfgFile(name: string, text: string): void {
  mkdirSync(dirname(join(cfgFolder, name)), { recursive: true });
  writeFileSync(join(cfgFolder, name), text);
}

interface Case {
  readonly what: string;
  /** The text of each file, by its path relative to the root folder. */
  readonly files?: Readonly<Record<string, string>>;
  readonly environment?: Record<string, string>;
  readonly open?: boolean;
  readonly path: string;
  readonly through: RegExp;
}
export const cfgWithInventory = (path: string): string =>
  `[defaults]\n# comment\nforks = 5\ninventory = ${path}\n[ssh_connection]\ninventory=no\n`;
export const defaultInventoryCases: Case[] = [
  {
    what: "no ansible.cfg",
    path: "system/hosts",
    through: /^which is Ansible's default\. No usable ansible\.cfg was found$/,
  },
  {
    what: "one that sets no inventory",
    files: { "home/.ansible.cfg": "[defaults]\nforks=5\n", "system/ansible.cfg": cfgWithInventory("/x") },
    path: "system/hosts",
    through: /^which is Ansible's default\. \S+home\/\.ansible\.cfg sets no inventory$/,
  },
  {
    what: "the checkout's, relative to it",
    files: { "checkout/ansible.cfg": cfgWithInventory("./inv/hosts"), "home/.ansible.cfg": cfgWithInventory("/x") },
    path: "checkout/inv/hosts",
    through: /^which is set in \S+checkout\/ansible\.cfg$/,
  },
  {
    what: "the checkout's is ignored in a world-writable folder",
    files: { "checkout/ansible.cfg": cfgWithInventory("/x"), "home/.ansible.cfg": cfgWithInventory("~/hosts") },
    open: true,
    path: "home/hosts",
    through:
      /^which is set in \S+home\/\.ansible\.cfg\. Ansible ignores \S+checkout\/ansible\.cfg, because its folder is world-writable$/,
  },
  {
    what: "ANSIBLE_CONFIG of this process, a folder",
    files: { "other/ansible.cfg": cfgWithInventory("hosts.yml"), "checkout/ansible.cfg": cfgWithInventory("/x") },
    environment: { ANSIBLE_CONFIG: "@/other" },
    path: "other/hosts.yml",
    through: /^which is set in \S+other\/ansible\.cfg$/,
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
    through: /^which is set by the environment variable ANSIBLE_INVENTORY$/,
  },
];

for (const [value, path] of [
  ["$HOME/hosts", "home/hosts"],
  ["${SITE}/hosts", "site/hosts"],
  ["{{CWD}}/hosts", "checkout/hosts"],
] as const)
  defaultInventoryCases.push({
    what: `the path ${value}`,
    files: { "other/ansible.cfg": cfgWithInventory(value) },
    environment: { SITE: "@/site", CONFIGS: "@/other", ANSIBLE_CONFIG: "$CONFIGS/ansible.cfg" },
    path,
    through: /other/,
  });

/** Variants of the syntax that Python's `configparser` accepts. */
const spellings: [what: string, text: string][] = [
  ["a colon", "[defaults]\ninventory: ./hosts\n"],
  ["capitals", "[defaults]\nINVENTORY = ./hosts\n"],
  ["a comment behind it", "[defaults] # ours\ninventory = ./hosts ; not [masters]\n"],
  ["the value on a line of its own", "[defaults]\ninventory =\n  # here\n  ./hosts\n"],
  ["indented, from Windows", "[defaults]\r\n  forks = 5\r\n  inventory=./hosts\r\n"],
  ["in the section for all others", "[DEFAULT]\ninventory = ./hosts\n[defaults]\nforks = 5\n"],
];
for (const [what, text] of spellings)
  defaultInventoryCases.push({
    what,
    files: { "checkout/ansible.cfg": text },
    path: "checkout/hosts",
    through: /checkout/,
  });
defaultInventoryCases.push({
  what: "no comment: a number sign behind the path",
  files: { "checkout/ansible.cfg": cfgWithInventory("hosts # ours") },
  path: "checkout/hosts # ours",
  through: /checkout/,
});

export function writeCaseFiles({ files = {}, open = false }: Case): void {
  for (const [name, text] of Object.entries(files)) putCfgFile(name, text);
  if (open) chmodSync(join(cfgFolder, "checkout"), 0o777);
}
