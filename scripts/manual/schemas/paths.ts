/** Where the JSON Schemas are, and which command prints which format. This file does not load the compiler. */
import type { CommandName } from "../../../commands/help-texts.ts";

export const schemaFolder = "docs/reference/schemas";
export const schemaPathOf = (name: string): string => `${schemaFolder}/${name}.schema.json`;

/** The schemas of each command's output, by the command line that prints it. */
export const schemasByCommand: Readonly<Partial<Record<CommandName, Readonly<Record<string, string>>>>> = {
  "stack output": { "stack output --json": "stack-outputs" },
  doctor: { "doctor --json": "doctor" },
  plan: { "plan --json": "plan" },
  report: { "report --json": "report" },
  record: { "record --json": "record" },
  backup: { "backup --json": "backup", "backup list --json": "backup-list", "backup check --json": "backup-check" },
  drill: { "drill --json": "drill" },
};
