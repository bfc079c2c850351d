/** Decides which /etc/hosts entries of retired hosts are deleted, kept or restored on each declared host. */
import type { SearchedHostsFile } from "../../cluster/host/hosts-file.ts";
import { type HostPatterns, hostPatterns } from "../../cluster/host/patterns.ts";
import { addressInChange, loginsOf, returningHosts, uncleanedHosts } from "../../engine/model/change-hosts.ts";
import { wasUnlisted } from "../../engine/model/deviations.ts";
import { identityOf } from "../../engine/model/identity.ts";
import { plannedRemoval, planRemovals } from "../../engine/model/planned-removals.ts";
import { editOfHostFile } from "../../engine/model/planner.ts";
import type { ResourcePlans } from "../../engine/model/resource-plans.ts";
import { type Change, type World, observedNodes } from "../../engine/model/world.ts";
import { canonicalAddress, isAddressOf, isIpLiteral } from "../../formats/addresses.ts";
import { groupBy, mapValues } from "../../formats/collections.ts";
import { type FileFacts, type FileReplacement, isReachable } from "../../formats/facts.ts";
import { type HostsEntry, parseHostsEntries, withRestoredEntries } from "../../formats/hosts-file.ts";
import { withCleanupHostsLeaving } from "./due.ts";

/** The entries of one retired host in one /etc/hosts file, and whether they may be deleted. */
export interface HostsEntryVerdict {
  readonly retiredHost: string;
  readonly entries: readonly HostsEntry[];
  /** Sentences that say why the entries are kept, and when to delete them. Undefined if this program may delete them. */
  readonly kept?: string;
}

export interface FileVerdicts {
  readonly file: FileFacts;
  readonly verdicts: readonly HostsEntryVerdict[];
}

export const deletableLines = (file: FileVerdicts | undefined, name: string): number[] =>
  (file?.verdicts ?? []).flatMap(({ retiredHost: retired, entries, kept: keepReason }) =>
    retired === name && keepReason === undefined ? entries.map(({ line }) => line) : [],
  );

/** Returns search patterns for the host's names only, because a reference by IP address needs no /etc/hosts entry. */
export function namePatterns(name: string, change: Change): HostPatterns {
  const names = identityOf(name, change).addresses.filter((alias) => !isIpLiteral(alias));
  const { short } = hostPatterns(name, names);
  return { whole: short, short };
}

export function classifyHostsEntries(world: World, change: Change, plans: ResourcePlans): Record<string, FileVerdicts> {
  const { ready = [], files = {} } = world.hostsCleanup ?? {};
  if (ready.length === 0) return {};
  const cleanupChange = withCleanupHostsLeaving(change);
  const [ownerOf, readyHosts] = [entryOwnerFinder(world, cleanupChange), new Set(ready)];
  const hasReferences = Object.values(files).some((facts) => isReachable(facts) && facts.references.length > 0);
  const removals = hasReferences ? planRemovals(world, change, plans) : [];
  return mapValues(files, (facts, host) => {
    if (!isReachable(facts)) return undefined;
    const entriesByHost = groupBy(parseHostsEntries(facts.file.text), ownerOf);
    const verdicts = [...entriesByHost].flatMap(([retired, entries]): HostsEntryVerdict[] => {
      if (retired === undefined || !readyHosts.has(retired)) return [];
      // The entry is kept if another file uses the name. haproxy would not start without it.
      const reference = facts.references.find(({ leaving, path, lines }) => {
        if (leaving !== retired) return false;
        const removed = plannedRemoval(removals, host, path, namePatterns(retired, cleanupChange).short)?.lines ?? [];
        return lines.some((line) => !removed.includes(line));
      });
      const keepReason =
        (facts.readOnly &&
          `Delete the entries manually. This program does not edit the file, because ${facts.readOnly}.`) ??
        findSshUse(host, retired, facts, cleanupChange) ??
        (reference &&
          `First remove the retired host's name from ${reference.path}. Then delete the /etc/hosts entries manually.`);
      return [{ retiredHost: retired, entries, ...(keepReason !== undefined && { kept: keepReason }) }];
    });
    return { file: facts.file, verdicts };
  });
}

/** Returns a reason to keep the /etc/hosts entry if this machine or the bastion needs it for SSH to the retired host. */
function findSshUse(host: string, retired: string, facts: SearchedHostsFile, change: Change): string | undefined {
  const logIn = loginsOf(change)[retired] ?? uncleanedHosts(change)[retired]?.logIn;
  if (isIpLiteral(logIn?.sshAddress ?? addressInChange(retired, change) ?? retired)) return undefined;
  const bastion = logIn?.bastion ?? change.settings.ssh.bastion;
  const isBastion = bastion !== undefined && bastion !== false && isAddressOf(identityOf(host, change), bastion.host);
  return facts.isThisMachine || isBastion
    ? "This program needs the entries for SSH access to the retired host. When you no longer need that access, delete the entries manually."
    : undefined;
}

export const unreadableHostsFile = "it could not be read over SSH";

/** Returns, for each host, the edit that restores a returning master's /etc/hosts entries, or why that is impossible. */
export function findRestorations(world: World, change: Change): Record<string, FileReplacement | string> {
  const { hostsRestore = {} } = world;
  if (Object.keys(hostsRestore).length === 0) return {};
  const ownerOf = entryOwnerFinder(world, change);
  return mapValues(hostsRestore, (facts, host) => {
    if (!isReachable(facts)) return unreadableHostsFile;
    const edit = editOfHostFile(host, facts.file, (originalText) =>
      Object.keys(returningHosts(change))
        .filter((name) => !wasUnlisted(name, change, facts.file.path, host))
        .reduce(
          (text, name) => withRestoredEntries(text, facts.copies, (entry) => ownerOf(entry) === name),
          originalText,
        ),
    );
    return edit && (facts.readOnly ?? edit);
  });
}

/** Returns a function that finds the host of an /etc/hosts entry. An entry that may refer to another host has none. */
export function entryOwnerFinder(world: World, change: Change): (entry: HostsEntry) => string | undefined {
  const owners = new Map<string, Set<string>>();
  const addOwner = (host: string, aliases: readonly (string | undefined)[]): void => {
    const fullAliases = aliases.flatMap((alias) => (alias ? [canonicalAddress(alias)] : []));
    const short = fullAliases.flatMap((alias) => (isIpLiteral(alias) ? [] : alias.split(".", 1)));
    for (const alias of [...fullAliases, ...short]) owners.set(alias, (owners.get(alias) ?? new Set()).add(host));
  };
  for (const name of Object.keys(change.hosts))
    if (addressInChange(name, change) !== undefined)
      addOwner(name, [name, ...identityOf(name, change).addresses, loginsOf(change)[name]?.sshAddress]);
  for (const name of Object.keys(change.settings.loadBalancers)) addOwner(name, [name]);
  for (const { name, called, address, addresses = [] } of observedNodes(world))
    addOwner(name, [name, called, address, ...addresses]);
  const ownersOf = (alias: string): string[] => [...(owners.get(canonicalAddress(alias)) ?? [])];
  return ({ address, names }) => {
    const [owner] = ownersOf(names[0] ?? "");
    const isKnown = names.every((name) => ownersOf(name).length > 0);
    return isKnown && [address, ...names].flatMap(ownersOf).every((other) => other === owner) ? owner : undefined;
  };
}
