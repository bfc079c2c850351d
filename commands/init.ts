/** The `init` command creates a project from an Ansible inventory and its hosts. It never overwrites a file. */
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { homedir } from "node:os";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { defaultInventory, expandAnsiblePath } from "../providers/cluster/inventory/collect-default.ts";
import { Refusal } from "../providers/formats/text/refusal.ts";
import { backupKeyName, ignoreInGit, ignoreState } from "../providers/remote/machine/git-ignore.ts";
import { pulumiProgram } from "../tools/engine.ts";
import { flagOption, stackName, stackOption, textOption, withUsage } from "./command-line.ts";
import { configText, ignoreText, programText, projectText } from "./init/files.ts";
import { findProjectSetup } from "./init/setup.ts";

interface InitOptions {
  readonly inventory: string;
  readonly stack: string;
  readonly user: string | undefined;
  readonly key: string | undefined;
  readonly yes: boolean;
}

const initOptions = (args: readonly string[]): InitOptions =>
  withUsage("init", () => {
    const options = { inventory: textOption, stack: stackOption, user: textOption, key: textOption, yes: flagOption };
    const { values } = parseArgs({ args: [...args], options });
    const { inventory = defaultInventory().path, user, key, yes } = values;
    return {
      inventory: resolve(expandAnsiblePath(inventory)),
      stack: stackName(values.stack) ?? "prod",
      user,
      key,
      yes,
    };
  });

export async function initCommand(args: readonly string[]): Promise<number> {
  const options = initOptions(args);
  const config = `Pulumi.${options.stack}.yaml`;
  if (existsSync(config))
    throw new Refusal("usage", {
      summary: `${resolve(config)} already exists.`,
      details: "Existing files are never overwritten. Nothing was changed.",
      fix: "Choose another stack name with --stack, or run the command in another folder.",
    });
  const setup = await findProjectSetup(options);
  const write = (name: string, text: string): void => {
    const exists = existsSync(name);
    if (!exists) writeFileSync(name, text, { mode: 0o644, flag: "wx" });
    console.log(exists ? `Kept the existing ${name}.` : `Created ${name}.`);
  };
  const backend = hasBackend() ? undefined : "file://./state?metadata=skip";
  if (backend !== undefined) mkdirSync("state", { recursive: true, mode: 0o700 });
  write("Pulumi.yaml", projectText(backend));
  write("index.js", programText);
  write(".gitignore", ignoreText);
  ignoreInGit(".", ["node_modules/", `/${backupKeyName}`]);
  ignoreState(process.cwd());
  await createStack(options.stack);
  // Keep what pulumi has just written to the file, which is the salt for the stack's secrets.
  const salt = existsSync(config) ? readFileSync(config, "utf8") : "";
  writeFileSync(config, `${salt}${configText(setup)}`);
  console.log(`Created ${config}. Review it, then run \`npx openshift-masters preview\`.`);
  return 0;
}

/** Checks whether pulumi already has a state backend, from the environment or from `pulumi login`. */
const hasBackend = (): boolean =>
  (process.env["PULUMI_BACKEND_URL"] ?? "") !== "" ||
  existsSync(join(process.env["PULUMI_HOME"] ?? join(homedir(), ".pulumi"), "credentials.json"));

/** @throws Refusal if pulumi fails to create the stack */
async function createStack(name: string): Promise<void> {
  const { program, env } = await pulumiProgram();
  const { status } = spawnSync(program, ["stack", "select", "--create", name], { stdio: "inherit", env });
  if (status !== 0)
    throw new Refusal("usage", {
      summary: `Pulumi could not create the stack ${name}.`,
      details: "The stack configuration was not written.",
      fix: "Fix the error that Pulumi printed above, then run this command again.",
    });
}
