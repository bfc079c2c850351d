/** Parses a Node's labels and taints, which must be saved because they are lost when the Node is deleted. */
import { z } from "zod";
import { fieldValues } from "./rows.ts";

const keyPattern = String.raw`[A-Za-z0-9][\w./-]{0,316}`;
const valuePattern = String.raw`[\w.-]{0,63}`;
const labelPattern = new RegExp(`^${keyPattern}=${valuePattern}$`);
const taintPattern = new RegExp(`^${keyPattern}=${valuePattern}:(?:NoSchedule|PreferNoSchedule|NoExecute)$`);
const systemTaintPattern = /^node\.(?:alpha\.|cloudprovider\.)?kubernetes\.io\//;

/** Labels and taints in the syntax of `oc`: `key=value` and `key=value:effect`. */
export const labelsAndTaintsSchema = z.object({
  labels: z.array(z.string().regex(labelPattern)).readonly(),
  taints: z.array(z.string().regex(taintPattern)).readonly(),
});

export type LabelsAndTaints = z.infer<typeof labelsAndTaintsSchema>;

/** This annotation holds the retirement time. It ensures that a Node's labels and taints are restored only once. */
export const returnedAnnotation = "openshift-masters/returned";

export const parseLabelsAndTaints = (row: URLSearchParams): LabelsAndTaints => ({
  labels: fieldValues(row, "label")
    .map((words) => words.join("="))
    .filter((label) => labelPattern.test(label))
    .toSorted(),
  taints: fieldValues(row, "taint")
    .map(([key = "", value = "", effect = ""]) => `${key}=${value}:${effect}`)
    .filter((taint) => taintPattern.test(taint) && !systemTaintPattern.test(taint)),
});
