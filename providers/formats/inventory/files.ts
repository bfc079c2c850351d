/** Reads several files as one inventory, in the same order as Ansible. */
import type { HostIdentity } from "../addresses.ts";
import { withRefusalContext, undefinedIfRefused } from "../text/refusal.ts";
import { type InventoryFile, readInventory } from "./file.ts";
import { namesOfHost, ansibleHostValue } from "./model/host-names.ts";
import { type HostDeclaration, type VarsFiles, detectInventoryFormat, noVarsFiles } from "./model/inventory.ts";
import { type ResolvedInventory, resolveInventory } from "./model/resolve.ts";

/** A file's path and text. The file extension helps to decide how it is parsed. */
export interface FileText {
  readonly path: string;
  readonly text: string;
}

/** Sorts paths as Ansible does: bytewise, one path component at a time. */
export function compareAnsibleOrder(a: Pick<FileText, "path">, b: Pick<FileText, "path">): number {
  const [firstPath, secondPath] = [a, b].map(({ path }) => Buffer.from(path.replaceAll("/", "\0")));
  return firstPath && secondPath ? Buffer.compare(firstPath, secondPath) : 0;
}

/** One file of an inventory. Its hosts' groups are not resolved, because they may be declared in another file. */
export type InventoryPart = InventoryFile & { readonly path: string };

export interface Inventories {
  readonly files: readonly InventoryPart[];
  /** The host declarations of all files. If there are several files, each declaration includes its path. */
  readonly inventory: { readonly hosts: readonly HostDeclaration[] };
  readonly resolved: ResolvedInventory;
  /** The variables from the `group_vars` and `host_vars` folders next to the inventory. */
  readonly varsFiles: VarsFiles;
}

/** Parses the files as one inventory. @throws Refusal with the location of a line that cannot be parsed */
export const readInventories = (texts: readonly FileText[], varsFiles: VarsFiles = noVarsFiles): Inventories =>
  joinInventories(
    texts.map((text) => readInventoryPart(text, texts.length > 1)),
    varsFiles,
  );

export function readInventoryPart({ path, text }: FileText, isOneOfSeveral: boolean): InventoryPart {
  const parseFile = () => readInventory(text, detectInventoryFormat({ path, text }));
  return { path, ...(isOneOfSeveral ? withRefusalContext(path, parseFile) : parseFile()) };
}

export function joinInventories(files: Inventories["files"], varsFiles: VarsFiles): Inventories {
  const [onlyFile] = files;
  const hosts =
    files.length === 1 && onlyFile
      ? onlyFile.inventory.hosts
      : files.flatMap(({ path, inventory }) => inventory.hosts.map((host) => ({ ...host, file: path })));
  return {
    files,
    inventory: { hosts },
    resolved: resolveInventory(
      files.map(({ inventory }) => inventory),
      varsFiles,
    ),
    varsFiles,
  };
}

/** Returns the names under which the inventory lists the host: its own name or address, and any aliases. */
export const namesInInventory = ({ inventory, resolved }: Inventories, host: HostIdentity): Set<string> =>
  namesOfHost(inventory, resolved, host);

/** Returns those hosts that are in an inventory group, in the group's order. @throws Refusal if one is ambiguous */
export function hostsInGroupOrder(inventories: Inventories, group: string, hosts: readonly HostIdentity[]): string[] {
  const groupHosts = inventories.resolved.groups.get(group)?.hosts ?? [];
  return hosts
    .map((host) => ({ host: host.name, names: namesInInventory(inventories, host) }))
    .map(({ host, names }) => ({ host, at: groupHosts.findIndex((name) => names.has(name)) }))
    .filter(({ at }) => at >= 0)
    .sort((a, b) => a.at - b.at)
    .map(({ host }) => host);
}

/** Returns advice for a master that was left in `[new_masters]` after its scale-up, and undefined for other hosts. */
export function scaleUpRemedy(inventories: Inventories, host: HostIdentity, groups = ["masters"]): string | undefined {
  const isInGroup = (group: string): boolean => hostsInGroupOrder(inventories, group, [host]).length > 0;
  const listed = groups.find((group) => isInGroup(`new_${group}`));
  if (listed === undefined) return undefined;
  const names = namesInInventory(inventories, host);
  const moveHints = ["masters", "nodes", "etcd"]
    .filter((group) => isInGroup(`new_${group}`) && !isInGroup(group))
    .map((group) => {
      const entry = inventories.inventory.hosts.find((each) => each.group === `new_${group}` && names.has(each.name));
      const line = entry && ` (line ${entry.line}${entry.file === undefined ? "" : ` of ${entry.file}`})`;
      return `from [new_${group}]${line ?? ""} to [${group}]`;
    });
  return `${host.name} is still listed in [new_${listed}] after its scale-up. Move its line ${moveHints.join(", and ")}.`;
}

/** Returns the sorted hosts of every group, including those of child groups. `ungrouped` is left out if empty. */
export function inventoryGroups({ resolved }: Inventories): Record<string, string[]> {
  const shownGroups = [...resolved.groups].filter(([name, { hosts }]) => name !== "ungrouped" || hosts.length > 0);
  return Object.fromEntries(shownGroups.map(([name, { hosts }]) => [name, hosts.toSorted()]));
}

/** Encrypted text, a host range, an address variable, or one of the cluster's groups as a header or a key. */
const inventorySigns =
  /\$ANSIBLE_VAULT|[\w.-]\[\w+:\w+[\]:]|ansible_(?:ssh_)?host|^[ \t]*\[?["']?(?:all|OSEv3|lb|(?:new_)?(?:masters|nodes|etcd))["']?(?:[\]:]|$)/m;

/** Finds the files that cannot be parsed and name no host or group of the others, such as samples. Ansible skips them. */
export function findOtherFiles(files: readonly FileText[]): FileText[] {
  const isUnparsed = (file: FileText): boolean => !undefinedIfRefused(() => readInventoryPart(file, false));
  const suspects = files.filter((file) => !inventorySigns.test(file.text) && isUnparsed(file));
  const others = files.filter((file) => !suspects.includes(file));
  const rest = suspects.length > 0 && others.length > 0 && undefinedIfRefused(() => readInventories(others));
  if (!rest) return [];
  const hosts = rest.inventory.hosts.flatMap(({ name, variables }) => [name, ansibleHostValue(variables)]);
  const names = new Set([...hosts, ...[...rest.resolved.groups.keys()].map((group) => `[${group}`)]);
  const wordsOf = (text: string) => [/[\w.-]+/g, /[\w.:-]+/g, /\[[\w.-]+/g].flatMap((word) => text.match(word) ?? []);
  return suspects.filter(({ text }) => !wordsOf(text).some((word) => names.has(word) || names.has(word.toLowerCase())));
}
