/** `npm run demo` uses the lab if this machine can run it. Otherwise, or with `--simulate`, it simulates the cluster. */
import { Failed } from "../tools/command.ts";
import { main, showProgress } from "../tools/progress.ts";
import { whyLabCannotRun } from "./demo/lab-support.ts";

await main(async () => {
  const options = process.argv.slice(2);
  if (options.some((option) => option !== "--simulate")) throw new Failed("Usage: npm run demo [-- --simulate]");
  const obstacle = whyLabCannotRun();
  if (options.length === 0 && obstacle === undefined) return (await import("./demo/on-lab.ts")).runLabDemo();
  if (options.length === 0)
    showProgress(`simulating the hosts, because the lab (a test cluster in containers) ${obstacle ?? ""}`);
  return (await import("./demo/simulated.ts")).runSimulatedDemo();
});
