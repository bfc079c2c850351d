// Compiles the package into dist/: npm runs this for `npm pack`, and where it is installed from git. The checkout runs its sources, and needs none of it.
import { spawnSync } from "node:child_process";
import { chmodSync, copyFileSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { fileURLToPath } from "node:url";
import { Missing, installPackages } from "../tools/install.mjs";

const root = new URL("../", import.meta.url);

/** The compiler; `npm pack` installs nothing by itself, so that a fresh clone has none. */
async function compiler() {
  const { resolve } = createRequire(import.meta.url);
  try {
    return resolve("typescript/bin/tsc");
  } catch {
    await installPackages();
    return resolve("typescript/bin/tsc");
  }
}

/** Of everything that is installed with the package, as package-lock.json has it. */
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

async function compile() {
  rmSync(new URL("dist", root), { recursive: true, force: true });
  const { status } = spawnSync(process.execPath, [await compiler(), "-p", "tsconfig.build.json"], {
    cwd: fileURLToPath(root),
    stdio: ["ignore", 2, 2],
  });
  if (status !== 0) return status ?? 1;
  for (const file of ["providers/remote/machine/process-lock.mjs", "tools/quicker-sdk.cjs"])
    copyFileSync(new URL(file, root), new URL(`dist/${file}`, root));
  chmodSync(new URL("dist/commands/cli.js", root), 0o755);
  writeFileSync(new URL("dist/licences.md", root), licences());
  return 0;
}

if (process.env.OPENSHIFT_MASTERS_SOURCES === undefined)
  try {
    process.exitCode = await compile();
  } catch (error) {
    console.error(error instanceof Missing ? error.message : error);
    process.exitCode = 1;
  }
