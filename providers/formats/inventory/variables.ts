/** The variables that say where a host is and how Ansible logs in to it, and their values as text. */
import { pythonString } from "./model/host-names.ts";
import type { VariableValue, Variables } from "./model/inventory.ts";

/** The names of each; the first that is set counts, as for Ansible. */
export const connectionVariables = {
  host: ["ansible_ssh_host", "ansible_host"],
  clusterAddress: ["openshift_ip"],
  user: ["ansible_ssh_user", "ansible_user"],
  port: ["ansible_ssh_port", "ansible_port"],
  key: ["ansible_ssh_private_key_file", "ansible_private_key_file"],
  become: ["ansible_become", "ansible_sudo"],
  becomeMethod: ["ansible_become_method"],
  connection: ["ansible_connection"],
  sshArgs: ["ansible_ssh_args"],
  commonArgs: ["ansible_ssh_common_args"],
  extraArgs: ["ansible_ssh_extra_args"],
} as const;

export const passwordVariables: readonly string[] = [
  ...["ansible_password", "ansible_ssh_pass", "ansible_ssh_password"],
  ...["ansible_become_password", "ansible_become_pass", "ansible_sudo_pass"],
];

export const usedVariableNames: ReadonlySet<string> = new Set([
  ...Object.values(connectionVariables).flat(),
  ...passwordVariables,
]);

/** Stands for a value that only Ansible can read. */
export const sealedValue: VariableValue = { form: "yaml", text: "!vault" };

/** Only the variables that are used here; of a password, only that it is set. */
export const usedVariables = (all: Iterable<readonly [string, VariableValue]>): Variables =>
  new Map(
    [...all]
      .filter(([name]) => usedVariableNames.has(name))
      .map(([name, value]) => [
        name,
        passwordVariables.includes(name) && valueAsText(value) !== "" ? sealedValue : value,
      ]),
  );

/** A value without its quotes and escapes, empty for null; undefined where it is encrypted. */
export function valueAsText({ form, text }: VariableValue): string | undefined {
  if (form === "ini") {
    const inner = pythonString(text);
    // a comment may follow what Python reads as a literal
    return inner === text ? text.replace(/^(\d+|True|False)\s*#.*$/, "$1") : inner.replace(/\\(["'\\])/g, "$1");
  }
  if (text.startsWith("!vault")) return undefined;
  const bare = text.replace(/^!\S* /, "");
  if (bare.startsWith('"')) return String(JSON.parse(bare));
  return /^(?:null|~)$/i.test(bare) ? "" : bare;
}
