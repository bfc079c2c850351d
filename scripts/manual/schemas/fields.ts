/** Finds the fields of a JSON Schema by their paths, to describe them or to move them to `$defs`. */
import type { z } from "zod";

export type FormatSchema = z.core.JSONSchema.BaseSchema;

/** A field's description, or that and the meaning of each value of its enum. */
export type FieldText = string | readonly [text: string, meanings: Readonly<Record<string, string>>];

/**
 * Descriptions by path, such as `hosts.state`. A path passes through arrays, maps and alternatives. A part such as
 * `kind=run` selects the alternatives that have this value.
 */
export type FieldTexts = Readonly<Record<string, FieldText>>;

const isSubschema = (value: unknown): value is FormatSchema => typeof value === "object" && value !== null;

/** Returns the schema itself, and those of its items, map values and alternatives. */
const withNestedSchemas = (schema: FormatSchema): FormatSchema[] => [
  schema,
  ...[schema.items, schema.additionalProperties, schema.anyOf].flat().filter(isSubschema).flatMap(withNestedSchemas),
];

/** @throws Error if the schema has no such field */
function schemasAt(root: FormatSchema, path: string): FormatSchema[] {
  let found = [root];
  for (const [name = "", value] of path.split(".").map((part) => part.split("=")))
    found = found.flatMap(withNestedSchemas).flatMap((parent): FormatSchema[] => {
      const field = parent.properties?.[name];
      if (!isSubschema(field)) return [];
      if (value === undefined) return [field];
      return field.const === value ? [parent] : [];
    });
  if (found.length === 0) throw new Error(`The schema of ${root.title ?? "a format"} has no field ${path}.`);
  return found;
}

/** Replaces the descriptions from the source. @throws Error if a path or a list of values is out of date */
export function describeFields(root: FormatSchema, texts: FieldTexts): void {
  for (const [path, given] of Object.entries(texts))
    for (const field of schemasAt(root, path)) {
      const [text, meanings] = typeof given === "string" ? [given] : given;
      const values = withNestedSchemas(field).flatMap((schema) => schema.enum ?? []);
      if (meanings && Object.keys(meanings).toSorted().join() !== values.toSorted().join())
        throw new Error(`The values of ${path} are now: ${values.join(", ")}.`);
      const sentences = Object.entries(meanings ?? {}).map(([value, meaning]) => `\`${value}\`: ${meaning}.`);
      field.description = [text, ...sentences].join(" ");
    }
}

/** Moves the type of these fields to `$defs`. Each keeps its description. @throws Error if their types differ */
export function shareDefinition(root: FormatSchema, name: string, paths: readonly string[]): void {
  const withoutDescriptions = (schema: unknown): string =>
    JSON.stringify(schema, (key, value: unknown) => (key === "description" ? undefined : value));
  for (const field of paths.flatMap((path) => schemasAt(root, path))) {
    const { description, ...definition } = field;
    const shared = ((root.$defs ??= {})[name] ??= definition);
    if (withoutDescriptions(shared) !== withoutDescriptions(definition))
      throw new Error(`${paths.join(", ")} no longer have the same type.`);
    for (const key of Object.keys(definition)) Reflect.deleteProperty(field, key);
    Object.assign(field, { description, $ref: `#/$defs/${name}` });
  }
}

export const fieldsUnder = (parent: string, texts: FieldTexts): FieldTexts =>
  Object.fromEntries(Object.entries(texts).map(([path, text]) => [`${parent}.${path}`, text]));
