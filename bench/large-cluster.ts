/**
 * `npm run bench:large -- [--pods 150000] [--leaving 100] [--oc PATH] [--python PATH]`: runs the real queries against
 * `large-api.ts`, and plans the retirement of some nodes from their answers on the simulator. `oc` is curl by default.
 */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { parseArgs } from "node:util";
import { probeCapacity } from "../providers/cluster/api/collect-capacity.ts";
import { checkSettings } from "../providers/formats/check-settings.ts";
import { sumOf } from "../providers/formats/collections.ts";
import type { ScriptRunner } from "../providers/remote/host/host.ts";
import { simulatedDriver } from "../simulator/driver/driver.ts";
import { Interrupter } from "../tests/harness/interruption.ts";
import { runPass } from "../tests/harness/engine.ts";
import { Stack } from "../tests/harness/stack.ts";
import { curlAsOc } from "../tests/checks/dependents/fake-api.ts";
import { FakeShellHost } from "../tests/support/fake-host.ts";
import { main, showProgress } from "../tools/progress.ts";

const targets = { masterMiB: 300, ownMiB: 1024, planningSeconds: 60 };

/** Adds up the resident memory of the processes in a session. */
const sessionMiB = (session: number | undefined): number =>
  sumOf(
    readdirSync("/proc").filter((name) => /^\d+$/.test(name)),
    (pid) => {
      try {
        const fields = readFileSync(`/proc/${pid}/stat`, "utf8")
          .replace(/^.*\) /s, "")
          .split(" ");
        return Number(fields[3]) === session ? Number(fields[21]) / 256 : 0;
      } catch {
        return 0;
      }
    },
  );

async function measure(): Promise<number> {
  const option = { type: "string" } as const;
  const { values } = parseArgs({ options: { pods: option, leaving: option, oc: option, python: option } });
  const [pods, leaving] = [Number(values.pods ?? 150_000), Number(values.leaving ?? 100)];
  const api = spawn(process.execPath, [join(import.meta.dirname, "large-api.ts"), String(pods)]);
  const master = new FakeShellHost(["mktemp", "python3", "curl"]);
  try {
    const url = `http://127.0.0.1:${String(await once(api.stdout, "data")).trim()}`;
    master.fake("oc", values.oc ? `KUBECONFIG=/dev/null exec ${values.oc} --server=${url} "$@"` : curlAsOc(url));
    if (values.python) master.fake("python3", `exec ${values.python} "$@"`);
    let masterMiB = 0;
    const ask = async (script: string): Promise<{ stdout: string }> => {
      const shell = spawn("/bin/sh", ["-c", script], { detached: true, env: { PATH: master.at("bin") } });
      const watch = setInterval(() => (masterMiB = Math.max(masterMiB, sessionMiB(shell.pid))), 100);
      return { stdout: await text(shell.stdout).finally(() => clearInterval(watch)) };
    };
    const names = Array.from({ length: leaving }, (_, n) => `node-${n}.example.com`);
    const stack = await Stack.adopt({ nodes: pods / 75 }, { retireNodes: true });

    const started = performance.now();
    const facts = await probeCapacity({ name: "master", ask } as unknown as ScriptRunner, names);
    const querySeconds = (performance.now() - started) / 1000;
    assert.ok("pods" in facts, JSON.stringify("unknown" in facts && facts));

    stack.cluster.pods = facts.pods.filter(({ node }) => names.includes(node));
    for (const name of names) stack.deleteLine(name);
    const simulated = simulatedDriver(stack.cluster, new Interrupter(undefined, () => undefined));
    const driver = { ...simulated, probes: { ...simulated.probes, capacity: () => Promise.resolve(facts) } };
    const before = process.cpuUsage();
    const { refusal, notes } = await runPass(stack.state, checkSettings({ ...stack.config }), driver, {
      isPreview: true,
      isKilled: () => false,
    });
    const planningSeconds = sumOf(
      Object.values(process.cpuUsage(before)),
      (microseconds: number) => microseconds / 1e6,
    );
    assert.equal(refusal, "");
    const ownMiB = process.resourceUsage().maxRSS / 1024;
    showProgress(
      `${pods} pods, ${facts.pods.length} listed. ${notes.find((note) => note.includes("evicted pods")) ?? ""}`,
    );
    showProgress(`queries:  ${querySeconds.toFixed(0)} s, at most ${masterMiB.toFixed(0)} MiB on the master`);
    showProgress(`planning: ${planningSeconds.toFixed(1)} s of CPU; at most ${ownMiB.toFixed(0)} MiB in this process`);
    return Number(
      masterMiB > targets.masterMiB || ownMiB > targets.ownMiB || planningSeconds > targets.planningSeconds,
    );
  } finally {
    api.kill();
    master.remove();
  }
}

await main(measure);
