/** Parses a run's output for the faults that were injected, their symptoms, and whether the run itself recovered. */
import { faultPattern } from "../lab/stack.ts";
import type { FaultRow } from "./fault-record.ts";
import { type StepFault, mayRunConcurrently, parseFaultPoint } from "./fault-schedule.ts";

/** A run of `up`, with timestamps for its output. */
export interface WatchedRun {
  /** The exit code, or -1 if pulumi was killed. */
  readonly code: number;
  readonly output: string;
  /** The duration in seconds. */
  readonly took: number;
  /** The length of the output over time. `at` is in seconds since the start. */
  readonly marks: readonly { readonly at: number; readonly length: number }[];
}

export interface TriggeredFault extends StepFault {
  readonly step: string;
  /** The step's line, `host: title`. Empty if the output does not show it. */
  readonly label: string;
  /** The time of the fault, in seconds since the start of its run. */
  readonly at: number;
  /** The symptom, as one line. */
  readonly seen: string;
  /** The seconds that the same run needed to recover. Undefined if the fault stopped the run. */
  readonly inRun: number | undefined;
}

/** Drops the diagnostics, in which Pulumi repeats all output at the end of a failed run. */
const withoutDiagnostics = (output: string): string => output.split(/^Diagnostics:/m)[0] ?? "";

/** Returns each injected fault once, in order of occurrence. */
export function parseTriggeredFaults(run: WatchedRun): TriggeredFault[] {
  const text = withoutDiagnostics(run.output);
  const found = [...text.matchAll(faultPattern)];
  const met = found.map((match) => ({ match, point: parseFaultPoint(match[1] ?? "") }));
  const points = met.map(({ point }) => point);
  return met.map(({ match, point }, n) => {
    const at = timeOf(run, match.index);
    const type = point.step.split(":")[0] ?? "";
    const number = / (\d+) \(/.exec(match[1] ?? "")?.[1] ?? "";
    const rest = text.slice(match.index, found[n + 1]?.index);
    // Steps on other hosts may run concurrently with this one.
    const over = new RegExp(`\\[${type}[^\\]]*\\] (?:${number}/\\d+ done in|verified that the step took effect)`);
    const passed = over.exec(text.slice(match.index));
    const beside = points.filter((other) => other !== point && mayRunConcurrently(point.step, other.step));
    const isOpen = run.code !== 0 && (n === found.length - 1 || (beside.length > 0 && passed === null));
    const prefix = isOpen && beside.length > 0 ? `with a fault at ${beside.map(({ step }) => step).join(", ")}: ` : "";
    return {
      ...point,
      label: labelBefore(text.slice(0, match.index), type, number),
      at,
      seen: prefix + describeSymptom(rest, isOpen ? run : undefined, run.output.slice(match.index)),
      inRun: isOpen ? undefined : timeOf(run, match.index + (passed?.index ?? 0)) - at,
    };
  });
}

const timeOf = ({ marks, took }: WatchedRun, length: number): number =>
  marks.find((mark) => mark.length > length)?.at ?? took;

const labelBefore = (text: string, type: string, number: string): string =>
  [...text.matchAll(new RegExp(`\\[${type}[^\\]]*\\] ${number}/\\d+ (.*?) …$`, "gm"))].at(-1)?.[1] ?? "";

/**
 * @param ended the run, if this fault stopped it
 * @param after everything that the run printed after the fault
 */
function describeSymptom(rest: string, ended: WatchedRun | undefined, after: string): string {
  const message =
    /(?:got no result from|`etcdctl member \w+` on \S+ gave no answer;|checking which (?:member is|pods are still on)) .*/.exec(
      rest,
    )?.[0];
  if (ended === undefined) return shorten(message ?? "nothing: the step went on");
  if (ended.code === -1) return "pulumi was killed";
  // The program's own failures have an `Error:` line. Pulumi reports a killed provider itself.
  const reason = /^\s*Error: (.+)$/m.exec(after)?.[1] ?? /^\s+\* (.+)$/m.exec(after)?.[1];
  const errors = [...after.matchAll(/error: (.+)/g)].map((match) => match[1] ?? "");
  return shorten(
    reason ?? errors.find((message) => !/^(update failed|\d+ errors? occurred)/.test(message)) ?? "no error was told",
  );
}

/** Shortens a message, and drops the lead-in to the host's last output lines. */
const shorten = (text: string): string => {
  const message = text.replace(/ Last lines of output:\s*$/, "");
  return (message.length > 240 ? `${message.slice(0, 240)}…` : message).trim();
};

/** Removes the run id from archive names, which differs in every run. */
const withoutRunIds = (text: string): string => text.replaceAll(/-\d{8}-\d{6}-[0-9a-f]{6}/g, "");

function describeRecovery({ step, label }: TriggeredFault, next: WatchedRun): string {
  if (label !== "" && withoutRunIds(next.output).includes(`${withoutRunIds(label)} …`))
    return "the next up did the step";
  const hasOtherSteps = new RegExp(`\\[${step.split(":")[0]}[^\\]]*\\] \\d+/\\d+ `).test(next.output);
  return hasOtherSteps ? "the next up found it done, or did what was left of it" : "the next up found it done";
}

/** @param run the run that recovered from the fault: its own run, or the next one if the fault stopped that run */
export function toFaultRow(fault: TriggeredFault, run: WatchedRun): FaultRow {
  const { step, phase, kind, seen, inRun } = fault;
  const converged = inRun === undefined ? describeRecovery(fault, run) : "in the same run";
  const seconds = inRun ?? parseTriggeredFaults(run)[0]?.at ?? run.took;
  return { step, phase, kind, seen, converged, recovery: Number(seconds.toFixed(1)) };
}
