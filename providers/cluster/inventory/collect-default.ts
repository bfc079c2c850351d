/** Finds the inventory and the SSH login settings that Ansible would use by default on this machine. */
import { existsSync, readFileSync, statSync } from "node:fs";
import { homedir, userInfo } from "node:os";
import { dirname, join, resolve } from "node:path";
import {
  type Environment,
  expandVariables,
  inventoryOfAnsibleCfg,
  isUnexpandedPath,
  logInOfAnsibleCfg,
  logInOfEnvironment,
  requireExpandedInventory,
  singleInventory,
} from "../../formats/inventory/ansible-cfg.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { maxFileBytes } from "../host/framed-output.ts";

export interface AnsibleSurroundings {
  readonly environment: Environment;
  /** The project folder, in which pulumi runs. */
  readonly folder: string;
  readonly home: string;
  /** Normally `/etc/ansible`. */
  readonly system: string;
}

export interface DefaultInventory {
  readonly path: string;
  /** How the inventory was found, in words for the user. */
  readonly through: string;
}

const surroundingsOfProcess = (): AnsibleSurroundings => ({
  environment: process.env,
  folder: process.cwd(),
  home: homedir(),
  system: "/etc/ansible",
});

/**
 * Searches in Ansible's order: ANSIBLE_INVENTORY, ANSIBLE_CONFIG, and then `ansible.cfg` in the project folder (unless
 * it is world-writable), the home folder and /etc/ansible. @throws Refusal unless the setting is a single path
 */
export function defaultInventory(surroundings: AnsibleSurroundings = surroundingsOfProcess()): DefaultInventory {
  const locate = (value: string, from: string, source: string): string => {
    const expanded = expandAnsiblePath(value, surroundings);
    requireExpandedInventory(expanded, source);
    return resolve(from, expanded);
  };
  const named = surroundings.environment["ANSIBLE_INVENTORY"];
  if (named !== undefined && named !== "") {
    const path = locate(singleInventory(named, "ANSIBLE_INVENTORY"), surroundings.folder, "ANSIBLE_INVENTORY");
    return { path, through: "which ANSIBLE_INVENTORY of pulumi's environment names" };
  }
  const { config, passedOver } = findAnsibleCfg(surroundings);
  const besides = passedOver === undefined ? "" : `; ${passedOver} is not read, since everybody may write its folder`;
  const system = join(surroundings.system, "hosts");
  if (config === undefined) return { path: system, through: `Ansible's default: there is no ansible.cfg${besides}` };
  const value = inventoryOfAnsibleCfg(readAnsibleCfg(config), config);
  return value === undefined
    ? { path: system, through: `Ansible's default: ${config} names none${besides}` }
    : { path: locate(value, dirname(config), config), through: `which ${config} names${besides}` };
}

/** Lists the folders from which Ansible is likely to be run for this inventory. */
export const foldersNear = (inventory: string): string[] => [
  process.cwd(),
  inventory,
  dirname(inventory),
  dirname(dirname(inventory)),
];

/** Reads the login settings from the environment, and from `ansible.cfg` near the inventory. @throws Refusal */
export function defaultLogIn(inventory: string): Map<string, string> {
  const surroundings = surroundingsOfProcess();
  const hasOwn = (folder: string): boolean => folder !== surroundings.system && existsSync(join(folder, "ansible.cfg"));
  const there = { ...surroundings, folder: foldersNear(inventory).find(hasOwn) ?? surroundings.folder };
  const { config } = findAnsibleCfg(there);
  const logIn = config === undefined ? new Map<string, string>() : logInOfAnsibleCfg(readAnsibleCfg(config), config);
  const key = expandAnsiblePath(logIn.get("ansible_private_key_file") ?? "", there);
  if (config !== undefined && key !== "")
    logIn.set("ansible_private_key_file", isUnexpandedPath(key) ? key : resolve(dirname(config), key));
  return new Map([...logIn, ...logInOfEnvironment(surroundings.environment)]);
}

function readAnsibleCfg(path: string): string {
  if (statSync(path).size > maxFileBytes) throw new Refusal("ansible-cfg", `${path} is larger than 4 MiB`);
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
      : [inFolder(resolve(surroundings.folder, expandAnsiblePath(given, surroundings)))]),
    ...(isOpen ? [] : [inCheckout]),
    join(surroundings.home, ".ansible.cfg"),
    join(surroundings.system, "ansible.cfg"),
  ];
  return { config: candidates.find((path) => existsSync(path)), passedOver };
}

const inFolder = (path: string): string =>
  existsSync(path) && statSync(path).isDirectory() ? join(path, "ansible.cfg") : path;

/** Expands `{{CWD}}`, environment variables and the user's own `~`, as Ansible does in the paths of its settings. */
export function expandAnsiblePath(
  path: string,
  { environment, folder, home }: AnsibleSurroundings = surroundingsOfProcess(),
): string {
  const expanded = expandVariables(path.split("{{CWD}}").join(folder), { HOME: home, ...environment });
  const [tilde, user = ""] = /^~([^/]*)/.exec(expanded) ?? [];
  if (tilde === undefined) return expanded;
  const rest = expanded.slice(tilde.length);
  if (user === "") return join(home, rest);
  return user === userInfo().username ? join(userInfo().homedir, rest) : expanded;
}
