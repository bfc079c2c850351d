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

/** The words are joined by `+`, which is decoded as a space. Only the last word may contain spaces itself. */
const field = (name: string, ...words: readonly string[]): string => `&${name}=${words.join("+")}`;

const within = (path: string, body: string): string =>
  path.split(" ").reduceRight((inner, key) => `{{with ${key}}}${inner}{{end}}`, body);

const each = (path: string, body: string): string => `{{range ${path}}}${body}{{end}}`;

const pairs = (path: string, text: (key: string, value: string) => string): string =>
  each(`$key, $value := ${path}`, text("{{urlquery $key}}", "{{urlquery $value}}"));

/** The building blocks of a row's template. */
export const rowTemplate = {
  word,
  field,
  within,
  each,
  pairs,
  labels: (name: string, path: string): string => pairs(path, (key, value) => field(name, key, value)),
  annotation: (name: string, key: string): string => within(".annotations", field(name, word(`index . "${key}"`))),
  requirement: `${word(".key")}+${word(".operator")}${each(".values", "+{{urlquery .}}")}`,
  /** This and `owner` must be used inside `.metadata`. */
  objectName: field("namespace", word(".namespace")) + field("name", word(".name")),
  owner: each(".ownerReferences", `{{if .controller}}${field("owner", word(".kind"), word(".name"))}{{end}}`),
  conditions: within(".status", each(".conditions", field("is", word(".type"), word(".status"), word(".reason")))),
};

/** Returns the quoted argument of `oc get -o`. The output's last line is `end`, so that truncation can be detected. */
export const rowsFormat = (row: string): string =>
  quote(`go-template={{range .items}}row${row}{{"\\n"}}{{end}}end{{"\\n"}}`);

/** Like `rowsFormat`, for several kinds in one query. Each start of `oc` that this saves costs 0.25 s of CPU. */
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

/** Parses each row of the parts with this name. `kinds` selects rows that were printed by `rowsByKindFormat`. */
export type RowReader = <T>(part: string, parse: (row: URLSearchParams) => T, kinds?: readonly string[]) => T[];

/** Returns `unknown` unless every part of the output is a complete list. @param required a part that must be present */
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

/** Returns the words of each field with this name. */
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
