/**
 * Lists of API objects, printed by a go-template as one line for each object, in the form of a URL query. This format
 * selects fields on the host, and is only for lists that json.ts cannot read:
 * - Pods, Nodes, Jobs, CSRs, volumes and all Endpoints, Services or controllers are too large as JSON.
 * - Pod specs (also in DaemonSets) and ConfigMaps may hold secrets, which must not leave the host.
 */
import type { Unknown } from "../../formats/facts.ts";
import { quote } from "../../formats/text/quote.ts";
import { type OutputPart, parseFramesInOrder, partUtf8 } from "../host/framed-output.ts";
import { ocFailure } from "./json.ts";

const word = (path: string): string => `{{with ${path}}}{{urlquery .}}{{end}}`;

/** Its words are joined by `+`, which is read as a blank. Only the last word may contain blanks itself. */
const field = (name: string, ...words: readonly string[]): string => `&${name}=${words.join("+")}`;

const within = (path: string, body: string): string =>
  path.split(" ").reduceRight((inner, key) => `{{with ${key}}}${inner}{{end}}`, body);

const each = (path: string, body: string): string => `{{range ${path}}}${body}{{end}}`;

const pairs = (path: string, text: (key: string, value: string) => string): string =>
  each(`$key, $value := ${path}`, text("{{urlquery $key}}", "{{urlquery $value}}"));

/** The pieces of a row's template. */
export const rowTemplate = {
  word,
  field,
  within,
  each,
  pairs,
  labels: (name: string, path: string): string => pairs(path, (key, value) => field(name, key, value)),
  annotation: (name: string, key: string): string => within(".annotations", field(name, word(`index . "${key}"`))),
  requirement: `${word(".key")}+${word(".operator")}${each(".values", "+{{urlquery .}}")}`,
  /** Only inside `.metadata`, as is `owner`. */
  objectName: field("namespace", word(".namespace")) + field("name", word(".name")),
  owner: each(".ownerReferences", `{{if .controller}}${field("owner", word(".kind"), word(".name"))}{{end}}`),
  conditions: within(".status", each(".conditions", field("is", word(".type"), word(".status"), word(".reason")))),
};

/** The quoted argument of `oc get -o`. The output ends with a line of its own: an answer without it was cut off. */
export const rowsFormat = (row: string): string =>
  quote(`go-template={{range .items}}row${row}{{"\\n"}}{{end}}end{{"\\n"}}`);

/**
 * The same for a list of several kinds, each with its own row. Listing them together saves starts of `oc`, each of
 * which costs a quarter of a second of CPU.
 */
export const rowsByKindFormat = (kinds: readonly { readonly kind: string; readonly row: string }[]): string =>
  rowsFormat(
    field("kind", word(".kind")) + kinds.map(({ kind, row }) => `{{if eq .kind "${kind}"}}${row}{{end}}`).join(""),
  );

function rowLines(part: OutputPart | undefined): string[] | Unknown {
  if (part?.state !== 0) return ocFailure(part);
  const lines = partUtf8(part).split("\n");
  // The warnings of `oc` arrive in the same stream.
  return lines.includes("end")
    ? lines.filter((line) => line.startsWith("row&"))
    : { unknown: "the answer was cut off" };
}

/** Parses each row of one part, if that part is a complete list. */
export function parseRowsPart<T>(part: OutputPart | undefined, parse: (row: URLSearchParams) => T): T[] | Unknown {
  const lines = rowLines(part);
  return "unknown" in lines ? lines : lines.map((line) => parse(new URLSearchParams(line)));
}

/** Parses each row of the parts with this name. With `kinds`, only those rows of a `rowsByKindFormat`. */
export type RowReader = <T>(part: string, parse: (row: URLSearchParams) => T, kinds?: readonly string[]) => T[];

/** Unknown unless every part of the answer is a complete list. @param required a part that must be there */
export function readRows(stdout: string, required: string): RowReader | Unknown {
  const linesByPart = new Map<string, string[]>();
  for (const [name, part] of parseFramesInOrder(stdout)) {
    const lines = rowLines(part);
    if ("unknown" in lines) return { unknown: `${name}: ${lines.unknown}` };
    linesByPart.set(name, (linesByPart.get(name) ?? []).concat(lines));
  }
  if (!linesByPart.has(required)) return { unknown: "no answer" };
  return (name, parse, kinds) =>
    (linesByPart.get(name) ?? [])
      .filter((line) => kinds?.some((kind) => line.startsWith(`row&kind=${kind}&`)) ?? true)
      .map((line) => parse(new URLSearchParams(line)));
}

/** The words of each field with this name. */
export const fieldWords = (row: URLSearchParams, name: string): string[][] =>
  row.getAll(name).map((text) => text.split(" "));

export const parseLabelFields = (row: URLSearchParams, name = "label"): Map<string, string> =>
  new Map(fieldWords(row, name).map(([key = "", value = ""]) => [key, value]));

/** Checks a row that has `rowTemplate.conditions`. @param start `type status`, or `type status reason` */
export const hasCondition = (row: URLSearchParams, start: string): boolean =>
  row.getAll("is").some((condition) => condition.startsWith(start));

/** Reads the fields `objectName` and `owner` of `rowTemplate`. */
export function parsePodIdentity(row: URLSearchParams): Record<"namespace" | "name" | "owner" | "controller", string> {
  const [owner = "", controller = ""] = fieldWords(row, "owner")[0] ?? [];
  return { namespace: row.get("namespace") ?? "", name: row.get("name") ?? "", owner, controller };
}
