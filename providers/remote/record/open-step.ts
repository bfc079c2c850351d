/** Associates each command with its step, even when several steps run at the same time. */
import { AsyncLocalStorage } from "node:async_hooks";
import { Refusal } from "../../formats/text/refusal.ts";
import { redact, RemoteError } from "../host/errors.ts";
import { maskedCommand, type CommandEndEntry } from "./entries.ts";
import type { Journal } from "./journal.ts";

/** A command that is about to be sent, and belongs in the audit record because it may change something. */
export interface RecordableCommand {
  readonly host: string;
  /** The host's journal. Undefined for local commands, which are recorded only in the local audit file. */
  readonly journal?: Journal | undefined;
  readonly what: string;
  readonly script: string;
  readonly secrets?: readonly string[] | undefined;
}

export type RecordedOutcome = Pick<CommandEndEntry, "outcome" | "exit">;

export interface StepRecorder {
  /** Records that a command is about to be sent. Returns a function to call when the command has finished. */
  command(recordable: RecordableCommand): (outcome: RecordedOutcome) => void;
}

const currentStep = new AsyncLocalStorage<StepRecorder>();

export const runInStep = <T>(step: StepRecorder, work: () => Promise<T>): Promise<T> => currentStep.run(step, work);

/** Records the start of a command, if it belongs to a step. Returns a function to call when it has finished. */
export function recordCommandStart(recordable: RecordableCommand): (finish: RecordedOutcome) => void {
  const step = currentStep.getStore();
  if (step === undefined) return () => undefined;
  return step.command({ ...recordable, script: maskedCommand(redact(recordable.script, recordable.secrets ?? [])) });
}

export function outcomeOfError(error: unknown): RecordedOutcome {
  if (error instanceof RemoteError)
    return { outcome: error.outcome, ...(error.exit === null ? {} : { exit: error.exit }) };
  return { outcome: error instanceof Refusal ? "not-done" : "unknown" };
}

export async function recordCommand<T extends { readonly code: number }>(
  recordable: RecordableCommand,
  send: () => Promise<T>,
): Promise<T> {
  const finish = recordCommandStart(recordable);
  try {
    const result = await send();
    finish({ outcome: "done", exit: result.code });
    return result;
  } catch (error) {
    finish(outcomeOfError(error));
    throw error;
  }
}
