/**
 * `npm run bench:decommission [-- <pairs> [<masters>] [--data <MB>] [--programs <folder>]]`, as root on a machine that
 * can start the lab: the last of four masters is retired by `pulumi up` and by an administrator's own script
 * (by-hand.ts), in turn, each on a new lab with the same clients beside it and, with `--data`, that much in etcd;
 * `--programs` as for `lab up`. Prints each step's seconds, the failed requests, our memory, and the floor: the starts
 * of the APIs that stay, which may not overlap. Wanted: no request of ours lost.
 */
import { randomBytes } from "node:crypto";
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { everyHost } from "../lab/cluster.ts";
import { connectToEtcd, putKey } from "../lab/etcd-grpc.ts";
import { type LabOptions, removeLab, resetLab } from "../lab/lab.ts";
import { type LoadResult, loadInWords, startLoad } from "../lab/load.ts";
import { stackFiles } from "../lab/stack.ts";
import { parseEndpointStatus } from "../providers/openshift/etcd/answers.ts";
import { readRecord } from "../providers/remote/record/read.ts";
import { TestStack, askEtcdctl, memberIdsOn, restartEtcd, runScriptOn } from "../tests/lab/stack.ts";
import { main, showProgress } from "../tools/say.ts";
import { manualSteps } from "./by-hand.ts";

/** Data for the lab's etcd, until each member holds as much as one of a large cluster. */
const clients = 32;
/** Between two looks at the size. */
const keys = 2000;

/** Writes keys of 32 KiB until the database of each master has that many MB. */
export async function fillEtcd(masters: number, megabytes: number): Promise<void> {
  for (let n = 0; n < masters; n += 1) {
    // else each member keeps the last 100,000 writes in memory
    await runScriptOn(`master-${n}`, "sed -i s/^#ETCD_SNAPSHOT_COUNT/ETCD_SNAPSHOT_COUNT/ /etc/etcd/etcd.conf");
    await restartEtcd(`master-${n}`);
  }
  const session = connectToEtcd(everyHost["master-0"] ?? "");
  try {
    let next = 0;
    while ((await sizeOf("master-0")) < megabytes * 1e6) {
      const until = next + keys;
      const client = async () => {
        while (next < until) {
          next += 1;
          await putKey(session, `/openshift-masters-lab/data/${next}`, randomBytes(24 * 1024).toString("base64"));
        }
      };
      await Promise.all(Array.from({ length: clients }, client));
    }
  } finally {
    session.destroy();
  }
}

async function sizeOf(host: string): Promise<number> {
  const { output } = await askEtcdctl(host, "endpoint status -w json");
  const [status] = parseEndpointStatus(output);
  return status?.dbSize ?? 0;
}

/** Each process keeps its own peak, which is there until it ends. */
const every = 500;

/** Watches until the function that it returns is called, which gives the most that one of them has used, in MiB. */
export function watchProviders(): () => number {
  let peak = 0;
  const timer = setInterval(() => {
    for (const process of globSync("/proc/[0-9]*")) peak = Math.max(peak, peakOf(process));
  }, every).unref();
  return () => {
    clearInterval(timer);
    return peak / 1024;
  };
}

/** KiB; 0 for any other process, and for one that has just ended. */
function peakOf(process: string): number {
  try {
    if (!readFileSync(`${process}/cmdline`, "utf8").includes("/cmd/dynamic-provider")) return 0;
    return Number(/^VmHWM:\s+(\d+)/m.exec(readFileSync(`${process}/status`, "utf8"))?.[1] ?? 0);
  } catch {
    return 0;
  }
}

interface Measured {
  readonly seconds: number;
  readonly steps: ReadonlyMap<string, number>;
  readonly clients: LoadResult;
}

const elapsedSeconds = (started: number): number => (Date.now() - started) / 1000;

/** A cluster, and the MB that its etcd has before anything is measured. */
type Lab = LabOptions & { readonly data: number };

async function beginLab({ data, ...options }: Lab): Promise<void> {
  await resetLab(options);
  if (data > 0) await fillEtcd(options.masters, data);
}

async function measureWithClients(work: () => Promise<ReadonlyMap<string, number>>): Promise<Measured> {
  const load = await startLoad(["192.168.55.5", "192.168.55.6"], {
    fresh: 200,
    kept: 200,
    reads: 1000,
    watches: true,
  });
  const started = Date.now();
  try {
    const steps = await work();
    const seconds = elapsedSeconds(started);
    return { seconds, steps, clients: await load.stop() };
  } catch (error) {
    await load.stop();
    throw error;
  }
}

async function measureProgram(lab: Lab): Promise<Measured> {
  const { masters } = lab;
  await beginLab(lab);
  const stack = await TestStack.create("bench", masters);
  // as it is for those who set nothing
  stack.edit((text) => text.replaceAll(/, drain: \d+/g, ""));
  if (masters % 2 === 1) stack.acknowledge("even-members");
  const adopted = await stack.up();
  if (adopted.code !== 0) throw new Error(adopted.output.slice(-4000));
  stack.drop(`master-${masters - 1}`);
  return measureWithClients(async () => {
    const ran = await stack.upInBrief();
    if (ran.code !== 0) throw new Error(ran.output.slice(-4000));
    const run = readRecord(readFileSync(join(stackFiles.archive, "transcript.jsonl"), "utf8").split("\n")).runs.at(-1);
    const steps = new Map<string, number>();
    for (const { begin, end } of run?.steps.values() ?? [])
      steps.set(begin.does, (steps.get(begin.does) ?? 0) + (end?.seconds ?? 0));
    return steps;
  });
}

async function measureManualSteps(lab: Lab): Promise<Measured> {
  await beginLab(lab);
  return measureWithClients(async () => {
    const steps = new Map<string, number>();
    for (const [name, work] of manualSteps(lab.masters)) {
      const started = Date.now();
      await work();
      steps.set(name, elapsedSeconds(started));
    }
    return steps;
  });
}

function printMeasured(name: string, { seconds, steps, clients }: Measured): void {
  showProgress(
    `${name}: ${seconds.toFixed(0)} s; ${[...steps].map(([step, took]) => `${step} ${took.toFixed(1)}`).join(", ")}`,
  );
  showProgress(`${name}: ${loadInWords(clients)}`);
  for (const message of clients.failed.slice(0, 5)) showProgress(`  ${message}`);
}

await main(async () => {
  const { values, positionals } = parseArgs({
    options: { data: { type: "string", default: "0" }, programs: { type: "string" } },
    allowPositionals: true,
  });
  const [pairs = 1, masters = 4] = positionals.map(Number);
  const lab = { masters, ...values, data: Number(values.data) };
  const lost: number[] = [];
  try {
    for (let pair = 1; pair <= pairs; pair += 1) {
      const hand = await measureManualSteps(lab);
      printMeasured(`${pair}: by hand`, hand);
      const memory = watchProviders();
      const up = await measureProgram(lab);
      printMeasured(`${pair}: pulumi up`, up);
      showProgress(`${pair}: pulumi up: at most ${memory().toFixed(0)} MiB of memory`);
      if ((await memberIdsOn("master-0")).length !== masters - 1)
        throw new Error("a member of etcd too many, or too few");
      lost.push(up.clients.failed.length);
      const floor = hand.steps.get("restart API") ?? 0;
      showProgress(
        `${pair}: ratio ${(up.seconds / hand.seconds).toFixed(2)}; the floor, API after API: ${floor.toFixed(0)} s`,
      );
    }
  } finally {
    await removeLab();
  }
  return lost.every((count) => count === 0) ? 0 : 1;
});
