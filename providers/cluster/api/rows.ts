/**
 * Lists of API objects, printed by a go-template as one line for each object, in the form of a URL query. This format
 * selects fields on the host, and is only for lists that json.ts cannot read:
 * - Pods, Nodes, Jobs, CSRs, volumes and all Endpoints, Services or controllers are too large as JSON.
 * - Pod specs (also in DaemonSets) and ConfigMaps may hold secrets, which must not leave the host.
 */
import type { Unknown } from "../../formats/facts.ts";
import { quote } from "../../formats/text/quote.ts";
import { type Section, parseFramedOutput, printedBy } from "../host/sections.ts";
import { ocFailure } from "./json.ts";

const word = (path: string): string => `{{with ${path}}}{{urlquery .}}{{end}}`;

/** Prints `&name=value`. Several values are joined by `+` (an encoded space), so only the last may contain spaces. */
const field = (name: string, ...words: readonly string[]): string => `&${name}=${words.join("+")}`;

const within = (path: string, body: string): string =>
  path.split(" ").reduceRight((innerTemplate, key) => `{{with ${key}}}${innerTemplate}{{end}}`, body);

const each = (path: string, body: string): string => `{{range ${path}}}${body}{{end}}`;

const forEachMapEntry = (path: string, text: (key: string, value: string) => string): string =>
  each(`$key, $value := ${path}`, text("{{urlquery $key}}", "{{urlquery $value}}"));

/** Helpers that build a go-template for `oc get`. The template prints one line (a "row") for each API object. */
export const rowTemplate = {
  word,
  field,
  within,
  each,
  pairs: forEachMapEntry,
  labels: (name: string, path: string): string => forEachMapEntry(path, (key, value) => field(name, key, value)),
  annotation: (name: string, key: string): string => within(".annotations", field(name, word(`index . "${key}"`))),
  requirement: `${word(".key")}+${word(".operator")}${each(".values", "+{{urlquery .}}")}`,
  /** `objectName` and `owner` must be used inside `within(".metadata", …)`. */
  objectName: field("namespace", word(".namespace")) + field("name", word(".name")),
  owner: each(".ownerReferences", `{{if .controller}}${field("owner", word(".kind"), word(".name"))}{{end}}`),
  conditions: within(".status", each(".conditions", field("is", word(".type"), word(".status"), word(".reason")))),
};

/** Returns the quoted argument of `oc get -o`. The output's last line is `end`, so that truncation can be detected. */
export const rowsFormat = (row: string): string =>
  quote(`go-template={{range .items}}row${row}{{"\\n"}}{{end}}end{{"\\n"}}`);

/** The output for a list without objects. */
export const emptyRows = "end";

/** Like `rowsFormat`, but for several kinds in one query, because each extra `oc` call costs 0.25 s of CPU. */
export const rowsByKindFormat = (kinds: readonly { readonly kind: string; readonly row: string }[]): string =>
  rowsFormat(
    field("kind", word(".kind")) + kinds.map(({ kind, row }) => `{{if eq .kind "${kind}"}}${row}{{end}}`).join(""),
  );

function rowLines(part: Section): string[] | Unknown {
  if (part.state !== "present") return ocFailure(part);
  const lines = printedBy(part).split("\n");
  // A warning in the middle of a row splits it, and the rest of its fields would seem to be empty.
  if (lines.some((line) => !line.startsWith("row&") && /row&|^\S*&\w+=\S*$/.test(line)))
    return { unknown: "the output of oc was garbled" };
  // Other lines are dropped, because the warnings of `oc` are mixed into the output.
  return lines.includes("end")
    ? lines.filter((line) => line.startsWith("row&"))
    : { unknown: "the output of oc was cut off" };
}

/** Parses each row in one section of a probe's output. Returns `unknown` if the query failed or was truncated. */
export function parseRowsPart<T>(part: Section, parse: (row: URLSearchParams) => T): T[] | Unknown {
  const lines = rowLines(part);
  return "unknown" in lines ? lines : lines.map((line) => parse(new URLSearchParams(line)));
}

/** Parses the lines in one section of a probe's output. If `kinds` is given, objects of other kinds are skipped. */
export type RowReader = <T>(part: string, parse: (row: URLSearchParams) => T, kinds?: readonly string[]) => T[];

/** Reads these sections of a probe's output. Returns `unknown` if one of them is missing or incomplete. */
export function readRows(stdout: string, ...names: readonly string[]): RowReader | Unknown {
  const sections = parseFramedOutput(stdout);
  const linesBySection = new Map<string, string[]>();
  for (const name of names)
    for (const lines of sections.list(name).map(rowLines)) {
      if ("unknown" in lines) return { unknown: `listing ${name} failed: ${lines.unknown}` };
      linesBySection.set(name, (linesBySection.get(name) ?? []).concat(lines));
    }
  return (name, parse, kinds) =>
    (linesBySection.get(name) ?? [])
      .filter((line) => kinds?.some((kind) => line.startsWith(`row&kind=${kind}&`)) ?? true)
      .map((line) => parse(new URLSearchParams(line)));
}

/** Returns each value of the row's field `name`, split at spaces. */
export const fieldValues = (row: URLSearchParams, name: string): string[][] =>
  row.getAll(name).map((text) => text.split(" "));

export const parseLabelFields = (row: URLSearchParams, name = "label"): Map<string, string> =>
  new Map(fieldValues(row, name).map(([key = "", value = ""]) => [key, value]));

/** Checks whether the object has a status condition that starts with this text, such as `Ready True`. */
export const hasCondition = (row: URLSearchParams, prefix: string): boolean =>
  row.getAll("is").some((condition) => condition.startsWith(prefix));

/** Parses a pod's namespace, name and controller, as printed by `rowTemplate.objectName` and `rowTemplate.owner`. */
export function parsePodIdentity(row: URLSearchParams): Record<"namespace" | "name" | "owner" | "controller", string> {
  const [owner = "", controller = ""] = fieldValues(row, "owner")[0] ?? [];
  return { namespace: row.get("namespace") ?? "", name: row.get("name") ?? "", owner, controller };
}
