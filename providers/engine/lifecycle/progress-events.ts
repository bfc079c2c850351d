/** What a provider tells the progress display of our `up` command. Pulumi lies between them, so they share a file. */
import { appendFileSync } from "node:fs";
import { tryOrUndefined } from "../../formats/text/explained-error.ts";
import type { OutlineRow } from "../pages/outline.ts";

/** The environment variable with the path of that file. Each line is an event in JSON. */
export const progressFileVariable = "OPENSHIFT_MASTERS_PROGRESS";

export type DisplayRow = Pick<OutlineRow, "key" | "resources"> & OutlineRow["brief"];

export type ProgressEvent = Readonly<
  | { is: "plan"; id: string; rows: readonly DisplayRow[] }
  | { is: "step"; resource: string; row: DisplayRow; text: string }
  /** What the resource's step, or its check, is doing or waiting for. */
  | { is: "status"; resource: string; text: string }
  /** The slow queries of all resources. The text is empty once they have finished. */
  | { is: "wait"; text: string }
  | { is: "end"; resource: string; hasFailed: boolean }
  | { is: "interrupted"; text: string }
  | { is: "stopped" }
>;

/** `at` is in milliseconds since the epoch. */
export type TimedProgressEvent = ProgressEvent & { readonly at: number };

export const displayRowOf = ({ key, resources, brief }: OutlineRow): DisplayRow => ({ key, resources, ...brief });

export const isDisplayed = (): boolean => process.env[progressFileVariable] !== undefined;

export function sendProgress(event: ProgressEvent): void {
  const path = process.env[progressFileVariable];
  if (path === undefined) return;
  // A step must not fail because it cannot be displayed.
  tryOrUndefined(() => appendFileSync(path, `${JSON.stringify({ ...event, at: Date.now() })}\n`));
}
