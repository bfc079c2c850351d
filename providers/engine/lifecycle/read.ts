/** Pulumi's `read` for one resource: refreshes its outputs, and adds drift to `pending`. */
import { filterKeys, sortedKeysJson } from "../../formats/collections.ts";
import { truncatedList } from "../../formats/text/quote.ts";
import { undefinedIfRefused } from "../../formats/text/refusal.ts";
import { withoutOpenOperations } from "../ledger/change.ts";
import { closeFinishedOperations } from "../ledger/finished-operations.ts";
import { isUnderWay, listOperations, removalsOn } from "../ledger/ledger.ts";
import type { Outputs } from "../model/inputs.ts";
import type { Step } from "../model/step.ts";
import type { Change, ExtraFacts, World } from "../model/world.ts";
import { pageColumns, wrapText } from "../pages/layout.ts";
import { describeStepDrift, stepLabel } from "../pages/steps.ts";
import type { ResourceCall } from "./resource-call.ts";
import { storedLedger } from "./resource-ledger.ts";
import type { Session } from "./session.ts";

const planOnlyFacts: readonly ExtraFacts[] = ["ansible", "sdn"];

const firstReads = new WeakMap<Session, ResourceCall>();

export async function readFirstResource(call: ResourceCall): Promise<Outputs> {
  const { log } = call.session.pages;
  firstReads.set(call.session, call);
  if (log.command.isDestroy) await log.print(describeDestroy(call));
  return readResource(call, []);
}

/** If a host is unreachable, it is reported and the old outputs are kept. */
export async function readResource(call: ResourceCall, extras = call.kind.extraFacts ?? []): Promise<Outputs> {
  const { kind, session, label, olds, work } = call;
  if (session.pages.log.command.isDestroy) return olds;
  const { newerBackups, lostFiles } = await checkBackupFiles(call);
  const withPending = (undone: readonly Step[]): Outputs => ({
    ...filterKeys(olds, (key) => key !== "notes"),
    ...newerBackups,
    pending: [...new Set([...work.pending, ...lostFiles, ...undone.map(stepLabel)])],
  });
  // The refresh of a preview or an `up` queries no host: `check` finds the drift, and `diff` compares the outputs.
  if (session.pages.log.command.isRefreshedPlan) return withPending([]);
  const idleChange = await lastAppliedChange(call);
  const neededExtras = extras.filter((extra) => !planOnlyFacts.includes(extra));
  const { world, change } = await session.collectFacts(idleChange, undefined, neededExtras);
  const steps = kind.always === true ? [] : call.plan({ world, change });
  const notes = kind.notes?.(world, change, [], olds) ?? [];
  const report = (text: string): void => session.pages.addDrift(label, text);
  for (const drift of [...lostFiles, ...steps.map(describeStepDrift), ...notes]) report(`drift: ${drift}`);
  for (const [host, reason] of Object.entries(work.left))
    report(`An earlier run postponed the work on ${host}. The next run tries again. Cause: ${reason}`);
  const unreachable = unreachableIn(world);
  return {
    ...withPending(steps),
    ...(unreachable.length === 0 && (await call.liveOutputs({ world, change }))),
    ...kind.storedFacts?.(world, change, olds, olds),
    ...(notes.length > 0 && { notes }),
    unreachable,
  };
}

/** Retired hosts stay in the stored state, but a refresh must not plan any steps for them. */
const idleChangeOf = (call: ResourceCall): Change =>
  call.changeOf(withoutOpenOperations(storedLedger(call.kind, call.olds)));

/**
 * A resource that had no part in an operation keeps its outputs, with the hosts from before that. The first resource has
 * the current hosts, and they count once its operations have finished.
 */
async function lastAppliedChange(call: ResourceCall): Promise<Change> {
  const { session, oldHosts = {} } = call;
  // Pulumi begins with the first resource, but does not wait for it.
  const remaining = filterKeys(oldHosts, (name) => name in session.settings.masters);
  if (!firstReads.has(session))
    await session.collectFacts(idleChangeOf(call.withInputs({ [call.kind.list]: remaining })));
  const first = firstReads.get(session);
  if (first === undefined || sortedKeysJson(first.oldHosts) === sortedKeysJson(oldHosts)) return idleChangeOf(call);
  const { world, change } = await session.collectFacts(idleChangeOf(first));
  const operations = listOperations(closeFinishedOperations(storedLedger(first.kind, first.olds), world, change));
  return idleChangeOf(operations.some(({ operation }) => isUnderWay(operation)) ? call : first);
}

/** Pulumi asks no provider before it deletes, so the refresh at the start of a `destroy` prints this. */
function describeDestroy({ kind, olds }: ResourceCall): string {
  const retired = Object.keys(undefinedIfRefused(() => removalsOn(storedLedger(kind, olds), "master")) ?? {});
  // The stack may have other resources too, such as the machines.
  const text = [
    "Deleting the control plane's resources changes no host, and deletes no backup.",
    "The Pulumi state only forgets any unfinished operation, each host's identity, and the retired hosts.",
    ...(retired.length === 0
      ? []
      : [`After that, ${truncatedList(retired, 5)} can no longer be restored from the old disk.`]),
  ].join(" ");
  return wrapText(text, pageColumns).join("\n");
}

export const unreachableIn = ({ hosts, balancers }: World): string[] =>
  [...Object.entries(hosts), ...Object.entries(balancers)].flatMap(([name, facts]) =>
    "unreachable" in facts ? [`${name}: ${facts.unreachable}`] : [],
  );

/** Finds lost backup files. Searches for newer backups only if one is lost, because the search hashes all backups. */
export async function checkBackupFiles(call: ResourceCall): Promise<{ newerBackups?: object; lostFiles: string[] }> {
  const { kind, olds } = call;
  const { probes } = call.session.driver;
  const lostFiles = (await kind.lost?.(olds, probes)) ?? [];
  if (lostFiles.length === 0 || kind.superseded === undefined) return { lostFiles };
  const newerBackups = await kind.superseded(olds, probes, call.session.settings);
  return { newerBackups, lostFiles: (await kind.lost?.({ ...olds, ...newerBackups }, probes)) ?? [] };
}
