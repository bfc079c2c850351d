// Installs the checkout's npm packages. This is plain JavaScript for Node 20, because it runs before any are installed.
import { spawn } from "node:child_process";
import { createHash } from "node:crypto";
import { cpSync, existsSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { homedir } from "node:os";
import { dirname, join, relative } from "node:path";
import { fileURLToPath } from "node:url";
import { locked } from "../providers/remote/machine/process-lock.mjs";

export const packageRoot = fileURLToPath(new URL("..", import.meta.url));
export const packagePrograms = join(packageRoot, "node_modules", ".bin");
const marker = join(packageRoot, "node_modules", ".openshift-masters-lock");
const devManifests = join(packageRoot, "tools", "dev");
const devFolder = join(packageRoot, "node_modules", ".dev");
const wanted = [22, 18];

/** This machine lacks something. The message is shown to the user without a stack trace. */
export class Missing extends Error {}

/** Brings node_modules up to date. Only one process does this at a time. */
export async function installPackages() {
  if (!isCurrent())
    await locked(lockFolder(), install, () => say("waiting for another process that is installing the npm packages"));
}

function isCurrent() {
  return existsSync(marker) && readFileSync(marker, "utf8") === lockHash() && existsSync(join(packagePrograms, "node"));
}

function lockHash() {
  return createHash("sha256")
    .update(readFileSync(join(packageRoot, "package-lock.json")))
    .update(readFileSync(join(devManifests, "package-lock.json")))
    .digest("hex");
}

/** The lock is outside node_modules, which `npm ci` empties, and outside the checkout, which must stay clean. */
function lockFolder() {
  const cache = process.env.XDG_CACHE_HOME || join(homedir(), ".cache");
  const checkout = createHash("sha256").update(packageRoot).digest("hex").slice(0, 12);
  return join(cache, "openshift-masters", "locks", `npm-${checkout}`);
}

async function install() {
  if (isCurrent()) return; // Another process installed the packages while we were waiting.
  const glibc = process.report.getReport().header.glibcVersionRuntime;
  if (glibc !== undefined && !isAtLeast(glibc, [2, 28]))
    throw new Missing(
      `A checkout needs glibc 2.28 or later, but this machine has ${glibc}, as RHEL 7 does. Run \`npm pack\` on a newer ` +
        "machine, and install that tarball here. See docs/install.md.",
    );
  say("installing the npm packages");
  rmSync(marker, { force: true }); // Removed first, so that an interrupted install never looks complete.
  const started = Date.now();
  await cleanInstall(packageRoot);
  await installDevTools();
  writeFileSync(marker, lockHash());
  say(`npm packages installed in ${((Date.now() - started) / 1000).toFixed(1)} s`);
}

/**
 * Installs the packages of tools/dev and links them into node_modules. They are not devDependencies, because npm
 * installs all of those before it builds the package from a git URL.
 */
export async function installDevTools() {
  cpSync(devManifests, devFolder, { recursive: true });
  await cleanInstall(devFolder);
  const { packages } = JSON.parse(readFileSync(join(devManifests, "package-lock.json"), "utf8"));
  for (const name of Object.keys(packages[""].dependencies)) {
    linkDevTool(name);
    for (const program of Object.keys(packages[`node_modules/${name}`].bin ?? {})) linkDevTool(join(".bin", program));
  }
  const node = await output(join(packagePrograms, "node"), ["--version"]);
  if (node.code !== 0 || !isAtLeast(node.text.trim().replace(/^v/, ""), wanted))
    throw new Missing(
      `node_modules/.bin/node is ${node.text.trim() || "missing"}, but version ${wanted.join(".")} or newer is required. npm did not run the install ` +
        "script of the package `node`. Run this command again with npm_config_ignore_scripts=false.",
    );
}

/** @param path relative to node_modules */
function linkDevTool(path) {
  const link = join(packageRoot, "node_modules", path);
  rmSync(link, { recursive: true, force: true });
  mkdirSync(dirname(link), { recursive: true });
  symlinkSync(relative(dirname(link), join(devFolder, "node_modules", path)), link);
}

async function cleanInstall(folder) {
  // `--no-dry-run` is needed because `npm pack --dry-run` passes its flag on to nested npm calls.
  const npm = await output("npm", ["ci", "--no-fund", "--no-audit", "--no-dry-run"], folder);
  if (npm.failed?.code === "ENOENT")
    throw new Missing(
      "npm is not installed. Install it (it comes with Node; on Debian, run `apt-get install npm`), then try again.",
    );
  if (npm.code !== 0)
    throw new Missing(`${npm.text}\n\`npm ci\` failed with exit code ${npm.code} in ${folder}. Its output is above.`);
}

/** Runs a command and captures its output, because npm warns about user settings that are unrelated to this project. */
function output(command, args, cwd = packageRoot) {
  return new Promise((resolve) => {
    let text = "";
    // This variable makes prepare.mjs skip the compilation.
    const env = { ...process.env, OPENSHIFT_MASTERS_SOURCES: "1" };
    const child = spawn(command, args, { cwd, stdio: ["ignore", "pipe", "pipe"], env });
    for (const stream of [child.stdout, child.stderr]) stream.setEncoding("utf8").on("data", (part) => (text += part));
    child.on("error", (failed) => resolve({ failed, code: null, text: "" }));
    child.on("close", (code) => resolve({ code, text }));
  });
}

export function isAtLeast(version, [major, minor]) {
  const [a = 0, b = 0] = version.split(".").map(Number);
  return a > major || (a === major && b >= minor);
}

function say(text) {
  console.error(`[${Math.round(process.uptime()).toString().padStart(3)} s] ${text}`);
}
