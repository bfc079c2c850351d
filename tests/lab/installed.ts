/** Installs the program in separate folders, as an administrator would. Only this checkout's pulumi is reused. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import {
  cpSync,
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { text } from "node:stream/consumers";
import { after } from "node:test";
import { everyHost, isMasterName, labHosts, qualifiedName, sshAddress, workerHosts } from "../../lab/cluster.ts";
import { labEnvironment } from "../../lab/lab.ts";
import { hasAddedNodes } from "../../lab/nodes.ts";
import { savedOptions, stackFiles } from "../../lab/stack.ts";
import { sha256Hex } from "../../providers/formats/text/sha256.ts";
import { checkoutFiles, hashOfFiles } from "../../scripts/testing/source-tree.ts";
import { cacheFolder } from "../../tools/requirements.ts";
import { runExclusively } from "../../tools/run-exclusively.ts";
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
  runInFolder(where, "npm", "install", "--prefer-offline", "--no-fund", "--no-audit", what);

/** Runs pnpm's `add`. npx fetches pnpm, which is too large to install in every checkout. */
export const pnpmAdd = (where: string, ...what: readonly string[]): Promise<string> =>
  runInFolder(
    where,
    ...["npx", "--yes", "--prefer-offline", "pnpm@12.31.0", "add", "--ignore-scripts"],
    ...["--store-dir", join(installationFolder, "pnpm-store"), ...what],
  );

/** Copies files of this checkout to a new folder, and returns the folder. */
function copyOfCheckout(name: string, paths: readonly string[]): string {
  const folder = makeProjectFolder(name);
  for (const path of paths) cpSync(join(checkoutRoot, path), join(folder, path));
  return folder;
}

/** Packs this checkout, as a new user would in a fresh clone. The tarball is reused until a file changes. */
export async function tarball(): Promise<string> {
  const files = checkoutFiles().filter((path) => !path.startsWith("tests/"));
  // A new tarball replaces only those of this checkout, because another checkout may be using its own.
  const cache = join(cacheFolder(), "packed", `checkout-${sha256Hex(checkoutRoot).slice(0, 12)}`);
  const folder = join(
    cache,
    hashOfFiles(files, (path) => readFileSync(join(checkoutRoot, path))),
  );
  const findTarball = (): string | undefined => globSync(join(folder, "*.tgz"))[0];
  await runExclusively("pack", "packing the package", async () => {
    if (findTarball() !== undefined) return;
    rmSync(cache, { recursive: true, force: true });
    mkdirSync(folder, { recursive: true });
    await runInFolder(copyOfCheckout("clone", files), "npm", "pack", "--pack-destination", folder);
  });
  return findTarball() ?? assert.fail("npm pack made no tarball");
}

/**
 * Creates a folder in which the tarball is installed, for stories that do not test the installation. npm takes half a
 * minute, so its result is kept next to the tarball, and copied.
 */
export async function folderWithPackage(name: string): Promise<string> {
  const packed = await tarball();
  const installed = join(dirname(packed), "installed");
  await runExclusively("install-packed", "installing the package", async () => {
    if (existsSync(installed)) return;
    const part = mkdtempSync(`${installed}-`);
    // Without this file, npm would install into a parent folder that has packages.
    writeFileSync(join(part, "package.json"), "{}\n");
    await npmInstall(part, packed);
    renameSync(part, installed);
  });
  const where = makeProjectFolder(name);
  await runInFolder(where, "cp", "-a", `${installed}/.`, ".");
  return where;
}

/** Commits the files of this checkout to a new repository, so that uncommitted changes are tested too. Returns its URL. */
export async function gitUrl(): Promise<string> {
  const repository = copyOfCheckout("repository", checkoutFiles());
  const commit = "git init -q && git add . && git -c user.name=Test -c user.email=test@example.com commit -qm Test";
  await runInFolder(repository, "sh", "-c", commit);
  return `git+file://${repository}`;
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

/** Shortens the load balancers' drain in a configuration that `init` wrote. Watches make it take its full time. */
export const withShortDrain = (config: string): string => config.replace(/(lb-\d\S*: \{.*) \}/g, "$1, drain: 2 }");

/** Returns a shell for the folder, in which pulumi confirms automatically. `values` replace the manual's examples. */
export function shellIn(where: string) {
  const filledIn = (command: string, values: Readonly<Record<string, string>>): string =>
    Object.entries(values).reduce((text, [example, value]) => text.replace(example, value), command);
  const environment = { PULUMI_SKIP_CONFIRMATIONS: "true" };
  return {
    typed: (command: string, values = {}): Promise<string> =>
      runWithEnvironment(where, environment, "bash", "-c", filledIn(command, values)),
    failed: async (command: string): Promise<string> => {
      const { code, stdout, stderr } = await tryCommand(where, environment, "bash", "-c", command);
      assert.notEqual(code, 0, stdout);
      return stdout + stderr;
    },
  };
}

/** Returns the project that `init` writes for the lab's inventory, plus this machine's route to the hosts. */
export async function projectFromInit(): Promise<string> {
  const { masters, shape = [] } = savedOptions();
  const where = await folderWithPackage("init");
  const original = readFileSync(stackFiles.inventory, "utf8")
    .replace(/(?<=ansible_host=)\S+/g, (address) => sshAddress(address, shape))
    .replace("[OSEv3:vars]\n", `[OSEv3:vars]\nansible_ssh_private_key_file=${stackFiles.key}\n`);
  const reached = Object.entries({ ...labHosts(masters, shape), ...(hasAddedNodes() && workerHosts) })
    .filter(([host]) => original.includes(host.replace(/\d+$/, "")))
    .map(([host, address]) => `${qualifiedName(host)} ansible_host=${sshAddress(address, shape)}\n`);
  const isNamed = shape.includes("short-names") ? reached.filter((line) => !isMasterName(line)) : reached;
  writeFileSync(join(where, "hosts"), `${original}\n[reached]\n${isNamed.join("")}`);
  await runInFolder(where, "npx", "openshift-masters", "init", "--inventory", "hosts", "--yes");
  return where;
}

/** Asserts that the project which `init` writes can be previewed without edits. */
export async function assertInitPreviews(): Promise<void> {
  const { masters } = savedOptions();
  const preview = await runInFolder(await projectFromInit(), "npx", "openshift-masters", "preview");
  assert.ok(preview.includes(`Adopt ${masters} masters: only backups are taken`), preview);
}
