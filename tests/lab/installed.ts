/** Installs the program in separate folders, as an administrator would. Only this checkout's pulumi is reused. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { mkdirSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { after } from "node:test";
import { everyHost, isMasterName, qualifiedName } from "../../lab/cluster.ts";
import { labEnvironment } from "../../lab/lab.ts";
import { stackFiles } from "../../lab/stack.ts";
import { unwrappedErrors } from "../support/environment.ts";

export const checkoutRoot = join(import.meta.dirname, "../..");
/** This folder is deleted when the test file has finished. */
export const installationFolder = mkdtempSync(join(tmpdir(), "openshift-masters-package-"));
after(() => rmSync(installationFolder, { recursive: true, force: true }));

export type CommandEnvironment = Readonly<Record<string, string>>;

export interface ProcessResult {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

/** Runs a command in a folder. It uses the project's own state, unless `more` specifies a backend. */
export async function tryCommand(
  where: string,
  more: CommandEnvironment,
  ...words: readonly string[]
): Promise<ProcessResult> {
  const { PATH = "" } = await labEnvironment();
  const environment = {
    ...unwrappedErrors,
    PATH,
    PULUMI_HOME: join(installationFolder, "pulumi"),
    PULUMI_CONFIG_PASSPHRASE: "lab",
    PULUMI_BACKEND_URL: "",
  };
  const [command = "", ...args] = words;
  const child = spawn(command, args, {
    cwd: where,
    env: { ...process.env, ...environment, ...more },
    stdio: ["ignore", "pipe", "pipe"],
    timeout: 900_000,
  });
  const [stdout, stderr, code] = await Promise.all([
    text(child.stdout),
    text(child.stderr),
    new Promise<number>((resolve) => child.once("close", (status) => resolve(status ?? -1))),
  ]);
  return { code, stdout, stderr };
}

/** Returns a command's output. Throws if its exit status is not 0. */
export async function runWithEnvironment(
  where: string,
  more: CommandEnvironment,
  ...words: readonly string[]
): Promise<string> {
  const { code, stdout, stderr } = await tryCommand(where, more, ...words);
  assert.equal(code, 0, `${words.join(" ")}\n${stdout.slice(-4000)}\n${stderr.slice(-4000)}`);
  return stdout;
}

export const runInFolder = (where: string, ...words: readonly string[]): Promise<string> =>
  runWithEnvironment(where, {}, ...words);

export function makeProjectFolder(name: string): string {
  mkdirSync(join(installationFolder, name));
  return join(installationFolder, name);
}

export const npmInstall = (where: string, what: string): Promise<string> =>
  runInFolder(where, "npm", "install", "--no-fund", "--no-audit", what);

/** Copies the files that git would track to a folder in which nothing is installed. */
const copyScript = `cd "$1" && git ls-files -z --cached --others --exclude-standard |
  tar --null --ignore-failed-read --files-from - -cf - | tar -xf - -C "$2"`;

let packedTarball: Promise<string> | undefined;
/** Packs this checkout, as a new user would in a fresh clone. */
export const tarball = (): Promise<string> => (packedTarball ??= pack());

async function pack(): Promise<string> {
  const clone = makeProjectFolder("clone");
  await runInFolder(clone, "bash", "-c", `set -o pipefail; ${copyScript}`, "copied", checkoutRoot, clone);
  await runInFolder(clone, "npm", "pack", "--pack-destination", installationFolder);
  return join(
    installationFolder,
    readdirSync(installationFolder).find((name) => name.endsWith(".tgz")) ?? assert.fail("npm pack made no tarball"),
  );
}

/** Returns the lab's inventory with explicit addresses, because this machine cannot resolve the names. */
export function inventoryOfLab(): string {
  const line = (host: string): string => `${qualifiedName(host)} ansible_host=${everyHost[host] ?? ""}\n`;
  const masters = Object.keys(everyHost).filter(isMasterName).slice(0, 4).map(line).join("");
  return `[OSEv3:children]
masters
nodes
etcd
lb
[OSEv3:vars]
ansible_user=root
ansible_ssh_private_key_file=${stackFiles.key}
[masters]
${masters}
[etcd:children]
masters
[lb]
${line("lb-0")}${line("lb-1")}
[nodes:children]
masters
workers
[workers]
${line("node-0")}`;
}
