/** The invariants that need another `up`. It runs on a copy, because an idle `up` in between can hide a fault. */
import { describeStep } from "../describe.ts";
import type { Run, Stack } from "../stack.ts";
import type { Violation } from "./violation.ts";

const firstLine = (text: string): string => text.split("\n", 1)[0] ?? "";

/** The plan says that an adoption, a restart or an edit of lists waits for the next run, because a master is restored or the cluster is adopted first. */
export const announcesSecondRun = ({ plan }: Run): boolean => /again\s+afterwards/.test(plan);

/** Invariant 5, after a successful `up`. */
export async function checkNothingLeft(stack: Stack): Promise<Violation[]> {
  const { reasons, refusal, steps, actions } = await stack.copy().up({ skipPreview: true });
  if (refusal !== "")
    return [
      { invariant: 5, kind: `a second up is refused with ${reasons[0]?.code ?? ""}`, detail: firstLine(refusal) },
    ];
  if (steps.length === 0) return [];
  const kind = `a second up has ${actions.length > 0 ? "changes to make" : "backups or reports to make"}`;
  return [{ invariant: 5, kind, detail: (actions.length > 0 ? actions : steps.map(describeStep)).join(", ") }];
}

/** Invariant 6, after an `up` that failed without an injected fault: every such failure advises running `up` again. */
export async function checkRetryHelps(stack: Stack, failed: Run): Promise<Violation[]> {
  const again = await stack.copy().up({ skipPreview: true });
  const resourceOf = ({ error }: Run): string => error.split(/[ :]/, 1)[0] ?? "";
  if (again.error === "" || resourceOf(again) !== resourceOf(failed)) return [];
  return [{ invariant: 6, kind: `${resourceOf(failed)} fails in every run`, detail: firstLine(again.error) }];
}
