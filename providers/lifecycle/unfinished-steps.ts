/** Words for outputs and errors: which steps of a plan are not done, and why. */
import { editsOfStep, stepLabel } from "../change/show.ts";
import type { Step } from "../change/step.ts";
import { escapeControls } from "../text/quote.ts";
import { Refusal } from "../text/refusal.ts";
import { textMapIn } from "./change-from-inputs.ts";
import type { Inputs } from "./resource-definition.ts";

/** In which step it was, and how long that had taken. */
export function stepsInHand(left: readonly Step[], begun: ReadonlyMap<Step, number>): string {
  const at = left.flatMap((step) => {
    const since = begun.get(step);
    return since === undefined || step.apart === true
      ? []
      : [`${stepLabel(step)}, ${((Date.now() - since) / 1000).toFixed(1)} s after it began`];
  });
  return at.length === 0 ? "" : `\nin this step: ${at.join("; ")}`;
}

/** The hosts that were left behind, each with one line that says why. */
export function hostsLeftBehind(
  unanswered: readonly (readonly [string, string])[],
  undone: readonly Step[],
  failed: ReadonlyMap<string, string>,
): Record<string, string> {
  const shown = undone.map((step) => [step.host, `it still shows undone: ${step.title}`] as const);
  const all = Object.fromEntries([...unanswered, ...shown, ...failed]);
  return Object.fromEntries(Object.entries(all).map(([host, why]) => [host, firstLineOfReason(why)]));
}

const firstLineOfReason = (text: string): string => escapeControls(text.replace(/(; last lines:)?\n[^]*/, ""));

/** What the next run has to do on hosts that were left behind. */
export function pendingSteps(left: Readonly<Record<string, string>>, steps: readonly Step[]): string[] {
  const known = steps.filter(({ host }) => host in left);
  const unknown = Object.keys(left).filter((name) => !known.some(({ host }) => host === name));
  return [...new Set(known.map(stepLabel)), ...unknown.map((host) => `${host}: ask what is left to do`)];
}

/** Refuses an edit that `check` did not show, or whose file has changed since. */
export function refusalOfUnshownEdit(step: Step, inputs: Inputs): Refusal | undefined {
  const files = textMapIn(inputs["files"]);
  for (const edit of editsOfStep(step)) {
    const planned = files[`${step.host}:${edit.before.path}`];
    if (planned === edit.before.sha256) continue;
    return new Refusal(
      "file-changed",
      `${step.host}: ${edit.before.path} ${planned === undefined ? "is not in the plan that was shown" : "was changed after the plan was shown"}: nothing was written; run \`pulumi up\` again and look at the new plan`,
    );
  }
  return undefined;
}
