/** Injects the faults listed in `OPENSHIFT_MASTERS_FAULT`. Each fault occurs once, and only in the test lab. */
import { AsyncLocalStorage } from "node:async_hooks";
import { readFileSync } from "node:fs";
import { tryOrUndefined } from "../../formats/text/explained-error.ts";
import { findEngineProcess } from "../machine/engine-command.ts";
import {
  type Fault,
  type FaultKind,
  type FaultPhase,
  type FaultSite,
  findFault,
  faultKinds,
  parseFaults,
  commandFaultKinds,
  commandWithFault,
} from "./faults.ts";

let pendingFaults: Fault[] = [];

/** A step and its host. Faults are injected only on that host, even if the step also contacts a load balancer. */
interface HostFaultSite extends FaultSite {
  readonly host: string;
}

interface StepFaultState {
  readonly site: HostFaultSite;
  /** True after a `disk-full` fault, which also affects all later commands of the step. */
  isDiskFull: boolean;
}
const currentStep = new AsyncLocalStorage<StepFaultState>();

/** The faults that need no SSH connection, and so also apply to local commands. */
export const localFaultKinds = ["kill-engine", "kill-provider"] as const satisfies readonly FaultKind[];
const afterSendKinds: readonly FaultKind[] = [...localFaultKinds, "drop-link", "lose-answer"];

/** Loads the faults from the environment, but only in the test lab. @throws Refusal if a fault is invalid */
export function loadFaults(isLab: boolean): void {
  pendingFaults = isLab ? parseFaults(process.env["OPENSHIFT_MASTERS_FAULT"] ?? "") : [];
}

/** Runs a step and injects its faults. `disconnect` must break the connection to the step's host. */
export async function runWithFaults<T>(
  site: HostFaultSite,
  work: () => Promise<T>,
  disconnect: () => Promise<void>,
): Promise<T> {
  await injectAt(site, "before", disconnect);
  const result = await currentStep.run({ site, isDiskFull: false }, work);
  await injectAt(site, "after", disconnect);
  return result;
}

async function injectAt(site: FaultSite, phase: "before" | "after", disconnect: () => Promise<void>): Promise<void> {
  const kind = triggerFault(site, phase, faultKinds);
  if (kind === "drop-link") await disconnect();
  if (kind === "fail") throw new Error(`fault: the step failed on purpose, ${phase} it was done`);
}

/** Returns the fault state of the running step, or undefined if that step does not work on `host`. */
function faultStateOn(host: string): StepFaultState | undefined {
  const stepState = currentStep.getStore();
  return stepState?.site.host === host ? stepState : undefined;
}

/** Returns the script and options to send. They are unchanged unless a fault is injected into this command. */
export function withCommandFault<O extends { deadline: number }>(
  host: string,
  script: string,
  options: O,
): [string, O] {
  const stepState = faultStateOn(host);
  if (stepState === undefined) return [script, options];
  const kind = stepState.isDiskFull ? "disk-full" : triggerFault(stepState.site, "in", commandFaultKinds);
  if (kind === undefined) return [script, options];
  stepState.isDiskFull = kind === "disk-full";
  const faultyCommand = commandWithFault(kind, { script, deadline: options.deadline });
  return [faultyCommand.script, { ...options, deadline: faultyCommand.deadline }];
}

/** Triggers any fault that is due after a command was sent to `host`. Network faults are left to the caller. */
export function faultAfterSend(host: string, kinds: readonly FaultKind[] = afterSendKinds): FaultKind | undefined {
  const stepState = faultStateOn(host);
  return stepState && triggerFault(stepState.site, "in", kinds);
}

function triggerFault<K extends FaultKind>(site: FaultSite, phase: FaultPhase, kinds: readonly K[]): K | undefined {
  const candidates = pendingFaults.filter((each): each is Fault & { kind: K } =>
    kinds.some((kind) => kind === each.kind),
  );
  const fault = findFault(candidates, site, phase);
  if (fault === undefined) return undefined;
  pendingFaults = pendingFaults.filter((each) => each !== fault);
  console.log(`fault: ${fault.kind} ${phase} ${site.resource} ${site.number} (${site.does})`);
  if (fault.kind === "kill-engine") {
    // Give pulumi time to print the `fault: …` log line before it is killed, because tests wait for that line.
    sleepSync(300);
    killEngine();
  }
  if (fault.kind === "kill-provider") process.kill(process.pid, "SIGKILL");
  return fault.kind;
}

function sleepSync(milliseconds: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, milliseconds);
}

function hasExited(pid: number): boolean {
  const status = tryOrUndefined(() => readFileSync(`/proc/${pid}/status`, "utf8"));
  return status === undefined || /^State:\s+Z[^]*^Threads:\s+1$/m.test(status);
}

/** Kills the nearest ancestor process named `pulumi`. */
function killEngine(): void {
  const pid = findEngineProcess()?.pid;
  if (pid === undefined)
    throw new Error(
      "fault: cannot inject kill-engine, because no parent process is named pulumi. Use this fault only in a run that pulumi starts.",
    );
  process.kill(pid, "SIGKILL");
  // Until pulumi's last thread has exited, its port is open, so another step could still start.
  for (let pollCount = 0; pollCount < 500 && !hasExited(pid); pollCount += 1) sleepSync(10);
}
