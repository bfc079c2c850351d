/**
 * Files of an inventory's folder that a bare Ansible passes over by their ending (`hosts.bak`, `masters.txt`), and that
 * openshift-ansible's playbooks read, since its own `ansible.cfg` has a shorter `inventory_ignore_extensions`.
 */
import type { EditedInventories, FileEdit, FirstOfGroup, LeavingIdentity } from "../../formats/inventory/edit.ts";
import { readInventory } from "../../formats/inventory/file.ts";
import { type NamedText, byAnsibleOrder, namesInInventory } from "../../formats/inventory/files.ts";
import { ansibleHostIn, anyHostMatcher } from "../../formats/inventory/model/host-names.ts";
import { type HostDeclaration, LineRefusal, inventoryForm } from "../../formats/inventory/model/inventory.ts";
import { groupsKeptWith, groupsOfEtcdAlone } from "../../formats/inventory/model/leave-group.ts";
import { escapeControls, truncatedList, quote } from "../../formats/text/quote.ts";
import { Refusal, messageOf } from "../../formats/text/refusal.ts";
import { type InventoryFacts, type InventoryFileFacts, inventoryFiles, isKeptCopy } from "./facts.ts";

/** A backup stays what it is: somebody may want to go back to it. */
const isBackup = ({ path }: NamedText): boolean => /(?:\.bak|\.orig|\.swp|~)$/.test(path);

/**
 * `editInventories` for all that either configuration reads: what is left must be right for both. `after` is what a
 * bare Ansible reads then.
 * @throws Refusal as that does, and with the command that moves aside what names a leaving host and is not to be edited
 */
export function editFolder(
  facts: InventoryFacts,
  leaving: readonly LeavingIdentity[],
  firsts: readonly FirstOfGroup[],
): EditedInventories {
  const files = inventoryFiles(facts);
  const ofInventory = facts.texts.edited(leaving, firsts);
  // copies that earlier releases kept only give a note
  const strays = straysNaming(facts, leaving).filter(({ path }) => !isKeptCopy(path));
  if (strays.length === 0) return ofInventory;
  const fixed = strays.filter((file) => isBackup(file) || !readAsAnsible(file).isWhole);
  if (fixed.length > 0) throw strayRefusal(fixed, leaving);
  let edits: readonly FileEdit[];
  try {
    edits = facts.texts.other([...files, ...strays].toSorted(byAnsibleOrder)).edited(leaving, firsts).edits;
  } catch (error) {
    if (error instanceof Refusal) throw strayRefusal(strays, leaving, `; they cannot be edited: ${messageOf(error)}`);
    throw error;
  }
  const isSame = files.every(({ path }) => editedTextOf(ofInventory.edits, path) === editedTextOf(edits, path));
  if (!isSame) throw strayRefusal(strays, leaving, "; with them the groups have another order");
  return { edits, after: ofInventory.after };
}

const editedTextOf = (edits: readonly FileEdit[], path: string): string | undefined =>
  edits.find((edit) => edit.path === path)?.text;

const strayRefusal = (files: readonly NamedText[], leaving: readonly LeavingIdentity[], why = ""): Refusal => {
  const paths = files.map(({ path }) => path);
  return new Refusal(
    "stray-files",
    `openshift-ansible's playbooks read ${escapedPaths(paths)} too, though a bare ansible does not, and would set ${truncatedList(
      leaving.map(({ name }) => name),
      5,
    )} up again${why}: rename ${paths.length === 1 ? "it" : "them"} so that neither reads ${paths.length === 1 ? "it" : "them"}, with \`${renameCommand(paths)}\``,
  );
};

const escapedPaths = (paths: readonly string[]): string => paths.map((path) => escapeControls(path)).join(", ");

/** The command that gives files an ending which no configuration reads. */
export const renameCommand = (paths: readonly string[]): string => {
  const [only = ""] = paths;
  return paths.length === 1
    ? `mv -n -- ${quote(only)} ${quote(`${only}.cfg`)}`
    : `for f in ${paths.map(quote).join(" ")}; do mv -n -- "$f" "$f.cfg"; done`;
};

/** Strays that list one of these hosts, by whatever name. */
function straysNaming(facts: InventoryFacts, hosts: readonly LeavingIdentity[]): InventoryFileFacts[] {
  const { strays = [] } = facts;
  if (strays.length === 0 || hosts.length === 0) return [];
  const all = facts.texts.read();
  const ofEtcd = groupsOfEtcdAlone(all.resolved);
  const matcher = (some: readonly LeavingIdentity[], isLeft: (group: string) => boolean) => {
    const [names, is] = [new Set(some.flatMap((host) => [...namesInInventory(all, host)])), anyHostMatcher(some)];
    return ({ name, variables, group }: HostDeclaration): boolean =>
      isLeft(group) && (names.has(name) || is(name) || is(ansibleHostIn(variables)));
  };
  const matchers = [
    matcher(
      hosts.filter(({ onlyEtcd, keeps }) => (onlyEtcd ?? keeps) === undefined),
      () => true,
    ),
    matcher(
      hosts.filter(({ onlyEtcd }) => onlyEtcd),
      (group) => ofEtcd.has(group),
    ),
    ...hosts.flatMap((host) => {
      const kept = host.keeps && groupsKeptWith(all.resolved, host.keeps);
      return kept ? matcher([host], (group) => !kept.has(group)) : [];
    }),
  ];
  return strays.filter((file) => readAsAnsible(file).hosts.some((entry) => matchers.some((isMeant) => isMeant(entry))));
}

/** Each stray that lists hosts, with the hosts that only openshift-ansible's playbooks would see. */
export function straysWithHosts(facts: InventoryFacts): { path: string; alone: string[] }[] {
  const known = new Set(facts.texts.read().resolved.hosts.keys());
  return (facts.strays ?? []).flatMap((file) => {
    const names = [...new Set(readAsAnsible(file).hosts.map(({ name }) => name))];
    return names.length === 0 ? [] : [{ path: file.path, alone: names.filter((name) => !known.has(name)) }];
  });
}

/** What Ansible takes from a file; from a malformed INI file, the hosts above the bad line. */
function readAsAnsible({ path, text }: NamedText): { hosts: readonly HostDeclaration[]; isWhole: boolean } {
  const form = inventoryForm({ path, text });
  const lines = text.split("\n");
  for (let count = lines.length; count > 0;)
    try {
      const { hosts } = readInventory(lines.slice(0, count).join("\n"), form).inventory;
      return { hosts, isWhole: count === lines.length };
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
      const bad = error instanceof LineRefusal ? error.line : 1;
      count = form === "yaml" ? 0 : Math.min(bad, count) - 1;
    }
  return { hosts: [], isWhole: false };
}
