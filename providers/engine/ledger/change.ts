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
  type Removal,
  type ReturnOperation,
  fieldByHost,
  isReturn,
  listOperations,
  masterRoles,
  omitUndefined,
  operationRoles,
  operationsOn,
  retirementIn,
  updateOperations,
  withField,
  withOperations,
} from "./ledger.ts";
import { sharedBalancerState } from "./shared-balancers.ts";

const asHost = ({ address, roles }: Operation): ClusterHost => ({ address, roles });

const returningMaster = (operation: ReturnOperation): ReturningMaster => {
  const { left, wasOut, machine, marks, egress, source, lostMember } = operation;
  const stored = { left, wasOut, machine, marks, egress, lostMember };
  return omitUndefined<ReturningMaster>({
    ...asHost(operation),
    ...stored,
    isReinstalled: source === "archive" || undefined,
  });
};

function openOperationsOf({ operations = {} }: HostRecord): HostOperations {
  const [master, etcd, node] = operationRoles.map((role) =>
    operations[role]?.state === "open" ? operations[role] : undefined,
  );
  const isReturning = isReturn(master) && !master.listsOnly;
  const memberRemoval =
    etcd?.direction === "out" ? { ...asHost(etcd), ...(etcd.listsOnly && { roles: [] }) } : undefined;
  return omitUndefined<HostOperations>({
    removal: master?.direction === "out" ? asHost(master) : memberRemoval,
    nodeRemoval: node && asHost(node),
    return: isReturning ? returningMaster(master) : undefined,
    rejoin: etcd?.direction === "in" || undefined,
    adoption:
      master?.direction === "in" && !isReturning ? { after: isReturn(master) ? "return" : "scale-up" } : undefined,
  });
}

const openRemovalsOf = ({ operations = {} }: HostRecord): Removal[] =>
  operationRoles.flatMap((role) => {
    const operation = operations[role];
    return operation?.direction === "out" && operation.state === "open" ? [operation] : [];
  });

const isWaitingAdoption = (operation: Operation | undefined): boolean =>
  operation?.state === "waiting" && operation.direction === "in" && operation.source === "scale-up";

function currentDeviations(operation: Operation | undefined): ChangeHost["deviations"] {
  if (isReturn(operation)) return operation.state === "ended" ? undefined : operation.deviations;
  return operation?.direction === "out" && operation.state === "open" ? operation.deviations : undefined;
}

const lostRolesOf = ({ node, operations = {} }: HostRecord, isDeclaredMaster: boolean): LostRoles =>
  omitUndefined<LostRoles>({
    master: operations.master?.direction === "out" && !isDeclaredMaster ? operations.master.address : undefined,
    etcd: operations.etcd?.direction === "out" ? asHost(operations.etcd) : undefined,
    node: operations.node !== undefined && operations.node.state !== "superseded" ? node : undefined,
  });

function uncleanedHostOf(record: HostRecord): UncleanedHost | undefined {
  const { role, removal } = retirementIn(record) ?? {};
  if (removal === undefined || removal.hostsCleaned) return undefined;
  const names = role === "node" ? { node: record.node?.node, others: record.node?.others ?? [] } : record.names;
  const logIn = role === "node" ? record.node?.logIn : record.logIn;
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
    const [declaredHost, operations] = [ownValue(declared, name), openOperationsOf(record)];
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
      dependents: openRemovalsOf(record).find((removal) => removal.dependents)?.dependents,
      credentialPaths: openRemovalsOf(record).find((removal) => removal.credentialPaths)?.credentialPaths,
      auditLogs: openRemovalsOf(record).find((removal) => removal.auditLogs)?.auditLogs,
      deviations: currentDeviations(record.operations?.master),
      reusedAddresses: openRemovalsOf(record).find((removal) => removal.reusedAddresses)?.reusedAddresses,
      uncleaned: settings.etcHosts === "clean" && declaredHost === undefined ? uncleanedHostOf(record) : undefined,
      isAdoptedLater: isWaitingAdoption(record.operations?.master) || undefined,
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
    ...mapValues(masters, (address): Operation<"master"> => ({
      id: "undecided",
      address,
      roles: masterRoles,
      state: "open",
      direction: "out",
    })),
  });

/** Stores the aliases, reused addresses and SSH settings of the change's hosts. Retired hosts keep the values stored earlier. */
export function withRecordedNames(ledger: Ledger, change: Change): Ledger {
  const left = { ...retiredMasters(change), ...removedMembers(change) };
  const keepRetired = <T>(byHost: Record<string, T>): Record<string, T> => filterKeys(byHost, (name) => name in left);
  const withReused = updateOperations(ledger, ({ name, operation: { direction, state } }) =>
    direction === "out" && state === "open" ? { reusedAddresses: change.hosts[name]?.reusedAddresses } : undefined,
  );
  const updatedLedger = withField(withReused, "names", {
    ...keepRetired(fieldByHost(ledger, "names")),
    ...aliasesByHost(change),
  });
  return withField(updatedLedger, "logIn", { ...keepRetired(fieldByHost(ledger, "logIn")), ...loginsOf(change) });
}
