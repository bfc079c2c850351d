// `npm run check` checks types, lint, formatting and the shell scripts. With `-- --fix`, it also fixes what it can.
import { existsSync, globSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { formatDuration } from "../providers/formats/text/duration.ts";
import { Failed, runCommand } from "../tools/command.ts";
import { main, showProgress } from "../tools/progress.ts";
import { MissingRequirement } from "../tools/requirements.ts";
import { hostScripts } from "./host-scripts.ts";

const projectRoot = fileURLToPath(new URL("..", import.meta.url));

/** The shellcheck warnings that do not apply to generated scripts, each with the reason. */
const acceptedWarnings = {
  SC1007: "`a= b=` empties variables in one line",
  SC2034: "a variable is for a part of the script that another case has",
  SC2041: "a loop over what was composed may have one word",
  SC2043: "a loop over what was composed may have one word",
  SC2046: "a list of words is to become words",
  SC2050: "a value that was composed is compared",
  SC2209: "a word that is also a command",
  SC3045: "`ulimit -c` and `-d`: bash and dash have them",
};

/** @throws Failed with lines of `function:line:column: message`, or MissingRequirement if shellcheck is missing */
async function checkScripts(): Promise<void> {
  if (!existsSync("/usr/bin/shellcheck"))
    throw new MissingRequirement("shellcheck is not installed. Run `apt-get install shellcheck`, then try again.");
  const examples = globSync("examples/**/*.sh", { cwd: projectRoot });
  await runCommand("shellcheck", ["--severity=warning", "--format=gcc", ...examples], {
    as: "shellcheck",
    cwd: projectRoot,
  });
  const folder = mkdtempSync(join(tmpdir(), "host-scripts-"));
  try {
    const names = Object.entries(hostScripts()).map(([name, script]) => {
      // RHEL 7's bash writes each here-document to /tmp, and skips the command if that disk is full.
      if (script.includes("<<")) throw new Error(`${name}: use a pipe instead of a here-document`);
      writeFileSync(join(folder, name), `${script}\n`);
      return name;
    });
    const options = [
      "--shell=sh",
      "--severity=warning",
      "--format=gcc",
      `--exclude=${Object.keys(acceptedWarnings).join()}`,
    ];
    await runCommand("shellcheck", [...options, ...names], { as: "shellcheck", cwd: folder });
    for (const name of names)
      for (const shell of [["dash"], ["bash", "--posix"]])
        await runCommand(shell[0] ?? "", [...shell.slice(1), "-n", name], {
          as: `${shell.join(" ")} -n ${name}`,
          cwd: folder,
        });
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** Runs all checks in parallel, and prints the duration and findings of each. Returns false if any check fails. */
export async function runChecks(fix = false): Promise<boolean> {
  /** @param script a path inside node_modules */
  const tool = (script: string, ...args: string[]) =>
    runCommand("nice", [process.execPath, join(projectRoot, "node_modules", script), ...args], {
      cwd: projectRoot,
    });
  const passed = await Promise.all([
    checkPasses("types", tool("typescript/bin/tsc", "--pretty", "false")),
    checkPasses("lint", tool("eslint/bin/eslint.js", "--max-warnings", "0", ...(fix ? ["--fix"] : []), ".")),
    checkPasses("format", tool("prettier/bin/prettier.cjs", fix ? "--write" : "--check", "--log-level", "warn", ".")),
    checkPasses("scripts for hosts", checkScripts()),
  ]);
  return passed.every(Boolean);
}

async function checkPasses(name: string, work: Promise<unknown>): Promise<boolean> {
  const started = Date.now();
  try {
    await work;
    showProgress(`${name}: clean (${formatDuration((Date.now() - started) / 1000)})`);
    return true;
  } catch (error) {
    if (!(error instanceof Failed || error instanceof MissingRequirement)) throw error;
    const output = error instanceof Failed ? error.output : error.message;
    showProgress(`${name}: not clean (${formatDuration((Date.now() - started) / 1000)})\n${output}`);
    return false;
  }
}

if (process.argv[1] === fileURLToPath(import.meta.url))
  await main(async () => ((await runChecks(process.argv.includes("--fix"))) ? 0 : 1));
