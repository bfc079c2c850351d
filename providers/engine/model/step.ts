/** A plan is a list of steps. Each resource adds its kinds of steps to `Steps`, at the top of its `plan.ts`. */
import type { FileReplacement } from "../../formats/facts.ts";

export interface Steps {
  /** Replaces a whole file. */
  edit: { readonly edit: FileReplacement };
}

export interface ShownStep {
  /** The host that the step acts on, or `this machine` for local files. */
  readonly host: string;
  /** A one-sentence description, without the host's name. */
  readonly title: string;
  /** The commands that will be run, as far as they are known in advance. */
  readonly commands?: readonly string[];
  readonly notes?: readonly string[];
  /** Runs in parallel with other hosts. If the step fails, its host is left for the next run and this run continues. */
  readonly apart?: true;
  /** Skips the step if any host of the plan was left for the next run. */
  readonly needsAllHosts?: true;
  /** Nodes of the same wave are drained in parallel. If one drain fails, the other nodes are still drained. */
  readonly wave?: { readonly number: number; readonly node: string };
  /** Starts the step in parallel with the previous step. */
  readonly beside?: true;
  /** Selects the step's line in the plan summary, if its resource has several lines. */
  readonly line?: string;
  /** The leaving hosts that the step removes from a file. */
  readonly takesOut?: readonly string[];
}

export type Step<Name extends keyof Steps = keyof Steps> = {
  [N in Name]: ShownStep & { readonly do: N } & Steps[N];
}[Name];
