/** Reads lists of API objects, which `list-script.ts` prints as one line for each object, in the form of a URL query. */
import type { z } from "zod";
import type { Unknown } from "../../formats/facts.ts";
import { type Section, type Sections, printedBy } from "../host/sections.ts";
import { ocFailure, parseJsonAs } from "./json.ts";

/** The output for a list without objects. The last line of every list is `end`, so that truncation can be detected. */
export const emptyRows = "end";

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

/** Parses the rows of `commonFields.json`. */
export function parseJsonRows<T>(part: Section, schema: z.ZodType<T>): T[] | Unknown {
  const items = parseRowsPart(part, (row) => parseJsonAs(row.get("json") ?? "", schema));
  if ("unknown" in items) return items;
  return items.every((item) => item !== undefined) ? items : { unknown: "the output of oc could not be parsed" };
}

/** Parses the lines in one section of a probe's output. */
export type RowReader = <T>(part: string, parse: (row: URLSearchParams) => T) => T[];

/** Reads these sections of a probe's output. Returns `unknown` if one of them is missing or incomplete. */
export function readRows(sections: Sections, ...names: readonly string[]): RowReader | Unknown {
  const linesBySection = new Map<string, string[]>();
  for (const name of names) {
    const lines = rowLines(sections.get(name));
    if ("unknown" in lines) return { unknown: `listing ${name} failed: ${lines.unknown}` };
    linesBySection.set(name, lines);
  }
  return (name, parse) => (linesBySection.get(name) ?? []).map((line) => parse(new URLSearchParams(line)));
}

/** Returns each value of the row's field `name`, split at spaces. */
export const fieldValues = (row: URLSearchParams, name: string): string[][] =>
  row.getAll(name).map((text) => text.split(" "));

export const parseLabelFields = (row: URLSearchParams, name = "label"): Map<string, string> =>
  new Map(fieldValues(row, name).map(([key = "", value = ""]) => [key, value]));

/** Checks whether the object has a status condition that starts with this text, such as `Ready True`. */
export const hasCondition = (row: URLSearchParams, prefix: string): boolean =>
  row.getAll("is").some((condition) => condition.startsWith(prefix));

/** Parses a pod's namespace, name and controller, as printed by `commonFields.name` and `commonFields.owner`. */
export function parsePodIdentity(row: URLSearchParams): Record<"namespace" | "name" | "owner" | "controller", string> {
  const [owner = "", controller = ""] = fieldValues(row, "owner")[0] ?? [];
  return { namespace: row.get("namespace") ?? "", name: row.get("name") ?? "", owner, controller };
}
