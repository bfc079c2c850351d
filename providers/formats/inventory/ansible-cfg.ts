/**
 * Reads the inventory path and login settings from `ansible.cfg`, following Python's `configparser` as Ansible does.
 * The `ini` package cannot be used: it supports neither `key: value` nor continuation lines, and cuts values at `#`.
 */
import { ownValue } from "../collections.ts";
import { refuseLoneCr } from "../text/lines.ts";
import { Refusal, withRefusalContext } from "../text/refusal.ts";

const inventoryPathFix = "Change the value to the full path of one inventory file or folder.";

/** Returns the inventory path that ansible.cfg sets, if any. @throws Refusal for an invalid file or several values */
export function parseInventoryOption(text: string, path: string, name = "inventory"): string | undefined {
  const inventoryOptions = parseCfgOptions(text, path).filter(({ key }) => key === name);
  const inDefaults = inventoryOptions.filter(({ section }) => section === "defaults");
  // Options in [DEFAULT] apply to every section that exists in the file.
  const inheritedOptions = /^\s*\[defaults\]/m.test(text)
    ? inventoryOptions.filter(({ section }) => section === "DEFAULT")
    : [];
  const values = (inDefaults.length > 0 ? inDefaults : inheritedOptions).map(({ value }) => value.join("\n").trim());
  if (new Set(values).size > 1)
    throw new Refusal("ansible-cfg", {
      summary: `${path} sets \`${name}\` ${values.length} times, with different values.`,
      details: values.map((value) => `- ${value}`),
      fix: `Keep only one \`${name}\` line in that file.`,
    });
  const [value] = values;
  if (value === "")
    throw new Refusal("ansible-cfg", {
      summary: `${path} sets \`${name}\` to an empty value.`,
      fix: inventoryPathFix,
    });
  return value;
}

/** Each Ansible login variable, with the ansible.cfg option and the environment variable that give its default. */
const loginSources = [
  ["ansible_user", "defaults remote_user", "ANSIBLE_REMOTE_USER"],
  ["ansible_port", "defaults remote_port", "ANSIBLE_REMOTE_PORT"],
  ["ansible_private_key_file", "defaults private_key_file", "ANSIBLE_PRIVATE_KEY_FILE"],
  ["ansible_become", "privilege_escalation become", "ANSIBLE_BECOME"],
  ["ansible_sudo", "defaults sudo", "ANSIBLE_SUDO"],
  ["ansible_su", "defaults su", "ANSIBLE_SU"],
  ["ansible_become_method", "privilege_escalation become_method", "ANSIBLE_BECOME_METHOD"],
  ["ansible_ssh_args", "ssh_connection ssh_args", "ANSIBLE_SSH_ARGS"],
  ["ansible_ssh_common_args", "ssh_connection ssh_common_args", "ANSIBLE_SSH_COMMON_ARGS"],
  ["ansible_ssh_extra_args", "ssh_connection ssh_extra_args", "ANSIBLE_SSH_EXTRA_ARGS"],
] as const;

const variableByOption = new Map<string, string>(loginSources.map(([variable, option]) => [option, variable]));

export type Environment = Readonly<Record<string, string | undefined>>;

/** Returns the SSH login settings from Ansible's environment variables. They override those in ansible.cfg. */
export const loginFromEnvironment = (environment: Environment): Map<string, string> =>
  new Map(
    loginSources.flatMap(([variable, , name]): [string, string][] => {
      const value = ownValue(environment, name);
      return value === undefined ? [] : [[variable, value]];
    }),
  );

/** Expands `$NAME` and `${NAME}` like Python's `os.path.expandvars`, which leaves unset variables as they are. */
export const expandVariables = (path: string, environment: Environment): string =>
  path.replaceAll(
    /\$(?:(\w+)|\{([^}]*)\})/g,
    (rawText, plainName: string | undefined, bracedName: string | undefined) =>
      ownValue(environment, plainName ?? bracedName ?? "") ?? rawText,
  );

/** Checks whether an expanded path still contains an unset variable or another user's home (`~user`). */
export const isUnexpandedPath = (path: string): boolean => /^~[^/]|\$[\w{]/.test(path);

/** Returns the SSH login settings in ansible.cfg, keyed by Ansible variable. @throws Refusal for an invalid file */
export const loginFromAnsibleCfg = (text: string, path: string): Map<string, string> =>
  new Map(
    parseCfgOptions(text, path).flatMap(({ section, key, value }): [string, string][] => {
      const variable = variableByOption.get(`${section} ${key}`);
      const rawText = value.join(" ").trim();
      return variable === undefined ? [] : [[variable, rawText.replace(/^(["'])(.*)\1$/, "$2")]];
    }),
  );

interface CfgOption {
  readonly section: string;
  /** The option's name in lower case. */
  readonly key: string;
  /** The lines of the value. Lines that are indented deeper than the key continue the value. */
  readonly value: string[];
}

function parseCfgOptions(text: string, path: string): CfgOption[] {
  const syntaxRefusal = (line: number, reason: string) =>
    new Refusal("ansible-cfg", {
      summary: `${path} has a syntax error, so Ansible cannot read it.`,
      details: `Line ${line} ${reason}.`,
      fix: "Fix that line.",
    });
  if (text.startsWith("\ufeff")) throw syntaxRefusal(1, "starts with a byte order mark (BOM)");
  withRefusalContext(path, () => refuseLoneCr(text, String.raw`[^\s#;]`));
  const options: CfgOption[] = [];
  let section: string | undefined;
  let lastOption: CfgOption | undefined;
  let keyIndent = 0;
  for (const [at, line] of text.split("\n").entries()) {
    const content = withoutComment(line);
    if (content === "") continue;
    const lineIndent = line.search(/\S/);
    if (lastOption !== undefined && lineIndent > keyIndent) {
      lastOption.value.push(content);
      continue;
    }
    keyIndent = lineIndent;
    const header = /^\[(.+)\]/.exec(content)?.[1];
    if (header !== undefined) {
      section = header;
      lastOption = undefined;
      continue;
    }
    if (section === undefined) throw syntaxRefusal(at + 1, "comes before the first section header, such as [defaults]");
    const [, key, value = ""] = /^([^=:]+)[=:](.*)$/s.exec(content) ?? [];
    if (key === undefined) throw syntaxRefusal(at + 1, "is neither a section header nor `key = value`");
    lastOption = { section, key: key.trim().toLowerCase(), value: [value.trim()] };
    options.push(lastOption);
  }
  return options;
}

/** Strips a comment. `#` starts one only at the beginning of a line, and `;` also starts one after whitespace. */
const withoutComment = (line: string): string =>
  /^\s*#/.test(line) ? "" : line.replace(/(?:^|(?<=\s));.*$/s, "").trim();

/** Returns the value if it is a single inventory path. @throws Refusal for a list, quotes or several lines */
export function requireOneInventory(value: string, source: string): string {
  const parts = value.split(",");
  if (parts.length > 1)
    throw new Refusal("ansible-cfg", {
      summary: `${source} specifies ${parts.filter((part) => part.trim() !== "").length === 1 ? "a list of hosts" : "several inventories"} instead of one inventory path.`,
      details: `The value \`${value}\` contains a comma, so Ansible reads it as a list. This program can edit only one inventory file or folder.`,
      fix: inventoryPathFix,
    });
  if (/["'\n]/.test(value))
    throw new Refusal("ansible-cfg", {
      summary: `The inventory path in ${source} contains quotes or line breaks.`,
      details: `The value is \`${value.replaceAll("\n", " ")}\`. Ansible treats quotes and continuation lines as part of the path.`,
      fix: "Write the path on one line, without quotes.",
    });
  return value;
}

/** @throws Refusal if the expanded path still contains a template, an unset variable or `~user` */
export function requireExpandedInventory(expandedPath: string, source: string): void {
  if (/[{}]/.test(expandedPath) || isUnexpandedPath(expandedPath))
    throw new Refusal("ansible-cfg", {
      summary: `Could not resolve the inventory path in ${source}.`,
      details: `The path ${expandedPath} ${describeUnexpandedPart(expandedPath)}.`,
      fix: inventoryPathFix,
    });
}

function describeUnexpandedPart(path: string): string {
  if (/\$[\w{]/.test(path)) return "contains an environment variable that is not set";
  return /[{}]/.test(path)
    ? "contains a template in braces, which this program cannot evaluate"
    : "starts with another user's home folder, which this program cannot look up";
}
