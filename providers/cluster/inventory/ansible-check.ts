/** Compares what `ansible-inventory` lists before and after an edit. Values are compared, but never shown. */
import { z } from "zod";
import { sortedKeysJson, sumOf } from "../../formats/collections.ts";
import type { FileReplacement } from "../../formats/facts.ts";
import { detectInventoryFormat } from "../../formats/inventory/model/inventory.ts";
import { quote } from "../../formats/text/quote.ts";
import { cleanupOnExit } from "../../formats/text/shell-cleanup.ts";
import { parseJsonAs } from "../api/json.ts";
import { withFramedOutput } from "../host/framed-output.ts";
import { type Section, parseFramedOutput, printedBy } from "../host/sections.ts";
import type { InventoryFacts } from "./facts.ts";

/** The result of checking an inventory edit with Ansible: it agrees, it found a difference, or it could not be run. */
export type AnsibleVerdict = (
  | {
      readonly agrees: true;
      /** The host that Ansible puts first in `[etcd]` after the edit. Only asked for YAML, whose order Python 2 loses. */
      readonly firstEtcdHost?: string;
    }
  | { readonly difference: string }
  | { readonly unanswered: string }
) & {
  /** The hosts that the edit adds back to the inventory. Undefined if the edit only removes hosts. */
  readonly back?: readonly string[];
  /** Set if the inventory edit both restores and removes hosts. `difference` then describes the restored hosts. */
  readonly alsoRemovesHosts?: true;
};

/** The hosts that an inventory edit is expected to remove or restore. */
export interface ExpectedHosts {
  /** All names under which the inventory lists these hosts. */
  readonly names: ReadonlySet<string>;
  /** True if the hosts are restored, and false if they are removed. */
  readonly back: boolean;
  /** The hosts that leave only the `[etcd]` group. */
  readonly onlyEtcd?: ReadonlySet<string>;
  /** The hosts that keep another role, each with the groups that it stays in. */
  readonly keeps?: ReadonlyMap<string, ReadonlySet<string>>;
}

export const ansibleTimeoutSeconds = 60;

/**
 * Runs the command that follows in an installed UTF-8 locale, without which ansible-core does not start. RHEL 7 lacks
 * C.UTF-8, and bash warns on stderr when it is given a missing locale, so the shell itself must never set one.
 */
export const asAnsibleShell = `env LC_ALL="$(locale -a 2>/dev/null | grep -aixE -m 1 '(C|en_US)\\.utf-?8' || echo C.UTF-8)" timeout ${ansibleTimeoutSeconds}`;

/** A file's content before and after the edit. Ansible selects a parser by the extension of `path`. */
export interface FileBeforeAndAfter {
  readonly path: string;
  readonly before: Buffer;
  readonly after: Buffer;
}

export const ansibleCheckInput = (files: readonly FileBeforeAndAfter[]): Buffer =>
  Buffer.concat([...files.map(({ before }) => before), ...files.map(({ after }) => after)]);

/**
 * Ansible gets non-executable copies, only the yaml and ini plugins, an empty configuration, and no variable files. As
 * a result, no inventory code runs, and a vault password is needed only if the file itself contains a secret.
 */
export function ansibleCheckScript(files: readonly FileBeforeAndAfter[]): string {
  const names = files.map(({ path }, index) => `${index}-hosts${/\.[A-Za-z0-9]+$/.exec(path)?.[0] ?? ""}`);
  const writeFilesShell = (folder: "before" | "after") =>
    files
      .map((file, index) => `head -c ${file[folder].length} > ${quote(`${folder}/${names[index] ?? ""}`)}`)
      .join("\n");
  const inventoryArgs = (folder: "before" | "after") =>
    names.map((name) => `-i ${quote(`${folder}/${name}`)}`).join(" ");
  const hasYaml = files.some(({ path, after }) => detectInventoryFormat({ path, text: after.toString() }) === "yaml");
  return withFramedOutput(`if ! command -v ansible-inventory >/dev/null 2>&1; then frame before absent; exit 0; fi
umask 077
dir=$(mktemp -d) || exit 1
${cleanupOnExit('cd /; rm -rf -- "$dir"')}
cd "$dir" && mkdir before after && : > ansible.cfg || exit 1
${writeFilesShell("before")}
${writeFilesShell("after")}
unset ANSIBLE_INVENTORY ANSIBLE_VAULT_PASSWORD_FILE
export HOME="$dir" ANSIBLE_CONFIG="$dir/ansible.cfg" ANSIBLE_LOCAL_TEMP="$dir/tmp" ANSIBLE_INVENTORY_ENABLED=yaml,ini
export ANSIBLE_INVENTORY_UNPARSED_FAILED=true ANSIBLE_INVENTORY_ANY_UNPARSED_IS_FAILED=true
ask() { n=$1; shift; ${asAnsibleShell} "$@" >"$n.out" 2>/dev/null </dev/null; echo $? >"$n.exit"; }
ask before ansible-inventory ${inventoryArgs("before")} --list &
ask after ansible-inventory ${inventoryArgs("after")} --list &
${hasYaml ? `ask etcd ansible ${inventoryArgs("after")} --list-hosts etcd &` : ""}
wait
result() { cat "$1.out" && return "$(cat "$1.exit")"; }
for n in before after${hasYaml ? " etcd" : ""}; do checked "$n" result "$n"; done`);
}

export function parseAnsibleVerdict(stdout: string, expected: ExpectedHosts): AnsibleVerdict {
  const sections = parseFramedOutput(stdout);
  if (sections.get("before").state === "absent")
    return { unanswered: "Ansible is not installed on the machine that has the inventory" };
  const before = parseInventoryList(sections.get("before"));
  if (typeof before === "string") return { unanswered: `Ansible could not read the current inventory (${before})` };
  const after = parseInventoryList(sections.get("after"));
  if (typeof after === "string")
    return { difference: `Ansible could not read an edited test copy of the inventory (${after})` };
  const difference = unexpectedDifference(before, after, expected);
  if (difference !== undefined) return { difference };
  const firstEtcdHost = /^ *hosts \(\d+\):\n +(\S+)$/m.exec(printedBy(sections.get("etcd")))?.[1];
  return { agrees: true, ...(firstEtcdHost !== undefined && { firstEtcdHost }) };
}

interface AnsibleInventoryList {
  readonly groups: ReadonlyMap<string, { readonly hosts: readonly string[]; readonly children: readonly string[] }>;
  readonly variables: Readonly<Record<string, Readonly<Record<string, unknown>>>>;
}

const listedNamesSchema = z.array(z.string()).default([]);
const inventoryListSchema = z
  .object({ _meta: z.object({ hostvars: z.record(z.string(), z.record(z.string(), z.unknown())) }) })
  .catchall(z.object({ hosts: listedNamesSchema, children: listedNamesSchema }));

/** Parses the output of `ansible-inventory --list`, or returns why it cannot be used. */
export function parseInventoryList(part: Section): AnsibleInventoryList | string {
  // The output is never quoted, because it has the values of variables.
  if ("exit" in part)
    return part.exit === 124 ? `timed out after ${ansibleTimeoutSeconds} s` : `exit status ${part.exit}`;
  if (part.state !== "present") return "no response";
  const list = parseJsonAs(printedBy(part), inventoryListSchema);
  if (list === undefined) return "its output is not an inventory in JSON";
  const { _meta, ...groups } = list;
  const hosts = Object.values(groups).flatMap((group) => group.hosts);
  if (hosts.length === 0) return "it found no hosts";
  // Before 2.8, Ansible reads a YAML file that it rejects as INI, takes each `key:` for a host, and succeeds.
  if (hosts.some((host) => /[^:]:$/.test(host)))
    return "it read a YAML file as INI; before Ansible 2.8, an empty `hosts:`, `vars:` or `children:` needs `{}`";
  return { groups: new Map(Object.entries(groups)), variables: _meta.hostvars };
}

function unexpectedDifference(
  before: AnsibleInventoryList,
  after: AnsibleInventoryList,
  { names: hosts, back, onlyEtcd, keeps }: ExpectedHosts,
): string | undefined {
  if (back && countMemberships(after, hosts) <= countMemberships(before, hosts))
    return `${[...hosts].join(", ")} would still be missing from the inventory`;
  for (const name of new Set([...before.groups.keys(), ...after.groups.keys()])) {
    const [oldState, newState] = [before.groups.get(name), after.groups.get(name)];
    const staysInGroup = (host: string): boolean => keeps?.get(host)?.has(name) === true;
    const targetHost = (back ? oldState : newState)?.hosts.find(
      (host) => hosts.has(host) && !staysInGroup(host) && (name === "etcd" || onlyEtcd?.has(host) !== true),
    );
    if (targetHost !== undefined && !back) return `${targetHost} would still be in the group ${name}`;
    if (targetHost !== undefined && newState?.hosts.includes(targetHost) !== true)
      return `${targetHost} would be removed from the group ${name}`;
    const unaffectedNames = (names: readonly string[] = []): Set<string> =>
      new Set(names.filter((item) => (!hosts.has(item) || staysInGroup(item)) && item !== "ungrouped"));
    for (const kind of ["hosts", "children"] as const) {
      const [oldNames, newNames] = [unaffectedNames(oldState?.[kind]), unaffectedNames(newState?.[kind])];
      const lostName = [...oldNames].find((item) => !newNames.has(item));
      if (lostName !== undefined) return `${lostName} would be removed from the group ${name}`;
      const addedName = [...newNames].find((item) => !oldNames.has(item));
      if (addedName !== undefined) return `${addedName} would be added to the group ${name}`;
    }
  }
  for (const [host, oldState] of Object.entries(before.variables)) {
    if (hosts.has(host)) continue;
    const newState = after.variables[host] ?? {};
    const changedVariable = [...new Set([...Object.keys(oldState), ...Object.keys(newState)])].find(
      (variable) => sortedKeysJson(oldState[variable]) !== sortedKeysJson(newState[variable]),
    );
    if (changedVariable !== undefined) return `the value of ${changedVariable} would change for ${host}`;
  }
  return undefined;
}

const countMemberships = ({ groups }: AnsibleInventoryList, names: ReadonlySet<string>): number =>
  sumOf([...groups.values()], ({ hosts }) => hosts.filter((host) => names.has(host)).length);

export interface AnsibleCheck {
  readonly inventory: InventoryFacts;
  readonly edits: readonly FileReplacement[];
  readonly expected: ExpectedHosts;
  /** A cache of `ansible-inventory` output during this run. `verifyWithAnsible` adds to it. */
  readonly outputCache: Map<string, string>;
}
