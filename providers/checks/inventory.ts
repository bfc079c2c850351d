/** Checks that the inventory can be parsed and lists the masters being adopted. Other findings are only notes. */
import { findCaHolders } from "../actions/ca-holders.ts";
import { editedInventory, leavesAsNode, leavingHostVars } from "../actions/inventory/leaving.ts";
import { planMissingMasters } from "../actions/inventory/plan-return.ts";
import { findMatchingLines, hostPatterns } from "../cluster/host/patterns.ts";
import {
  type InventoryFacts,
  maxVariableFiles,
  inventoryPathOf,
  unreadInventoryNotes,
} from "../cluster/inventory/facts.ts";
import { ignoredFilesWithHosts, renameCommand } from "../cluster/inventory/ignored-files.ts";
import { repeatedVariableNotes, unreadVariableNotes } from "../cluster/inventory/variables/files.ts";
import {
  allWithRole,
  fullyLeavingHosts,
  halfRestoredMasters,
  hasOperation,
  leavingHostNames,
  leavingMasters,
  newMasters,
  stayingMasters,
} from "../engine/model/change-hosts.ts";
import {
  type PreflightCheck,
  type PreflightResult,
  capitalizeReason,
  catchRefusals,
} from "../engine/model/check-result.ts";
import { identityOf } from "../engine/model/identity.ts";
import { noHostLeaves } from "../engine/model/planner.ts";
import { type Change, type World, observedNode } from "../engine/model/world.ts";
import { canonicalAddress, withoutReusedAddresses } from "../formats/addresses.ts";
import { type HostAddresses, isReachable } from "../formats/facts.ts";
import { isWithin } from "../formats/host-paths.ts";
import { type Inventories, hostsInGroupOrder, namesInInventory, scaleUpRemedy } from "../formats/inventory/files.ts";
import { hostsWithTemplatedAddress } from "../formats/inventory/model/host-names.ts";
import { detectInventoryFormat } from "../formats/inventory/model/inventory.ts";
import { possibleFirstHosts } from "../formats/inventory/model/move-to-front.ts";
import { linesOfParagraphs } from "../formats/text/explained-error.ts";
import { escapeAsOneLine, escapeControls, truncatedList } from "../formats/text/quote.ts";
import { Refusal, refusalTexts, undefinedIfRefused } from "../formats/text/refusal.ts";

export const checkInventory: PreflightCheck = (world, change, before) => {
  const { path, host } = change.settings.inventory;
  const foundPath = path ?? (isReachable(world.inventory) ? inventoryPathOf(world.inventory) : undefined);
  const inventoryName = `${foundPath === undefined ? "Ansible's default inventory" : `the inventory ${foundPath}`} on ${host ?? "this machine"}`;
  if (!isReachable(world.inventory))
    return {
      refusals: [
        new Refusal("inventory-unreadable", {
          summary: `Could not read ${inventoryName}.`,
          details: capitalizeReason(world.inventory.unreachable),
          fix: "To use another inventory, set `openshift-masters:inventory.path`.",
        }),
      ],
    };
  const { inventory } = world;
  const { texts } = inventory;
  const identities = [...stayingMasters(change), ...newMasters(change)].map((name) => identityOf(name, change));
  let listedMasters: readonly string[] = [];
  const parseRefusals = catchRefusals(() => {
    listedMasters = hostsInGroupOrder(texts.read(), "masters", identities);
  }).map(({ code, explanation, about }) => {
    const details = linesOfParagraphs([
      capitalizeReason(explanation.summary),
      ...linesOfParagraphs(explanation.details),
    ]);
    const summary = `Could not parse ${inventoryName}.`;
    return new Refusal(code, { ...explanation, summary, details }, { about: `${inventoryName}: ${about}` });
  });
  if (parseRefusals.length > 0) return { refusals: parseRefusals };
  const unreadFileNotes = unreadVariableNotes(texts.varsFiles);
  const unlistedRefusals = stayingMasters(change)
    .filter((name) => !listedMasters.includes(name) && !newMasters(change).includes(name))
    .map((name) => {
      const scaleUpAdvice = scaleUpRemedy(texts.read(), identityOf(name, change));
      const explanation = {
        summary: `${name} is missing from [masters] in the Ansible inventory.`,
        details: `It is listed in \`openshift-masters:masters\`, but not in the [masters] group of ${inventoryName}.`,
        fix:
          scaleUpAdvice === undefined
            ? [
                `Add ${name} to [masters], or correct its entry in the stack configuration.`,
                escapeControls([...unreadInventoryNotes(inventory), ...unreadFileNotes.slice(0, 1)].join(" ")),
              ]
            : escapeControls(scaleUpAdvice),
      };
      return new Refusal("master-not-listed", explanation, { about: name });
    });
  const withHostPrefix = (text: string) => (host === undefined ? "" : `On ${host}: `) + escapeAsOneLine(text);
  const ansibleMessages = ansibleNotes(world, change).map(withHostPrefix);
  const unlistedHosts = undefinedIfRefused(() => hiddenHostNotes(texts.read(), world, change, before ?? {})) ?? [];
  // Unread inventory files are a low-priority note, because any message about a missing host lists them again.
  const routineNotes = [
    ...unreadFileNotes.map(withHostPrefix),
    ...(world.ansible !== undefined && "agrees" in world.ansible ? ansibleMessages : []),
  ];
  const yamlOrder = checkYamlOrder(world.inventory, world, change);
  const unclearGroups = unclearFirstHosts(world.inventory, world, change);
  // The etcd CA is handed over to one host only, which must be the host where the playbooks look for it.
  const orderRefusals = unclearGroups.filter(
    ({ about }) => about === "etcd" && findCaHolders(world, change, "etcd").handOvers.length > 0,
  );
  const addsLines = [...halfRestoredMasters(change), ...newMasters(change)].length > 0;
  const plan = addsLines || hasOperation(change, "rejoin", "return") ? planMissingMasters(world, change) : undefined;
  const notes = [
    ...[
      ...refusalTexts(unclearGroups.filter((refusal) => !orderRefusals.includes(refusal))),
      ...(yamlOrder.notes ?? []),
      ...inventoryFileNotes(world.inventory, world, change),
      ...repeatedVariableNotes(texts.read()),
      ...unreadFileNotes,
      ...unlistedHosts,
      ...(plan?.notes ?? []),
    ].map(withHostPrefix),
    ...ansibleMessages,
  ];
  // An adopted master that the inventory lacks is refused only in the first run, or if another master leaves.
  const isRefused = ({ about }: Refusal): boolean =>
    before === undefined || (!(about in before) && leavingMasters(change).some((name) => name in before));
  // A half-restored master gets its lines back in this run, or else a note of its own.
  const unlistedNotes = refusalTexts(
    unlistedRefusals.filter((refusal) => !isRefused(refusal) && !halfRestoredMasters(change).includes(refusal.about)),
  );
  return {
    refusals: [
      ...unlistedRefusals.filter(isRefused),
      ...(plan?.refusals ?? []),
      ...orderRefusals,
      ...(yamlOrder.refusals ?? []),
    ],
    notes: [...unlistedNotes, ...notes],
    routine: routineNotes,
  };
};

/** Finds the CA groups whose first host, once the leaving hosts are removed, depends on Ansible's version. */
function unclearFirstHosts(facts: InventoryFacts, world: World, change: Change): Refusal[] {
  const after = undefinedIfRefused(() =>
    noHostLeaves(change) ? facts.texts.read() : editedInventory(facts, world, change).after,
  );
  return ["masters", "etcd"].flatMap((group) => {
    const hosts = after === undefined ? [] : possibleFirstHosts(after.inventory, after.resolved, group);
    if (hosts.length < 2) return [];
    const explanation = {
      summary: `The first host of [${group}] in the inventory depends on Ansible's version.`,
      details: `${noHostLeaves(change) ? "It" : "After this change, it"} can be any of ${truncatedList(hosts, 4)}, because Ansible before 2.8 reads child groups first, in no fixed order. openshift-ansible looks for the CA on the first host.`,
      fix: `List all of the group's hosts directly in [${group}], with the host that has the CA first, and take the child groups out of [${group}].`,
    };
    return new Refusal("first-in-other-group", explanation, { about: group });
  });
}

/** Python 2 orders a YAML mapping by hash, so Ansible's first etcd host need not be the one that gets the CA. */
function checkYamlOrder(facts: InventoryFacts, world: World, change: Change): Partial<PreflightResult> {
  if (findCaHolders(world, change, "etcd").handOvers.length === 0) return {};
  const after = undefinedIfRefused(() => editedInventory(facts, world, change).after);
  if (!after?.files.some((file) => detectInventoryFormat(file) === "yaml")) return {};
  const [ours, ...others] = possibleFirstHosts(after.inventory, after.resolved, "etcd");
  const theirs = world.ansible !== undefined && "agrees" in world.ansible ? world.ansible.firstEtcdHost : undefined;
  if (ours === undefined || others.length > 0 || theirs === ours) return {};
  const cause = "On Python 2, as on RHEL 7, Ansible ignores the order of hosts in a YAML inventory.";
  if (theirs === undefined)
    return {
      notes: [`${cause} Before you run a playbook, make sure that \`ansible etcd --list-hosts\` shows ${ours} first.`],
    };
  const host = escapeControls(theirs);
  const explanation = {
    summary: `etcd's CA would go to ${ours}, but openshift-ansible would look for it on ${host}.`,
    details: `${cause} After this change, it puts ${host} first in [etcd].`,
    fix: `In the inventory, move ${host} above ${ours}, so that it gets the CA. Or convert the inventory to INI, which keeps its order.`,
  };
  return { refusals: [new Refusal("first-in-other-group", explanation, { about: "etcd" })] };
}

function* inventoryFileNotes(inventory: InventoryFacts, world: World, change: Change): Generator<string> {
  const { named = [], unreadableFiles = [], through } = inventory;
  const varsPaths = noHostLeaves(change) ? [] : (undefinedIfRefused(() => leavingHostVars(inventory, change)) ?? []);
  const isLeavingHostVars = (path: string): boolean => varsPaths.some((vars) => isWithin(vars, path));
  if (through !== undefined) yield `The inventory is ${inventoryPathOf(inventory)}, ${through}.`;
  yield* undefinedIfRefused(() => strayFileNotes(inventory)) ?? [];
  yield* unreadInventoryNotes({ ...inventory, scripts: [] });
  if (unreadableFiles.length > 0)
    yield `Could not check these files in the inventory folder, because they are too large or unreadable: ${truncatedList(unreadableFiles, 10)}. openshift-ansible may read them, so make sure that they list no retired host.`;
  for (const path of inventory.unsearchedFrom ?? [])
    yield `The search of group_vars and host_vars for the hosts being retired stopped after ${maxVariableFiles} files, before ${path}. Search the remaining files with \`grep -r\`.`;
  for (const path of inventory.scripts ?? [])
    yield `${path} is a dynamic inventory script, which this program cannot edit. When you retire a host, also remove the host from the script's data source.`;
  if (!noHostLeaves(change)) yield* undefinedIfRefused(() => notesAfterEdit(inventory, world, change)) ?? [];
  yield* limitNotes(
    (change.settings.inventory.moveHostVars ? [] : varsPaths).map(
      (path) =>
        `${path} has variables of a host being retired, and is left in place. To have it moved to a retired-* folder, set \`openshift-masters:inventory.moveHostVars\` to true.`,
    ),
    "files or folders in host_vars belong to hosts being retired, and are left in place.",
  );
  yield* limitNotes(
    (noHostLeaves(change) ? [] : named)
      .filter(({ path }) => !isLeavingHostVars(path))
      .map(
        ({ path, lines }) =>
          `${path} refers to a host being retired (line ${truncatedList(lines.map(String), 10)}). This file is not edited, so update it manually if needed.`,
      ),
    "variable files refer to a host being retired.",
  );
}

const maxNotesOfKind = 10;

/** Replaces surplus notes with a line such as "3 more files". The count is at least 2, so `pluralText` is a plural. */
const limitNotes = (notes: readonly string[], pluralText: string): readonly string[] =>
  notes.length <= maxNotesOfKind + 1
    ? notes
    : [...notes.slice(0, maxNotesOfKind), `${notes.length - maxNotesOfKind} more ${pluralText}`];

/** Warns about backups and other stray files from which the next playbook would read retired hosts again. */
function strayFileNotes(inventory: InventoryFacts): string[] {
  const strayFiles = ignoredFilesWithHosts(inventory);
  if (strayFiles.length === 0) return [];
  const strayOnlyHosts = [...new Set(strayFiles.flatMap((file) => file.alone))];
  const paths = strayFiles.map(({ path }) => path);
  const [files, pronoun] = paths.length === 1 ? ["this file", "it"] : ["these files", "them"];
  const extraHostsText =
    strayOnlyHosts.length === 0 ? "" : ` As a result, the playbooks also run on ${truncatedList(strayOnlyHosts, 4)}.`;
  return [
    `Plain \`ansible\` ignores ${truncatedList(paths, 4)}, but openshift-ansible's playbooks read ${pronoun} as inventory.${extraHostsText} To make the playbooks ignore ${files} too, run \`${renameCommand(paths.slice(0, 4))}\`.`,
  ];
}

/** Lists what needs a manual review after the edit: variables that mention a leaving host, and groups left empty. */
function notesAfterEdit(inventory: InventoryFacts, world: World, change: Change): string[] {
  const { groups } = inventory.texts.read().resolved;
  const { after } = editedInventory(inventory, world, change);
  const emptiedGroups = [...after.resolved.groups].filter(
    ([group, { hosts }]) => group !== "ungrouped" && hosts.length === 0 && (groups.get(group)?.hosts.length ?? 0) > 0,
  );
  const hosts = allWithRole(change, "master");
  const files = after.files.map(({ path, text }) => ({ path, text, mayMention: mentionFilter(text) }));
  const mentions = fullyLeavingHosts(change).flatMap((name) => {
    const { addresses } = withoutReusedAddresses(identityOf(name, change));
    const { whole } = hostPatterns(name, addresses, hosts);
    return files.flatMap(({ path, text, mayMention }) => {
      if (![name, ...addresses].some(mayMention)) return [];
      const lines = findMatchingLines(text, whole);
      if (lines.length === 0) return [];
      return `After this change, ${path} still refers to the retired host ${name} (line ${truncatedList(lines.map(String), 10)}). Update the file manually if needed.`;
    });
  });
  return [
    ...limitNotes(mentions, "places in the inventory still refer to a host being retired."),
    ...emptiedGroups.map(([group]) => `After this change, the inventory group [${group}] is empty.`),
  ];
}

/** Returns a quick test of whether the text may contain a given host name or IPv4 address, to avoid full searches. */
function mentionFilter(text: string): (word: string) => boolean {
  const plainText = text.replaceAll(/\\[nrt]/gi, " ").replaceAll(/\\(?=[.-])/g, "");
  const words = new Set(plainText.match(/[\w.-]+/g)?.map(canonicalAddress));
  return (word) => !/^[\w.-]*\w$/.test(word) || words.has(canonicalAddress(word));
}

/** A leaving host that is not found in the inventory may be hidden behind a template or in a file that was not read. */
function hiddenHostNotes(inventories: Inventories, world: World, change: Change, before: HostAddresses): string[] {
  const unlistedHosts = [
    ...leavingMasters(change).filter((name) => name in before),
    ...leavingHostNames(change).filter((name) => leavesAsNode(name, change)),
  ].filter((name) => namesInInventory(inventories, identityOf(name, change)).size === 0);
  if (unlistedHosts.length === 0) return [];
  const formatNote = (names: readonly string[], reason: string): string =>
    `Could not find ${truncatedList(names, 10)} in the inventory by name or by address. ${reason}`;
  const templateHosts = hostsWithTemplatedAddress(inventories.resolved);
  const templated = truncatedList(templateHosts, 10);
  const templateReason =
    templateHosts.length === 1
      ? `If the inventory host ${templated} is the same machine, remove ${templated} from the inventory manually. This program cannot read the ansible_host of ${templated}: the value is a template or is encrypted.`
      : `If one of the inventory hosts ${templated} is the same machine, remove that host from the inventory manually. This program cannot read their ansible_host: the values are templates or are encrypted.`;
  const reasons = [
    ...(templateHosts.length === 0 ? [] : [templateReason]),
    ...unreadVariableNotes(inventories.varsFiles),
  ];
  if (reasons.length > 0) return reasons.map((reason) => formatNote(unlistedHosts, reason));
  // A retirement deletes the Node before it edits the inventory, so a host without a Node may rightly be missing.
  const nodes = unlistedHosts.filter((name) => leavesAsNode(name, change) && observedNode(name, world));
  const remedy = "If a node being retired is listed under another name, remove it from the inventory manually.";
  return nodes.length === 0 ? [] : [formatNote(nodes, remedy)];
}

function ansibleNotes({ ansible }: World, change: Change): string[] {
  if (ansible === undefined || "difference" in ansible) return [];
  const editSummary =
    ansible.back === undefined
      ? "removes the hosts being retired"
      : `adds ${ansible.back.join(", ")}${newMasters(change).length > 0 ? "" : " again"}${ansible.alsoRemovesHosts ? " and removes the hosts being retired" : ""}`;
  return "agrees" in ansible
    ? [`\`ansible-inventory\` verified on a copy of the inventory that the planned edit only ${editSummary}.`]
    : [
        `The planned inventory edit passed this program's own check. A second check with \`ansible-inventory\` was skipped: ${ansible.unanswered}`,
      ];
}
