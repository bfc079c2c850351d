/** Renders steps as a numbered list with commands and unified diffs. */
import { groupBy } from "../../formats/collections.ts";
import type { FileReplacement } from "../../formats/facts.ts";
import { hostsFilePath } from "../../formats/hosts-file.ts";
import { detectInventoryFormat } from "../../formats/inventory/model/inventory.ts";
import { maskedDiff } from "../../formats/masked-file.ts";
import { disarm, disarmProse } from "../../formats/text/invocation.ts";
import { escapeAsOneLine, escapeControls } from "../../formats/text/quote.ts";
import { sha256Hex } from "../../formats/text/sha256.ts";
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

/** Describes a step for the plan's document. */
export const stepDocument = (step: Step) => ({
  host: step.host,
  title: escapeControls(step.title),
  commands: (step.commands ?? []).map((command) => disarm(escapeControls(command))),
  notes: (step.notes ?? []).map(escapeAsOneLine),
  files: editsOfStep(step).map((edit) => ({
    path: edit.before.path,
    before: edit.before.sha256,
    after: sha256Hex(edit.after),
    diff: diffInStep(step, edit),
  })),
});

export type StepDocument = ReturnType<typeof stepDocument>;
export type MergedStep = StepDocument & { readonly label: string };

/** Lists a step that is the same on several hosts once. Its `label`, such as `1, 3. lb-0, lb-1`, keeps the order. */
export function mergeSameSteps(steps: readonly StepDocument[]): MergedStep[] {
  const anyHostTitle = ({ host, title }: StepDocument): string => title.replaceAll(`/${host}/`, "/<host>/");
  const groups = groupBy([...steps.entries()], ([, step]) =>
    JSON.stringify([anyHostTitle(step), step.commands, step.notes, step.files.map(({ diff }) => diff)]),
  );
  return [...groups.values()].map((same) => {
    const [[, step]] = same;
    const label = `${same.map(([at]) => at + 1).join(", ")}. ${same.map(([, { host }]) => host).join(", ")}`;
    return { ...step, label, ...(same.length > 1 && { title: anyHostTitle(step) }) };
  });
}

export const renderSteps = (steps: readonly Step[]): string =>
  mergeSameSteps(steps.map(stepDocument))
    .map(({ label, title, commands, notes, files }) =>
      [
        `  ${escapeControls(label)}: ${title}`,
        ...commands.map((command) => (command.startsWith("# ") ? command : `$ ${command}`)),
        ...notes.map((note) => `(${disarmProse(note)})`),
        ...files.flatMap(({ diff }) => diff.split("\n")),
      ].join("\n       "),
    )
    .join("\n");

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
