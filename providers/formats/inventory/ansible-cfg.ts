/**
 * The inventory and the log-in that an `ansible.cfg` names, read as Ansible does: with Python's `configparser`.
 * The `ini` package misreads this format: it has no `key: value` or continuation lines, and cuts a value at any `#`.
 */
import { ownValue } from "../collections.ts";
import { Refusal } from "../text/refusal.ts";

const remedy = "name a file or folder in openshift-masters:inventory.path";

/**
 * The value of `inventory` in `[defaults]`; undefined when it is not set.
 * @throws Refusal when Ansible could not read the file, or when it names no single inventory
 */
export function inventoryOfAnsibleCfg(text: string, path: string): string | undefined {
  const named = cfgOptions(text, path).filter(({ key }) => key === "inventory");
  const inDefaults = named.filter(({ section }) => section === "defaults");
  // what [DEFAULT] says holds in every section that is there
  const general = /^\s*\[defaults\]/m.test(text) ? named.filter(({ section }) => section === "DEFAULT") : [];
  const values = (inDefaults.length > 0 ? inDefaults : general).map(({ value }) => value.join("\n").trim());
  if (new Set(values).size > 1)
    throw new Refusal(
      "ansible-cfg",
      `${path} names the inventory ${values.length} times (${values.join("; ")}): ${remedy}`,
    );
  const [value] = values;
  if (value === "") throw new Refusal("ansible-cfg", `${path} says \`inventory\` without a path: ${remedy}`);
  return value === undefined ? undefined : singleInventory(value, path);
}

/** Each log-in variable, with the option and the environment variable that apply where the inventory does not set it. */
const logInSettings = [
  ["ansible_user", "defaults remote_user", "ANSIBLE_REMOTE_USER"],
  ["ansible_port", "defaults remote_port", "ANSIBLE_REMOTE_PORT"],
  ["ansible_private_key_file", "defaults private_key_file", "ANSIBLE_PRIVATE_KEY_FILE"],
  ["ansible_become", "privilege_escalation become", "ANSIBLE_BECOME"],
  ["ansible_become_method", "privilege_escalation become_method", "ANSIBLE_BECOME_METHOD"],
  ["ansible_ssh_args", "ssh_connection ssh_args", "ANSIBLE_SSH_ARGS"],
  ["ansible_ssh_common_args", "ssh_connection ssh_common_args", "ANSIBLE_SSH_COMMON_ARGS"],
  ["ansible_ssh_extra_args", "ssh_connection ssh_extra_args", "ANSIBLE_SSH_EXTRA_ARGS"],
] as const;

const variableOfOption = new Map<string, string>(logInSettings.map(([variable, option]) => [option, variable]));

export type Environment = Readonly<Record<string, string | undefined>>;

/** The same as `logInOfAnsibleCfg`, for the environment, which overrides the file. */
export const logInOfEnvironment = (environment: Environment): Map<string, string> =>
  new Map(
    logInSettings.flatMap(([variable, , name]): [string, string][] => {
      const value = ownValue(environment, name);
      return value === undefined ? [] : [[variable, value]];
    }),
  );

/** Expands `$NAME` and `${NAME}` as Python's `os.path.expandvars` does: a variable that is not set stays. */
export const expandVariables = (path: string, environment: Environment): string =>
  path.replaceAll(
    /\$(?:(\w+)|\{([^}]*)\})/g,
    (written, plain: string | undefined, braced: string | undefined) =>
      ownValue(environment, plain ?? braced ?? "") ?? written,
  );

/** An expanded path still has a variable that is not set, or another user's home. */
export const isUnexpandedPath = (path: string): boolean => /^~[^/]|\$[\w{]/.test(path);

/** How it logs in, by the names of the variables that override it. @throws Refusal if Ansible could not read it */
export const logInOfAnsibleCfg = (text: string, path: string): Map<string, string> =>
  new Map(
    cfgOptions(text, path).flatMap(({ section, key, value }): [string, string][] => {
      const variable = variableOfOption.get(`${section} ${key}`);
      return variable === undefined
        ? []
        : [
            [
              variable,
              value
                .join(" ")
                .trim()
                .replace(/^(["'])(.*)\1$/, "$2"),
            ],
          ];
    }),
  );

interface CfgOption {
  readonly section: string;
  /** In small letters. */
  readonly key: string;
  /** Its lines: those that are indented deeper than the key belong to the value. */
  readonly value: string[];
}

function cfgOptions(text: string, path: string): CfgOption[] {
  const broken = (line: number, why: string) =>
    new Refusal("ansible-cfg", `Ansible cannot read ${path}: line ${line} ${why}; mend it, or ${remedy}`);
  if (text.startsWith("\ufeff")) throw broken(1, "begins with a byte order mark");
  const options: CfgOption[] = [];
  let section: string | undefined;
  let last: CfgOption | undefined;
  let indent = 0;
  for (const [at, line] of text.split("\n").entries()) {
    const content = withoutComment(line);
    if (content === "") continue;
    const depth = line.search(/\S/);
    if (last !== undefined && depth > indent) {
      last.value.push(content);
      continue;
    }
    indent = depth;
    const header = /^\[(.+)\]/.exec(content)?.[1];
    if (header !== undefined) {
      section = header;
      last = undefined;
      continue;
    }
    if (section === undefined) throw broken(at + 1, "stands in front of the first section, such as [defaults]");
    const [, key, value = ""] = /^([^=:]+)[=:](.*)$/s.exec(content) ?? [];
    if (key === undefined) throw broken(at + 1, "is neither a section nor `key = value`");
    last = { section, key: key.trim().toLowerCase(), value: [value.trim()] };
    options.push(last);
  }
  return options;
}

/** `#` begins a comment only in front of a line, `;` also behind a blank. */
const withoutComment = (line: string): string =>
  /^\s*#/.test(line) ? "" : line.replace(/(?:^|(?<=\s));.*$/s, "").trim();

/** @throws Refusal as `inventoryOfAnsibleCfg` does */
export function singleInventory(value: string, source: string): string {
  const parts = value.split(",");
  if (parts.length > 1)
    throw new Refusal(
      "ansible-cfg",
      `${source} names ${parts.filter((part) => part.trim() !== "").length === 1 ? "a list of hosts" : "several inventories"} (${value}), and one is edited: ${remedy}`,
    );
  if (/["'\n]/.test(value))
    throw new Refusal(
      "ansible-cfg",
      `${source} names the inventory ${value.replaceAll("\n", " ")}, and Ansible takes quotes and further lines for a part of the name: write the path alone`,
    );
  return value;
}

/** @param expanded the value after its variables were expanded @throws Refusal if some are left */
export function requireExpandedInventory(expanded: string, source: string): void {
  if (/[{}]/.test(expanded) || isUnexpandedPath(expanded))
    throw new Refusal(
      "ansible-cfg",
      `${source} names the inventory ${expanded}, which has a template, an unset variable or another user's home: ${remedy}`,
    );
}
