/**
 * Restarts a static pod through an annotation. Any change to a manifest gives the pod a new UID, so the kubelet starts
 * it at once. `master-restart` stops the container instead, which counts as a crash and causes a back-off.
 */
import { type YAMLMap, isMap, isScalar } from "yaml";
import { sortedKeysJson } from "../../formats/collections.ts";
import { parseYamlDocument } from "../../formats/parse-yaml.ts";
import { eolOf, splitLines } from "../../formats/text/lines.ts";
import { masterPaths } from "../paths.ts";

export const apiManifestPath = `${masterPaths.pods}/apiserver.yaml`;

export const restartAnnotation = "openshift-masters/restarted";

/** The plan's comment on a pod that is started. It lacks the annotation's value, which is chosen when the step runs. */
export const newPodComment = (manifest: string): string =>
  `# set the annotation ${restartAnnotation} in ${masterPaths.pods}/${manifest}, so that the kubelet starts the pod at once`;

/** Combines the host's time in seconds since the epoch with the run id, so that each restart has a unique value. */
export const restartAnnotationValue = (time: number, run: string): string => `${time}-${run}`;

/** Returns when the last restart was requested, by the host's clock, or 0 if none was. */
export const restartRequestedAt = (manifest: string): number =>
  Number(new RegExp(`^ +${restartAnnotation}: *["']?(\\d{1,12})-`, "m").exec(manifest)?.[1] ?? 0);

/** Sets the restart annotation, and changes nothing else. Returns undefined if the manifest is not block-style YAML. */
export function withRestartAnnotation(manifest: string, value: string): string | undefined {
  const document = parseYamlDocument(manifest, { logLevel: "silent", uniqueKeys: true });
  const metadata: unknown = document.errors.length === 0 ? document.get("metadata", true) : undefined;
  if (!isBlockMap(metadata)) return undefined;
  const editedText = editMetadata(manifest, metadata, JSON.stringify(value));
  if (editedText === undefined) return undefined;
  document.setIn(["metadata", "annotations", restartAnnotation], value);
  const editedDocument = parseYamlDocument(editedText, { logLevel: "silent", uniqueKeys: true });
  return editedDocument.errors.length === 0 && sortedKeysJson(editedDocument.toJS()) === sortedKeysJson(document.toJS())
    ? editedText
    : undefined;
}

const isBlockMap = (node: unknown): node is YAMLMap => isMap(node) && node.flow !== true && node.items.length > 0;

function editMetadata(text: string, metadata: YAMLMap, quotedValue: string): string | undefined {
  const line = `${restartAnnotation}: ${quotedValue}`;
  if (!metadata.has("annotations")) return insertBeforeFirstKey(text, metadata, ["annotations:", `  ${line}`]);
  const annotations: unknown = metadata.get("annotations", true);
  if (!isBlockMap(annotations)) return undefined;
  const oldValue: unknown = annotations.get(restartAnnotation, true);
  if (oldValue === undefined) return insertBeforeFirstKey(text, annotations, [line]);
  const [valueStart, valueEnd] = (isScalar(oldValue) && oldValue.range) || [];
  return valueStart === undefined ? undefined : text.slice(0, valueStart) + quotedValue + text.slice(valueEnd);
}

/** Inserts lines in front of a map's first key, with that key's indentation. */
function insertBeforeFirstKey(text: string, map: YAMLMap, lines: readonly string[]): string {
  const [keyOffset = 0] = map.range ?? [];
  const start = text.lastIndexOf("\n", keyOffset) + 1;
  const [indent, eol] = [text.slice(start, keyOffset), eolOf(splitLines(text))];
  return text.slice(0, start) + lines.map((line) => indent + line + eol).join("") + text.slice(start);
}
