/** A killed pulumi leaves an idle provider process behind. A story with many kills would collect gigabytes of them. */
import { spawnSync } from "node:child_process";
import { globSync, readFileSync } from "node:fs";
import { basename } from "node:path";
import { workFolder } from "../../lab/cluster.ts";

/** Checks whether a process is a provider that works on one of the lab's states. It may have exited meanwhile. */
function isLabProvider(folder: string): boolean {
  try {
    return (
      readFileSync(`${folder}/cmdline`, "utf8").includes("/cmd/dynamic-provider") &&
      readFileSync(`${folder}/environ`, "utf8").includes(`PULUMI_BACKEND_URL=file://${workFolder}/`)
    );
  } catch {
    return false;
  }
}

let orphans: string[] = [];

function killOrphans(): void {
  for (const folder of orphans.filter(isLabProvider)) spawnSync("kill", ["-KILL", basename(folder)]);
}
process.once("exit", killOrphans);

/** Call this after a kill. The providers of that run live until the next kill, so that they can finish their step. */
export function reapEarlierProviders(): void {
  killOrphans();
  orphans = globSync("/proc/[0-9]*").filter(isLabProvider);
}
