/** The `init` command creates a project from an Ansible inventory or a backup. It never overwrites a file. */
import { spawnSync } from "node:child_process";
import { appendFileSync, existsSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { homedir } from "node:os";
import { join, resolve } from "node:path";
import { defaultInventory, expandAnsiblePath } from "../providers/cluster/inventory/collect-default.ts";
import { declaredHostsIn } from "../providers/engine/ledger/ledger.ts";
import { renderExplanation } from "../providers/engine/pages/error-page.ts";
import { cliCommand, manualLink } from "../providers/formats/text/own-command.ts";
import { escapeControls } from "../providers/formats/text/quote.ts";
import { Refusal } from "../providers/formats/text/refusal.ts";
import { backupKeyName, ignoreInGit, ignoreState } from "../providers/remote/machine/git-ignore.ts";
import { terminalColumns } from "../providers/remote/machine/terminal.ts";
import { pulumiWithState } from "../tools/engine.ts";
import { describeBackend, findLocalBackend } from "../tools/local-state.ts";
import { parseRemotePath } from "./init/ansible-machine.ts";
import { configText, ignoreText, programText, projectText } from "./init/files.ts";
import { restoredPaths, unpackProject } from "./init/from-backup.ts";
import { describeNoHostReached, findProjectSetup, ownKnownHosts } from "./init/setup.ts";
import { optionParser } from "./options.ts";
import { suggestRun } from "./project.ts";
import { promptToConfirm } from "./prompts.ts";
import { readStoredRetirements } from "./stack-state.ts";

const ownBackend = "file://./state?metadata=skip";

const initOptions = optionParser("init", ({ stack = "prod", fromBackup: source, inventory, ...options }) => {
  const stray = (["identity", "set", "approved"] as const).find((name) => options[name] !== undefined);
  if (source === undefined && stray !== undefined) throw new Error(`The option --${stray} needs --from-backup.`);
  const locate = (path: string): string => resolve(expandAnsiblePath(path));
  const remote = parseRemotePath(inventory ?? "");
  if (remote !== undefined && source !== undefined)
    throw new Error("With --from-backup, --inventory must be a path on this machine.");
  return source === undefined
    ? {
        ...options,
        stack,
        source,
        remote,
        inventory: remote ? process.cwd() : locate(inventory ?? defaultInventory().path),
      }
    : { ...options, stack, source, inventory: inventory && locate(inventory) };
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
  const checkMasters = await guardStack(options.stack);
  if (options.source === undefined) {
    const setup = await findProjectSetup(options);
    checkMasters(setup.hosts.flatMap((host) => (host.kind === "masters" ? [[host.name, host]] : [])));
    await createProject(options.stack, config, configText(setup));
    if (!setup.hosts.some(({ kind }) => kind === "loadBalancers"))
      console.log(
        `The inventory has no hosts in [lb]. Unless the API's name resolves to the masters, add its load balancer to ${config}, or retirements are refused. ${manualLink("docs/load-balancers.md#another-load-balancer")}`,
      );
    const warning = describeNoHostReached(setup, config);
    if (warning === undefined)
      console.log(`Created ${config}. Review it, then run \`${cliCommand("pulumi", "preview")}\`.`);
    else console.error(`\n${renderExplanation(warning, { columns: terminalColumns(), label: "Warning" })}`);
    return 0;
  }
  const { text, secrets } = await unpackProject({ ...options, checkMasters });
  await createProject(options.stack, config, text);
  // An inventory often has passwords.
  ignoreInGit(".", [`${restoredPaths.inventory.slice(1)}/`]);
  await askForSecrets(options.stack, secrets);
  console.log(`Created ${config}. Run \`${cliCommand("recover")}\` to see what is left of the cluster.`);
  return 0;
}

/** Reads the stack's state, and returns a check that refuses other masters than those in that state. */
async function guardStack(stack: string): Promise<(masters: [string, { address: string }][]) => void> {
  const missing = ["Pulumi.yaml", ownKnownHosts].filter((name) => !existsSync(name));
  const removeNewFiles = (): void => missing.forEach((name) => rmSync(name, { force: true }));
  // Pulumi opens a stack only in a project, and the masters' addresses can be queried only with their host keys.
  if (!existsSync("Pulumi.yaml")) writeFileSync("Pulumi.yaml", projectText(hasBackend() ? undefined : ownBackend));
  const mayExist = existsSync(findLocalBackend(process.cwd(), process.env)?.folder ?? ".");
  const state = await (mayExist ? readStoredRetirements(stack) : Promise.resolve(undefined))
    .catch((error: unknown) => (String(error).includes("no stack named") ? undefined : Promise.reject(error as Error)))
    .finally(removeNewFiles);
  return (masters) => {
    if (!state?.hasResources) return;
    const stored = declaredHostsIn(state.ledger, "master");
    const hasSameNames = Object.keys(stored).length === masters.length && masters.every(([name]) => name in stored);
    // One equal address is enough, because an administrator may have corrected the others.
    if (hasSameNames && masters.some(([name, { address }]) => stored[name] === address)) return;
    removeNewFiles();
    const entries = Object.entries(stored).map(([name, address]) => `${name} (${address})`);
    throw new Refusal("state-foreign", {
      summary: `The Pulumi backend already has a stack ${stack}, with other masters. No project was created.`,
      details: `The masters in its state are: ${escapeControls(entries.join(", ")) || "none"}.`,
      fix: `Each cluster needs its own stack, so run this command again with \`--stack <new name>\`. If it is the same cluster, you can instead use the project that has Pulumi.${stack}.yaml.`,
    });
  };
}

/** Writes the stack's file last, so that an interrupted command can be repeated. */
async function createProject(stack: string, config: string, text: string): Promise<void> {
  const write = (name: string, text: string): void => {
    const exists = existsSync(name);
    if (!exists) writeFileSync(name, text, { mode: 0o644, flag: "wx" });
    console.log(exists ? `Kept the existing ${name}.` : `Created ${name}.`);
  };
  const backend = hasBackend() ? undefined : ownBackend;
  if (backend !== undefined) mkdirSync("state", { recursive: true, mode: 0o700 });
  write("Pulumi.yaml", projectText(backend));
  write("index.js", programText);
  write(".gitignore", ignoreText);
  ignoreInGit(".", ["node_modules/", `/${backupKeyName}`]);
  ignoreState(process.cwd());
  await createStack(stack);
  console.log(describeBackend(process.cwd(), process.env));
  // Keep what pulumi has just written to the file, which is the salt for the stack's secrets.
  appendFileSync(config, text);
  suggestRun(process.env["PULUMI_STACK"] ? { stack } : { chosenStack: stack }, process.cwd());
}

/** Pulumi reads each value itself, without an echo. */
async function askForSecrets(stack: string, paths: readonly string[]): Promise<void> {
  const { program, env } = await pulumiWithState();
  for (const path of paths) {
    const args = ["config", "set", "--stack", stack, "--secret", "--path", `openshift-masters:${path}`];
    const isWanted =
      process.stdin.isTTY && (await promptToConfirm(`The old stack had the secret ${path}. Enter it now?`));
    if (!isWanted || spawnSync(program, args, { stdio: "inherit", env }).status !== 0)
      console.log(`To set the secret ${path}, run:\n  ${cliCommand("pulumi", ...args)}`);
  }
}

/** Checks whether pulumi already has a state backend, from the environment or from `pulumi login`. */
const hasBackend = (): boolean =>
  (process.env["PULUMI_BACKEND_URL"] ?? "") !== "" ||
  existsSync(join(process.env["PULUMI_HOME"] ?? join(homedir(), ".pulumi"), "credentials.json"));

/** @throws Refusal if pulumi fails to create the stack */
async function createStack(name: string): Promise<void> {
  const { program, env } = await pulumiWithState();
  const { status } = spawnSync(program, ["stack", "select", "--create", name], { stdio: "inherit", env });
  if (status !== 0)
    throw new Refusal("usage", {
      summary: `Pulumi could not create the stack ${name}.`,
      details: "The stack configuration was not written.",
      fix: "Fix the error that Pulumi printed above, then run this command again.",
    });
}
