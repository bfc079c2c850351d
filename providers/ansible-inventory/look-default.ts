/** The inventory and the log-in that Ansible takes on this machine when it is told none. */
import { existsSync, readFileSync, statSync } from "node:fs";
import { homedir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { largestFile } from "../openshift/host/framed-answers.ts";
import { inventoryOfAnsibleCfg, logInOfAnsibleCfg, singleInventory } from "../openshift/inventory/ansible-cfg.ts";
import { Refusal } from "../text/refusal.ts";

export interface AnsibleSurroundings {
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** Where pulumi runs: the checkout. */
  readonly folder: string;
  readonly home: string;
  /** `/etc/ansible`. */
  readonly system: string;
}

export interface DefaultInventory {
  readonly path: string;
  /** How it was found, for people. */
  readonly through: string;
}

const surroundingsOfProcess = (): AnsibleSurroundings => ({
  environment: process.env,
  folder: process.cwd(),
  home: homedir(),
  system: "/etc/ansible",
});

/**
 * Searches as Ansible does, and takes the first: ANSIBLE_INVENTORY, ANSIBLE_CONFIG, then `ansible.cfg` in the checkout
 * (unless everybody may write there), the home, the system. @throws Refusal unless it names one path
 */
export function defaultInventory(surroundings: AnsibleSurroundings = surroundingsOfProcess()): DefaultInventory {
  const named = surroundings.environment["ANSIBLE_INVENTORY"];
  if (named !== undefined && named !== "") {
    const path = expandPath(singleInventory(named, "ANSIBLE_INVENTORY"), surroundings.folder, surroundings.home);
    return { path, through: "which ANSIBLE_INVENTORY of pulumi's environment names" };
  }
  const { config, passedOver } = findAnsibleCfg(surroundings);
  const besides = passedOver === undefined ? "" : `; ${passedOver} is not read, since everybody may write its folder`;
  const system = join(surroundings.system, "hosts");
  if (config === undefined) return { path: system, through: `Ansible's default: there is no ansible.cfg${besides}` };
  const value = inventoryOfAnsibleCfg(readAnsibleCfg(config), config);
  return value === undefined
    ? { path: system, through: `Ansible's default: ${config} names none${besides}` }
    : { path: expandPath(value, dirname(config), surroundings.home), through: `which ${config} names${besides}` };
}

/** Where Ansible may be run for an inventory: here, or near it. */
export const foldersNear = (inventory: string): string[] => [
  process.cwd(),
  inventory,
  dirname(inventory),
  dirname(dirname(inventory)),
];

/** See `logInOfAnsibleCfg`; as if Ansible ran in the first of these folders that has the file. @throws Refusal */
export function defaultLogIn(inventory: string): Map<string, string> {
  const surroundings = surroundingsOfProcess();
  const hasOwn = (folder: string): boolean => folder !== surroundings.system && existsSync(join(folder, "ansible.cfg"));
  const { config } = findAnsibleCfg({
    ...surroundings,
    folder: foldersNear(inventory).find(hasOwn) ?? surroundings.folder,
  });
  if (config === undefined) return new Map();
  const logIn = logInOfAnsibleCfg(readAnsibleCfg(config), config);
  const key = logIn.get("ansible_private_key_file") ?? "";
  return key === ""
    ? logIn
    : logIn.set("ansible_private_key_file", expandPath(key, dirname(config), surroundings.home));
}

function readAnsibleCfg(path: string): string {
  if (statSync(path).size > largestFile) throw new Refusal("ansible-cfg", `${path} is larger than 4 MiB`);
  return readFileSync(path, "utf8");
}

function findAnsibleCfg(surroundings: AnsibleSurroundings): {
  config: string | undefined;
  passedOver: string | undefined;
} {
  const inCheckout = join(surroundings.folder, "ansible.cfg");
  const isOpen = (statSync(surroundings.folder).mode & 0o002) !== 0;
  const passedOver = isOpen && existsSync(inCheckout) ? inCheckout : undefined;
  const given = surroundings.environment["ANSIBLE_CONFIG"];
  const candidates = [
    ...(given === undefined || given === ""
      ? []
      : [inFolder(expandPath(given, surroundings.folder, surroundings.home))]),
    ...(isOpen ? [] : [inCheckout]),
    join(surroundings.home, ".ansible.cfg"),
    join(surroundings.system, "ansible.cfg"),
  ];
  return { config: candidates.find((path) => existsSync(path)), passedOver };
}

const inFolder = (path: string): string =>
  existsSync(path) && statSync(path).isDirectory() ? join(path, "ansible.cfg") : path;

const expandPath = (path: string, from: string, home: string): string =>
  resolve(from, path === "~" || path.startsWith("~/") ? join(home, path.slice(1)) : path);
