/** Plans to put working, declared masters back into the inventory, with their lines from the newest kept copy. */
import { type Holding, custodyOf, hasSameCertificate } from "../certificate-authority/keeper.ts";
import { afterReturn } from "../change/returns.ts";
import type { Step } from "../change/step.ts";
import type { Change, World } from "../change/world.ts";
import { groupBy } from "../collections.ts";
import { type FileFacts, isReachable } from "../openshift/host/facts.ts";
import { type HostIdentity, type KnownHosts, identityOf, returningMasters } from "../openshift/host/identity.ts";
import { hasRole, stayingMasters } from "../openshift/host/roles.ts";
import { type FirstOfGroup, restoreNames } from "../openshift/inventory/edit.ts";
import {
  type InventoryFacts,
  type InventoryFileFacts,
  hostVarsOf,
  inventoryFiles,
  placeOfHostVars,
} from "../openshift/inventory/facts.ts";
import {
  type Inventories,
  type InventoryPart,
  hostsInGroupOrder,
  namesInInventory,
  readInventories,
  scaleUpRemedy,
} from "../openshift/inventory/files.ts";
import { inventoryDifference } from "../openshift/inventory/model/compare.ts";
import { inventoryForm } from "../openshift/inventory/model/inventory.ts";
import { InventoryTexts } from "../openshift/inventory/texts.ts";
import { Refusal, unlessRefused } from "../text/refusal.ts";
import {
  type OwnChanges,
  commitSteps,
  committedTexts,
  hasUncommittedFiles,
  noOwnChanges,
  ownChangesAmong,
  uncommittedRefusal,
} from "./plan-commit.ts";
import { authorityHolders, inventoryEditStep } from "./plan.ts";

/** Staying masters that `[masters]` lacks, and joining ones that `[etcd]` does; none if it is not understood. */
export const missingMasters = (inventory: InventoryFacts, change: KnownHosts): string[] =>
  unlessRefused(() => mastersNotListed(inventory.texts, change)) ?? [];

/** @throws Refusal */
function mastersNotListed(texts: InventoryTexts, change: KnownHosts): string[] {
  const lacking = (group: string, names: readonly string[]): string[] => {
    const listed = hostsInGroupOrder(
      texts.read(),
      group,
      names.map((name) => identityOf(name, change)),
    );
    return names.filter((name) => !listed.includes(name));
  };
  return [
    ...new Set([
      ...lacking("masters", [...stayingMasters(change), ...Object.keys(returningMasters(change))]),
      ...lacking("etcd", change.joins ?? []),
    ]),
  ];
}

const groupOfReturn = (name: string, { joins = [] }: Change): string => (joins.includes(name) ? "[etcd]" : "[masters]");

/** A file with a host put back. */
interface RestoredFile {
  readonly path: string;
  readonly text: string;
  /** The copy that the lines are of. */
  readonly former: FileFacts;
}

type InventoryFileTexts = InventoryTexts<InventoryFileFacts>;

const withRestoredFiles = (texts: InventoryFileTexts, made: readonly RestoredFile[]): InventoryFileTexts =>
  texts.other(
    texts.files.map((file) => ({ ...file, text: made.find(({ path }) => path === file.path)?.text ?? file.text })),
  );

/** @throws Refusal when its lines are to be moved, have no place any more, or would change another host */
function restoreMaster(texts: InventoryFileTexts, name: string, change: Change): RestoredFile[] {
  const host = identityOf(name, change);
  const remedy = scaleUpRemedy(texts.read(), host);
  if (remedy !== undefined) throw new Refusal("master-not-listed", remedy);
  const all = presentAndFormerNames(texts, host);
  const made = texts.files.flatMap(({ path, text, former = [] }): RestoredFile[] => {
    for (const copy of former) {
      const after = restoreNames(text, copy.text, all, inventoryForm({ path, text })).text;
      if (after !== text) return [{ path, text: after, former: copy }];
    }
    return [];
  });
  if (made.length === 0) return [];
  const then = withRestoredFiles(texts, made).read();
  const names = namesInInventory(then, host);
  // some of its lines may be there already: without it, both must mean the same
  const without = ({ files: parts }: Inventories): Inventories =>
    readInventories(parts.map((part) => ({ path: part.path, text: part.drop(names).text })));
  const difference = inventoryDifference(without(texts.read()).resolved, without(then).resolved, {
    leaving: new Set(),
  });
  if (difference !== undefined)
    throw new Refusal("no-way-back", `its former lines would change more than it (${difference}): put it back by hand`);
  return made;
}

/** The host's names now and in the kept copies: its alias may be in one file, and its address in another. */
function presentAndFormerNames(texts: InventoryFileTexts, host: HostIdentity): Set<string> {
  const { files } = texts;
  const most = Math.max(...files.map(({ former = [] }) => former.length));
  const then = Array.from({ length: most }, (_, n) =>
    files.map(({ path, text, former = [] }) => ({ path, text: (former[n] ?? former.at(-1))?.text ?? text })),
  );
  const names = [texts, ...then.map((version) => new InventoryTexts(version, texts))].map(
    (version) => unlessRefused(() => namesInInventory(version.read(), host)) ?? [],
  );
  return new Set([host.name, ...host.addresses, ...names.flatMap((some) => [...some])]);
}

/** An inventory with hosts put back, one after the other. */
interface RestoredInventory {
  readonly hosts: readonly string[];
  /** Path → what it would be; files that stay are not there. */
  readonly texts: ReadonlyMap<string, string>;
  /** Path → the copies that its lines are of. */
  readonly from: ReadonlyMap<string, ReadonlySet<string>>;
  /** Why one cannot be put back. */
  readonly notes: readonly string[];
}

/** @param order who holds the certificate authorities: openshift-ansible takes the first of a group for that */
function restoreMasters(
  texts: InventoryFileTexts,
  missing: readonly string[],
  change: Change,
  order: readonly FirstOfGroup[],
): RestoredInventory {
  const [hosts, notes]: [string[], string[]] = [[], []];
  const from = new Map<string, Set<string>>();
  let now = texts;
  for (const name of missing)
    try {
      const made = restoreMaster(now, name, change);
      for (const { path, former } of made) from.set(path, (from.get(path) ?? new Set()).add(former.path));
      if (made.length > 0) {
        hosts.push(name);
        now = withRestoredFiles(now, made);
      } else
        notes.push(
          `${name} works and is not in ${groupOfReturn(name, change)} of the inventory, and no kept copy has it: put it there by hand`,
        );
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
      notes.push(`${name} works and is not in ${groupOfReturn(name, change)} of the inventory: ${error.message}`);
    }
  const files = hosts.length === 0 ? [] : mastersLast(now.edited([], order).after, hosts, change);
  const changed = files.filter(({ path }) => from.has(path));
  return { hosts, texts: new Map(changed.map(({ path, text }) => [path, text])), from, notes };
}

/** The file with `[masters]` is written last, so that after a kill the next run still finds the host missing. */
function mastersLast(all: Inventories, hosts: readonly string[], change: Change): InventoryPart[] {
  const names = new Set(hosts.flatMap((name) => [...namesInInventory(all, identityOf(name, change))]));
  const isLast = ({ inventory }: InventoryPart): boolean =>
    inventory.hosts.some((entry) => entry.group === "masters" && names.has(entry.name));
  return all.files.toSorted((a, b) => Number(isLast(a)) - Number(isLast(b)));
}

function isWorkingMaster(world: World, name: string, { stays }: Change): boolean {
  const facts = world.hosts[name];
  return isReachable(facts) && facts.readiness.ready && (!hasRole(stays, name, "etcd") || facts.etcd?.healthy === true);
}

const puttingBack = (hosts: readonly string[]): string =>
  hosts.length === 1
    ? `put ${hosts.join()} back, which works and is declared, with its lines`
    : `put ${hosts.join(", ")} back, which work and are declared, with their lines`;

/** What an earlier run put back and did not commit. */
function ownReturns(inventory: InventoryFacts, change: Change, order: readonly FirstOfGroup[]): OwnChanges {
  if (!hasUncommittedFiles(inventory, change)) return noOwnChanges;
  const ownChanges = unlessRefused(() => {
    const before = committedTexts(inventory);
    const still = mastersNotListed(inventory.texts, change);
    const back = mastersNotListed(before, change).filter((name) => !still.includes(name));
    const { texts, hosts } = restoreMasters(before, back, change, order);
    return ownChangesAmong(inventory, texts, hosts);
  });
  return ownChanges ?? noOwnChanges;
}

/** A master that comes back may be first again, unless the authority that it handed over has signed since. */
const holdersAfterReturn = (world: World, change: Change): FirstOfGroup[] =>
  authorityHolders(world, change).filter(({ group }) => {
    const { holder, held } = custodyOf(world, afterReturn(change), group === "etcd" ? "etcd" : "openshift");
    const isAsNew = ({ serial, certificate }: Holding): boolean =>
      serial === holder?.serial && hasSameCertificate(certificate, holder.certificate);
    return !held.some((holding) => holding.host in returningMasters(change) && isAsNew(holding));
  });

function returnPlan(world: World, change: Change): { steps: Step[]; notes: readonly string[] } {
  const { inventory, ansible } = world;
  if (!isReachable(inventory)) return { steps: [], notes: [] };
  const missing = missingMasters(inventory, change).filter(
    (name) => name in returningMasters(change) || isWorkingMaster(world, name, change),
  );
  const order =
    missing.length === 0 && !hasUncommittedFiles(inventory, change) ? [] : holdersAfterReturn(world, change);
  const { hosts, texts, from, notes } = restoreMasters(inventory.texts, missing, change, order);
  const edits = [...texts].flatMap(([path, text]) => {
    const file = inventoryFiles(inventory).find((candidate) => candidate.path === path);
    const doing = `${puttingBack(hosts)} of ${[...(from.get(path) ?? [])].join(", ")}`;
    return file === undefined ? [] : [inventoryEditStep(file, text, doing, change)];
  });
  const ownChanges = ownReturns(inventory, change, order);
  const flaw =
    ansible?.back !== undefined && "difference" in ansible
      ? `ansible-inventory does not agree with putting it back: ${ansible.difference}; put it there by hand`
      : uncommittedRefusal(inventory, edits, ownChanges, change)?.message;
  if (flaw !== undefined && edits.length > 0)
    return {
      steps: [],
      notes: [
        ...notes,
        `${hosts.join(", ")}, not in ${groupOfReturn(hosts[0] ?? "", change)} of the inventory: ${flaw}`,
      ],
    };
  const commits = commitSteps(
    inventory,
    { edits, ownChanges, hosts },
    { what: "put back", doing: puttingBack },
    change,
  );
  return { steps: [...hostVarsBack(inventory, change), ...edits, ...commits], notes };
}

/** The newest variables that `inventory.moveHostVars` moved aside, unless the host has some again. */
function hostVarsBack(inventory: InventoryFacts, change: Change): Step[] {
  const { varsAside = [] } = inventory;
  const paths = Object.keys(varsAside.length === 0 ? {} : returningMasters(change)).flatMap((name) => {
    const names = presentAndFormerNames(inventory.texts, identityOf(name, change));
    const there = hostVarsOf(inventory, names);
    const aside = groupBy(hostVarsOf({ ...inventory, hostVars: varsAside }, names), placeOfHostVars);
    const isListed = !missingMasters(inventory, change).includes(name);
    return [...aside].flatMap(([place, [newest]]) => (isListed || there.includes(place) ? [] : newest));
  });
  if (paths.length === 0) return [];
  const { host } = change.settings.inventory;
  const title = `${paths.join(", ")}: move back into host_vars`;
  return [{ do: "restore-host-vars", host: host ?? "this machine", local: host === undefined, paths, title }];
}

/** All that are missing, in one edit of each file. */
export const planInventoryReturn = (world: World, change: Change): Step[] => returnPlan(world, change).steps;

/** Why masters cannot be put back; `read` reports it. */
export const notesOnReturn = (world: World, change: Change): string[] => [...returnPlan(world, change).notes];
