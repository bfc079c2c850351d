/** This file lists the inventory variables for a host's address and login, and converts their values to text. */
import { unquotePython } from "./model/host-names.ts";
import type { VariableValue, Variables } from "./model/inventory.ts";

/** The Ansible variables for each connection setting. As in Ansible, the first variable that is set wins. */
export const connectionVariables = {
  host: ["ansible_ssh_host", "ansible_host"],
  clusterAddress: ["openshift_ip"],
  user: ["ansible_ssh_user", "ansible_user"],
  port: ["ansible_ssh_port", "ansible_port"],
  key: ["ansible_ssh_private_key_file", "ansible_private_key_file"],
  become: ["ansible_become", "ansible_sudo"],
  su: ["ansible_su"],
  becomeMethod: ["ansible_become_method"],
  connection: ["ansible_connection"],
  sshArgs: ["ansible_ssh_args"],
  commonArgs: ["ansible_ssh_common_args"],
  extraArgs: ["ansible_ssh_extra_args"],
} as const;

export const passwordVariables: readonly string[] = [
  ...["ansible_password", "ansible_ssh_pass", "ansible_ssh_password"],
  ...["ansible_become_password", "ansible_become_pass", "ansible_sudo_password", "ansible_sudo_pass"],
  ...["ansible_su_password", "ansible_su_pass"],
];

export const usedVariableNames: ReadonlySet<string> = new Set([
  ...Object.values(connectionVariables).flat(),
  ...passwordVariables,
]);

/** A placeholder for a value that only Ansible can read, such as one encrypted with ansible-vault. */
export const hiddenValue: VariableValue = { form: "yaml", text: "!vault" };

/** Keeps only the Ansible variables that this program uses. A password is replaced by a placeholder. */
export const keepUsedVariables = (variables: Iterable<readonly [string, VariableValue]>): Variables =>
  new Map(
    [...variables]
      .filter(([name]) => usedVariableNames.has(name))
      .map(([name, value]) => [
        name,
        passwordVariables.includes(name) && valueAsText(value) !== "" ? hiddenValue : value,
      ]),
  );

/** Returns a value without its quotes and escapes. Null gives "", and an encrypted value gives undefined. */
export function valueAsText({ form, text }: VariableValue): string | undefined {
  if (form === "ini") {
    const bareText = unquotePython(text);
    // Strip a trailing comment, which Python allows after a literal such as `22` or `True`.
    return bareText === text ? text.replace(/^(\d+|True|False)\s*#.*$/, "$1") : bareText.replace(/\\(["'\\])/g, "$1");
  }
  if (text.startsWith("!vault")) return undefined;
  const untaggedText = text.replace(/^!\S* /, "");
  if (untaggedText.startsWith('"')) return String(JSON.parse(untaggedText));
  return /^(?:null|~)$/i.test(untaggedText) ? "" : untaggedText;
}
