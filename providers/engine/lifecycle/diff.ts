/** Pulumi's `diff` for one resource: decides whether it needs an update. */
import { filterKeys, sortedKeysJson } from "../../formats/collections.ts";
import { undefinedIfRefused } from "../../formats/text/refusal.ts";
import { withoutOpenOperations } from "../ledger/change.ts";
import { type Ledger, isReturn, listOperations, removalsOn } from "../ledger/ledger.ts";
import { withObservedNames } from "../model/host-names.ts";
import { hasNoOperations } from "../model/planner.ts";
import { unreachableIn } from "./read.ts";
import { ResourceCall } from "./resource-call.ts";
import { storedLedger } from "./resource-ledger.ts";
import { allowsUpdate, usesSavedPlan } from "./saved-plan.ts";
import type { Session } from "./session.ts";

const checkedCalls = new WeakMap<Session, Map<string, ResourceCall>>();

/** Keeps the result of `check` for `diff`. Only it has the old inputs, and new inputs that are never unknown. */
export function rememberCheck(call: ResourceCall): void {
  checkedCalls.set(call.session, new Map(checkedCalls.get(call.session)).set(call.label, call));
}

export function hasChanges(call: ResourceCall): boolean {
  const { pending, due, notes } = call.work;
  const [before, current] = [storedLedger(call.kind, call.olds), storedLedger(call.kind, call.news)];
  // If the user reversed an operation (such as a retirement), its pending steps will never run, so hide them.
  const isReversed = openReturnsIn(current).length > 0 || hasReplacedOperation(before, current);
  if (pending.length > 0) call.session.pages.markPending(call.label, isReversed ? [] : pending);
  // The stored notes about drift do not say which host they are about. `showDriftNotes` finds them again.
  if (call.kind.notes === undefined || changingMasters(current).length === 0)
    for (const note of notes) call.session.pages.addNote(note);
  return call.hasNewInputs || pending.length > 0 || due.length > 0;
}

/** Answers Pulumi's `diff`. Refusals are left to `check`, or the refresh before `destroy` would fail. */
export async function needsUpdate(given: ResourceCall): Promise<boolean> {
  const { kind, session, label } = given;
  const checked = checkedCalls.get(session)?.get(label);
  const call = checked && usesSavedPlan(session) ? new ResourceCall(kind, session, given.olds, checked.news) : given;
  if (session.sharedFacts.decision?.preliminary) return call.work.due.length > 0;
  // Pulumi also calls `diff` during a refresh, to show which resources have drifted.
  if (checked === undefined && session.pages.log.hasEngine) return call.work.pending.length > 0;
  const isChanged = undefinedIfRefused(() => hasChanges(call)) ?? true;
  if (checked === undefined) return isChanged;
  await showDriftNotes(call, checked);
  if (kind.endsRun && session.pages.hasSteps) return true;
  if (isChanged && (await hasPart(call))) return true;
  const { isRefreshedPlan, expectsNoChanges } = session.pages.log.command;
  // The resource has no steps, so it is updated only to store other outputs.
  const isAskedFor = checked.hasNewInputs || (isRefreshedPlan && !expectsNoChanges && renewsOutputs(call));
  return isAskedFor && (await allowsUpdate(call)) && hasOutdatedOutputs(call, checked.hasNewInputs);
}

/** False if only the list of hosts or their operations have changed, and the resource has nothing to do or to store. */
async function hasPart(call: ResourceCall): Promise<boolean> {
  const { kind, session, label, olds, news, work } = call;
  const ledger = storedLedger(kind, news);
  const isReturning = openReturnsIn(ledger).length > 0 && (kind.restores ?? kind.outputsAfterReturn) !== undefined;
  if (kind.always || kind.checkChange || isReturning || session.pages.planOf(label)?.steps.length) return true;
  const hasOtherSettings = kind.updateOn?.some((key) => sortedKeysJson(olds[key]) !== sortedKeysJson(news[key]));
  // The steps of a retirement are forgotten when its master returns.
  const hasOldRecord = listOperations(ledger).some(({ name, operation }) => isReturn(operation) && name in work.record);
  if (hasOtherSettings || hasOldRecord || work.pending.length + work.due.length > 0) return true;
  return Object.keys(kind.unreachableHosts?.((await call.observe(ledger)).world) ?? {}).length > 0;
}

function renewsOutputs({ kind, olds, newOperations }: ResourceCall): boolean {
  if (kind.renewsOutputs !== "until a return") return kind.renewsOutputs !== undefined;
  // MasterReturn has no part in an addition.
  const stored = storedLedger(kind, olds);
  const isAddition = (name: string): boolean => stored.hosts[name]?.operations?.master?.kind === "addition";
  return openReturnsIn(stored).every(isAddition) || newOperations.length > 0;
}

/** @param isNew whether this run brings the resource new hosts or operations */
async function hasOutdatedOutputs(call: ResourceCall, isNew: boolean): Promise<boolean> {
  if (call.kind.liveOutputs === undefined) return false;
  const { world, change } = await call.observe(storedLedger(call.kind, call.news));
  if (!isNew && (!hasNoOperations(change) || unreachableIn(world).length > 0)) return false;
  const outputs = Object.entries(await call.liveOutputs({ world, change }));
  return outputs.some(([key, value]) => sortedKeysJson(value) !== sortedKeysJson(call.olds[key]));
}

/** Shows drift that no update repairs, because a plan's refresh skips that. */
async function showDriftNotes(call: ResourceCall, { olds: oldInputs }: ResourceCall): Promise<void> {
  const { kind, session, olds, news } = call;
  if (!session.pages.isPreview || !session.pages.log.command.isRefreshedPlan || kind.notes === undefined) return;
  const current = storedLedger(kind, news);
  const { world, change } = await call.observe(current);
  // After a failed update, only the outputs still have the old hosts. Without an update, only the inputs are current.
  const last = call.work.pending.length > 0 ? olds : oldInputs;
  const before = hasNoOperations(change)
    ? change
    : withObservedNames(world, call.changeOf(withoutOpenOperations(storedLedger(kind, last)), last));
  for (const note of undefinedIfRefused(() => kind.notes?.(world, before, changingMasters(current), olds)) ?? [])
    call.session.pages.addNote(note);
}

/** Drift is expected on a master that is being retired, or whose missing files are about to be restored. */
const changingMasters = (ledger: Ledger): string[] => [
  ...Object.keys(filterKeys(removalsOn(ledger, "master"), (_name, { state }) => state === "open")),
  ...openReturnsIn(ledger),
];

const openReturnsIn = (ledger: Ledger): string[] =>
  listOperations(ledger).flatMap(({ name, operation }) =>
    isReturn(operation) && operation.state === "open" ? [name] : [],
  );

function hasReplacedOperation(before: Ledger, current: Ledger): boolean {
  const ids = new Set(listOperations(current).map(({ operation }) => operation.id));
  return listOperations(before).some(({ operation }) => operation.state === "open" && !ids.has(operation.id));
}
