/** The labels and taints of a Node, which are lost when it is deleted. */
import { z } from "zod";

const keyPattern = String.raw`[A-Za-z0-9][\w./-]{0,316}`;
const valuePattern = String.raw`[\w.-]{0,63}`;
const labelForm = new RegExp(`^${keyPattern}=${valuePattern}$`);
const taintForm = new RegExp(`^${keyPattern}=${valuePattern}:(?:NoSchedule|PreferNoSchedule|NoExecute)$`);
/** The cluster sets these itself, for as long as their cause lasts. */
const ownTaint = /^node\.(?:alpha\.|cloudprovider\.)?kubernetes\.io\//;

/** As `oc` takes them: `key=value`, and `key=value:effect`. */
export const nodeMarksSchema = z.object({
  labels: z.array(z.string().regex(labelForm)).readonly(),
  taints: z.array(z.string().regex(taintForm)).readonly(),
});

export type NodeMarks = z.infer<typeof nodeMarksSchema>;

/** Set on the Node of a master that came back, to the time of its retirement: its marks are put back only once. */
export const returnedAnnotation = "openshift-masters/returned";

/** From what `oc` prints of `.metadata.labels` and `.spec.taints`: 3.11 as `map[a:b c:d]`, later ones as JSON. */
export function readNodeMarks(labels: string, taints: string): NodeMarks {
  const each = taints.split(/map\[|\{/).map((taint) => new Map(pairsIn(taint)));
  return {
    labels: pairsIn(labels.replace(/^map\[/, ""))
      .map((pair) => pair.join("="))
      .filter((label) => labelForm.test(label))
      .toSorted(),
    taints: each
      .map((taint) => `${taint.get("key") ?? ""}=${taint.get("value") ?? ""}:${taint.get("effect") ?? ""}`)
      .filter((taint) => taintForm.test(taint) && !ownTaint.test(taint)),
  };
}

const pairsIn = (text: string): [string, string][] =>
  text
    .replaceAll('"', "")
    .split(/[\s,{}[\]]+/)
    .map((pair) => pair.split(":"))
    .flatMap(([key = "", value]) => (value === undefined ? [] : [[key, value]]));
