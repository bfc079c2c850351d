/** Handles Ctrl-C. Pulumi sends a cancel request, and the run stops once the running step has finished. */
import { ExplainedError } from "../../formats/text/explained-error.ts";
import { pulumiCli } from "../../formats/text/own-command.ts";
import { onCancelRequest } from "../../remote/library-internals.ts";
import { engineAddress } from "../../remote/machine/engine.ts";
import { sendProgress } from "./progress-events.ts";

export class Interrupted extends ExplainedError {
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
    onCancelRequest(() => {
      if (this.#isCancelled) return;
      this.#isCancelled = true;
      onCancel();
    });
  }

  throwIfCancelled(): void {
    if (!this.#isCancelled) return;
    this.#onStop();
    sendProgress({ is: "stopped" });
    throw new Interrupted({
      summary: "The run was interrupted.",
      details: "The step that was running has finished, and no further step was started.",
      fix: `Run \`${pulumiCli("up")}\` to continue.`,
    });
  }
}
