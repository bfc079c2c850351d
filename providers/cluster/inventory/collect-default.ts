/** Finds the inventory and the SSH login settings that Ansible would use by default on this machine. */
import { existsSync, readFileSync, statSync } from "node:fs";
import { homedir, userInfo } from "node:os";
import { dirname, join, resolve } from "node:path";
import {
  type Environment,
  expandVariables,
  parseInventoryOption,
  isUnexpandedPath,
  loginFromAnsibleCfg,
  loginFromEnvironment,
  requireExpandedInventory,
  requireOneInventory,
} from "../../formats/inventory/ansible-cfg.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { maxFileBytes } from "../host/framed-output.ts";

export interface AnsibleContext {
  readonly environment: Environment;
  /** The project folder, in which pulumi runs. */
  readonly folder: string;
  readonly home: string;
  /** Ansible's system-wide configuration folder, normally `/etc/ansible`. */
  readonly system: string;
}

export interface DefaultInventory {
  readonly path: string;
  /** How the inventory was found, as a phrase for messages, such as "which is set in ansible.cfg". */
  readonly through: string;
}

const currentContext = (): AnsibleContext => ({
  environment: process.env,
  folder: process.cwd(),
  home: homedir(),
  system: "/etc/ansible",
});

/**
 * Searches in Ansible's order: ANSIBLE_INVENTORY, ANSIBLE_CONFIG, and then `ansible.cfg` in the project folder (unless
 * it is world-writable), the home folder and /etc/ansible. @throws Refusal unless the setting is a single path
 */
export function defaultInventory(context: AnsibleContext = currentContext()): DefaultInventory {
  const locate = (value: string, baseFolder: string, source: string, through: string): DefaultInventory => {
    const expanded = expandAnsiblePath(requireOneInventory(value, source), context);
    requireExpandedInventory(expanded, source);
    return { path: resolve(baseFolder, expanded), through: `which is set ${through}` };
  };
  const fromEnvironment = (name: string, remark = "", value = context.environment[name]) =>
    value ? locate(value, context.folder, name, `by the environment variable ${name}${remark}`) : undefined;
  const overriding = fromEnvironment("ANSIBLE_INVENTORY");
  if (overriding !== undefined) return overriding;
  const { config, passedOver } = findAnsibleCfg(context);
  const skipNote =
    passedOver === undefined ? "" : `. Ansible ignores ${passedOver}, because its folder is world-writable`;
  const fromConfig = (name: string, remark = "") => {
    const value = config && parseInventoryOption(readAnsibleCfg(config), config, name);
    return config && value ? locate(value, dirname(config), config, `in ${config}${remark}${skipNote}`) : undefined;
  };
  const [older, newer] = [fromEnvironment("ANSIBLE_HOSTS", " (ignored since Ansible 2.8)"), fromConfig("inventory")];
  if (older && newer && older.path !== newer.path)
    throw new Refusal("ansible-cfg", {
      summary: `Ansible before 2.8 follows ANSIBLE_HOSTS to ${older.path}, but later versions read ${newer.path}.`,
      fix: "Unset ANSIBLE_HOSTS, or set ANSIBLE_INVENTORY to the cluster's inventory.",
    });
  const reason = config === undefined ? "No usable ansible.cfg was found" : `${config} sets no inventory`;
  const fallback = { path: join(context.system, "hosts"), through: `which is Ansible's default. ${reason}${skipNote}` };
  return newer ?? older ?? fromConfig("hostfile", " as `hostfile` (ignored since Ansible 2.8)") ?? fallback;
}

/** Lists the folders from which Ansible is likely to be run for this inventory. */
export const ansibleWorkFolders = (inventory: string): string[] => [
  process.cwd(),
  inventory,
  dirname(inventory),
  dirname(dirname(inventory)),
];

/** Reads the login settings from the environment, and from `ansible.cfg` near the inventory. @throws Refusal */
export function defaultLoginSettings(inventory: string): Map<string, string> {
  const context = currentContext();
  const hasConfig = (folder: string): boolean => folder !== context.system && existsSync(join(folder, "ansible.cfg"));
  const inventoryContext = { ...context, folder: ansibleWorkFolders(inventory).find(hasConfig) ?? context.folder };
  const { config } = findAnsibleCfg(inventoryContext);
  const login = config === undefined ? [] : loginSettingsIn(readAnsibleCfg(config), config, inventoryContext);
  return new Map([...login, ...loginFromEnvironment(context.environment)]);
}

/** Parses the text of the ansible.cfg at `path`, to which the path of the key is relative. @throws Refusal */
export function loginSettingsIn(text: string, path: string, context: AnsibleContext): Map<string, string> {
  const login = loginFromAnsibleCfg(text, path);
  const keyPath = expandAnsiblePath(login.get("ansible_private_key_file") ?? "", context);
  if (keyPath !== "")
    login.set("ansible_private_key_file", isUnexpandedPath(keyPath) ? keyPath : resolve(dirname(path), keyPath));
  return login;
}

function readAnsibleCfg(path: string): string {
  if (statSync(path).size > maxFileBytes)
    throw new Refusal("ansible-cfg", {
      summary: `${path} is too large to read.`,
      details: "The limit for an Ansible configuration file is 4 MiB.",
      fix: "Make the file smaller, or set ANSIBLE_CONFIG to another file.",
    });
  return readFileSync(path, "utf8");
}

function findAnsibleCfg(context: AnsibleContext): { config: string | undefined; passedOver: string | undefined } {
  const projectConfig = join(context.folder, "ansible.cfg");
  const isWorldWritable = (statSync(context.folder).mode & 0o002) !== 0;
  const passedOver = isWorldWritable && existsSync(projectConfig) ? projectConfig : undefined;
  const { ANSIBLE_CONFIG } = context.environment;
  const given = ANSIBLE_CONFIG ? [resolve(context.folder, expandAnsiblePath(ANSIBLE_CONFIG, context))] : [];
  const configPaths = [
    ...given.map((path) => (existsSync(path) && statSync(path).isDirectory() ? join(path, "ansible.cfg") : path)),
    ...(isWorldWritable ? [] : [projectConfig]),
    join(context.home, ".ansible.cfg"),
    join(context.system, "ansible.cfg"),
  ];
  return { config: configPaths.find((path) => existsSync(path)), passedOver };
}

/** Expands `{{CWD}}`, environment variables and the user's own `~`, as Ansible does in the paths of its settings. */
export function expandAnsiblePath(
  path: string,
  { environment, folder, home }: AnsibleContext = currentContext(),
): string {
  const expanded = expandVariables(path.split("{{CWD}}").join(folder), { HOME: home, ...environment });
  const [tildePrefix, user = ""] = /^~([^/]*)/.exec(expanded) ?? [];
  if (tildePrefix === undefined) return expanded;
  const rest = expanded.slice(tildePrefix.length);
  if (user === "") return join(home, rest);
  return user === userInfo().username ? join(userInfo().homedir, rest) : expanded;
}
