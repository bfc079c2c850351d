// Compiles the package into dist/. npm runs this for `npm pack`, and for an install from a git URL. A checkout runs
// the TypeScript sources directly, so it does not need dist/.
import { spawnSync } from "node:child_process";
import { chmodSync, copyFileSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join, relative } from "node:path";
import { fileURLToPath } from "node:url";
import { Missing, installDevTools, installPackages, packageRoot } from "../tools/install.mjs";

const root = new URL("../", import.meta.url);

/** Returns the path of tsc. Installs the packages first in a fresh clone, because `npm pack` does not. */
async function compiler() {
  const { resolve } = createRequire(import.meta.url);
  try {
    return resolve("typescript/bin/tsc");
  } catch {
    await installPackages();
    return resolve("typescript/bin/tsc");
  }
}

/** Returns a Markdown table with the licence of each runtime dependency in package-lock.json. */
function licences() {
  const { packages } = JSON.parse(readFileSync(new URL("package-lock.json", root), "utf8"));
  const rows = Object.entries(packages)
    .filter(([path, one]) => path !== "" && !one.dev)
    .map(
      ([path, one]) =>
        `| ${path.split("node_modules/").at(-1)} | ${one.version} | ${one.license ?? "see its folder"} |`,
    );
  return `# Licences of what is installed with this package\n\n| package | version | licence |\n| --- | --- | --- |\n${[...new Set(rows)].join("\n")}\n`;
}

function publicDeclarations() {
  const { exports } = JSON.parse(readFileSync(new URL("package.json", root), "utf8"));
  return Object.values(exports).flatMap(({ types }) => (types === undefined ? [] : join(packageRoot, types)));
}

async function compile() {
  rmSync(new URL("dist", root), { recursive: true, force: true });
  const { status } = spawnSync(process.execPath, [await compiler(), "-p", "tsconfig.build.json"], {
    cwd: fileURLToPath(root),
    stdio: ["ignore", 2, 2],
  });
  if (status !== 0) return status ?? 1;
  for (const file of ["providers/remote/machine/process-lock.mjs", "tools/quicker-sdk.cjs"])
    copyFileSync(new URL(file, root), new URL(`dist/${file}`, root));
  // Imported here, because a fresh clone has no compiler until now.
  const { trimDeclarations } = await import("./declarations.mjs");
  trimDeclarations(join(packageRoot, "dist"), publicDeclarations());
  chmodSync(new URL("dist/commands/cli.js", root), 0o755);
  writeFileSync(new URL("dist/licences.md", root), licences());
  return 0;
}

/** True for `npm install` or `npm ci` in this folder, as opposed to packing it or installing it elsewhere. */
function isLocalInstall() {
  const { npm_command: command, npm_config_local_prefix: prefix, npm_config_user_agent: agent } = process.env;
  // For a git URL, pnpm runs `npm install` in a temporary clone, and then packs it without running this script again.
  if (agent?.startsWith("pnpm/")) return false;
  return ["install", "ci"].includes(command) && prefix !== undefined && relative(prefix, packageRoot) === "";
}

async function prepare() {
  if (!isLocalInstall()) return compile();
  // For a git URL, npm first runs `npm install` in a temporary clone, with this variable set. It then runs this script
  // a second time to pack the clone, and only that run has work to do.
  if (process.env._PACOTE_NO_PREPARE_ === undefined) await installDevTools();
  return 0;
}

if (process.env.OPENSHIFT_MASTERS_SOURCES === undefined)
  try {
    process.exitCode = await prepare();
  } catch (error) {
    console.error(error instanceof Missing ? error.message : error);
    process.exitCode = 1;
  }
