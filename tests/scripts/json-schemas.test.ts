/** Tests the links to the JSON Schemas, and that a description cannot outlive its field. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { z } from "zod";
import { helpByName, isOwnCommand } from "../../commands/help-texts.ts";
import { commandReference } from "../../scripts/manual/command-reference.ts";
import { type FormatSchema, describeFields, shareDefinition } from "../../scripts/manual/schemas/fields.ts";

const lineSchema = z.union([
  z.object({ kind: z.literal("run"), result: z.enum(["done", "failed"]) }),
  z.object({ kind: z.literal("gap"), missed: z.number() }),
]);
const exampleSchema = (): FormatSchema => z.toJSONSchema(z.object({ lines: z.array(lineSchema), ok: z.boolean() }));

test("the command reference links each command that has --json to a schema", () => {
  const reference = commandReference();
  const names = Object.keys(helpByName)
    .filter(isOwnCommand)
    .filter((name) => "--json" in helpByName[name].options);
  assert.ok(names.length > 5, "commands are not found");
  for (const name of [...names, "stack output"]) assert.ok(reference.includes(`[\`${name} --json\`](schemas/`), name);
});

test("a description is refused if its field is gone, or if the field's values have changed", () => {
  const schema = exampleSchema();
  describeFields(schema, { "lines.kind=run.result": ["The result.", { done: "good", failed: "bad" }] });
  assert.match(JSON.stringify(schema), /"The result\. `done`: good\. `failed`: bad\."/);
  assert.throws(() => describeFields(schema, { "lines.outcome": "Renamed." }), /has no field lines\.outcome/);
  assert.throws(() => describeFields(schema, { "lines.kind=gap.result": "Moved." }), /has no field/);
  assert.throws(() => describeFields(schema, { "lines.result": ["", { done: "good" }] }), /are now: done, failed/);
});

test("fields with different types cannot share a definition", () =>
  assert.throws(() => shareDefinition(exampleSchema(), "both", ["lines", "ok"]), /no longer have the same type/));
