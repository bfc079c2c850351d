/** Generates the JSON Schemas of the manual. It runs the compiler, so no test of `npm test` calls it. */
import { join } from "node:path";
import { format, resolveConfig } from "prettier";
import { z } from "zod";
import { diagnosisSchema } from "../../../commands/doctor/diagnosis.ts";
import { drillSchema } from "../../../providers/backup/drill/report.ts";
import { savedProjectSchema } from "../../../providers/backup/project/format.ts";
import { planSchema } from "../../../providers/engine/pages/document.ts";
import { programRoot } from "../../../providers/formats/text/own-command.ts";
import { type FormatSchema, describeFields, shareDefinition } from "./fields.ts";
import { compileFormatTypes } from "./from-types.ts";
import { offSiteObjectSchema } from "./off-site-objects.ts";
import { schemaPathOf } from "./paths.ts";
import { type FormatName, formatTexts } from "./texts.ts";

/** The objects are left open, because a later release may add fields. */
const schemaOfZod = (schema: z.ZodType): FormatSchema => z.toJSONSchema(schema, { io: "input" });

function schemasFromSource(): Record<FormatName, FormatSchema> {
  const types = compileFormatTypes();
  return {
    doctor: schemaOfZod(diagnosisSchema),
    plan: schemaOfZod(planSchema),
    report: types.report,
    record: types.record,
    "audit-line": { ...types.auditLineHeader, ...types.auditLineContent },
    backup: types.backup,
    "backup-list": types.backupList,
    "backup-check": types.backupCheck,
    drill: schemaOfZod(drillSchema.extend({ stack: z.string().optional() })),
    "backup-manifest": types.backupManifest,
    "backup-project": schemaOfZod(savedProjectSchema),
    "off-site-object": offSiteObjectSchema(),
    "stack-outputs": types.stackOutputs,
    "component-backups": types.componentBackups,
    "load-balancer-pool": types.loadBalancerPool,
  };
}

/** Puts each description first, and ends it with a period, which those of the zod schemas lack. */
function withDescriptionFirst(key: string, value: unknown): unknown {
  if (key === "" || typeof value !== "object" || value === null || !("description" in value)) return value;
  const { description, ...rest } = value;
  return typeof description === "string" ? { description: description.replace(/\.?$/, "."), ...rest } : value;
}

/** Returns the text of each schema file, by its path. */
export async function generatedSchemaFiles(): Promise<Record<string, string>> {
  const files: Record<string, string> = {};
  for (const [name, source] of Object.entries(schemasFromSource())) {
    const { title, description, fields = {}, shared = {} } = formatTexts[name as FormatName];
    const heading = { $schema: "https://json-schema.org/draft/2020-12/schema", title, description };
    const schema = { ...heading, ...source, ...heading } as FormatSchema;
    describeFields(schema, fields);
    for (const [definition, paths] of Object.entries(shared)) shareDefinition(schema, definition, paths);
    const filepath = join(programRoot, schemaPathOf(name));
    const options = { ...(await resolveConfig(filepath)), filepath };
    files[schemaPathOf(name)] = await format(JSON.stringify(schema, withDescriptionFirst), options);
  }
  return files;
}
