/** The `migrate` command rewrites a state that was created from a checkout, so that it loads the installed package. */
import { rmSync, writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { shim } from "../providers/dynamic.ts";
import { messageOf } from "../providers/formats/text/explained-error.ts";
import { cliCommand, pulumiCli } from "../providers/formats/text/own-command.ts";
import { Refusal } from "../providers/formats/text/refusal.ts";
import { ignoreInGit } from "../providers/remote/machine/git-ignore.ts";
import { queryPulumi } from "../tools/engine.ts";
import { parseCommandLine } from "./options.ts";

/** Points each of our resources in an exported state at the package, and leaves everything else unchanged. */
export function migratedState(text: string): { text: string; changed: number } {
  const state = JSON.parse(text) as { deployment?: { resources?: Record<string, unknown>[] } };
  let changed = 0;
  for (const resource of state.deployment?.resources ?? []) {
    const type = /^pulumi-nodejs:dynamic\/openshift:(\w+)$/.exec(String(resource["type"]))?.[1];
    if (type === undefined) continue;
    for (const part of ["inputs", "outputs"]) {
      const properties = resource[part] as Record<string, unknown> | undefined;
      if (properties?.["__provider"] === undefined || properties["__provider"] === shim(type)) continue;
      properties["__provider"] = shim(type);
      changed += 1;
    }
  }
  return { text: JSON.stringify(state, null, 4), changed };
}

export async function migrateCommand(commandArgs: readonly string[]): Promise<number> {
  const { stack: name } = parseCommandLine("migrate", commandArgs);
  const stack = name === undefined ? [] : ["--stack", name];
  const pulumi = (...args: readonly string[]): Promise<string> =>
    queryPulumi([...args, ...stack]).catch((error: unknown) => {
      throw new Refusal("usage", {
        summary: "The migration failed. The Pulumi state was not changed.",
        details: `The command \`${pulumiCli(...args)}\` failed: ${messageOf(error)}`,
        fix: "Fix that error, then run the migration again.",
      });
    });
  const before = await pulumi("stack", "export");
  const { text, changed } = migratedState(before);
  if (changed === 0) {
    console.log("Nothing to migrate: the Pulumi state already uses the installed package.");
    return 0;
  }
  const stamp = new Date().toISOString().slice(0, 19).replaceAll(/[-:]/g, "");
  const [kept, next] = [`state-before-migration-${stamp}.json`, `state-after-migration-${stamp}.json`];
  ignoreInGit(".", ["/state-*-migration-*.json"]);
  writeFileSync(kept, before, { mode: 0o600, flag: "wx" });
  writeFileSync(next, text, { mode: 0o600, flag: "wx" });
  try {
    await pulumi("stack", "import", "--file", next);
  } finally {
    rmSync(next);
  }
  console.log(
    `The Pulumi state now uses the installed package. No host was changed.\nTo undo the migration, run \`${cliCommand("pulumi", "stack", "import", "--file", resolve(kept))}\`.`,
  );
  return 0;
}
