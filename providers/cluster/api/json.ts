/** Reads the output of `oc get -o json`. Lists that may be large or hold secrets use list-script.ts instead. */
import { z } from "zod";
import type { Unknown } from "../../formats/facts.ts";
import { tryOrUndefined } from "../../formats/text/explained-error.ts";
import { type Section, describeExitCode, printedBy, summarizeOutput } from "../host/sections.ts";

/** A string field of an API object. The API omits an empty value or sends null, and both become "". */
export const stringOrEmpty = z.nullish(z.string()).transform((text) => text ?? "");
export const listOrEmpty = <T>(item: z.ZodType<T>) => z.nullish(z.array(item)).transform((list) => list ?? []);

/** A shell command that prints an empty list as `oc` does, for a cluster that lacks the API. */
export const emptyListCommand = String.raw`printf '{\n    "items": []\n}\n'`;

/** Returns undefined if the text is not JSON or does not match the schema. */
export const parseJsonAs = <T>(text: string, schema: z.ZodType<T>): T | undefined =>
  tryOrUndefined(() => schema.parse(JSON.parse(text)));

/** Returns the error of a failed `oc get`, without the rows or JSON that it printed before it failed. */
export function ocFailure(section: Section): Unknown {
  const messages = printedBy(section).replace(/^(?:row&.*|end|[{}]|[ \t].*)?$\n?/gm, "");
  return { unknown: summarizeOutput(messages) || ("exit" in section ? describeExitCode(section.exit) : "no response") };
}

export function parseJsonPart<T>(section: Section, schema: z.ZodType<T>): T | Unknown {
  if (section.state !== "present") return ocFailure(section);
  // Warnings may come before or after the JSON. `oc` indents everything but the outermost braces.
  const lines = printedBy(section).split("\n");
  const [first, last] = [lines.indexOf("{"), lines.lastIndexOf("}")];
  if (last < 0) return { unknown: "the output of oc was cut off" };
  return (
    parseJsonAs(lines.slice(first, last + 1).join("\n"), schema) ?? { unknown: "the output of oc could not be parsed" }
  );
}
