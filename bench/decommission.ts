/**
 * `npm run bench:decommission [-- <rounds> [<masters>] [--leads <what>] [--data <MB>] [--programs <folder>] [--alone]]`
 *
 * Run it as root on a machine that can start the lab. It retires the last of four masters with a careful script
 * (manual-careful.ts) and with `pulumi up` in every round, and once with a quick script (manual-quick.ts). Each retirement
 * gets a new lab and the same client load. The first round also times a second retirement right after the first.
 *
 * - `--leads`: what the leaving master is the leader of: `controllers` (the default), `etcd`, `both` or `nothing`.
 * - `--data`: the amount of data in etcd.
 * - `--programs`: the same as for `lab up`.
 * - `--alone`: skips the two scripts.
 *
 * It prints each step's duration, the failed requests, the preview's duration, the memory use, a breakdown of the time,
 * and the ratios to both scripts. It also prints lower bounds: the API restarts, which must not overlap, and the time
 * that the Pulumi engine (empty-stack.ts) and the collection of facts add to a script.
 *
 * Targets: `up` loses no request, and stays under 256 MiB. A preview takes at most 1.5 times its floor. With `--programs`
 * set to the binaries of 3.11, a retirement takes at most 1.4 times as long as the careful script. The lab's own kubelet
 * delays every restart of `up`, but not those of the script.
 */
import { globSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { workFolder } from "../lab/cluster.ts";
import { removeLab, resetLab } from "../lab/lab.ts";
import { type LoadResult, describeLoad, startLoad } from "../lab/load.ts";
import type { LabOptions } from "../lab/stack.ts";
import { median, sumOf } from "../providers/formats/collections.ts";
import { timingsEnvVar } from "../providers/remote/machine/timings.ts";
import { resourceChain } from "../providers/resources/chain.ts";
import { hostsFile } from "../providers/resources/hosts-file/resource.ts";
import { giveLeasesTo } from "../tests/lab/control-plane.ts";
import { type PulumiRun, TestStack, assertSucceeded, makeLeader, memberIdsOn } from "../tests/lab/stack.ts";
import { Failed } from "../tools/command.ts";
import { main, showProgress } from "../tools/progress.ts";
import { type SecondsSpent, secondsSpentIn } from "../tools/seconds-spent.ts";
import { createEmptyStack } from "./empty-stack.ts";
import { fillEtcd } from "./fill-etcd.ts";
import { carefulSteps } from "./manual-careful.ts";
import { type ManualSteps, firstMaster, quickSteps, vendorSteps } from "./manual-quick.ts";

/** The polling interval in milliseconds. The kernel records each process's peak memory until the process exits. */
const pollMilliseconds = 500;

/** Watches the provider processes. The returned function stops watching, and returns the highest peak memory in MiB. */
function watchProviders(): () => number {
  let peak = 0;
  const timer = setInterval(() => {
    for (const process of globSync("/proc/[0-9]*")) peak = Math.max(peak, peakOf(process));
  }, pollMilliseconds).unref();
  return () => {
    clearInterval(timer);
    return peak / 1024;
  };
}

/** Returns a provider process's peak memory in KiB, or 0 if it is another process or has just exited. */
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

/** The lab's options, the MB of data in etcd at the start, and what the leaving master is the leader of. */
type Lab = LabOptions & { readonly data: number; readonly leads: string };

/** The leaders are set explicitly, because random leaders would change the result by more than 30 s. */
const leaderships = ["controllers", "etcd", "both", "nothing"];

async function beginLab({ data, leads, ...options }: Lab): Promise<void> {
  await resetLab(options);
  if (data > 0) await fillEtcd(options.masters, data);
  const { staying, leaving } = vendorSteps(options.masters);
  const isLeader = (what: string): boolean => leads === what || leads === "both";
  await (isLeader("etcd") ? makeLeader(leaving) : makeLeader(firstMaster, ...staying));
  const holder = isLeader("controllers") ? leaving : firstMaster;
  await giveLeasesTo(
    holder,
    [...staying, leaving].filter((name) => name !== holder),
  );
}

async function measureWithClients(work: () => Promise<Measured["steps"]>): Promise<Measured> {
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

interface MeasuredProgram extends Measured {
  readonly spent: SecondsSpent;
  readonly preview: SecondsSpent & { readonly seconds: number };
  /** The retirement of a second master, right after the first. */
  readonly second: Measured | undefined;
  readonly memoryMiB: number;
  /** The durations in seconds for an empty stack, on the same lab without clients. */
  readonly empty: { readonly preview: number; readonly up: number };
}

/** Runs Pulumi, asserts that it succeeds, and returns a breakdown of its duration. */
async function timedRun(
  stack: TestStack,
  name: string,
  run: () => Promise<PulumiRun>,
): Promise<MeasuredProgram["preview"]> {
  const path = join(workFolder, `timings-${name}.jsonl`);
  rmSync(path, { force: true });
  const ran = await stack.with({ [timingsEnvVar]: path }, run);
  assertSucceeded(ran);
  return { seconds: ran.took, ...secondsSpentIn(path, ran.took) };
}

async function requireMembers(count: number): Promise<void> {
  if ((await memberIdsOn("master-0")).length !== count) throw new Error("a member of etcd too many, or too few");
}

async function measureProgram(lab: Lab, hasSecond: boolean): Promise<MeasuredProgram> {
  const { masters } = lab;
  await beginLab(lab);
  const memory = watchProviders();
  const stack = await TestStack.create("bench", masters);
  // Use the default drain time, as users do if they configure nothing.
  stack.edit((text) => text.replaceAll(/, drain: \d+/g, ""));
  if (masters % 2 === 1) stack.acknowledge("even-members");
  assertSucceeded(await stack.up());
  // The controllers were restarted to move their leases. The preview is timed after they have settled.
  assertSucceeded(await stack.own("doctor"));
  stack.drop(`master-${masters - 1}`);
  const preview = await timedRun(stack, "preview", () => stack.previewInBrief());
  // Add one, because the lab has two load balancers and each gets a LoadBalancerPool.
  const emptyStack = await createEmptyStack(resourceChain.filter((kind) => kind !== hostsFile).length + 1);
  const empty = { preview: await emptyStack.preview(), up: await emptyStack.up() };
  let spent: SecondsSpent = preview;
  const measured = await measureWithClients(async () => {
    spent = await timedRun(stack, "up", () => stack.upInBrief());
    return spent.byStep;
  });
  await requireMembers(masters - 1);
  stack.drop(`master-${masters - 2}`).acknowledge("even-members", "below-three-masters");
  const retireSecond = async () => (await timedRun(stack, "second", () => stack.upInBrief())).byStep;
  const second = hasSecond ? await measureWithClients(retireSecond) : undefined;
  return { ...measured, spent, preview, empty, second, memoryMiB: memory() };
}

async function measureScript(lab: Lab, script: (masters: number) => ManualSteps): Promise<Measured> {
  await beginLab(lab);
  return measureWithClients(async () => {
    const steps = new Map<string, number>();
    for (const [name, work] of script(lab.masters)) {
      const started = Date.now();
      await work();
      steps.set(name, (steps.get(name) ?? 0) + elapsedSeconds(started));
    }
    return steps;
  });
}

function printMeasured(name: string, measured: Measured): void {
  const { seconds, steps, clients } = measured;
  showProgress(
    `${name}: ${seconds.toFixed(0)} s; ${[...steps].map(([step, took]) => `${step} ${took.toFixed(1)}`).join(", ")}`,
  );
  showProgress(`${name}: ${describeLoad(clients)}`);
  for (const message of clients.failed.slice(0, 5)) showProgress(`  ${message}`);
}

const describeTimeSpent = ({ steps, looks, engine }: Pick<SecondsSpent, "steps" | "looks" | "engine">): string =>
  `steps ${steps.toFixed(1)} s, looks ${looks.toFixed(1)} s, engine ${engine.toFixed(1)} s`;

interface Round {
  /** Measured only in the first round, because no target depends on it. */
  readonly quick: Measured | undefined;
  readonly careful: Measured | undefined;
  readonly up: MeasuredProgram;
}

async function measureRound(round: number, lab: Lab, isAlone: boolean): Promise<Round> {
  const byScript = async (name: string, script: (masters: number) => ManualSteps): Promise<Measured> => {
    const measured = await measureScript(lab, script);
    printMeasured(`${round}: ${name} script`, measured);
    await requireMembers(lab.masters - 1);
    return measured;
  };
  const quick = isAlone || round > 1 ? undefined : await byScript("quick", quickSteps);
  const careful = isAlone ? undefined : await byScript("careful", carefulSteps);
  const up = await measureProgram(lab, round === 1);
  printMeasured(`${round}: pulumi up`, up);
  if (up.second) printMeasured(`${round}: a second retirement`, up.second);
  showProgress(`${round}: pulumi up: ${describeTimeSpent(up.spent)}; at most ${up.memoryMiB.toFixed(0)} MiB of memory`);
  showProgress(`${round}: pulumi preview: ${up.preview.seconds.toFixed(1)} s; ${describeTimeSpent(up.preview)}`);
  showProgress(`${round}: empty stack: preview ${up.empty.preview.toFixed(1)} s, up ${up.empty.up.toFixed(1)} s`);
  return { quick, careful, up };
}

/** The careful script's duration if it updated the load balancers while it waits for the leases. */
const withWaitsOverlapped = ({ seconds, steps }: Measured): number =>
  seconds - Math.min(steps.get("balancers") ?? 0, steps.get("switch off") ?? 0);

/** @returns the ratio of the measured time to the bound */
function printLowerBound(of: string, measured: number, seconds: Readonly<Record<string, number>>): number {
  const parts = Object.entries(seconds).map(([part, took]) => `${part} ${took.toFixed(1)}`);
  const sum = sumOf(Object.values(seconds), (took) => took);
  showProgress(
    `medians: the floor of ${of}: ${sum.toFixed(1)} s; ${parts.join(", ")}; ratio ${(measured / sum).toFixed(2)}`,
  );
  return measured / sum;
}

const maxRatios = { preview: 1.5, retirement: 1.4 };
const maxMemoryMiB = 256;

/** @returns whether the targets for the times are met */
function printMedians(rounds: readonly Round[], { programs }: Lab): boolean {
  const medianOver = (of: (round: Round) => number | undefined): number =>
    median(rounds.flatMap((round) => of(round) ?? [])) ?? NaN;
  const [ours, preview] = [medianOver(({ up }) => up.seconds), medianOver(({ up }) => up.preview.seconds)];
  const spent = (part: "steps" | "looks" | "engine"): number => medianOver(({ up }) => up.spent[part]);
  const parts = describeTimeSpent({ steps: spent("steps"), looks: spent("looks"), engine: spent("engine") });
  showProgress(`medians: pulumi up ${ours.toFixed(0)} s (${parts}), preview ${preview.toFixed(1)} s`);
  const factSeconds = medianOver(({ up }) => up.preview.looks);
  const forPlan = (run: "preview" | "up") => ({
    "empty stack": medianOver(({ up }) => up.empty[run]),
    "the plan's look": factSeconds,
  });
  const isPreviewQuick = printLowerBound("a preview", preview, forPlan("preview")) <= maxRatios.preview;
  if (rounds.some(({ careful }) => careful === undefined)) return isPreviewQuick;
  for (const script of ["quick", "careful"] as const) {
    const seconds = medianOver((round) => round[script]?.seconds);
    showProgress(`medians: ${script} script ${seconds.toFixed(0)} s; ratio ${(ours / seconds).toFixed(2)}`);
  }
  const floor = medianOver(({ careful }) => careful?.steps.get("restart API"));
  showProgress(`medians: the floor, API after API: ${floor.toFixed(0)} s`);
  const overlapped = medianOver(({ careful }) => careful && withWaitsOverlapped(careful));
  printLowerBound("a retirement", ours, { ...forPlan("up"), "the careful script in our order": overlapped });
  return (
    isPreviewQuick &&
    (programs === undefined || ours <= maxRatios.retirement * medianOver(({ careful }) => careful?.seconds))
  );
}

await main(async () => {
  const { values, positionals } = parseArgs({
    options: {
      data: { type: "string", default: "0" },
      programs: { type: "string" },
      leads: { type: "string", default: "controllers" },
      alone: { type: "boolean", default: false },
    },
    allowPositionals: true,
  });
  const [wanted = 1, masters = 4] = positionals.map(Number);
  const { alone, ...options } = values;
  if (!leaderships.includes(options.leads))
    throw new Failed(`--leads takes ${leaderships.join(", ")}, not ${options.leads}.`);
  const lab = { masters, ...options, data: Number(options.data) };
  const rounds: Round[] = [];
  let isQuick = false;
  try {
    while (rounds.length < wanted) rounds.push(await measureRound(rounds.length + 1, lab, alone));
  } finally {
    if (rounds.length < wanted) showProgress(`round ${rounds.length + 1} of ${wanted} failed`);
    if (rounds.length > 0) isQuick = printMedians(rounds, lab);
    await removeLab();
  }
  const isHarmless = ({ up: { clients, second, memoryMiB } }: Round): boolean =>
    clients.failed.length + (second?.clients.failed.length ?? 0) === 0 && memoryMiB < maxMemoryMiB;
  return isQuick && rounds.every(isHarmless) ? 0 : 1;
});
