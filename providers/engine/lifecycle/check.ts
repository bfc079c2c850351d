/** Pulumi's `check` for one resource: makes and records its plan, without changing anything. */
import type { Refusal } from "../../formats/text/refusal.ts";
import { withRecordedNames } from "../ledger/change.ts";
import type { Ledger } from "../ledger/ledger.ts";
import { ledgerInput } from "../ledger/parse.ts";
import { changeToPlan } from "../model/declared-hosts.ts";
import { hasNoOperations } from "../model/planner.ts";
import type { Observation } from "../model/world.ts";
import { renderSteps, stepLabel } from "../pages/steps.ts";
import { plannedFileHashes } from "./outcome.ts";
import type { ResourceCall } from "./resource-call.ts";
import { ledgerForResource, ledgerWithoutDecision } from "./resource-ledger.ts";

/** Ends a `check` with all of these reasons. */
export class RefusedCheck extends AggregateError {
  declare readonly errors: Refusal[];
}

/** A call whose inputs include the resource's ledger, with the facts to plan from. */
export interface PreparedCheck extends Observation {
  readonly call: ResourceCall;
  readonly ledger: Ledger;
}

/** Selects this resource's part of the operations that Preflight has decided on, and collects the facts for them. */
export async function followDecision(call: ResourceCall): Promise<PreparedCheck> {
  const { kind, session, olds, news } = call;
  if (call.oldHosts) session.shareFacts(kind.sharedFacts?.(olds, session.sharedFacts) ?? {});
  else if (kind.always) session.shareFacts({ isAdoption: true });
  const { decision } = session.sharedFacts;
  const ledger = decision
    ? ledgerForResource({ kind, decision, settings: session.settings }, olds)
    : ledgerWithoutDecision(kind, olds, news);
  const { world, change } = await call.observe(ledger);
  const refusals = kind.findRefusals?.(change, olds, session.sharedFacts) ?? [];
  if (refusals.length > 0) throw new RefusedCheck(refusals);
  const prepared = call.withInputs(ledgerInput(withRecordedNames(ledger, change)));
  const isRepeated = await repeatsBackup(prepared, { world, change });
  return { world, change, ledger, call: isRepeated ? prepared.withInputs({ due: ["back up again"] }) : prepared };
}

const maxSnapshotAgeMs = 3_600_000;

/**
 * Decides whether a resumed run takes new backups. A preview shows them even if the last snapshot is recent, because any
 * time may pass before the `up`. The plan and its id therefore do not depend on the clock.
 */
async function repeatsBackup(call: ResourceCall, { world, change }: Observation): Promise<boolean> {
  const { kind, session } = call;
  if (!kind.isNeededAgain?.(world, changeToPlan(kind, change)) || call.hasNewInputs) return false;
  session.pages.addNote("Finished backups are repeated only if the last verified snapshot is over an hour old.");
  if (session.pages.isPreview) return true;
  const { probes, clock } = session.driver;
  // Both backup resources need the same answer, although one may take its snapshot before the other is checked.
  return !(await session.once("recent snapshot", () =>
    probes.hasSnapshotBetween(session, clock.now() - maxSnapshotAgeMs, clock.now()),
  ));
}

/** Plans the resource's steps, and adds the inputs that `diff` and `update` need. */
export function planResource({ call: given, world, change }: PreparedCheck): ResourceCall {
  const { kind, session, label } = given;
  const { pages } = session;
  const call = given.withInputs(kind.storedFacts?.(world, change, given.news, given.olds));
  const checked = [...session.sharedFacts.checked, label];
  session.shareFacts({ checked, ...kind.sharedFacts?.(call.news, session.sharedFacts) });
  const isDue = kind.always !== true || call.work.due.length > 0 || call.hasNewInputs;
  const steps = isDue || pages.log.hasEngine ? call.plan({ world, change }) : [];
  pages.addPlan(kind, label, steps, isDue);
  if (!isDue || steps.length === 0) return call;
  for (const note of kind.planNotes?.(steps) ?? []) pages.addNote(note);
  pages.addDetail(label, `to do, in this order:\n${renderSteps(steps)}`);
  // Steps can be needed although the inputs are unchanged: after drift, or if a later resource undid this
  // resource's work. For example, a blocked drain puts the node back into haproxy's configuration.
  const mayRepair = pages.log.command.isRefreshedPlan || !hasNoOperations(changeToPlan(kind, change));
  const files = plannedFileHashes(steps);
  return call.withInputs({
    ...(kind.always !== true && !call.hasNewInputs && mayRepair && { due: steps.map(stepLabel) }),
    ...(Object.keys(files).length > 0 && { files }),
  });
}
