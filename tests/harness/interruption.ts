/** Interrupts a simulated run at a chosen step. */
import type { Step } from "../../providers/engine/model/step.ts";
import { RemoteError } from "../../providers/remote/host/errors.ts";
import type { StepObserver, StepPhase } from "../../simulator/driver/driver.ts";

export interface Stop {
  /** `kill` kills pulumi. `fail` makes the step throw. `lose-answer` drops the connection, so the outcome is unknown. */
  readonly how: "kill" | "fail" | "lose-answer";
  /** Selects the step: by kind (the first match), by index, or by a predicate (the first match). */
  readonly at: Step["do"] | number | ((step: Step) => boolean);
  /** The default is `before`. `within` stops after the step's first effect, or after the step if it has only one. */
  readonly phase?: "before" | "within" | "after";
  /** For the phase `within`, the number of effects that happen before the interruption. The default is 1. */
  readonly effects?: number;
}

/** Something that happens to the cluster during a run, just before a step. */
export interface Incident {
  readonly at: Stop["at"];
  happen(step: Step): void;
}

export const killAt = (at: Stop["at"], phase: Stop["phase"] = "before"): Stop => ({ how: "kill", at, phase });
export const failAt = (at: Stop["at"], phase: Stop["phase"] = "before"): Stop => ({ how: "fail", at, phase });

export class Interrupter implements StepObserver {
  /** The steps that were started, in order. */
  readonly steps: Step[] = [];
  /** The step at which the run was stopped. */
  stoppedAt: Step | undefined;
  readonly #stop: Stop | undefined;
  readonly #onEffect: (step: Step) => void;
  #target: Step | undefined;
  #effects = 0;
  #incident: Incident | undefined;

  /** @param onEffect is called whenever a step may have changed the cluster */
  constructor(stop: Stop | undefined, onEffect: (step: Step) => void, incident?: Incident) {
    this.#incident = incident;
    this.#stop = stop;
    this.#onEffect = onEffect;
  }

  get isKilled(): boolean {
    return this.stoppedAt !== undefined && this.#stop?.how === "kill";
  }

  requireEngine(): void {
    if (this.isKilled) throw new Error("pulumi is gone");
  }

  at(phase: StepPhase, step: Step): void {
    if (phase !== "before") this.#onEffect(step);
    if (phase === "error") return;
    this.requireEngine();
    if (phase === "before" && this.#matches(step, this.#incident?.at)) {
      this.#incident?.happen(step);
      this.#incident = undefined;
    }
    if (phase === "before" && this.#matches(step, this.#stop?.at)) this.#target ??= step;
    if (step === this.#target && this.stoppedAt === undefined && this.#isDue(phase)) this.#interrupt(step);
    if (phase === "before") this.steps.push(step);
  }

  #matches(step: Step, at: Stop["at"] | undefined): boolean {
    return typeof at === "function" ? at(step) : at === step.do || at === this.steps.length;
  }

  #isDue(phase: StepPhase): boolean {
    const { phase: wanted = "before", effects = 1 } = this.#stop ?? {};
    if (phase !== "within") return phase === wanted || phase === "after";
    this.#effects += 1;
    return wanted === "within" && this.#effects >= effects;
  }

  #interrupt(step: Step): never {
    this.stoppedAt = step;
    if (this.#stop?.how === "lose-answer")
      throw new RemoteError({ host: step.host, what: step.do, outcome: "unknown", seen: "the connection was lost" });
    throw new Error("the step was stopped on purpose");
  }
}
