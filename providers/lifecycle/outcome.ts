/** What the state keeps of a resource's update, whether it succeeded or failed. */
import { stepLabel } from "../change/show.ts";
import type { Step } from "../change/step.ts";
import { filterKeys, sumOf } from "../collections.ts";
import { escapeControls } from "../text/quote.ts";
import type { Inputs, Outputs, ResourceKind } from "./resource-definition.ts";

/** Up to so many hosts, commands are counted for each. */
const mostNamed = 20;

/** Inputs that `check` adds about its plan and the leaving hosts. Only the first releases wrote `unfinished`. */
export const leavingKeys = ["called", "logIns", "retired", "leaving", "begun", "due", "unfinished", "files"] as const;

/** Outputs that every update writes anew. */
const renewedKeys = new Set<string>([...leavingKeys, "notes", "pending", "unreachable", "record", "__provider"]);

/** For each host that left: when, and the steps that were done. */
export type RetirementSteps = Record<string, { at: string; steps: object[] }>;

/** The new inputs and the last known facts; inputs that are no longer declared are dropped. */
export const keptOutputs = ({ also = [] }: Pick<ResourceKind, "also">, news: Inputs, olds: Outputs): Outputs => ({
  ...filterKeys(olds, (key) => !renewedKeys.has(key) && !also.includes(key)),
  ...news,
});

/** How many commands the hosts of these steps were sent since `before`. */
export function commandsSent(
  steps: readonly Step[],
  before: ReadonlyMap<string, number>,
  { stats, sentTo }: { stats: { connections: number; commands: number }; sentTo: ReadonlyMap<string, number> },
): string {
  const sent = [...new Set(steps.map(({ host }) => host))].map(
    (host) => [host, (sentTo.get(host) ?? 0) - (before.get(host) ?? 0)] as const,
  );
  const each =
    sent.length > mostNamed
      ? `${sumOf(sent, ([, n]) => n)} on ${sent.length} hosts`
      : sent.map(([host, n]) => `${host} ${n}`).join(", ");
  return `commands: ${each}; ssh so far: ${stats.connections} connections, ${stats.commands} commands`;
}

/** Writes a step down for every host that leaves by this run. */
export function addToRetirements(
  record: RetirementSteps,
  { type }: ResourceKind,
  leaving: readonly string[],
  step: Step,
  took: string,
): void {
  for (const name of leaving)
    (record[name] ??= { at: "", steps: [] }).steps.push({
      step: `${type}: ${step.title}`,
      host: step.host,
      took,
      result: "done",
    });
}

/** How far it came. */
interface StoppedRun {
  readonly news: Inputs;
  readonly olds: Outputs;
  readonly left: readonly Step[];
  readonly records: readonly { step: Step; record: object }[];
  readonly record: object;
}

/** The error for the engine. It keeps the old list and the undone steps in the state for the next run's diff. */
export function failureForEngine(
  kind: ResourceKind,
  text: string,
  { news, olds, left, records, record }: StoppedRun,
): Error {
  const message = escapeControls(text, true);
  // a failed create leaves no resource behind: nothing is remembered, and the next run creates it again
  if (!(kind.list in olds)) return new Error(message);
  const properties = {
    ...keptOutputs(kind, news, olds),
    [kind.list]: olds[kind.list],
    ...kind.remember?.(records, olds),
    pending: left.length > 0 ? left.map(stepLabel) : [`prove ${kind.type}`],
    record,
    unreachable: [],
  };
  return Object.assign(new Error(message), { id: kind.type.toLowerCase(), properties, reasons: [message] });
}
