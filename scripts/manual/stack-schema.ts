/** Generates the JSON Schema with which editors complete and check `Pulumi.<stack>.yaml`. */
import { z } from "zod";
import { settingsSchema } from "../../providers/formats/settings.ts";

type Schema = z.core.JSONSchema.BaseSchema;

/** How Pulumi stores a value that was set with `--secret`. */
const encryptedValue: Schema = {
  type: "object",
  properties: { secure: { type: "string" } },
  required: ["secure"],
  additionalProperties: false,
};

function allowAlso(schema: Schema, alternative: Schema): void {
  const { description, ...original } = schema;
  for (const key of Object.keys(original)) Reflect.deleteProperty(schema, key);
  Object.assign(schema, { description, anyOf: [original, alternative] });
}

/** Adds the forms that a value has only in the stack's file. @param path the value's place in the JSON Schema */
function allowStoredForms(schema: Schema, path: readonly (string | number)[]): void {
  const place = path.join("/");
  const isTopLevel = path.length === 2;
  if (/\/(?:sshPassphrase|environment\/additionalProperties)$/.test(place)) allowAlso(schema, encryptedValue);
  // `pulumi config set` writes a top-level value as a string.
  else if (isTopLevel && schema.type === "boolean") allowAlso(schema, { enum: ["true", "false"] });
  // A list has no value once its last entry is deleted.
  else if (/^properties\/(?:nodes|loadBalancers|acknowledge|etcd\/properties\/hosts)$/.test(place))
    allowAlso(schema, { type: "null" });
}

export function stackSchema(): Schema {
  const { properties = {} } = z.toJSONSchema(settingsSchema, {
    io: "input",
    target: "draft-7",
    override: ({ jsonSchema, path }) => allowStoredForms(jsonSchema, path),
  });
  const keys = Object.entries(properties).map(([key, schema]) => [`openshift-masters:${key}`, schema] as const);
  return {
    $schema: "http://json-schema.org/draft-07/schema#",
    title: "A stack of openshift-masters",
    type: "object",
    properties: {
      // No key is required, because a program may set it in code. Keys of other namespaces belong to Pulumi.
      config: {
        type: "object",
        properties: Object.fromEntries(keys),
        patternProperties: { "^(?!openshift-masters:)": {} },
        additionalProperties: false,
      },
    },
    // Pulumi ignores a setting that is not under `config`.
    patternProperties: { "^openshift-masters(:|$)": { not: {} } },
  };
}
