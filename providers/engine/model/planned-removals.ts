/** Finds the references to a leaving host that the resources will remove in this change. */
import { findMatchingLines } from "../../cluster/host/patterns.ts";
import type { FileReplacement } from "../../formats/facts.ts";
import { undefinedIfRefused } from "../../formats/text/refusal.ts";
import { editsOfStep } from "../pages/steps.ts";
import { type ResourcePlans, removalPlanners } from "./resource-plans.ts";
import type { Step } from "./step.ts";
import type { Change, World } from "./world.ts";

export type RemovalSteps = readonly { type: string; steps: readonly Step[] }[];

/** Returns the steps with which each resource removes the leaving hosts. A refused plan counts as having no steps. */
export const planRemovals = (world: World, change: Change, plans: ResourcePlans): RemovalSteps =>
  removalPlanners(change, plans).map(({ type, plan }) => ({
    type,
    steps: undefinedIfRefused(() => plan(world, change)) ?? [],
  }));

/** Finds the resource that plans to edit this file, and the lines matching `pattern` that its edit removes. */
export function plannedRemoval(
  plans: RemovalSteps,
  host: string,
  path: string,
  pattern: string,
): { type: string; lines: number[] } | undefined {
  for (const { type, steps } of plans) {
    const hostEdits = steps.flatMap((step) => (step.host === host ? editsOfStep(step) : []));
    // A pool gets a new master in one edit, and loses the old one in the next.
    const edits = hostEdits.filter(({ before }) => before.path === path);
    const [first, last] = [edits[0], edits.at(-1)];
    if (first && last) return { type, lines: removedLines({ ...last, before: first.before }, pattern) };
  }
  return undefined;
}

function removedLines({ before, after }: FileReplacement, pattern: string): number[] {
  const oldLines = before.text.split("\n");
  const newLines = after.split("\n");
  const remainingMatches = findMatchingLines(after, pattern).map((lineNumber) => newLines[lineNumber - 1]);
  const changedLines = findMatchingLines(before.text, pattern).filter((lineNumber) => {
    const index = remainingMatches.indexOf(oldLines[lineNumber - 1]);
    if (index >= 0) remainingMatches.splice(index, 1);
    return index < 0;
  });
  // An edited line that still refers to the host does not count as removed.
  return changedLines.slice(remainingMatches.length);
}
