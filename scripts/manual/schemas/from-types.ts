/**
 * Converts types to JSON Schemas, with their doc comments. It asks the compiler for the resolved types, because
 * ts-json-schema-generator reads the syntax, and fails on `z.infer` and on the type of a module.
 */
import { join } from "node:path";
import ts from "typescript";
import { programRoot } from "../../../providers/formats/text/own-command.ts";
import type { FormatSchema } from "./fields.ts";
import type { FormatTypes } from "./format-types.ts";

const primitiveFlags = { string: ts.TypeFlags.String, number: ts.TypeFlags.Number, null: ts.TypeFlags.Null };

const unionMembers = (type: ts.Type): readonly ts.Type[] => (type.isUnion() ? type.types : [type]);
const isUndefinedType = ({ flags }: ts.Type): boolean => (flags & ts.TypeFlags.Undefined) !== 0;

/** The compiler's order of fields and alternatives depends on what it has read before, so it changes with any edit. */
const sortedByText = <T>(items: readonly T[], textOf: (item: T) => string): T[] =>
  items.toSorted((a, b) => textOf(a).localeCompare(textOf(b), "en", { numeric: true }));

/** `format` comes first, and the other fields in the order of the source. */
function declarationKey({ name, declarations: [first] = [] }: ts.Symbol): string {
  return name === "format" ? "" : `${first?.getSourceFile().fileName ?? ""} ${first?.pos ?? 0} ${name}`;
}

const alternativeKey = ({ type, properties = {} }: FormatSchema): string =>
  JSON.stringify([type, Object.values(properties).flatMap((field) => (field as FormatSchema).const ?? [])]);

function literalValueOf(type: ts.Type, checker: ts.TypeChecker): string | number | boolean | undefined {
  if (type.isStringLiteral() || type.isNumberLiteral()) return type.value;
  return type.flags & ts.TypeFlags.BooleanLiteral ? checker.typeToString(type) === "true" : undefined;
}

/** @throws Error for a type that is not JSON data */
function schemaOfType(type: ts.Type, checker: ts.TypeChecker): FormatSchema {
  const members = unionMembers(type).filter((member) => !isUndefinedType(member));
  const values = members.flatMap((member) => literalValueOf(member, checker) ?? []);
  if (values.length === members.length) {
    if (values.length === 1) return { const: values[0] ?? null };
    return values.every((value) => typeof value === "boolean") ? { type: "boolean" } : { enum: values.toSorted() };
  }
  const [only = type, ...others] = members;
  if (others.length > 0)
    return {
      anyOf: sortedByText(
        members.map((member) => schemaOfType(member, checker)),
        alternativeKey,
      ),
    };
  for (const [name, flag] of Object.entries(primitiveFlags))
    if (only.flags & flag) return { type: name as keyof typeof primitiveFlags };
  const [item, value] = [only.getNumberIndexType(), only.getStringIndexType()];
  if (item !== undefined && checker.isArrayType(only)) return { type: "array", items: schemaOfType(item, checker) };
  if (value !== undefined) return { type: "object", additionalProperties: schemaOfType(value, checker) };
  if (only.getProperties().length === 0) throw new Error(`${checker.typeToString(only)} has no JSON Schema.`);
  return schemaOfObject(only, checker);
}

function schemaOfObject(type: ts.Type, checker: ts.TypeChecker): FormatSchema {
  const properties: Record<string, FormatSchema> = {};
  const required: string[] = [];
  for (const field of sortedByText(type.getProperties(), declarationKey)) {
    const fieldType = checker.getTypeOfSymbol(field);
    const description = ts.displayPartsToString(field.getDocumentationComment(checker)).replaceAll(/\s+/g, " ");
    properties[field.name] = { ...(description && { description }), ...schemaOfType(fieldType, checker) };
    if (!unionMembers(fieldType).some(isUndefinedType)) required.push(field.name);
  }
  return { type: "object", properties, ...(required.length > 0 && { required }) };
}

/** Returns the schema of each member of `FormatTypes`. This takes several seconds. */
export function compileFormatTypes(): Record<keyof FormatTypes, FormatSchema> {
  const path = join(import.meta.dirname, "format-types.ts");
  const config: unknown = ts.readConfigFile(join(programRoot, "tsconfig.json"), (file) => ts.sys.readFile(file)).config;
  const program = ts.createProgram([path], ts.parseJsonConfigFileContent(config, ts.sys, programRoot).options);
  const checker = program.getTypeChecker();
  const declaration = program.getSourceFile(path)?.statements.findLast(ts.isInterfaceDeclaration);
  if (declaration?.name.text !== "FormatTypes") throw new Error(`FormatTypes must be the last interface in ${path}.`);
  const { properties } = schemaOfObject(checker.getTypeAtLocation(declaration), checker);
  return properties as Record<keyof FormatTypes, FormatSchema>;
}
