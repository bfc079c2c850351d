/** Lists of API objects, printed by a go-template. Each object is one line, in the form of a URL's query. */
import type { Unknown } from "../../formats/facts.ts";
import { quote } from "../../formats/text/quote.ts";
import { summarizePart } from "../host/facts.ts";
import { parseFramesInOrder, partUtf8 } from "../host/framed-output.ts";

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
  /** One field for each item of a list of strings. */
  list: (name: string, path: string): string => each(path, field(name, word("."))),
  labels: (name: string, path: string): string => pairs(path, (key, value) => field(name, key, value)),
  annotation: (name: string, key: string): string => within(".annotations", field(name, word(`index . "${key}"`))),
  requirement: `${word(".key")}+${word(".operator")}${each(".values", "+{{urlquery .}}")}`,
};

/** The quoted argument of `oc get -o`. The output ends with a line of its own: an answer without it was cut off. */
export const rowsFormat = (row: string): string =>
  quote(`go-template={{range .items}}row${row}{{"\\n"}}{{end}}end{{"\\n"}}`);

/**
 * The same for a list of several kinds, each with its own row. Listing them together saves starts of `oc`, each of
 * which costs a quarter of a second of CPU.
 */
export const rowsByKindFormat = (rowByKind: Readonly<Record<string, string>>): string =>
  rowsFormat(
    field("kind", word(".kind")) +
      Object.entries(rowByKind)
        .map(([kind, row]) => `{{if eq .kind "${kind}"}}${row}{{end}}`)
        .join(""),
  );

/** Parses each row of the parts with this name. With `kinds`, only those rows of a `rowsByKindFormat`. */
export type RowReader = <T>(part: string, parse: (row: URLSearchParams) => T, kinds?: readonly string[]) => T[];

/** Unknown unless every part of the answer is a complete list. @param required a part that must be there */
export function readRows(stdout: string, required: string): RowReader | Unknown {
  const parts = parseFramesInOrder(stdout).map(([name, part]) => ({ name, part, lines: partUtf8(part).split("\n") }));
  for (const { name, part, lines } of parts) {
    if (part.state !== 0) return { unknown: `${name}: ${summarizePart(part)}` };
    if (!lines.includes("end")) return { unknown: `${name}: the answer was cut off` };
  }
  if (!parts.some(({ name }) => name === required)) return { unknown: "no answer" };
  // oc's warnings come in the same stream
  return (wanted, parse, kinds) => {
    const starts = kinds?.map((kind) => `row&kind=${kind}&`) ?? ["row&"];
    return parts
      .flatMap(({ name, lines }) => (name === wanted ? lines : []))
      .filter((line) => starts.some((start) => line.startsWith(start)))
      .map((line) => parse(new URLSearchParams(line)));
  };
}

/** The words of each field with this name. */
export const fieldWords = (row: URLSearchParams, name: string): string[][] =>
  row.getAll(name).map((text) => text.split(" "));
