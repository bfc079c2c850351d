/**
 * Handles inventory files that Ansible ignores by default because of their extension (`hosts.bak`, `masters.txt`).
 * openshift-ansible's playbooks do read them, because its `ansible.cfg` has a shorter `inventory_ignore_extensions`.
 */
import type { EditedInventories, FileEdit, GroupFirstHost, LeavingIdentity } from "../../formats/inventory/edit.ts";
import { readInventory } from "../../formats/inventory/file.ts";
import { type FileText, compareAnsibleOrder, namesInInventory } from "../../formats/inventory/files.ts";
import { ansibleHostValue, anyHostMatcher } from "../../formats/inventory/model/host-names.ts";
import { type HostDeclaration, LineRefusal, detectInventoryFormat } from "../../formats/inventory/model/inventory.ts";
import { etcdOnlyGroups, groupsToKeep } from "../../formats/inventory/model/leave-group.ts";
import { verbatim } from "../../formats/text/explained-error.ts";
import { escapeControls, quote, truncatedList } from "../../formats/text/quote.ts";
import { Refusal, orRefusal } from "../../formats/text/refusal.ts";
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
  firstHosts: readonly GroupFirstHost[],
): EditedInventories {
  const files = inventoryFiles(facts);
  const regularResult = facts.texts.planEdits(leaving, firstHosts);
  // Backup copies (`.before-*`) that this program made are only reported, and are never edited.
  const ignoredFiles = ignoredFilesListing(facts, leaving).filter(({ path }) => !isPreEditCopy(path));
  if (ignoredFiles.length === 0) return regularResult;
  const uneditableFiles = ignoredFiles.filter((file) => isBackup(file) || !parseLikeAnsible(file).isWhole);
  if (uneditableFiles.length > 0) throw ignoredFilesRefusal(uneditableFiles, leaving);
  const allFiles = [...files, ...ignoredFiles].toSorted(compareAnsibleOrder);
  const result = orRefusal(() => facts.texts.other(allFiles).planEdits(leaving, firstHosts));
  if (result instanceof Refusal) {
    // The refusal's own fix is left out, because the fix here is to rename the files.
    const { summary, details = [] } = result.explanation;
    throw ignoredFilesRefusal(ignoredFiles, leaving, summary, ...[details].flat());
  }
  const { edits } = result;
  const hasSameEdits = files.every(({ path }) => editedTextOf(regularResult.edits, path) === editedTextOf(edits, path));
  if (!hasSameEdits)
    throw ignoredFilesRefusal(
      ignoredFiles,
      leaving,
      "An automatic edit would give plain Ansible and the playbooks a different order of hosts. The order matters, because the playbooks look for the CA on the first host of a group.",
    );
  return { edits, after: regularResult.after };
}

const editedTextOf = (edits: readonly FileEdit[], path: string): string | undefined =>
  edits.find((edit) => edit.path === path)?.text;

const ignoredFilesRefusal = (
  files: readonly FileText[],
  leaving: readonly LeavingIdentity[],
  ...reasons: readonly string[]
): Refusal => {
  const paths = files.map(({ path }) => path);
  const names = truncatedList(
    leaving.map(({ name }) => name),
    5,
  );
  const [extraFiles, pronoun] = paths.length === 1 ? ["An extra file", "it"] : ["Extra files", "them"];
  return new Refusal("inventory-backup-files", {
    summary: `${extraFiles} in the inventory folder would still list ${names}.`,
    details: [
      `The openshift-ansible playbooks read ${escapedPaths(paths)}, although plain Ansible ignores ${pronoun}. The playbooks would reinstall ${names}.`,
      ...(reasons.length === 0
        ? []
        : [`${paths.length === 1 ? "This file" : "These files"} cannot be edited automatically. Cause:`, ...reasons]),
    ],
    fix: [
      `Rename the ${paths.length === 1 ? "file" : "files"}, so that both Ansible and openshift-ansible ignore ${pronoun}:`,
      verbatim(renameCommand(paths)),
    ],
  });
};

const escapedPaths = (paths: readonly string[]): string => paths.map((path) => escapeControls(path)).join(", ");

/** Returns the command that appends `.cfg` to these files, so that both Ansible and openshift-ansible ignore them. */
export const renameCommand = (paths: readonly string[]): string => {
  const [firstPath = ""] = paths;
  return paths.length === 1
    ? `mv -n -- ${quote(firstPath)} ${quote(`${firstPath}.cfg`)}`
    : `for f in ${paths.map(quote).join(" ")}; do mv -n -- "$f" "$f.cfg"; done`;
};

/** Finds the inventory files that Ansible ignores (but openshift-ansible reads) and that list one of these hosts. */
function ignoredFilesListing(facts: InventoryFacts, hosts: readonly LeavingIdentity[]): InventoryFileFacts[] {
  const { ignoredFiles = [] } = facts;
  if (ignoredFiles.length === 0 || hosts.length === 0) return [];
  const inventory = facts.texts.read();
  const etcdGroups = etcdOnlyGroups(inventory.resolved);
  const buildMatcher = (targets: readonly LeavingIdentity[], isGroupAffected: (group: string) => boolean) => {
    const names = new Set(targets.flatMap((host) => [...namesInInventory(inventory, host)]));
    const matchesHost = anyHostMatcher(targets);
    return ({ name, variables, group }: HostDeclaration): boolean =>
      isGroupAffected(group) && (names.has(name) || matchesHost(name) || matchesHost(ansibleHostValue(variables)));
  };
  const matchers = [
    buildMatcher(
      hosts.filter(({ onlyEtcd, keeps }) => (onlyEtcd ?? keeps) === undefined),
      () => true,
    ),
    buildMatcher(
      hosts.filter(({ onlyEtcd }) => onlyEtcd),
      (group) => etcdGroups.has(group),
    ),
    ...hosts.flatMap((host) => {
      const keptGroups = host.keeps && groupsToKeep(inventory.resolved, host.keeps);
      return keptGroups ? buildMatcher([host], (group) => !keptGroups.has(group)) : [];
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
  for (let lineCount = lines.length; lineCount > 0;) {
    const result = orRefusal(() => readInventory(lines.slice(0, lineCount).join("\n"), format));
    if (!(result instanceof Refusal)) return { hosts: result.inventory.hosts, isWhole: lineCount === lines.length };
    const badLine = result instanceof LineRefusal ? result.line : 1;
    lineCount = format === "yaml" ? 0 : Math.min(badLine, lineCount) - 1;
  }
  return { hosts: [], isWhole: false };
}
