/** Decides which fault each step gets in the next run. */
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
    const kind = resourceChain.find(({ type }) => name.startsWith(`${type}:`));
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

/** Tracks the faults that still have to be injected at each step. */
export class FaultSchedule {
  readonly #left: Map<string, readonly StepFault[]>;
  /** A fault `in` a step needs a command that changes the step's host. These steps are known to send one. */
  readonly #stepsWithCommand = new Set<string>();

  constructor(faults: FaultsByStep) {
    this.#left = new Map(faults);
  }

  /**
   * Returns each step's next fault, in the format of `OPENSHIFT_MASTERS_FAULT`. A kill in a step comes with a kill after
   * it, which happens only if the step sends no command.
   */
  next(): string[] {
    return [...this.#left].flatMap(([step, [fault]]) => {
      if (fault === undefined) return [];
      const phases = fault.phase === "in" && isKill(fault.kind) ? ["in", "after"] : [fault.phase];
      return phases.map((phase) => `${step}:${phase}:${fault.kind}`);
    });
  }

  /** Takes a fault that has occurred off the schedule. */
  markInjected({ step, phase, kind }: FaultPoint): void {
    if (phase === "in") this.#stepsWithCommand.add(step);
    const left = this.#left.get(step) ?? [];
    if (left[0]?.phase === "in" && phase === "after") this.#drop(step, (fault) => fault.phase === "in");
    this.#drop(step, (fault) => fault.phase === phase && fault.kind === kind);
  }

  /** Call this when the operation has finished. It gives up the faults in the steps that have sent no command. */
  dropImpossibleFaults(): void {
    for (const step of this.#left.keys())
      if (!this.#stepsWithCommand.has(step)) this.#drop(step, (fault) => fault.phase === "in");
  }

  #drop(step: string, isDropped: (fault: StepFault) => boolean): void {
    this.#left.set(
      step,
      (this.#left.get(step) ?? []).filter((fault) => !isDropped(fault)),
    );
  }

  /** Lists the faults that these steps have not met yet, such as `NodeDrain:drain in hang`. */
  pending(steps: readonly string[]): string[] {
    return steps.flatMap((step) => (this.#left.get(step) ?? []).map(({ phase, kind }) => `${step} ${phase} ${kind}`));
  }
}
