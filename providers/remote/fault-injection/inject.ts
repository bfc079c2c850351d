/** Injects the faults of `OPENSHIFT_MASTERS_FAULT` at an exact point of a run: once each, and only in a lab. */
import { AsyncLocalStorage } from "node:async_hooks";
import { readFileSync, readdirSync } from "node:fs";
import {
  type Fault,
  type FaultKind,
  type FaultPhase,
  type FaultPoint,
  faultAt,
  faultKinds,
  faultsFrom,
  commandFaults,
  faultyCommand,
} from "./faults.ts";

let faults: Fault[] = [];

/** A fault strikes the host that the step is about, not a load balancer that the step also uses. */
interface HostFaultPoint extends FaultPoint {
  readonly host: string;
}

/** A step under way. */
interface StepUnderWay {
  readonly point: HostFaultPoint;
  /** Nothing gets into a file of its host any more. */
  full: boolean;
}
const stepUnderWay = new AsyncLocalStorage<StepUnderWay>();

/** What can befall a command once it was sent. */
const faultsOnceSent = [
  "kill-engine",
  "kill-provider",
  "drop-link",
  "lose-answer",
] as const satisfies readonly FaultKind[];
/** The faults that need no connection, and so can happen on this machine too. */
export const faultsWithoutLink = ["kill-engine", "kill-provider"] as const satisfies readonly FaultKind[];

/** Only in a lab: elsewhere the variable is ignored. @throws Refusal for faults that are not understood */
export function armFaults(isLab: boolean): void {
  faults = isLab ? faultsFrom(process.env["OPENSHIFT_MASTERS_FAULT"] ?? "") : [];
}

/**
 * Runs a step, with the faults that are due at it.
 * @param cut breaks the connection to the step's host
 */
export async function runWithFaults<T>(
  point: HostFaultPoint,
  work: () => Promise<T>,
  cut: () => Promise<void>,
): Promise<T> {
  await strikeOutside(point, "before", cut);
  const done = await stepUnderWay.run({ point, full: false }, work);
  await strikeOutside(point, "after", cut);
  return done;
}

async function strikeOutside(point: FaultPoint, phase: "before" | "after", cut: () => Promise<void>): Promise<void> {
  const kind = strike(point, phase, faultKinds);
  if (kind === "drop-link") await cut();
  if (kind === "fail") throw new Error(`fault: the step failed on purpose, ${phase} it was done`);
}

/** The step under way, if the command is its own. */
function stepOf(host: string): StepUnderWay | undefined {
  const under = stepUnderWay.getStore();
  return under?.point.host === host ? under : undefined;
}

/** The script and options to send: those given, unless a fault is due. */
export function withCommandFault<O extends { deadline: number }>(
  host: string,
  script: string,
  options: O,
): [string, O] {
  const under = stepOf(host);
  if (under === undefined) return [script, options];
  const kind = under.full ? "disk-full" : strike(under.point, "in", commandFaults);
  if (kind === undefined) return [script, options];
  under.full = kind === "disk-full";
  const sent = faultyCommand(kind, { script, deadline: options.deadline });
  return [sent.script, { ...options, deadline: sent.deadline }];
}

/** Called after a changing command was sent; the caller must bring about the fault that is returned. */
export function commandSent(host: string, kinds: readonly FaultKind[] = faultsOnceSent): FaultKind | undefined {
  const under = stepOf(host);
  return under && strike(under.point, "in", kinds);
}

function strike<K extends FaultKind>(point: FaultPoint, phase: FaultPhase, kinds: readonly K[]): K | undefined {
  const among = faults.filter((armed): armed is Fault & { kind: K } => kinds.some((kind) => kind === armed.kind));
  const fault = faultAt(among, point, phase);
  if (fault === undefined) return undefined;
  faults = faults.filter((armed) => armed !== fault);
  console.log(`fault: ${fault.kind} ${phase} ${point.resource} ${point.number} (${point.does})`);
  if (fault.kind === "kill-engine") {
    // gives pulumi time to print the line above, which tests wait for
    blockFor(300);
    killEngine();
  }
  if (fault.kind === "kill-provider") process.kill(process.pid, "SIGKILL");
  return fault.kind;
}

function blockFor(milliseconds: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, milliseconds);
}

function threadsOf(pid: number): number {
  try {
    return readdirSync(`/proc/${pid}/task`).length;
  } catch {
    return 0;
  }
}

/** The nearest ancestor of the name `pulumi`. */
function killEngine(): void {
  for (let pid = process.ppid; pid > 1;) {
    const stat = readFileSync(`/proc/${pid}/stat`, "latin1");
    const [, name, parent] = /^\d+ \((.*)\) \S (\d+)/.exec(stat) ?? [];
    if (name === "pulumi") {
      process.kill(pid, "SIGKILL");
      // its port answers until its last thread has ended, and a quick step would be followed by the next
      for (let pauses = 0; pauses < 500 && threadsOf(pid) > 1; pauses += 1) blockFor(10);
      return;
    }
    pid = Number(parent);
  }
  throw new Error("fault: no pulumi above this process");
}
