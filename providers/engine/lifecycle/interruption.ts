/** Handles Ctrl-C. Pulumi sends its providers a cancel request, and the current resource stops after its step. */
import { onCancelRequest } from "../../remote/library-internals.ts";
import { engineAddress } from "../../remote/machine/engine.ts";

export class Interrupted extends Error {
  override readonly name = "Interrupted";
}

export class Interruption {
  #isAsked = false;

  readonly #stopped: () => void;

  /**
   * @param onCancel called once when Pulumi cancels, which it does after Ctrl-C and also at the end of a run
   * @param onStop called when the interruption prevents a step from starting
   */
  constructor(heard: () => void, stopped: () => void) {
    this.#stopped = stopped;
    if (engineAddress() === undefined) return;
    void onCancelRequest(() => {
      if (this.#isAsked) return;
      this.#isAsked = true;
      heard();
    });
  }

  /** Called before each step. @throws Interrupted if the run was cancelled */
  require(): void {
    if (!this.#isAsked) return;
    this.#stopped();
    throw new Interrupted("interrupted: the step in hand was finished, and no other was begun");
  }
}
