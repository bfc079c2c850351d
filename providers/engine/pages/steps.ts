/** Renders steps as a numbered list with commands and unified diffs. Possible secrets are masked. */
import { createTwoFilesPatch } from "diff";
import type { FileReplacement } from "../../formats/facts.ts";
import { formatInventoryDiff } from "../../formats/inventory/masked-diff.ts";
import { disarm, disarmProse } from "../../formats/text/invocation.ts";
import { maskLine } from "../../formats/text/mask.ts";
import { escapeAsOneLine, escapeControls } from "../../formats/text/quote.ts";
import type { Step } from "../model/step.ts";

/** Masks secrets in a diff. A PEM key is masked completely, even if a hunk shows only its BEGIN or END line. */
function maskLines(lines: readonly string[]): string[] {
  const maskedLines: string[] = [];
  const maskAt = (index: number) => (maskedLines[index] = `${lines[index]?.slice(0, 1) ?? ""}[masked]`);
  let isInPemBlock = false;
  for (const [index, line] of lines.entries()) {
    const isHeader = line.startsWith("@@");
    isInPemBlock = !isHeader && (isInPemBlock || line.includes("-----BEGIN"));
    maskedLines.push(isHeader ? line : maskLine(truncateLine(line, 2000)));
    if (isInPemBlock) maskAt(index);
    if (!line.includes("-----END")) continue;
    isInPemBlock = false;
    for (let row = index; row === index || !/^@@|-----END/.test(lines[row] ?? "@@"); row -= 1) {
      maskAt(row);
      if (lines[row]?.includes("-----BEGIN") === true) break;
    }
  }
  return maskedLines;
}

/** Returns the unified diff of an edit, with secrets masked and control characters escaped. */
export function diffOf(edit: FileReplacement): string {
  const { path, text } = edit.before;
  const patch = createTwoFilesPatch(path, path, text, edit.after, "", "", { context: 2 });
  const [oldHeader = "", newHeader = "", ...hunkLines] = patch
    .split("\n")
    .filter((line) => line !== "" && !/^(Index: |===|\\ No newline)/.test(line));
  return [oldHeader.trimEnd(), newHeader.trimEnd(), ...maskLines(hunkLines).map((line) => truncateLine(line, 500))]
    .map((line) => escapeControls(line))
    .join("\n");
}
const truncateLine = (line: string, maxLength: number): string =>
  line.length > maxLength ? `${line.slice(0, maxLength)}…` : line;

export const editsOfStep = (step: Step): readonly FileReplacement[] =>
  "edit" in step ? [step.edit] : "edits" in step ? step.edits : [];

export const areOnlyBackups = (steps: readonly Step[]): boolean =>
  steps.length > 0 && steps.every((step) => ["backup", "snapshot", "drill", "prune"].includes(step.do));

/** Returns `host: title`, which identifies a step across runs. */
export const stepLabel = (step: Step): string => `${step.host}: ${step.title}`;

export const diffInStep = (step: Step, edit: FileReplacement): string =>
  (step.do === "edit-inventory" ? formatInventoryDiff : diffOf)(edit);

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
