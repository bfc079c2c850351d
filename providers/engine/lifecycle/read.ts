/** Pulumi's `read` for one resource: refreshes its outputs, and adds drift to `pending`. */
import { filterKeys } from "../../formats/collections.ts";
import { withoutOpenOperations } from "../ledger/change.ts";
import type { Outputs } from "../model/inputs.ts";
import type { Step } from "../model/step.ts";
import type { ExtraFacts, World } from "../model/world.ts";
import { describeStepDrift, stepLabel } from "../pages/steps.ts";
import type { ResourceCall } from "./resource-call.ts";
import { storedLedger } from "./resource-ledger.ts";

const planOnlyFacts: readonly ExtraFacts[] = ["ansible", "sdn"];

/** If a host is unreachable, it is reported and the old outputs are kept. */
export async function readResource(call: ResourceCall, extras = call.kind.extraFacts ?? []): Promise<Outputs> {
  const { kind, session, label, olds, work } = call;
  const { newerBackups, lostFiles } = await checkBackupFiles(call);
  const withPending = (undone: readonly Step[]): Outputs => ({
    ...filterKeys(olds, (key) => key !== "notes"),
    ...newerBackups,
    pending: [...new Set([...work.pending, ...lostFiles, ...undone.map(stepLabel)])],
  });
  // The refresh of a preview or an `up` queries no host: `check` finds the drift, and `diff` compares the outputs.
  if (session.pages.log.command.isRefreshedPlan) return withPending([]);
  // Retired hosts stay in the stored state, but a refresh must not plan any steps for them.
  const idleChange = call.changeOf(withoutOpenOperations(storedLedger(kind, olds)));
  const neededExtras = extras.filter((extra) => !planOnlyFacts.includes(extra));
  const { world, change } = await session.collectFacts(idleChange, undefined, neededExtras);
  const steps = kind.always === true ? [] : call.plan({ world, change });
  const notes = kind.notes?.(world, change, olds) ?? [];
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
