/** Builds the state that is stored after a resource's update, whether it succeeded or failed. */
import { filterKeys, groupBy, mapValues, sumOf } from "../../formats/collections.ts";
import { withoutQuotedOutput } from "../../formats/text/explained-error.ts";
import { pulumiCli } from "../../formats/text/own-command.ts";
import { escapeAsOneLine } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { ledgerKeys } from "../ledger/migrate.ts";
import { isLeaving, retiringHosts } from "../model/change-hosts.ts";
import type { Inputs, Outputs } from "../model/inputs.ts";
import { isLeavingNode, leavingNodeNames } from "../model/nodes.ts";
import type { Step } from "../model/step.ts";
import type { Change } from "../model/world.ts";
import { editsOfStep, stepLabel } from "../pages/steps.ts";
import type { StoredWork } from "./resource-call.ts";
import type { ResourceKind } from "./resource-definition.ts";

/** If steps ran on more hosts than this, the log shows the total number of SSH commands instead of one per host. */
const maxListedHosts = 20;

/** The input keys that `check` adds to a resource. */
export const keysAddedByCheck: readonly string[] = [...ledgerKeys, "due", "files", "planHash"];

const overwrittenKeys = new Set([
  ...keysAddedByCheck,
  "notes",
  "lostArchives",
  "pending",
  "unreachable",
  "record",
  "__provider",
]);

/** Merges the new inputs into the previous outputs, and drops the inputs that are no longer declared. */
export const mergedOutputs = (
  { updateOn = [] }: Pick<ResourceKind, "updateOn">,
  news: Inputs,
  olds: Outputs,
): Outputs => ({
  ...filterKeys(olds, (key) => !overwrittenKeys.has(key) && !updateOn.includes(key)),
  ...news,
});

/** Describes how many SSH commands were sent to each host of these steps, since the counts in `before`. */
export function describeCommandsSent(
  steps: readonly Step[],
  before: ReadonlyMap<string, number>,
  { stats, sentTo }: { stats: { connections: number; commands: number }; sentTo: ReadonlyMap<string, number> },
): string {
  const commandCounts = [...new Set(steps.map(({ host }) => host))].map(
    (host) => [host, (sentTo.get(host) ?? 0) - (before.get(host) ?? 0)] as const,
  );
  const counts =
    commandCounts.length > maxListedHosts
      ? `${sumOf(commandCounts, ([, count]) => count)} on ${commandCounts.length} hosts`
      : commandCounts.map(([host, count]) => `${count} on ${host}`).join(", ");
  return `Number of SSH commands: ${counts}. Total in this run so far: ${stats.commands} commands over ${stats.connections} connections`;
}

/** Returns the hosts whose retirement this step is part of. A step about one node counts only for that node. */
export function hostsRetiredBy(kind: ResourceKind, step: Step, change: Change): string[] {
  const subjectHost = "node" in step && typeof step.node === "string" ? step.node : step.host;
  if (!kind.roles.includes("node")) return retiringHosts(change);
  if (isLeavingNode(subjectHost, change)) return [subjectHost];
  const nodes = isLeaving(subjectHost, change) ? [] : leavingNodeNames(change);
  return [...retiringHosts(change), ...nodes.filter((name) => step.do !== "balance" || step.takesOut?.includes(name))];
}

/** Describes the steps that were running at the time of a failure, and for how long. */
export function describeRunningSteps(left: readonly Step[], startTimes: ReadonlyMap<Step, number>): string[] {
  return left.flatMap((step) => {
    const startedAt = startTimes.get(step);
    return startedAt === undefined || step.apart === true || step.wave !== undefined
      ? []
      : [`The step that was running (for ${((Date.now() - startedAt) / 1000).toFixed(1)} s): ${stepLabel(step)}`];
  });
}

/** Returns the hosts whose steps are postponed to the next run, each with a one-line reason. */
export function postponedHosts(
  unreachableHosts: readonly (readonly [string, string])[],
  undoneSteps: readonly Step[],
  failures: ReadonlyMap<string, string>,
): Record<string, string> {
  const undoneReasons = undoneSteps.map(
    (step) => [step.host, `The final check found that the step "${step.title}" had not taken effect.`] as const,
  );
  const reasonByHost = Object.fromEntries([...unreachableHosts, ...undoneReasons, ...failures]);
  return mapValues(reasonByHost, (reason) => escapeAsOneLine(withoutQuotedOutput(reason)));
}

export function pendingSteps(left: Readonly<Record<string, string>>, steps: readonly Step[]): string[] {
  const skippedSteps = steps.filter(({ host }) => host in left);
  const hostsWithoutSteps = Object.keys(left).filter((name) => !skippedSteps.some(({ host }) => host === name));
  return [
    ...new Set(skippedSteps.map(stepLabel)),
    ...hostsWithoutSteps.map((host) => `${host}: the work on this host was postponed, and the next run tries again`),
  ];
}

/** Returns the SHA-256 that each file must have before its edit. A file that is edited twice has two hashes. */
export function plannedFileHashes(steps: readonly Step[]): Record<string, string> {
  const edits = steps.flatMap((step) => editsOfStep(step).map(({ before }) => ({ host: step.host, ...before })));
  const byFile = groupBy(edits, ({ host, path }) => `${host}:${path}`);
  return Object.fromEntries([...byFile].map(([file, group]) => [file, group.map(({ sha256 }) => sha256).join(" ")]));
}

/** Refuses to edit a file that was not in the plan shown to the user, or that has changed since the plan was shown. */
export function refusalOfUnshownEdit(step: Step, { files }: Pick<StoredWork, "files">): Refusal | undefined {
  for (const edit of editsOfStep(step)) {
    const plannedHashes = files[`${step.host}:${edit.before.path}`];
    if (plannedHashes?.split(" ").includes(edit.before.sha256) === true) continue;
    const file = `${edit.before.path} on ${step.host}`;
    return new Refusal("file-changed", {
      summary:
        plannedHashes === undefined
          ? `${file} needs an edit that was not in the plan.`
          : `${file} has changed since the plan was shown.`,
      details: "The file was not written.",
      fix: `Run \`${pulumiCli("up")}\` again, and review the new plan.`,
    });
  }
  return undefined;
}
