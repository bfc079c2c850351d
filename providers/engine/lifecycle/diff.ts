/** Pulumi's `diff` for one resource: decides whether it needs an update. */
import { filterKeys, sortedKeysJson } from "../../formats/collections.ts";
import { undefinedIfRefused } from "../../formats/text/refusal.ts";
import { withoutOpenOperations } from "../ledger/change.ts";
import { type Ledger, isReturn, listOperations, removalsOn } from "../ledger/ledger.ts";
import { withObservedNames } from "../model/host-names.ts";
import { hasNoOperations } from "../model/planner.ts";
import { unreachableIn } from "./read.ts";
import type { ResourceCall } from "./resource-call.ts";
import { storedLedger } from "./resource-ledger.ts";

export function hasChanges(call: ResourceCall): boolean {
  const { pending, due, notes } = call.work;
  const [before, current] = [storedLedger(call.kind, call.olds), storedLedger(call.kind, call.news)];
  // If the user reversed an operation (such as a retirement), its pending steps will never run, so hide them.
  const isReversed = openReturnsIn(current).length > 0 || hasReplacedOperation(before, current);
  if (pending.length > 0) call.session.pages.markPending(call.label, isReversed ? [] : pending);
  showNotes(call, notes, current);
  return call.hasNewInputs || pending.length > 0 || due.length > 0;
}

/** Checks for outdated outputs and shows drift that no update repairs, because a plan's refresh skips both. */
export async function hasOutdatedOutputs(call: ResourceCall): Promise<boolean> {
  const { kind, olds, news } = call;
  const { pages, sharedFacts } = call.session;
  if (!pages.log.command.isRefreshedPlan || (kind.renewsOutputs ?? kind.notes) === undefined) return false;
  // Pulumi also calls `diff` during a refresh, before `check` has run. Nothing is compared in that case.
  if (!sharedFacts.checked.includes(call.label)) return false;
  const willUpdate = hasChanges(call);
  if (willUpdate && !pages.isPreview) return false;
  const [lastLedger, current] = [storedLedger(kind, olds), storedLedger(kind, news)];
  const { world, change } = await call.observe(current);
  const isIdle = hasNoOperations(change);
  const before = isIdle ? change : withObservedNames(world, call.changeOf(withoutOpenOperations(lastLedger), olds));
  if (pages.isPreview) showNotes(call, undefinedIfRefused(() => kind.notes?.(world, before, olds)) ?? [], current);
  const renews = kind.renewsOutputs === "until a return" ? openReturnsIn(lastLedger).length === 0 : kind.renewsOutputs;
  if (!renews || willUpdate || !isIdle || unreachableIn(world).length > 0) return false;
  const outputs = Object.entries(await call.liveOutputs({ world, change }));
  return outputs.some(([key, value]) => sortedKeysJson(value) !== sortedKeysJson(olds[key]));
}

/** Shows notes about drift, except for a master that is being retired, or whose missing files are about to be restored. */
function showNotes({ session }: ResourceCall, notes: readonly string[], ledger: Ledger): void {
  const leavingNames = Object.keys(filterKeys(removalsOn(ledger, "master"), (_name, { state }) => state === "open"));
  const names = [...leavingNames, ...openReturnsIn(ledger)];
  for (const note of notes) if (!names.some((name) => note.startsWith(`${name} `))) session.pages.addNote(note);
}

const openReturnsIn = (ledger: Ledger): string[] =>
  listOperations(ledger).flatMap(({ name, operation }) =>
    isReturn(operation) && operation.state === "open" ? [name] : [],
  );

function hasReplacedOperation(before: Ledger, current: Ledger): boolean {
  const ids = new Set(listOperations(current).map(({ operation }) => operation.id));
  return listOperations(before).some(({ operation }) => operation.state === "open" && !ids.has(operation.id));
}
