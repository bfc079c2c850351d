/** The files of the manual that are generated from the code. A test checks that they are current. */
import { stackSchemaPath } from "../../providers/formats/text/own-command.ts";
import { commandReference, commandReferencePath } from "./command-reference.ts";
import { stackSchema } from "./stack-schema.ts";

export const generatedManualFiles = (): Readonly<Record<string, string>> => ({
  [commandReferencePath]: commandReference(),
  [stackSchemaPath]: `${JSON.stringify(stackSchema(), null, 2)}\n`,
});
