/** Compares the cluster with the Pulumi state: pending removals, an unfinished run, and retired masters that are back. */
import { refuseForeignState } from "../../providers/checks/list-of-masters/foreign-state.ts";
import { findActiveUndeclared } from "../../providers/checks/list-of-masters/undeclared-masters.ts";
import { undeclaredHosts } from "../../providers/checks/list-of-masters/undeclared/verdicts.ts";
import { withRetirements } from "../../providers/engine/ledger/change.ts";
import { closeFinishedOperations } from "../../providers/engine/ledger/finished-operations.ts";
import {
  type Ledger,
  emptyLedger,
  fieldByHost,
  isHostFinished,
  isSparselyRecorded,
  isUnderWay,
  isUnfinished,
  listOperations,
  newOperation,
  removalsOn,
  withField,
  withOperations,
} from "../../providers/engine/ledger/ledger.ts";
import { deletedEtcdHosts, deletedMasters, startedRetirements } from "../../providers/engine/ledger/requests.ts";
import { withRetired } from "../../providers/engine/model/change-edits.ts";
import { stayingAs } from "../../providers/engine/model/change-hosts.ts";
import type { Finding } from "../../providers/engine/model/health/findings.ts";
import { hasMember } from "../../providers/engine/model/members.ts";
import type { Observation } from "../../providers/engine/model/world.ts";
import { formatUtcMinute } from "../../providers/engine/pages/layout.ts";
import { filterKeys, mapValues } from "../../providers/formats/collections.ts";
import { ifReachable } from "../../providers/formats/facts.ts";
import { addressesOf } from "../../providers/formats/roles.ts";
import { mastersWithoutEtcd } from "../../providers/formats/settings.ts";
import { cliCommand, pulumiCli } from "../../providers/formats/text/own-command.ts";
import { escapeAsOneLine, truncatedList } from "../../providers/formats/text/quote.ts";
import type { RecordedRun } from "../../providers/remote/record/read.ts";
import { changesOfRun, describeRunUser } from "../../providers/remote/record/show.ts";
import { isRunAlive } from "../record.ts";

/**
 * @param readLedger is called only if `lastUp` or a host shows signs of an operation. Otherwise `doctor` needs no Pulumi.
 * @returns in `pending`, a ledger that has only the pending removals and the retired masters that are still listed
 */
export async function compareWithState(
  { world, change }: Observation,
  readLedger: () => Promise<Ledger>,
  lastUp: RecordedRun | undefined,
): Promise<{ pending: Ledger; ofState: Finding[] }> {
  const { settings } = change;
  const declared = stayingAs(change, "master", "etcd");
  const ofRun = lastUp?.end?.result === "done" ? [] : changesOfRun(lastUp ?? {}).flatMap(({ hosts }) => hosts);
  const signs = [
    ...undeclaredHosts(world, change, declared).flatMap(({ name, addresses }) => [name, ...addresses]),
    ...Object.keys(declared).filter((name) => ifReachable(world.hosts[name])?.disabledPods.length),
    ...(ifReachable(world.cluster)?.nodes ?? []).flatMap((it) => (it.unschedulable && !it.master ? it.name : [])),
  ];
  const ledger = signs.length + ofRun.length > 0 ? await readLedger() : emptyLedger;
  const stored = closeFinishedOperations(ledger, world, change);
  const foreign = refuseForeignState(stored, { world, change });
  if (foreign) return { pending: emptyLedger, ofState: [foreign] };
  // Only the masters record an operation's end, and may have lost that file. So an open operation needs a second sign.
  const open = listOperations(stored).flatMap(({ name, operation }) => {
    const hasSign =
      ofRun.includes(name) ||
      (!isHostFinished(operation) && (signs.includes(name) || signs.includes(operation.address)));
    return operation.state === "open" && !isSparselyRecorded(operation) && hasSign ? name : [];
  });
  const retired = mapValues(removalsOn(stored, "master"), (removal) =>
    isUnderWay(removal) ? undefined : ({ ...removal, state: "ended", hostsCleaned: true } as const),
  );
  // An entry that was renamed is not a retirement.
  const isUndeclared = (name: string, address: string): boolean =>
    !(name in declared) && !Object.values(declared).includes(address);
  const requested = { ...startedRetirements(stored, settings), ...deletedMasters(stored, settings) };
  const masters = filterKeys(requested, isUndeclared);
  const startedRemovals = filterKeys(removalsOn(stored, "etcd"), (_name, removal) => isUnfinished(removal));
  const losesMember = (name: string) => mastersWithoutEtcd(settings).includes(name) && hasMember(name, world, change);
  const members = {
    ...filterKeys({ ...addressesOf(startedRemovals), ...deletedEtcdHosts(stored, settings) }, isUndeclared),
    ...filterKeys(declared, (name) => losesMember(name) === true),
  };
  const removals = mapValues(members, (address) => newOperation("member removal", "undecided", address));
  const logins = filterKeys(fieldByHost(stored, "logIn"), (name) => name in masters || name in members);
  const withMasters = withRetirements(withOperations(emptyLedger, "master", retired), masters);
  const leaving = filterKeys(masters, (name) => !(name in retired));
  const active = findActiveUndeclared(world, withRetired(change, addressesOf(retired)), leaving);
  // Without a state, only the audit record knows of the run.
  const hosts = Object.keys(stored.hosts).length === 0 ? ofRun : open;
  const run = hosts.some((name) => ofRun.includes(name)) ? lastUp : undefined;
  const pending = withField(withOperations(withMasters, "etcd", removals), "logIn", logins);
  return { pending, ofState: hosts.length === 0 ? active : [...active, unfinishedRun(hosts, run)] };
}

function unfinishedRun(hosts: readonly string[], run: RecordedRun | undefined): Finding {
  const step = [...(run?.steps.values() ?? [])].at(-1)?.begin;
  const isAlive = run !== undefined && run.end === undefined && isRunAlive(run);
  const result = isAlive ? "is still running" : run?.end?.result === "failed" ? "failed" : "was interrupted";
  const summary = `A run that changes ${truncatedList(hosts, 4)} ${result}${step ? ` at the step "${step.title}" on ${step.host}` : ""}.`;
  const details = run
    ? `${describeRunUser(run)} started it, and it was last active on ${formatUtcMinute(run.lastLineAt)}. \`${cliCommand("record", run.run)}\` lists its steps.`
    : `This machine has no record of that run. \`${cliCommand("lock", "show")}\` shows whether it is still running elsewhere.`;
  const fix = isAlive
    ? "Wait for it."
    : `Run \`${pulumiCli("preview")}\` to see what is left, and \`${pulumiCli("up")}\` to finish it.`;
  const explanation = { summary: escapeAsOneLine(summary), details: escapeAsOneLine(details), fix };
  return { code: "run-unfinished", host: "", explanation };
}
