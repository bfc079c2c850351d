/** The outline of a plan: what a person must know before approving it, independent of the output format. */
import { groupBy, sumOf } from "../../formats/collections.ts";
import { type HostAddresses, isReachable } from "../../formats/facts.ts";
import { invocation } from "../../formats/text/invocation.ts";
import { manualPathInProject } from "../../formats/text/own-command.ts";
import { escapeControls, truncatedList } from "../../formats/text/quote.ts";
import {
  adoptedMasters,
  halfRestoredMasters,
  hasOperation,
  leavesAs,
  leavingHosts,
  leavingMasters,
  leavingMembers,
  leavingNodes,
  recordedDependents,
  newMasters,
  rejoiningMasters,
  retiringHosts,
  returningHosts,
  stayingHosts,
  stayingMasters,
  staysAs,
} from "../model/change-hosts.ts";
import { nodeNameOf } from "../model/identity.ts";
import { isLeavingNode, leavingNodeNames } from "../model/nodes.ts";
import { formatRetirementDate } from "../model/returns.ts";
import { balancerBatches, scheduleOf } from "../model/schedule.ts";
import type { RowSummary, Step } from "../model/step.ts";
import { type Change, type Observation, type World, isAcknowledgedGone } from "../model/world.ts";
import { countNodes, describeStatusAfter } from "./cluster-status.ts";
import { pluralize, shortNames } from "./layout.ts";
import { areOnlyBackups, stepLabel } from "./steps.ts";

export interface PlannedResource {
  /** The resource's type. Resources of the same type share a row in the plan summary. */
  readonly type: string;
  readonly label?: string;
  /** The resource type that runs in parallel with this one. */
  readonly beside?: string | undefined;
  readonly steps: readonly Step[];
  /** Descriptions of pending work that has no steps, such as the work on a host that is still unreachable. */
  readonly open?: readonly string[];
  /** Summarizes the steps of all resources of this type for the plan summary. The default is the first step's title. */
  readonly summarize?: (steps: readonly Step[], world: World, change: Change) => RowSummary;
}

export interface Plan extends Observation {
  /** The masters that were declared at the last `up`. Undefined in the first run. */
  readonly before: HostAddresses | undefined;
  readonly parts: readonly PlannedResource[];
  /** The hosts whose operation an earlier run began. */
  readonly resumed?: readonly string[];
  /** The ids of the stored operations that this plan continues or replaces. They tell it from the same plan, made earlier. */
  readonly follows?: readonly string[];
  readonly notes: readonly string[];
  /** The tasks that the administrator must do manually. */
  readonly left: readonly string[];
  /** Messages on whether the remaining nodes have capacity for the evicted pods. */
  readonly room?: readonly string[];
  /** The faults of the remaining masters, each with its fix. */
  readonly degraded?: readonly string[];
  readonly secondsOf: (step: Step) => number;
  /** Replaces the texts that are otherwise derived from the change. */
  readonly heading?: Pick<Outline, "title" | "standing" | "goingBack">;
}

/** One row of the plan summary, with the work of all resources of one type. */
export interface OutlineRow {
  /** Identifies the row between a preview and its update. */
  readonly key: string;
  /** The labels of the resources that have work in this row. */
  readonly resources: readonly string[];
  readonly brief: RowSummary;
  readonly steps: readonly Step[];
  readonly open: readonly string[];
  readonly seconds: number;
}

export interface Outline {
  readonly title: string;
  /** An outage, and signs that the change may be a mistake. They are shown directly below the title. */
  readonly warnings: readonly string[];
  /** The status of the masters and etcd, before and after the change. */
  readonly standing: string;
  readonly parts: readonly OutlineRow[];
  readonly seconds: number;
  /** The number (from 1) of the plan row that removes an etcd member. From then on, that member's data is lost. */
  readonly restoreFrom: number | undefined;
  /** How to undo the change. Empty if no host leaves or returns. */
  readonly goingBack: string;
  /** The entries of the `acknowledge` setting. Empty unless a host leaves, returns or rejoins etcd. */
  readonly accepted: readonly string[];
}

/** The time that each row takes besides its steps: collecting facts before and after them, and Pulumi's own work. */
export const checkSeconds = 2;

export function outlineOf(plan: Plan): Outline {
  const { world, change, before } = plan;
  const parts = outlineRows(plan);
  const leavingNames = newlyLeavingHosts(change, before);
  const removalIndex = parts.findIndex(({ steps }) => steps.some((step) => step.do === "remove-member"));
  return {
    title: parts.length === 0 ? "Nothing to do" : headline(plan, leavingNames),
    warnings:
      parts.length === 0 ? [] : [...aliveWarnings(plan, leavingNames), ...nodeWarnings(plan), ...outageWarnings(plan)],
    parts,
    seconds: sumOf(parts, ({ seconds }) => seconds + checkSeconds) - overlapSeconds(plan),
    restoreFrom: removalIndex < 0 ? undefined : removalIndex + 1,
    goingBack: describeUndo(plan, leavingNames),
    accepted:
      leavingNames.length + newMasters(change).length === 0 && !hasOperation(change, "rejoin", "return", "nodeRemoval")
        ? []
        : change.settings.acknowledge,
    ...plan.heading,
    standing: inStack(plan.heading?.standing ?? describeStatusAfter(world, change, leavingNames)),
  };
}

/** Puts the stack's name before the segments of a status line. */
export const inStack = (status: string): string =>
  invocation.stackName === undefined ? status : `stack ${escapeControls(invocation.stackName)} · ${status}`;

/** Warns if a host that is acknowledged as gone answers. The user may have deleted the wrong entry. */
const aliveWarnings = ({ world, change }: Plan, leavingNames: readonly string[]): string[] =>
  leavingNames
    .filter((name) => isReachable(world.hosts[name]) && change.settings.acknowledge.includes(`host-gone:${name}`))
    .map(
      (name) =>
        `You acknowledged \`host-gone:${name}\`, but that host is running, so it is retired like any other. If you meant a dead host, check that you deleted the right entry.`,
    );

/** Warns if more than half of the nodes are retired, even in a small cluster. A YAML indentation error can do that. */
function nodeWarnings({ world, change }: Plan): string[] {
  const { nodeCount, retiredCount } = countNodes(world, change);
  if (retiredCount * 2 <= nodeCount) return [];
  const retiredText =
    nodeCount === 1
      ? "the only Node that is not a master"
      : `${retiredCount} of the ${nodeCount} Nodes that are not masters`;
  return [
    `This change retires ${retiredText}. If you did not intend that, check \`openshift-masters:nodes\` for entries that are missing or wrongly indented.`,
  ];
}

const outageWarnings = ({ change, parts }: Plan): string[] =>
  stayingMasters(change).length === 1 && parts.some(({ steps }) => steps.some((step) => step.do === "restart-master"))
    ? [
        "Only one master remains, so the API is unavailable while its API server restarts. To postpone that, set `openshift-masters:restart: later`.",
      ]
    : [];

function describeUndo({ world, change }: Plan, leavingNames: readonly string[]): string {
  const entries = (count: number): string => (count === 1 ? "the entry" : "the entries");
  if (newMasters(change).length > 0)
    return leavingNames.length === 0
      ? "to undo, delete the entry"
      : "to undo, put the old entry back, then delete the new one";
  if (Object.values(returningHosts(change)).some(({ isReinstalled }) => isReinstalled))
    return "to undo, retire it as a dead master";
  if (hasOperation(change, "return"))
    return `to undo, delete ${entries(Object.keys(returningHosts(change)).length)} again`;
  if (hasOperation(change, "nodeRemoval")) return "to undo, you must add the nodes back manually";
  if (leavingNames.length === 0) return "";
  const masters = leavingNames.filter((name) => leavesAs(name, change, "master"));
  if (masters.some((name) => isAcknowledgedGone(name, world, change)))
    return "to undo, you need the lost machine or a new one";
  if (masters.length === leavingNames.length) return `to undo, put ${entries(masters.length)} back`;
  const areStillMasters = leavingNames.every((name) => staysAs(name, change, "master"));
  return areStillMasters ? "to undo, remove `etcd: false`" : "to undo, you must add a new etcd member";
}

/** Returns the hosts that this change removes, without those that were retired earlier. */
export const newlyLeavingHosts = (change: Change, before: HostAddresses | undefined): string[] => [
  ...leavingMasters(change).filter((name) => before === undefined || name in before),
  ...leavingMembers(change),
];

export const newlyAdoptedMasters = (change: Change, before: HostAddresses | undefined): string[] =>
  stayingMasters(change)
    .filter((name) => adoptedMasters(change).includes(name) || (before && !(name in before)))
    .filter((name) => ![...halfRestoredMasters(change), ...newMasters(change)].includes(name));

/** Describes what depends on the retired hosts. A message that applies to several hosts is listed once. */
export const dependentsInChange = (change: Change): string[] => [
  ...new Set(Object.values(recordedDependents(change)).flatMap((lines) => lines.map((line) => escapeControls(line)))),
];

/** Returns a warning for each master that is acknowledged as gone, because its disk can still start a master. */
export const goneMasterWarnings = ({ world, change }: Pick<Plan, "world" | "change">): string[] =>
  leavingMasters(change)
    .filter((name) => isAcknowledgedGone(name, world, change))
    .map(
      (name) =>
        `Do not start ${name} on the cluster's network. Its API server and controllers would run again. See ${manualPathInProject("docs/finish-a-retirement.md#start-a-retired-host")}`,
    );

type PlannedChange = Pick<Plan, "change" | "before" | "parts">;

/** Returns the hosts that an earlier run retired, but that this plan still has to remove from config files. */
function hostsWithOldLeftovers({ change, before, parts }: PlannedChange): string[] {
  const leavingNames = newlyLeavingHosts(change, before);
  const removedNames = parts.flatMap(({ steps }) => steps.flatMap(({ takesOut = [] }) => takesOut));
  return [...new Set(removedNames)].filter((name) => !leavingNames.includes(name) && !isLeavingNode(name, change));
}

export function describeOldLeftovers(plan: PlannedChange): string[] {
  const { change, parts } = plan;
  const steps = parts.flatMap((part) => part.steps);
  const editedHosts = (name: string): string =>
    formatHosts(
      steps.filter(({ takesOut = [] }) => takesOut.includes(name)).map(({ host }) => host),
      change,
    );
  return [...groupBy(hostsWithOldLeftovers(plan), editedHosts)].map(
    ([hosts, names]) =>
      `${truncatedList(names, 5)} ${names.length === 1 ? "was removed earlier but is" : "were removed earlier but are"} still listed in files on ${hosts}. This run also removes those references.`,
  );
}

function headline(plan: Plan, leavingNames: readonly string[]): string {
  const { change, before } = plan;
  const nameAndAddress = (name: string): string =>
    `${name} (${(leavingHosts(change)[name] ?? stayingHosts(change)[name])?.address ?? ""})`;
  const retiringNames = leavingNames.filter((name) => retiringHosts(change).includes(name));
  const roleSuffix = (name: string): string => (leavingMembers(change).includes(name) ? ", an etcd host" : "");
  const etcdOnlyNames = leavingNames.filter((name) => !retiringNames.includes(name));
  const adoptedNames = newlyAdoptedMasters(change, before);
  const isResumed = (name: string): boolean => plan.resumed?.includes(name) === true;
  const verb = (names: readonly string[], first: string, again: string): string =>
    names.every(isResumed) ? `Continue ${again}` : first;
  const retiring = retiringNames.map((name) => nameAndAddress(name) + roleSuffix(name));
  const sentence = (opening: string, hosts: readonly string[]): string[] =>
    hosts.length === 0 ? [] : [`${opening} ${hosts.join(", ")}`];
  const addedNames = newMasters(change);
  const isMove =
    addedNames.length === 1 && retiringNames.length === 1 && leavesAs(retiringNames.join(), change, "master");
  const sentences = [
    ...sentence("Finish restoring", halfRestoredMasters(change)),
    ...sentence(verb(adoptedNames, "Adopt", "adopting"), adoptedNames),
    ...(isMove
      ? sentence(verb(addedNames, "Move", "moving"), [`${retiring.join()} to ${addedNames.map(nameAndAddress).join()}`])
      : [
          ...sentence(verb(addedNames, "Add", "adding"), addedNames.map(nameAndAddress)),
          ...sentence(verb(retiringNames, "Retire", "retiring"), retiring),
        ]),
    ...nodesHeadline(change, verb(leavingNodeNames(change), "Retire", "retiring")),
    ...etcdOnlyNames.map(
      (name) => `${verb([name], "Remove", "removing")} ${nameAndAddress(name)} from etcd, but keep it as a master`,
    ),
    ...rejoiningMasters(change).map((name) => `${verb([name], "Rejoin", "rejoining")} ${nameAndAddress(name)} to etcd`),
    ...Object.entries(returningHosts(change)).map(([name, { address, left, wasOut, isReinstalled }]) =>
      isReinstalled
        ? `${verb([name], "Replace", "replacing")} ${name} (${address}) with a new machine, from its backup`
        : `${verb([name], "Restore", "restoring")} ${name} (${address}), ${wasOut ? "" : "partly "}retired ${formatRetirementDate(left)}`,
    ),
  ];
  if (sentences.length > 0) return sentences.join(". ");
  const masters = stayingMasters(change);
  if (before === undefined) return `Adopt ${pluralize(masters.length, "master")}: only backups are taken`;
  const earlierHosts = hostsWithOldLeftovers(plan);
  if (earlierHosts.length > 0) return `Remove the remaining references to ${truncatedList(earlierHosts, 5)}`;
  if (areOnlyBackups(plan.parts.flatMap(({ steps }) => steps))) return "Take new backups";
  return "Repair drift: the hosts differ from their expected state";
}

/** Builds the headline for retired nodes. Nodes with a different Node name come first, as the match may be wrong. */
function nodesHeadline(change: Change, verb: string): string[] {
  const isRenamed = (name: string): boolean => nodeNameOf(name, change) !== name;
  const names = leavingNodeNames(change).toSorted((a, b) => Number(isRenamed(b)) - Number(isRenamed(a)));
  const nodeLabel = (name: string): string => `Node ${escapeControls(nodeNameOf(name, change))}`;
  const [firstName] = names;
  if (firstName === undefined) return [];
  if (names.length === 1) {
    const address = leavingNodes(change)[firstName]?.address ?? "";
    return [
      `${verb} node ${firstName} (${address})${isRenamed(firstName) ? `, registered as ${nodeLabel(firstName)}` : ""}`,
    ];
  }
  const labels = formatHosts(names, change).split(", ");
  const items = names.map((name, at) => `${labels[at] ?? name}${isRenamed(name) ? ` (${nodeLabel(name)})` : ""}`);
  return [`${verb} ${names.length} nodes: ${items.join(", ")}`];
}

export function outlineRows({
  world,
  change,
  parts,
  secondsOf,
}: Pick<Plan, "world" | "change" | "parts" | "secondsOf">): OutlineRow[] {
  const isDue = ({ steps, open = [] }: PlannedResource): boolean => steps.length + open.length > 0;
  const types = [...new Set(parts.filter(isDue).map(({ type }) => type))];
  const lines = types.flatMap((type) => groupIntoRows(parts.filter((part) => part.type === type)));
  return lines.map((group): OutlineRow => {
    const steps = group.flatMap((part) => part.steps);
    const labels = new Set(steps.map(stepLabel));
    const open = group.flatMap((part) => part.open ?? []).filter((item) => !labels.has(item));
    const [firstTitle = ""] = [...steps.map(({ title }) => title), ...open];
    const brief = (steps.length > 0 ? group[0]?.summarize?.(steps, world, change) : undefined) ?? {
      what: "continue",
      on: firstTitle,
    };
    const seconds = secondsForType(group, { change, secondsOf });
    const key = `${group[0]?.type ?? ""} ${steps[0]?.line ?? ""}`;
    return { key, resources: group.filter(isDue).flatMap(({ label }) => label ?? []), brief, steps, open, seconds };
  });
}

/** Groups the resources of one type into rows of the plan summary: one row, unless a step sets `line` to begin another. */
function groupIntoRows(parts: readonly PlannedResource[]): (readonly PlannedResource[])[] {
  const [part] = parts;
  if (!part?.steps.some(({ line }) => line !== undefined)) return [parts];
  let current: string | undefined;
  const rows = groupBy(part.steps, ({ line }) => (current = line ?? current));
  return [...rows.values()].map((steps) => [{ ...part, steps, open: [] }]);
}

/** Estimates the duration for all resources of one type. Several load balancers are worked on in parallel batches. */
function secondsForType(
  parts: readonly PlannedResource[],
  { change, secondsOf }: Pick<Plan, "change" | "secondsOf">,
): number {
  const seconds = new Map(parts.map(({ steps }) => [steps[0]?.host, secondsForSteps(steps, change, secondsOf)]));
  if (parts.length < 2) return sumOf([...seconds.values()], (duration) => duration);
  const batches = balancerBatches(Object.keys(change.settings.loadBalancers), change.settings);
  return sumOf(batches, (names) => Math.max(...names.map((name) => seconds.get(name) ?? 0)));
}

function overlapSeconds(plan: Plan): number {
  const typeSeconds = (wantedType: string): number =>
    secondsForType(
      plan.parts.filter(({ type }) => type === wantedType),
      plan,
    );
  const parallelTypes = new Map(
    plan.parts.flatMap(({ type, beside }) => (beside === undefined ? [] : [[type, beside] as const])),
  );
  return sumOf([...parallelTypes], (types) => Math.min(...types.map(typeSeconds)));
}

/** Estimates the duration of these steps. A parallel stage takes at least as long as its slowest sequence. */
const secondsForSteps = (steps: readonly Step[], change: Change, secondsOf: (step: Step) => number): number =>
  sumOf(scheduleOf(steps, change.settings.flannel.atOnce), ({ chains, atOnce }) => {
    const longestSeconds = Math.max(0, ...chains.map((chain) => sumOf(chain, secondsOf)));
    return Math.max(longestSeconds, sumOf(chains.flat(), secondsOf) / atOnce);
  });

/** Joins host names with commas, using short names if those are unique among the hosts of the change. */
export const formatHosts = (names: readonly string[], change: Change): string =>
  shortNames(
    [...new Set(names)],
    Object.keys({
      ...stayingHosts(change),
      ...leavingHosts(change),
      ...returningHosts(change),
      ...leavingNodes(change),
      ...change.settings.loadBalancers,
    }),
  ).join(", ");

export function formatStepHosts(steps: readonly Step[], change: Change): string {
  const hosts = steps.map(({ host }) => host);
  return formatHosts(hosts, change);
}
