/** Builds a Change (what a run does to each host) from the operations in the stored state. */
import { filterKeys, mapValues, ownValue } from "../../formats/collections.ts";
import type { HostAddresses } from "../../formats/facts.ts";
import { type ClusterHost, addressesOf, hasAnyRole } from "../../formats/roles.ts";
import { type Settings, declaredHosts, hostLoginSettings } from "../../formats/settings.ts";
import {
  type ChangeHost,
  type HostOperations,
  type LostRoles,
  type ReturningMaster,
  type UncleanedHost,
  aliasesByHost,
  loginsOf,
  removedMembers,
  retiredMasters,
} from "../model/change-hosts.ts";
import { withNamesOfNodes } from "../model/nodes.ts";
import type { Change } from "../model/world.ts";
import {
  type HostRecord,
  type Ledger,
  type Operation,
  type ReturnOperation,
  fieldByHost,
  isRemoval,
  isReturn,
  listOperations,
  newOperation,
  omitUndefined,
  operationsOn,
  retirementIn,
  updateOperations,
  withField,
  withOperations,
} from "./ledger.ts";
import { sharedBalancerState } from "./shared-balancers.ts";

const asHost = ({ address, roles }: Operation): ClusterHost => ({ address, roles });

function returningMaster(operation: ReturnOperation): ReturningMaster {
  const { kind, left, machine, marks, egress, lostMember } = operation;
  return omitUndefined<ReturningMaster>({
    ...asHost(operation),
    wasOut: kind !== "reversal",
    isReinstalled: kind === "replacement" || kind === "addition" || undefined,
    isNew: kind === "addition" || undefined,
    left,
    machine,
    marks,
    egress,
    lostMember,
  });
}

/** Returns what the planners must do for an open operation. */
function workOf(operation: Operation): HostOperations {
  switch (operation.kind) {
    case "retirement":
      return { removal: asHost(operation) };
    case "member removal":
      return { removal: { ...asHost(operation), ...(operation.listsOnly && { roles: [] }) } };
    case "node retirement":
      return { nodeRemoval: asHost(operation) };
    case "return":
    case "reversal":
    case "replacement":
      return operation.listsOnly ? { adoption: { after: "return" } } : { return: returningMaster(operation) };
    case "addition":
      return operation.listsOnly ? { adoption: { after: "addition" } } : { return: returningMaster(operation) };
    case "adoption":
      return { adoption: { after: "scale-up" } };
    case "rejoin":
      return { rejoin: true };
  }
}

function currentDeviations(operation: Operation | undefined): ChangeHost["deviations"] {
  if (isReturn(operation)) return operation.state === "ended" ? undefined : operation.deviations;
  return operation?.kind === "retirement" && operation.state === "open" ? operation.deviations : undefined;
}

const lostRolesOf = ({ node, operations = {} }: HostRecord, isDeclaredMaster: boolean): LostRoles =>
  omitUndefined<LostRoles>({
    master: operations.master?.kind === "retirement" && !isDeclaredMaster ? operations.master.address : undefined,
    etcd: operations.etcd?.kind === "member removal" ? asHost(operations.etcd) : undefined,
    node: operations.node !== undefined && operations.node.state !== "superseded" ? node : undefined,
  });

function uncleanedHostOf(record: HostRecord): UncleanedHost | undefined {
  const removal = retirementIn(record);
  if (removal === undefined || removal.hostsCleaned) return undefined;
  const isNode = removal.kind === "node retirement";
  const names = isNode ? { node: record.node?.node, others: record.node?.others ?? [] } : record.names;
  const logIn = isNode ? record.node?.logIn : record.logIn;
  return { id: removal.id, host: asHost(removal), ...(names && { names }), ...(logIn && { logIn }) };
}

/** Builds the Change for the operations that this run works on. @param masters overrides the configured masters */
export function changeOf(
  ledger: Ledger,
  settings: Settings,
  masters: HostAddresses = addressesOf(settings.masters),
): Change {
  const declared = declaredHosts(settings, masters);
  // Steps follow the order of the hosts, so the control plane is retired before the nodes.
  const controlPlane = filterKeys(ledger.hosts, (_name, { operations }) => operations?.node?.state !== "open");
  const hosts = mapValues<unknown, ChangeHost>({ ...declared, ...controlPlane, ...ledger.hosts }, (_host, name) => {
    const record = ownValue(ledger.hosts, name) ?? {};
    const declaredHost = ownValue(declared, name);
    const { master, etcd, node } = record.operations ?? {};
    const open = [master, etcd, node].flatMap((operation) => (operation?.state === "open" ? operation : []));
    // A master's retirement includes the removal of its etcd member.
    const operations = open.reduce<HostOperations>((work, operation) => ({ ...workOf(operation), ...work }), {});
    const removals = open.filter(isRemoval);
    const stayingHost =
      declaredHost && operations.rejoin
        ? { ...declaredHost, roles: declaredHost.roles.filter((role) => role !== "etcd") }
        : declaredHost;
    const isControlPlane = [declaredHost, operations.removal].some(
      (host) => host && hasAnyRole(host, ["master", "etcd"]),
    );
    const isDeclared = Object.hasOwn(masters, name) || Object.hasOwn(settings.etcd.hosts, name);
    const configuredLogin = isDeclared || operations.removal ? hostLoginSettings(settings, name) : undefined;
    const recordedLogin = operations.removal && !isDeclared ? record.logIn : undefined;
    const balancer = sharedBalancerState(name, ledger, settings);
    return omitUndefined<ChangeHost>({
      keeps: operations.return ? undefined : stayingHost,
      operations,
      lost: { ...lostRolesOf(record, Object.hasOwn(masters, name)), ...(balancer === "deleted" && { balancer: true }) },
      sharedRoles: balancer === "declared" ? ["balancer"] : undefined,
      dependents: removals.find((removal) => removal.dependents)?.dependents,
      credentialPaths: removals.find((removal) => removal.credentialPaths)?.credentialPaths,
      auditLogs: removals.find((removal) => removal.kind === "retirement")?.auditLogs,
      deviations: currentDeviations(master),
      reusedAddresses: removals.find((removal) => removal.reusedAddresses)?.reusedAddresses,
      uncleaned: settings.etcHosts === "clean" && declaredHost === undefined ? uncleanedHostOf(record) : undefined,
      isAdoptedLater: (master?.state === "waiting" && ["adoption", "addition"].includes(master.kind)) || undefined,
      machine: operations.removal && !isDeclared ? record.identity?.machine : undefined,
      // A retired host's aliases are omitted, because they may belong to another host by now.
      names: isControlPlane || operations.return ? record.names : undefined,
      logIn: configuredLogin ?? recordedLogin ?? (operations.nodeRemoval && record.node?.logIn),
    });
  });
  const operationIds = listOperations(ledger).flatMap(({ operation: { id, state } }) => (state === "open" ? [id] : []));
  const change = { hosts, ...(operationIds.length > 0 && { operationIds }), settings };
  return withNamesOfNodes(change, aliasesByHost(change));
}

export const withoutOpenOperations = (ledger: Ledger): Ledger =>
  updateOperations(ledger, ({ operation }) => (operation.state === "open" ? { state: "waiting" } : undefined));

/** Adds a retirement for each of these masters, without Preflight's checks. Do not use it to decide a whole run. */
export const withRetirements = (ledger: Ledger, masters: HostAddresses): Ledger =>
  withOperations(ledger, "master", {
    ...operationsOn(ledger, "master"),
    ...mapValues(masters, (address) => newOperation("retirement", "undecided", address)),
  });

/** Stores the aliases, reused addresses and SSH settings of the change's hosts. Retired hosts keep the values stored earlier. */
export function withRecordedNames(ledger: Ledger, change: Change): Ledger {
  const left = { ...retiredMasters(change), ...removedMembers(change) };
  const keepRetired = <T>(byHost: Record<string, T>): Record<string, T> => filterKeys(byHost, (name) => name in left);
  const withReused = updateOperations(ledger, ({ name, operation }) =>
    isRemoval(operation) && operation.state === "open"
      ? { reusedAddresses: change.hosts[name]?.reusedAddresses }
      : undefined,
  );
  const updatedLedger = withField(withReused, "names", {
    ...keepRetired(fieldByHost(ledger, "names")),
    ...aliasesByHost(change),
  });
  return withField(updatedLedger, "logIn", { ...keepRetired(fieldByHost(ledger, "logIn")), ...loginsOf(change) });
}
