/** The plan as data. Each resource adds its kinds of steps to `Steps`, at the top of its `plan.ts`. */
import type { FileReplacement } from "../../formats/facts.ts";

/** The fields of each kind of step, by its name. */
export interface Steps {
  /** A file is replaced as a whole. */
  edit: { readonly edit: FileReplacement };
}

export interface ShownStep {
  /** Where it acts; `this machine` for local files. */
  readonly host: string;
  /** One sentence for people, without the host. */
  readonly title: string;
  /** What will be run, as far as it is known beforehand. */
  readonly commands?: readonly string[];
  /** Remarks for the reader of the plan, one sentence each. */
  readonly notes?: readonly string[];
  /** Its host is worked on beside others; if the step fails, that host is left behind and the run goes on. */
  readonly apart?: true;
  /** It is skipped if a host of its plan was left behind. */
  readonly needsAllHosts?: true;
  /** Its node is drained beside the others of that wave; if it fails, the other nodes are drained all the same. */
  readonly wave?: { readonly number: number; readonly node: string };
  /** It begins together with the step before it. */
  readonly beside?: true;
  /** Its line on the page of a plan, where its resource has several. */
  readonly line?: string;
  /** Leaving hosts that it takes out of a file. */
  readonly takesOut?: readonly string[];
}

/** A step of the named kind; without a name, of any. */
export type Step<Name extends keyof Steps = keyof Steps> = {
  [N in Name]: ShownStep & { readonly do: N } & Steps[N];
}[Name];
