/** A plan is a list of steps. Each resource adds its kinds of steps to `Steps`, at the top of its `plan.ts`. */
import type { FileReplacement } from "../../formats/facts.ts";

export interface Steps {
  /** Replaces a whole file. */
  edit: { readonly edit: FileReplacement };
}

export interface StepBase {
  /** The host that the step acts on, or `this machine` for local files. */
  readonly host: string;
  /** A one-sentence description of the step, without the host's name. */
  readonly title: string;
  /** The commands that will be run, as far as they are known in advance. */
  readonly commands?: readonly string[];
  readonly notes?: readonly string[];
  /** The step runs in parallel with other hosts' steps. If it fails, only its host is postponed to the next run. */
  readonly apart?: true;
  /** The step is skipped if the work on any host of the plan was postponed to the next run. */
  readonly needsAllHosts?: true;
  /** The group of nodes (wave) that is drained in parallel. If one drain fails, the other nodes are still drained. */
  readonly wave?: { readonly number: number; readonly node: string };
  /** Starts the step in parallel with the previous step. */
  readonly beside?: true;
  /** No API server runs at this point of a recovery, so the step does not wait for one. */
  readonly duringOutage?: true;
  /** The key of the step's row in the plan summary, if its resource has several rows. */
  readonly line?: string;
  /** The leaving hosts that the step removes from a file. */
  readonly takesOut?: readonly string[];
}

export type Step<Name extends keyof Steps = keyof Steps> = {
  [N in Name]: StepBase & { readonly do: N } & Steps[N];
}[Name];

export const inRow = (line: string, steps: readonly Step[]): Step[] => steps.map((step) => ({ ...step, line }));

/** A step and its result, such as the description of a backup. The result is stored in the resource's outputs. */
export interface StepRecord {
  readonly step: Step;
  readonly record: object;
}

/** A resource's row in the plan summary: a short action (`what`), and the hosts or objects that it acts on (`on`). */
export interface RowSummary {
  readonly what: string;
  readonly on: string;
}
