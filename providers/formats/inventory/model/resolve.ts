/**
 * Resolves each host's groups and variables as Ansible does. Variables are applied in this order, and the last wins:
 * `all`; the other groups by depth, `ansible_group_priority` and name; their `group_vars` in the same order; the host's
 * own variables; its `host_vars`.
 */
import { reachableFrom, getOrCreate } from "../../collections.ts";
import { Refusal } from "../../text/refusal.ts";
import {
  type GroupChild,
  type Inventory,
  type VariableValue,
  type Variables,
  type VarsFiles,
  noVarsFiles,
} from "./inventory.ts";

export interface ResolvedGroup {
  /** The group's own hosts in file order, followed by those of its children. */
  readonly hosts: readonly string[];
  readonly children: readonly string[];
  readonly parents: readonly string[];
  readonly variables: Variables;
  readonly priority: number;
}

export interface ResolvedHost {
  /** The host's groups, sorted and including `all`. */
  readonly groups: readonly string[];
  readonly ownVariables: Variables;
  /** The merged variables of the host's groups. Hosts with the same groups share one object. */
  readonly inherited: Variables;
  /** The variables that `ansible-inventory` reports for the host, or else those from its `host_vars`. */
  readonly hostVars: Variables;
}

export interface ResolvedInventory {
  readonly hosts: ReadonlyMap<string, ResolvedHost>;
  readonly groups: ReadonlyMap<string, ResolvedGroup>;
}

export const variableOf = (host: ResolvedHost, key: string): VariableValue | undefined =>
  host.hostVars.get(key) ?? host.ownVariables.get(key) ?? host.inherited.get(key);

/** Resolves files given in Ansible's order. @throws Refusal for an undeclared group, a cycle or a bad priority */
export function resolveInventory(files: readonly Inventory[], varsFiles: VarsFiles = noVarsFiles): ResolvedInventory {
  const graph = buildGroupGraph(files);
  const ownVariables = ownVariablesOf(files, graph);
  const memberships = collectMemberships(files, graph);
  const groups = new Map(
    [...graph.parents.keys()].map((name) => [
      name,
      resolveGroup(name, graph, memberships.hostsByGroup, ownVariables.groups.get(name)),
    ]),
  );
  const inheritedCache = new Map<string, Pick<ResolvedHost, "groups" | "inherited">>();
  const hosts = new Map<string, ResolvedHost>();
  for (const [name, hostGroups] of memberships.groupsByHost) {
    const key = hostGroups.length === 1 ? (hostGroups[0] ?? "") : hostGroups.toSorted().join("\n");
    hosts.set(name, {
      ...getOrCreate(inheritedCache, key, () => inheritFromGroups(hostGroups, graph, groups, varsFiles)),
      ownVariables: ownVariables.hosts.get(name) ?? NO_VARIABLES,
      hostVars: varsFiles.byAnsible?.get(name) ?? varsFiles.hosts.get(name) ?? NO_VARIABLES,
    });
  }
  return { hosts, groups };
}

export const NO_VARIABLES: Variables = new Map();

/** The parents and children of every group, in Ansible's order. `depth` is the longest distance from `all`. */
interface GroupGraph {
  readonly parents: ReadonlyMap<string, readonly string[]>;
  readonly children: ReadonlyMap<string, readonly string[]>;
  readonly depth: ReadonlyMap<string, number>;
  /** Maps each group to itself and all its ancestors. */
  readonly ancestors: ReadonlyMap<string, ReadonlySet<string>>;
}

function buildGroupGraph(files: readonly Inventory[]): GroupGraph {
  const parents = new Map<string, string[]>([
    ["all", []],
    ["ungrouped", ["all"]],
  ]);
  const children = new Map<string, string[]>([["all", ["ungrouped"]]]);
  const addEdge = (parent: string, child: string): void => {
    if (parents.get(child)?.includes(parent) === true) return;
    getOrCreateList(parents, child).push(parent);
    getOrCreateList(children, parent).push(child);
  };
  const childLines = new Map<string, number>();
  for (const file of files) {
    const childGroups = file.children.map(({ child, line }) => ({ group: child, line }));
    for (const { group, line } of [...file.varsSections, ...childGroups])
      if (!file.declaredGroups.has(group) && !parents.has(group))
        throw new Refusal(
          "group-undeclared",
          {
            summary: `Inventory line ${line} refers to the group ${group}, which is not defined.`,
            fix: `Define the group ${group}, or correct that line.`,
          },
          { about: group },
        );
    const edges = sortChildEdges(file, parents);
    for (const group of file.mentionedGroups.keys()) getOrCreateList(parents, group);
    for (const { group, child, line } of edges) {
      childLines.set(child, line);
      addEdge(group, child);
    }
  }
  for (const [group, ancestors] of parents) if (group !== "all" && ancestors.length === 0) addEdge("all", group);
  return { parents, children, ...ancestorsOf(parents, childLines) };
}

const getOrCreateList = <K>(map: Map<K, string[]>, key: K): string[] => getOrCreate(map, key, () => []);

/** Sorts the parent-child links in Ansible's order. A link to a group that is declared later is made only then. */
function sortChildEdges(
  { children, mentionedGroups: known, declaredGroups: declared }: Inventory,
  seenGroups: GroupGraph["parents"],
): GroupChild[] {
  const readOrderOf = ({ child, at }: GroupChild): number =>
    seenGroups.has(child) || (known.get(child) ?? 0) < at ? at : (declared.get(child) ?? at);
  return children.toSorted((a, b) => readOrderOf(a) - readOrderOf(b));
}

function ancestorsOf(
  parents: GroupGraph["parents"],
  childLines: ReadonlyMap<string, number>,
): Pick<GroupGraph, "ancestors" | "depth"> {
  const depth = new Map<string, number>();
  const ancestors = new Map<string, Set<string>>();
  const path = new Set<string>();
  const visit = (group: string): Set<string> => {
    const known = ancestors.get(group);
    if (known) return known;
    if (path.has(group))
      throw new Refusal(
        "group-cycle",
        {
          summary: `Inventory line ${childLines.get(group) ?? 1} makes the group ${group} a child of itself.`,
          fix: `Edit the lists of child groups, so that ${group} no longer contains itself, directly or through another group.`,
        },
        { about: group },
      );
    path.add(group);
    const lineage = new Set([group, ...(parents.get(group) ?? []).flatMap((parent) => [...visit(parent)])]);
    path.delete(group);
    ancestors.set(group, lineage);
    depth.set(group, Math.max(-1, ...(parents.get(group) ?? []).map((parent) => depth.get(parent) ?? 0)) + 1);
    return lineage;
  };
  for (const group of parents.keys()) visit(group);
  return { ancestors, depth };
}

interface OwnVariables {
  readonly hosts: ReadonlyMap<string, Variables>;
  readonly groups: ReadonlyMap<string, Map<string, VariableValue>>;
}

/** Collects the variables set directly on hosts and groups. A host named like a group counts as that group. */
function ownVariablesOf(files: readonly Inventory[], { parents }: GroupGraph): OwnVariables {
  const hosts = new Map<string, Variables>();
  const groups = new Map([...parents.keys()].map((name) => [name, new Map<string, VariableValue>()]));
  const seenGroups = new Set(["all", "ungrouped"]);
  for (const { hosts: declarations, mentionedGroups: known, variables } of files) {
    for (const { name, at, variables: lineVariables, port } of declarations) {
      const isGroup = seenGroups.has(name) || (known.get(name) ?? Infinity) < at;
      const group = isGroup ? groups.get(name) : undefined;
      const oldVariables = hosts.get(name) ?? (port === undefined || port === "0" ? NO_VARIABLES : portVariable(port));
      hosts.set(name, group ? oldVariables : mergeVariables(oldVariables, lineVariables));
      for (const [key, value] of group ? lineVariables : NO_VARIABLES) setVariable(group, key, value);
    }
    for (const { group, key, value } of variables) setVariable(groups.get(group), key, value);
    for (const group of known.keys()) seenGroups.add(group);
  }
  return { hosts, groups };
}

/** Merges the variables of two host lines. It avoids a copy in the common case that only one line has variables. */
function mergeVariables(oldVariables: Variables, newVariables: Variables): Variables {
  if (oldVariables.size === 0) return newVariables;
  if (newVariables.size === 0) return oldVariables;
  const mergedVariables = new Map(oldVariables);
  for (const [key, value] of newVariables) setVariable(mergedVariables, key, value);
  return mergedVariables;
}

function setVariable(variables: Map<string, VariableValue> | undefined, key: string, value: VariableValue): void {
  const oldValue = variables?.get(key);
  variables?.set(
    key,
    oldValue !== undefined && isMapping(oldValue) && isMapping(value) ? { ...value, over: oldValue } : value,
  );
}

const isMapping = ({ text }: VariableValue): boolean => /^\s*\{/.test(text);
/** Turns the port of `host:port` into `ansible_port`. Ansible does this only for the first line that lists the host. */
const portVariable = (port: string): Variables => new Map([["ansible_port", { form: "ini", text: port }]]);

interface Memberships {
  readonly groupsByHost: ReadonlyMap<string, readonly string[]>;
  /** A host that a group lists twice is repeated. */
  readonly hostsByGroup: ReadonlyMap<string, readonly string[]>;
}

/** Collects the direct members of each group. A host that is in any other group is not in `ungrouped`. */
function collectMemberships(files: readonly Inventory[], { ancestors }: GroupGraph): Memberships {
  const groupsByHost = new Map<string, string[]>();
  for (const { name, group } of files.flatMap(({ hosts }) => hosts)) {
    const groups = getOrCreateList(groupsByHost, name);
    if (!groups.includes(group)) groups.push(group);
  }
  const ordinaryGroups = new Set(
    [...ancestors].flatMap(([group, lineage]) =>
      [...lineage].some((ancestor) => ancestor !== "all" && ancestor !== "ungrouped") ? [group] : [],
    ),
  );
  for (const [name, groups] of groupsByHost) {
    const ungroupedAt = groups.indexOf("ungrouped");
    if (groups.some((group) => ordinaryGroups.has(group))) {
      if (ungroupedAt >= 0) groups.splice(ungroupedAt, 1);
    } else if (ungroupedAt < 0) {
      if (ancestors.has(name))
        throw new Refusal(
          "host-named-as-group",
          {
            summary: `The inventory uses the name ${name} twice: for a group, and for a host that is not in any group.`,
            fix: "Rename the host or the group.",
          },
          { about: name },
        );
      groups.push("ungrouped");
    }
  }
  const hostsByGroup = new Map<string, string[]>();
  const ungrouped = [...groupsByHost.keys()].map((name) => ({ name, group: "ungrouped" }));
  for (const { name, group } of [...files.flatMap(({ hosts }) => hosts), ...ungrouped])
    if (groupsByHost.get(name)?.includes(group)) getOrCreateList(hostsByGroup, group).push(name);
  return { groupsByHost, hostsByGroup };
}

const PRIORITY_KEY = "ansible_group_priority";

function resolveGroup(
  name: string,
  { parents, children }: GroupGraph,
  memberships: Memberships["hostsByGroup"],
  variables: ReadonlyMap<string, VariableValue> = NO_VARIABLES,
): ResolvedGroup {
  const subtree = reachableFrom([name], (member) => children.get(member));
  return {
    hosts: [...new Set(subtree.flatMap((member) => memberships.get(member) ?? []))],
    children: children.get(name) ?? [],
    parents: parents.get(name) ?? [],
    variables: new Map([...variables].filter(([key]) => key !== PRIORITY_KEY)),
    priority: priorityOf(name, variables.get(PRIORITY_KEY)),
  };
}

function priorityOf(group: string, value: VariableValue | undefined): number {
  if (value === undefined) return 1;
  const digits = /^\s*(["']?)([+-]?\d+)\1\s*(?:#.*)?$/.exec(value.text)?.[2];
  if (digits === undefined)
    throw new Refusal(
      "group-priority",
      {
        summary: `${PRIORITY_KEY} of the inventory group ${group} is not a number.`,
        fix: "Set it to a whole number.",
      },
      { about: group },
    );
  return Number(digits);
}

function inheritFromGroups(
  memberships: readonly string[],
  { ancestors, depth }: GroupGraph,
  groups: ReadonlyMap<string, ResolvedGroup>,
  varsFiles: VarsFiles,
): Pick<ResolvedHost, "groups" | "inherited"> {
  const names = [...new Set(["all", ...memberships.flatMap((group) => [...(ancestors.get(group) ?? [])])])];
  const sortKey = (name: string): [number, number] => [depth.get(name) ?? 0, groups.get(name)?.priority ?? 1];
  const sortedGroups = names.toSorted((a, b) => {
    const [[depthA, priorityA], [depthB, priorityB]] = [sortKey(a), sortKey(b)];
    return depthA - depthB || priorityA - priorityB || (a < b ? -1 : 1);
  });
  return {
    groups: names.toSorted(),
    inherited: new Map([
      ...sortedGroups.flatMap((name) => [...(groups.get(name)?.variables ?? [])]),
      ...sortedGroups.flatMap((name) => [...(varsFiles.groups.get(name) ?? [])]),
    ]),
  };
}
