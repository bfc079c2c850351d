/** Each resource stores its own copy of the ledger (the record of all hosts), to track which work it has done. */
import { filterKeys, mapValues } from "../../formats/collections.ts";
import type { Settings } from "../../formats/settings.ts";
import { withRetirements, withoutOpenOperations } from "../ledger/change.ts";
import type { Decision } from "../ledger/decision.ts";
import {
  type Ledger,
  type ListedOperation,
  type Operation,
  isRemoval,
  isSparselyRecorded,
  listOperations,
  updateOperations,
  withField,
} from "../ledger/ledger.ts";
import { parseLedger } from "../ledger/parse.ts";
import { type Inputs, addressesOfInput, withoutHosts } from "../model/inputs.ts";
import type { ResourceKind } from "./resource-definition.ts";

type LedgerOwner = Pick<ResourceKind, "removals" | "list" | "roles" | "needsNodeObject" | "always" | "endsRun">;

export const storedLedger = ({ list }: Pick<LedgerOwner, "list">, properties: Inputs): Ledger =>
  parseLedger(properties, {
    masters: addressesOfInput(properties[list]),
    etcdHosts: addressesOfInput(properties["etcdHosts"]),
  });

/** Returns the operations (such as retirements) that concern this resource and are not in its stored state yet. */
export function unprocessedOperations(kind: LedgerOwner, ledger: Ledger, olds: Inputs): ListedOperation[] {
  if (!(kind.list in olds)) return [];
  const processedIds = new Set(listOperations(storedLedger(kind, olds)).map(({ operation }) => operation.id));
  return listOperations(ledger).filter(({ name, role, operation }) => {
    if (processedIds.has(operation.id) || !kind.roles.includes(role)) return false;
    // In old state formats, a resource has no record of masters that were retired before it was created. Skip those.
    const isLegacyRemoval = operation.kind === "retirement" && isSparselyRecorded(operation);
    return !isLegacyRemoval || name in addressesOfInput(olds[kind.list]);
  });
}

/** The report and a node's retirement must be retried after a failure, even if the host is already retired by then. */
export const mustBeRetried = (kind: LedgerOwner, operations: readonly ListedOperation[]): boolean =>
  kind.endsRun === true || (!kind.needsNodeObject && operations.some(({ role }) => role === "node"));

interface ResourceRun {
  readonly kind: LedgerOwner;
  readonly decision: Decision;
  readonly settings: Settings;
}

function shouldProcess({ name, operation }: ListedOperation, isNew: boolean, run: ResourceRun): boolean {
  const isUnreported = isNew && run.kind.endsRun === true;
  const { state } = operation;
  if (state === "superseded") return false;
  // Repeat the report if a run was killed after the retirement had finished, but before Pulumi saved the report.
  if (state === "ended") return isUnreported && isRemoval(operation);
  switch (operation.kind) {
    case "retirement":
      return takesPartInRetirement(name, operation, isNew, run);
    case "member removal":
      return state === "open" || isNew;
    case "node retirement":
      return run.decision.presentNodes.includes(name) || (isNew && !run.kind.needsNodeObject);
    case "rejoin":
      // If a run was interrupted just after a master rejoined etcd, the rejoin must still be verified and recorded.
      return state === "open" || (isUnreported && state === "done" && !isSparselyRecorded(operation));
    case "return":
    case "reversal":
    case "replacement":
    case "addition":
    case "adoption":
      return state === "open";
  }
}

function takesPartInRetirement(name: string, { state }: Operation, isNew: boolean, run: ResourceRun): boolean {
  const { kind, decision, settings } = run;
  const references = decision.staleListings[name];
  const onlyIfListedIn = kind.removals?.(settings)[0]?.onlyIfListedIn;
  if (onlyIfListedIn !== undefined) return state === "open" && (references?.includes(onlyIfListedIn) ?? true);
  // A master that has already left the cluster is only removed from config files. It gets no second backup or report.
  return isNew || (state === "open" && (kind.always !== true || references === undefined));
}

/** Copies Preflight's ledger, without host identities. Only the operations that this resource works on are `open`. */
export function ledgerForResource(run: ResourceRun, olds: Inputs): Ledger {
  const { ledger } = run.decision;
  const newIds = new Set(unprocessedOperations(run.kind, ledger, olds).map(({ operation }) => operation.id));
  const hosts = mapValues(ledger.hosts, (record) =>
    filterKeys(record, (key) => key !== "lines" && (key !== "node" || record.operations?.node !== undefined)),
  );
  return updateOperations(withField({ version: ledger.version, hosts }, "identity", {}), (entry) => {
    if (shouldProcess(entry, newIds.has(entry.operation.id), run)) return { state: "open" };
    return entry.operation.state === "open" ? { state: "waiting" } : undefined;
  });
}

/** Builds the ledger for a run that skips Preflight. Masters deleted from the resource's inputs count as leaving. */
export const ledgerWithoutDecision = (kind: LedgerOwner, olds: Inputs, news: Inputs): Ledger =>
  withRetirements(
    withField(withoutOpenOperations(storedLedger(kind, olds)), "lines", {}),
    withoutHosts(addressesOfInput(olds[kind.list]), addressesOfInput(news[kind.list])),
  );
