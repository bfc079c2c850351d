/**
 * Handles inventory files that Ansible ignores by default because of their extension (`hosts.bak`, `masters.txt`).
 * openshift-ansible's playbooks do read them, because its `ansible.cfg` has a shorter `inventory_ignore_extensions`.
 */
import type { EditedInventories, FileEdit, FirstOfGroup, LeavingIdentity } from "../../formats/inventory/edit.ts";
import { readInventory } from "../../formats/inventory/file.ts";
import { type FileText, compareAnsibleOrder, namesInInventory } from "../../formats/inventory/files.ts";
import { ansibleHostIn, anyHostMatcher } from "../../formats/inventory/model/host-names.ts";
import { type HostDeclaration, LineRefusal, detectInventoryFormat } from "../../formats/inventory/model/inventory.ts";
import { groupsToKeep, etcdOnlyGroups } from "../../formats/inventory/model/leave-group.ts";
import { escapeControls, truncatedList, quote } from "../../formats/text/quote.ts";
import { Refusal, messageOf } from "../../formats/text/refusal.ts";
import { type InventoryFacts, type InventoryFileFacts, inventoryFiles, isPreEditCopy } from "./facts.ts";

/** Backup files are never edited, because the administrator may want to restore them. */
const isBackup = ({ path }: FileText): boolean => /(?:\.bak|\.orig|\.swp|~)$/.test(path);

/**
 * Removes the leaving hosts from an inventory folder, including from the files that only openshift-ansible reads.
 * @throws Refusal also if a file lists a retiring host and cannot be edited; the message has a command to rename it
 */
export function editInventoryFolder(
  facts: InventoryFacts,
  leaving: readonly LeavingIdentity[],
  firstHosts: readonly FirstOfGroup[],
): EditedInventories {
  const files = inventoryFiles(facts);
  const defaultResult = facts.texts.edited(leaving, firstHosts);
  // Backup copies (`.before-*`) that this program made are only reported, and are never edited.
  const ignoredFiles = ignoredFilesWithAny(facts, leaving).filter(({ path }) => !isPreEditCopy(path));
  if (ignoredFiles.length === 0) return defaultResult;
  const uneditable = ignoredFiles.filter((file) => isBackup(file) || !parseLikeAnsible(file).isWhole);
  if (uneditable.length > 0) throw ignoredFilesRefusal(uneditable, leaving);
  let edits: readonly FileEdit[];
  try {
    edits = facts.texts
      .other([...files, ...ignoredFiles].toSorted(compareAnsibleOrder))
      .edited(leaving, firstHosts).edits;
  } catch (error) {
    if (error instanceof Refusal)
      throw ignoredFilesRefusal(ignoredFiles, leaving, `; they cannot be edited: ${messageOf(error)}`);
    throw error;
  }
  const hasSameEdits = files.every(({ path }) => editedTextOf(defaultResult.edits, path) === editedTextOf(edits, path));
  if (!hasSameEdits) throw ignoredFilesRefusal(ignoredFiles, leaving, "; with them the groups have another order");
  return { edits, after: defaultResult.after };
}

const editedTextOf = (edits: readonly FileEdit[], path: string): string | undefined =>
  edits.find((edit) => edit.path === path)?.text;

const ignoredFilesRefusal = (files: readonly FileText[], leaving: readonly LeavingIdentity[], detail = ""): Refusal => {
  const paths = files.map(({ path }) => path);
  const names = leaving.map(({ name }) => name);
  const pronoun = paths.length === 1 ? "it" : "them";
  return new Refusal(
    "stray-files",
    `openshift-ansible's playbooks read ${escapedPaths(paths)} too, though a bare ansible does not, and would set ${truncatedList(names, 5)} up again${detail}: rename ${pronoun} so that neither reads ${pronoun}, with \`${renameCommand(paths)}\``,
  );
};

const escapedPaths = (paths: readonly string[]): string => paths.map((path) => escapeControls(path)).join(", ");

/** Returns the command that appends `.cfg` to these files, so that both Ansible and openshift-ansible ignore them. */
export const renameCommand = (paths: readonly string[]): string => {
  const [only = ""] = paths;
  return paths.length === 1
    ? `mv -n -- ${quote(only)} ${quote(`${only}.cfg`)}`
    : `for f in ${paths.map(quote).join(" ")}; do mv -n -- "$f" "$f.cfg"; done`;
};

/** Finds the inventory files that Ansible ignores (but openshift-ansible reads) and that list one of these hosts. */
function ignoredFilesWithAny(facts: InventoryFacts, hosts: readonly LeavingIdentity[]): InventoryFileFacts[] {
  const { ignoredFiles = [] } = facts;
  if (ignoredFiles.length === 0 || hosts.length === 0) return [];
  const parsed = facts.texts.read();
  const etcdGroups = etcdOnlyGroups(parsed.resolved);
  const matcher = (targets: readonly LeavingIdentity[], leavesGroup: (group: string) => boolean) => {
    const names = new Set(targets.flatMap((host) => [...namesInInventory(parsed, host)]));
    const matchesHost = anyHostMatcher(targets);
    return ({ name, variables, group }: HostDeclaration): boolean =>
      leavesGroup(group) && (names.has(name) || matchesHost(name) || matchesHost(ansibleHostIn(variables)));
  };
  const matchers = [
    matcher(
      hosts.filter(({ onlyEtcd, keeps }) => (onlyEtcd ?? keeps) === undefined),
      () => true,
    ),
    matcher(
      hosts.filter(({ onlyEtcd }) => onlyEtcd),
      (group) => etcdGroups.has(group),
    ),
    ...hosts.flatMap((host) => {
      const keptGroups = host.keeps && groupsToKeep(parsed.resolved, host.keeps);
      return keptGroups ? matcher([host], (group) => !keptGroups.has(group)) : [];
    }),
  ];
  return ignoredFiles.filter((file) =>
    parseLikeAnsible(file).hosts.some((entry) => matchers.some((matches) => matches(entry))),
  );
}

/** Lists the files that only openshift-ansible reads, if they list hosts. `alone` has hosts that Ansible cannot see. */
export function ignoredFilesWithHosts(facts: InventoryFacts): { path: string; alone: string[] }[] {
  const knownHosts = new Set(facts.texts.read().resolved.hosts.keys());
  return (facts.ignoredFiles ?? []).flatMap((file) => {
    const names = [...new Set(parseLikeAnsible(file).hosts.map(({ name }) => name))];
    return names.length === 0 ? [] : [{ path: file.path, alone: names.filter((name) => !knownHosts.has(name)) }];
  });
}

/** Parses a file as Ansible does. From a malformed INI file, it returns the hosts above the invalid line. */
function parseLikeAnsible({ path, text }: FileText): { hosts: readonly HostDeclaration[]; isWhole: boolean } {
  const format = detectInventoryFormat({ path, text });
  const lines = text.split("\n");
  for (let count = lines.length; count > 0;)
    try {
      const { hosts } = readInventory(lines.slice(0, count).join("\n"), format).inventory;
      return { hosts, isWhole: count === lines.length };
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
      const badLine = error instanceof LineRefusal ? error.line : 1;
      count = format === "yaml" ? 0 : Math.min(badLine, count) - 1;
    }
  return { hosts: [], isWhole: false };
}
