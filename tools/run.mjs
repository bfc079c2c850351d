// `node tools/run.mjs <script.ts> [args…]`: the launcher for every package.json script. It needs only Node 20.
// It brings node_modules up to date, and then runs the script with the newer Node that is installed there.
import { spawn } from "node:child_process";
import { constants } from "node:os";
import { delimiter, join } from "node:path";
import { Missing, packagePrograms, installPackages, isAtLeast } from "./install.mjs";

try {
  if (!isAtLeast(process.versions.node, [20, 0]))
    throw new Missing(`Node ${process.versions.node} is too old. Install Node 20 or newer, then try again.`);
  const [script, ...args] = process.argv.slice(2);
  if (script === undefined) throw new Missing("usage: node tools/run.mjs <script.ts> [arguments…]");
  await installPackages();
  pass(script, args);
} catch (error) {
  console.error(error instanceof Missing ? error.message : error);
  process.exitCode = 1;
}

function pass(script, args) {
  // Type stripping is stable enough for us, and its warning on every command would only confuse administrators.
  const child = spawn(join(packagePrograms, "node"), ["--disable-warning=ExperimentalWarning", script, ...args], {
    stdio: "inherit",
    env: { ...process.env, PATH: packagePrograms + delimiter + (process.env.PATH ?? "") },
  });
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT"])
    process.on(signal, () => {
      // The terminal sends Ctrl-C to the child too. If we also forwarded it, pulumi would see a second Ctrl-C and stop
      // immediately, instead of after the current step.
      const fromTerminal = signal !== "SIGTERM" && (process.stdin.isTTY || process.stderr.isTTY);
      if (!fromTerminal) child.kill(signal);
    });
  child.on("error", (error) => {
    console.error(`Could not start ${join(packagePrograms, "node")}: ${error.message}`);
    process.exitCode = 1;
  });
  child.on("exit", (code, signal) => {
    process.exitCode = code ?? 128 + constants.signals[signal];
  });
}
