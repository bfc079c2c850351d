/** Checks the invariants that need a second `up`. It runs on a copy, since an extra `up` could hide a later bug. */
import { describeStep } from "../describe.ts";
import { isDiskWritable } from "../../../simulator/model/machine.ts";
import { cureMachine } from "../../../simulator/model/sickness.ts";
import type { Run, Stack } from "../stack.ts";
import type { Violation } from "./violation.ts";

const firstLine = (text: string): string => text.split("\n", 1)[0] ?? "";

/**
 * Checks whether the plan postpones work (an adoption, a restart or an edit of lists) to the next run. That happens
 * when a master must be restored, or the cluster adopted, first.
 */
export const announcesSecondRun = ({ plan, notes }: Run): boolean =>
  notes.some((note) => note.includes("not deleted yet, because a master is being restored")) ||
  /After this run, run `[^`]+` again|only adopts the cluster\. Run `[^`]+` again/.test(plan.replaceAll(/\s+/g, " "));

/** Checks invariant 5 after a successful `up`: a second run must have nothing to do. */
export async function checkNothingLeft(stack: Stack): Promise<Violation[]> {
  const { reasons, refusal, steps, actions } = await stack.copy().up({ skipPreview: true });
  if (refusal !== "")
    return [
      { invariant: 5, kind: `a second up is refused with ${reasons[0]?.code ?? ""}`, detail: firstLine(refusal) },
    ];
  // Every run tries again to edit /etc/hosts and flannel's file on a host where that failed.
  if (steps.every(({ apart, host }) => apart && !isDiskWritable(stack.cluster.machine(host)))) return [];
  const kind = `a second up has ${actions.length > 0 ? "changes to make" : "backups or reports to make"}`;
  return [{ invariant: 5, kind, detail: (actions.length > 0 ? actions : steps.map(describeStep)).join(", ") }];
}

/** Checks whether the run completed a recovery, which ends with an error although nothing has failed. */
export const hasRecovered = ({ error }: Run): boolean => error.startsWith("Preflight: Done: ");

/** Checks invariant 6 after an `up` that failed without an injected fault. Such errors advise a retry, so it must help. */
export async function checkRetryHelps(stack: Stack, failed: Run): Promise<Violation[]> {
  const trial = stack.copy();
  // Nobody can know that a stopped API server will crash. The error says to repair it first.
  const last = failed.steps.at(-1);
  const started = last?.do === "enable-manifest" ? trial.cluster.machine(last.host) : undefined;
  const isRepaired = started?.sickness === "api-down";
  if (isRepaired) cureMachine(trial.cluster, started);
  const retry = await trial.up({ skipPreview: true });
  const resourceOf = ({ error }: Run): string => error.split(/[ :]/, 1)[0] ?? "";
  if (retry.error === "" || resourceOf(retry) !== resourceOf(failed)) return [];
  // The retry may meet a second crashing API server.
  if (isRepaired) return checkRetryHelps(trial, retry);
  if (hasRecovered(retry) && retry.error !== failed.error) return [];
  return [{ invariant: 6, kind: `${resourceOf(failed)} fails in every run`, detail: firstLine(retry.error) }];
}
