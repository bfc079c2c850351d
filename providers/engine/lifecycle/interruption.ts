/** Handles Ctrl-C. Pulumi sends its providers a cancel request, and the current resource stops after its step. */
import { onCancelRequest } from "../../remote/library-internals.ts";
import { engineAddress } from "../../remote/machine/engine.ts";

export class Interrupted extends Error {
  override readonly name = "Interrupted";
}

export class Interruption {
  #isCancelled = false;

  readonly #onStop: () => void;

  /**
   * @param onCancel called once when Pulumi cancels, which it does after Ctrl-C and also at the end of a run
   * @param onStop called when the interruption prevents a step from starting
   */
  constructor(onCancel: () => void, onStop: () => void) {
    this.#onStop = onStop;
    if (engineAddress() === undefined) return;
    void onCancelRequest(() => {
      if (this.#isCancelled) return;
      this.#isCancelled = true;
      onCancel();
    });
  }

  /** Called before each step. @throws Interrupted if the run was cancelled */
  require(): void {
    if (!this.#isCancelled) return;
    this.#onStop();
    throw new Interrupted("interrupted: the step in hand was finished, and no other was begun");
  }
}
