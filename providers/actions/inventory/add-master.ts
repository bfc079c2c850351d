/** Appends a new master to the inventory's text, with the groups and variables that the other masters share. */
import { hostPatterns } from "../../cluster/host/patterns.ts";
import { allWithRole } from "../../engine/model/change-hosts.ts";
import { identityOf } from "../../engine/model/identity.ts";
import { clusterGroups, isClosedGroup, modelLines, siblingNames } from "../../engine/model/inventory.ts";
import type { Change } from "../../engine/model/world.ts";
import { withFileTexts } from "../../formats/inventory/edit.ts";
import { type Inventories, namesInInventory, scaleUpRemedy } from "../../formats/inventory/files.ts";
import { inventoryDifference } from "../../formats/inventory/model/compare.ts";
import { Refusal } from "../../formats/text/refusal.ts";

/** The variables that describe one machine, even if there is no second master to compare with. */
const machineVariable = /^(?:ansible_connection|(?:ansible|openshift|etcd)_(?:ssh_|public_)?(?:host|hostname|ip))$/;

const hostsOf = ({ resolved }: Inventories, group: string) => resolved.groups.get(group)?.hosts ?? [];

function variablesOf({ resolved, varsFiles }: Inventories, ...names: readonly string[]): Map<string, string> {
  const sets = names.flatMap((name) => [resolved.hosts.get(name)?.ownVariables ?? [], varsFiles.hosts.get(name) ?? []]);
  return new Map(sets.flatMap((set) => [...set].map(([key, { text }]) => [key, text] as const)));
}

function refuse(summary: string): never {
  throw new Refusal("master-not-listed", { summary });
}

/** Returns the edited inventory, and a note on what is left to set. @throws Refusal if the result would be wrong */
export function appendMaster(before: Inventories, name: string, change: Change) {
  const [host, siblings] = [identityOf(name, change), siblingNames(before, change)];
  const [[alias = name], lines] = [namesInInventory(before, host), modelLines(before, name, change)];
  const isUnjoined = (group: string): boolean => !hostsOf(before, group).includes(alias);
  const remedy = scaleUpRemedy(before, host, clusterGroups.filter(isUnjoined));
  if (remedy !== undefined || siblings.length === 0) refuse(remedy ?? "[masters] lists none of the other masters.");

  const theirs = siblings.map((names) => variablesOf(before, ...names));
  const usedKeys = [...new Set([variablesOf(before, alias), ...theirs].flatMap((set) => [...set.keys()]))];
  const { sshAddress = host.addresses[0], port, user } = change.settings.masters[name] ?? {};
  const login = Object.entries({ host: sshAddress, port, user }).flatMap(([setting, value]) => {
    const key = usedKeys.find((each) => each === `ansible_${setting}` || each === `ansible_ssh_${setting}`);
    return key === undefined || value === undefined ? [] : [[key, String(value)] as const];
  });
  const others = Object.keys(allWithRole(change, "master")).filter((other) => other !== name);
  const patterns = others.map((each) => hostPatterns(each, [identityOf(each, change).addresses, ...siblings].flat()));
  const mention = new RegExp(patterns.map(({ short }) => short).join("|"), "i");
  const isShared = ([key, text]: readonly [string, string]): boolean =>
    theirs.every((set) => set.get(key) === text) && !machineVariable.test(key) && !mention.test(text);
  const after = lines.reduce((current, { group, file, variables }) => {
    // A YAML alias can share one list of hosts between groups.
    if (current.inventory.hosts.some((line) => line.group === group && line.name === alias)) return current;
    const shared = [...variables].map(([key, { text }]) => [key, text] as const).filter(isShared);
    const added = new Map([...shared, ...login].filter(([key]) => !variablesOf(current, alias).has(key)));
    const target = current.files.find(({ path }) => path === (file ?? path));
    return withFileTexts(current, (part) => (part === target ? part.append(group, alias, added) : part.text));
  }, before);

  for (const group of after.resolved.hosts.get(alias)?.groups.filter(isUnjoined) ?? []) {
    const hasVariables = after.varsFiles.groups.has(group) || after.resolved.groups.get(group)?.variables.size !== 0;
    const hasAllMasters = siblings.every((names) => names.some((each) => hostsOf(after, group).includes(each)));
    if (isClosedGroup(group, name, change) || (hasVariables && !hasAllMasters && !clusterGroups.includes(group)))
      refuse(`It would also join [${group}], which is meant for other hosts.`);
  }
  const ignored = { leaving: new Set<string>(), partlyLeaving: new Set([alias]) };
  const keepsFirstHosts = ["masters", "etcd"].every((group) => hostsOf(before, group)[0] === hostsOf(after, group)[0]);
  if (!keepsFirstHosts || inventoryDifference(after.resolved, before.resolved, ignored) !== undefined)
    refuse("The new lines would change another host's groups, variables or position.");

  const withFile = [alias, ...siblings.flat()].find((each) => before.varsFiles.hosts.has(each)) ?? alias;
  const unset = usedKeys.filter((key) => !variablesOf(after, alias).has(key));
  if (withFile !== alias) unset.push(`the variables in host_vars/${withFile}`);
  const note = `In the inventory, manually set these for ${name} if it needs them: ${unset.join(", ")}. Other masters have them, but they are not copied.`;
  return { after, lines, notes: unset.length === 0 ? [] : [note] };
}
