/** Reads host variables through `ansible-inventory`, which has access to the vault password and `ansible.cfg`. */
import type { VariableValue, Variables } from "../../../formats/inventory/model/inventory.ts";
import { hiddenValue, keepUsedVariables } from "../../../formats/inventory/variables.ts";
import { sh } from "../../../formats/text/quote.ts";
import { cleanupOnExit } from "../../../formats/text/shell-cleanup.ts";
import { withFramedOutput } from "../../host/framed-output.ts";
import { parseFramedOutput } from "../../host/sections.ts";
import { asAnsibleShell, parseInventoryList } from "../ansible-check.ts";

/**
 * Runs no inventory scripts, and never prompts for a password. Ansible's log is disabled, because it would record the
 * vault's secrets. The script expects the result of `environmentAsInput` on stdin.
 */
export const ansibleVariablesScript = (path: string, folder: string): string =>
  withFramedOutput(`eval "$(cat)" 2>/dev/null
command -v ansible-inventory >/dev/null 2>&1 || exit 0
dir=$(mktemp -d) || exit 1
${cleanupOnExit('rm -rf -- "$dir"')}
export ANSIBLE_LOCAL_TEMP="$dir" ANSIBLE_LOG_PATH=/dev/null ANSIBLE_ASK_VAULT_PASS=false
export ANSIBLE_INVENTORY_ENABLED=yaml,ini ANSIBLE_INVENTORY_UNPARSED_FAILED=true ANSIBLE_INVENTORY_EXPORT=false
list() { ${sh`cd -- ${folder}`} && ${asAnsibleShell} ansible-inventory ${sh`-i ${path} --list`} 2>/dev/null </dev/null; }
checked list list`);

/**
 * Formats environment variables for a script's stdin, hidden from `ps`. A vault password script may need them. The
 * user's locale is left out, because it may not be installed.
 */
export const environmentAsInput = (environment: Readonly<Record<string, string | undefined>>): string =>
  Object.entries(environment)
    .filter(([name]) => /^[A-Z][A-Z\d_]*$/.test(name) && !/^(?:LC_.*|LANG|LANGUAGE)$/.test(name))
    .map(([name, value = ""]) => sh`command export ${`${name}=${value}`}\n`)
    .join("");

/** Returns the variables of each host. The result is empty if Ansible is not installed or failed. */
export function parseAnsibleVariables(stdout: string): Map<string, Variables> {
  const list = parseInventoryList(parseFramedOutput(stdout).get("list"));
  return new Map(
    Object.entries(typeof list === "string" ? {} : list.variables).map(([host, variables]) => [
      host,
      keepUsedVariables(Object.entries(variables).map(([name, value]) => [name, toVariableValue(value)])),
    ]),
  );
}

/** Converts a value from Ansible's JSON. `!unsafe` text is unwrapped; other objects (vault values) stay opaque. */
function toVariableValue(value: unknown): VariableValue {
  if (typeof value !== "object" || value === null) return { form: "yaml", text: JSON.stringify(value) };
  return "__ansible_unsafe" in value ? toVariableValue(Object.values(value)[0]) : hiddenValue;
}
