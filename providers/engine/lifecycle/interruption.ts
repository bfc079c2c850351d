/** Ctrl-C: the engine asks its providers to cancel and waits for the current resource, which ends after its step. */
import { onCancelRequest } from "../../remote/library-internals.ts";
import { engineAddress } from "../../remote/machine/engine.ts";

/** The step in hand was finished, and no other is begun. */
export class Interrupted extends Error {
  override readonly name = "Interrupted";
}

export class Interruption {
  #isAsked = false;

  readonly #stopped: () => void;

  /**
   * @param heard called once, when the engine wants the run to end: after Ctrl-C, and when all is done
   * @param stopped called when the interruption keeps a step from beginning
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

  /** Asked before each step. @throws Interrupted when no further step may begin */
  require(): void {
    if (!this.#isAsked) return;
    this.#stopped();
    throw new Interrupted("interrupted: the step in hand was finished, and no other was begun");
  }
}
