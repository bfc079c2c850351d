/**
 * `npm run demo` plays its story on the lab if this machine can run it. Otherwise, or with `--simulate`, it simulates
 * the cluster. With other arguments, it is the `demo` command.
 */
import { spawn } from "node:child_process";
import { join } from "node:path";
import { exitStatusOf } from "../commands/pulumi-process.ts";
import { main, showProgress } from "../tools/progress.ts";
import { whyLabCannotRun } from "./demo/lab-support.ts";

await main(async () => {
  const options = process.argv.slice(2);
  if (options.some((option) => option !== "--simulate")) {
    const cli = join(import.meta.dirname, "../commands/cli.ts");
    return exitStatusOf(spawn(process.execPath, [...process.execArgv, cli, "demo", ...options], { stdio: "inherit" }));
  }
  const obstacle = whyLabCannotRun();
  if (options.length === 0 && obstacle === undefined) return (await import("./demo/on-lab.ts")).runLabDemo();
  if (options.length === 0)
    showProgress(`simulating the hosts, because the lab (a test cluster in containers) ${obstacle ?? ""}`);
  return (await import("./demo/simulated.ts")).runSimulatedDemo();
});
