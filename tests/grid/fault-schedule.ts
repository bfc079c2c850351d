/** Decides which fault each step gets in the next run. */
import type { ResourceKind } from "../../providers/engine/lifecycle/resource-definition.ts";
import { groupBy } from "../../providers/formats/collections.ts";
import {
  type FaultKind,
  type FaultPhase,
  commandFaultKinds,
  faultKinds,
  phasesOf,
} from "../../providers/remote/fault-injection/faults.ts";
import { resourceChain } from "../../providers/resources/chain.ts";

export interface StepFault {
  readonly phase: FaultPhase;
  readonly kind: FaultKind;
}

export type FaultPoint = StepFault & { readonly step: string };

/** The faults for each step, in the order in which they are injected. */
export type FaultsByStep = ReadonlyMap<string, readonly StepFault[]>;

export const isKill = (kind: FaultKind): boolean => kind === "kill-engine" || kind === "kill-provider";

/** Checks whether two steps may run concurrently. If so, a failed run may have been stopped by faults in both. */
export function mayRunConcurrently(step: string, other: string): boolean {
  const stageOf = (name: string): string | undefined => {
    const kind = (resourceChain as readonly ResourceKind[]).find(({ type }) => name.startsWith(`${type}:`));
    return (
      kind?.beside ??
      (resourceChain.some((later) => "beside" in later && later.beside === kind?.type) ? kind?.type : name)
    );
  };
  return stageOf(step) === stageOf(other);
}

const leavesStepOpen = ({ phase, kind }: StepFault): boolean =>
  phase === "before" || (phase === "in" && commandFaultKinds.some((each) => each === kind));

/** Returns every kind in each of its phases. Faults that leave the step unfinished come first, so one run gets them all. */
export function everyFault(steps: readonly string[]): FaultsByStep {
  const faults = faultKinds.flatMap((kind) => phasesOf(kind).map((phase) => ({ phase, kind })));
  // A step may finish although its connection was dropped just before it, so that fault is the last of the first group.
  const rank = (fault: StepFault): number => (leavesStepOpen(fault) ? Number(fault.kind === "drop-link") : 2);
  const ordered = faults.toSorted((a, b) => rank(a) - rank(b));
  return new Map(steps.map((step) => [step, ordered]));
}

/**
 * Returns a kill in the middle of each step, and the other faults. Every fourth kill hits the provider. If a step's
 * other fault would finish the step, its kill comes before the step.
 */
export function sampledFaults(
  steps: readonly string[],
  others: Readonly<Record<string, { kind: FaultKind }>>,
): FaultsByStep {
  const faults = new Map(
    Object.entries(others).map(([step, { kind }]): [string, StepFault[]] => [step, [{ phase: "in", kind }]]),
  );
  for (const [index, step] of steps.entries()) {
    const kind = index % 4 === 3 ? "kill-provider" : "kill-engine";
    const other = faults.get(step) ?? [];
    faults.set(
      step,
      other.every(leavesStepOpen) ? [...other, { phase: "in", kind }] : [{ phase: "before", kind }, ...other],
    );
  }
  return faults;
}

/** Parses a fault as a run prints it, such as `kill-engine before EtcdMembership 1 (remove-member)`. */
export function parseFaultPoint(met: string): FaultPoint {
  const [, kind, phase, resource = "", does = ""] = /^(\S+) (before|in|after) (\S+) \d+ \((.*)\)$/.exec(met) ?? [];
  const known = faultKinds.find((candidate) => candidate === kind);
  if (known === undefined) throw new Error(`"${met}" does not describe a fault`);
  return { kind: known, phase: phase as FaultPhase, step: `${resource}:${does}` };
}

/**
 * A fault `in` a step needs a command that changes the step's host, and some steps send none. A kill after the step
 * catches that case, if the fault would otherwise have stopped the step.
 */
const needsFallback = (fault: StepFault): boolean =>
  fault.phase === "in" && (isKill(fault.kind) || leavesStepOpen(fault));

/** Tracks the faults that still have to be injected at each step. */
export class FaultSchedule {
  readonly #left: Map<string, readonly StepFault[]>;

  constructor(faults: FaultsByStep) {
    this.#left = new Map(faults);
  }

  /** Returns each step's next fault, in the format of `OPENSHIFT_MASTERS_FAULT`. */
  next(): string[] {
    return [...this.#left].flatMap(([step, [fault]]) => {
      if (fault === undefined) return [];
      const fallback = `${step}:after:${isKill(fault.kind) ? fault.kind : "kill-engine"}`;
      return [`${step}:${fault.phase}:${fault.kind}`, ...(needsFallback(fault) ? [fallback] : [])];
    });
  }

  /** Takes the faults of one run off the schedule. */
  markInjected(faults: readonly FaultPoint[]): void {
    for (const [step, met] of groupBy(faults, (fault) => fault.step)) {
      const left = this.#left.get(step) ?? [];
      const sendsNoCommand = left[0]?.phase === "in" && met.every(({ phase }) => phase === "after");
      const isDone = ({ phase, kind }: StepFault): boolean =>
        (sendsNoCommand && phase === "in") || met.some((fault) => fault.phase === phase && fault.kind === kind);
      this.#left.set(
        step,
        left.filter((fault) => !isDone(fault)),
      );
    }
  }

  /** Lists the faults that these steps have not met yet, such as `NodeDrain:drain in hang`. */
  pending(steps: readonly string[]): string[] {
    return steps.flatMap((step) => (this.#left.get(step) ?? []).map(({ phase, kind }) => `${step} ${phase} ${kind}`));
  }
}
