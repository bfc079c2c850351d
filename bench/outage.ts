/**
 * `npm run bench:outage [-- <rounds> [--programs <folder>]]`, as root on a machine that can start the lab.
 *
 * Times `doctor` and the preview of a retirement on three masters: while they are healthy, while they cannot reach each
 * other, and while two of them drop every packet. That is slower to notice than a host that refuses connections.
 *
 * Target: each names a host that it waits for within 10 s. In a preview, those begin when Pulumi has started the
 * program. The ratio to a healthy cluster has no bound: an outage adds fixed timeouts, so a faster machine raises it.
 */
import assert from "node:assert/strict";
import { parseArgs } from "node:util";
import { breakHost } from "../lab/break.ts";
import { removeLab, resetLab } from "../lab/lab.ts";
import { median } from "../providers/formats/collections.ts";
import { awaitLostQuorum } from "../tests/lab/recovery.ts";
import { type PulumiRun, TestStack, assertSucceeded, changeNetworkOf } from "../tests/lab/stack.ts";
import { main, showProgress } from "../tools/progress.ts";

const maxSilentSeconds = 10;

const failing = ["master-0", "master-2"];

/** `silence` is the time until the command named a host that it waits for, or else until it finished. */
type TimedRun = PulumiRun & { readonly silence: number };

const commands = {
  doctor: async (stack: TestStack): Promise<TimedRun> => {
    const run = await stack.own("doctor");
    return { ...run, silence: Number(/^\[ *(\d+) s\] waiting for \S+.* \(/m.exec(run.output)?.[1] ?? run.took) };
  },
  preview: async (stack: TestStack): Promise<TimedRun> => {
    let started: number | undefined;
    let silence: number | undefined;
    const run = await stack.watchedPreview((output) => {
      if (output.includes("pulumi:pulumi:Stack")) started ??= Date.now();
      if (started && /waiting for \S+.* \(/.test(output)) silence ??= (Date.now() - started) / 1000;
    });
    return { ...run, silence: silence ?? run.took };
  },
};

const outages = {
  "no etcd leader": async () => {
    for (const host of failing) await breakHost(host, "partitioned");
    await awaitLostQuorum("master-1");
  },
  "two masters off": () => {
    for (const host of failing)
      for (const chain of ["INPUT", "OUTPUT"]) changeNetworkOf(host, "iptables", "-I", chain, "-j", "DROP");
    return Promise.resolve();
  },
};

async function medianOf(rounds: number, command: () => Promise<TimedRun>, verify: (run: PulumiRun) => void) {
  const runs: TimedRun[] = [];
  while (runs.length < rounds) runs.push(await command());
  runs.forEach(verify);
  return {
    took: median(runs.map(({ took }) => took)) ?? NaN,
    silence: median(runs.map(({ silence }) => silence)) ?? NaN,
  };
}

const assertLostQuorum = ({ output }: PulumiRun): void =>
  assert.match(output, /etcd (?:has|seems to have) lost its quorum/);

await main(async () => {
  const { values, positionals } = parseArgs({ options: { programs: { type: "string" } }, allowPositionals: true });
  const rounds = Number(positionals[0] ?? 3);
  try {
    await resetLab({ masters: 3, ...values });
    const stack = await TestStack.create("bench", 3);
    assertSucceeded(await stack.up());
    stack.drop("master-2").acknowledge("even-members", "below-three-masters");
    const healthySeconds = new Map<string, number>();
    for (const [name, command] of Object.entries(commands)) {
      const { took } = await medianOf(rounds, () => command(stack), assertSucceeded);
      healthySeconds.set(name, took);
      showProgress(`healthy: ${name} ${took.toFixed(1)} s`);
    }
    let isTargetMet = true;
    for (const [outage, cause] of Object.entries(outages)) {
      await cause();
      for (const [name, command] of Object.entries(commands)) {
        const { took, silence } = await medianOf(rounds, () => command(stack), assertLostQuorum);
        const ratio = took / (healthySeconds.get(name) ?? NaN);
        showProgress(
          `${outage}: ${name} ${took.toFixed(1)} s; ratio ${ratio.toFixed(2)}; names a host after ${silence.toFixed(1)} s`,
        );
        isTargetMet &&= silence <= maxSilentSeconds;
      }
    }
    return isTargetMet ? 0 : 1;
  } finally {
    await removeLab();
  }
});
