/** Renders steps as a numbered list with commands and unified diffs. */
import type { FileReplacement } from "../../formats/facts.ts";
import { hostsFilePath } from "../../formats/hosts-file.ts";
import { detectInventoryFormat } from "../../formats/inventory/model/inventory.ts";
import { maskedDiff } from "../../formats/masked-file.ts";
import { disarm, disarmProse } from "../../formats/text/invocation.ts";
import { escapeAsOneLine, escapeControls } from "../../formats/text/quote.ts";
import type { Step } from "../model/step.ts";

export const editsOfStep = (step: Step): readonly FileReplacement[] =>
  "edit" in step ? [step.edit] : "edits" in step ? step.edits : [];

export const areOnlyBackups = (steps: readonly Step[]): boolean =>
  steps.length > 0 && steps.every((step) => ["backup", "snapshot", "drill", "prune"].includes(step.do));

/** Returns `host: title`, which identifies a step across runs. */
export const stepLabel = (step: Step): string => `${step.host}: ${step.title}`;

/** An unknown kind of file counts as a shell file, of which only the known settings are shown. */
export function diffInStep(step: Step, edit: FileReplacement): string {
  const { path } = edit.before;
  if (step.do === "edit-inventory") return maskedDiff(edit, detectInventoryFormat(edit.before));
  if (step.do === "balance") return maskedDiff(edit, "haproxy");
  return maskedDiff(edit, path === hostsFilePath ? "hosts" : /\.ya?ml$/.test(path) ? "yaml" : "shell");
}

export function renderSteps(steps: readonly Step[]): string {
  return steps
    .map((step, index) => {
      const details = [
        ...(step.commands ?? [])
          .map(disarm)
          .map((command) => `${command.startsWith("# ") ? "" : "$ "}${escapeControls(command)}`),
        ...(step.notes ?? []).map((note) => `(${escapeAsOneLine(disarmProse(note))})`),
        ...editsOfStep(step).flatMap((edit) => diffInStep(step, edit).split("\n")),
      ];
      return [`  ${index + 1}. ${escapeControls(stepLabel(step))}`, ...details].join("\n       ");
    })
    .join("\n");
}

/** Describes a step as drift for `pulumi refresh`: what differs on the host, and what the next `up` will do. */
export function describeStepDrift(step: Step): string {
  const difference = describeDifference(step);
  return difference === undefined
    ? `Work on ${step.host} is unfinished. The next run will continue it with the step "${step.title}".`
    : `${difference}. The next run will repair this with the step "${step.title}".`;
}

/** Describes the drift that a step repairs. Undefined for the steps of an unfinished retirement. */
function describeDifference(step: Step): string | undefined {
  const { host } = step;
  if (step.do === "balance")
    return step.edits.length > 0
      ? `Server lines are missing from the haproxy configuration on ${host}`
      : `haproxy on ${host} has not loaded the last edit of its configuration`;
  if (step.do === "put-back") return `${step.node.name} is still out of the pools of the load balancer ${host}`;
  if (step.do === "restart-master")
    return `The API server on ${host} was not restarted after its configuration changed`;
  if (step.do === "restart-flannel") return `flanneld on ${host} was not restarted after its configuration changed`;
  if (step.do === "edit-inventory") return `The inventory on ${host} does not match the stack configuration`;
  return undefined;
}
