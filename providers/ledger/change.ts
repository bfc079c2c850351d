/** Derives the change that planners work with from the open operations of a ledger. */
import { removalPlansFor } from "../chain.ts";
import { ownLogInOf } from "../change/log-ins.ts";
import { withNamesOfNodes } from "../change/nodes.ts";
import type { Change, ReturningMaster } from "../change/world.ts";
import { filterKeys, mapValues } from "../collections.ts";
import type { HostAddresses } from "../openshift/host/facts.ts";
import type { HostNames } from "../openshift/host/identity.ts";
import { type ClusterHost, addressesOf, allWithRole, withoutEtcdRole } from "../openshift/host/roles.ts";
import { type Settings, declaredHosts } from "../settings.ts";
import {
  type Ledger,
  type MasterReturn,
  type Operation,
  type OperationRole,
  fieldOf,
  isReturn,
  listOperations,
  masterRoles,
  operationsOn,
  removalsOn,
  updateOperations,
  withField,
  withOperations,
} from "./ledger.ts";

const asHost = ({ address, roles }: Operation): ClusterHost => ({ address, roles });

const returningMaster = (operation: MasterReturn): ReturningMaster => {
  const { left, wasOut, machine, marks, source, lostMember } = operation;
  const optional = { ...(marks && { marks }), ...(lostMember !== undefined && { lostMember }) };
  return { ...asHost(operation), left, wasOut, machine, ...optional, ...(source === "archive" && { anew: true }) };
};

const unlessEmpty = <T extends Record<string, object>>(fields: T): Partial<T> =>
  filterKeys(fields, (_key, value) => Object.keys(value).length > 0) as Partial<T>;

/** @param masters in place of those of the configuration */
export function changeOf(
  ledger: Ledger,
  settings: Settings,
  masters: HostAddresses = addressesOf(settings.masters),
): Change {
  const open = (role: OperationRole, direction: Operation["direction"]): Record<string, Operation> =>
    filterKeys(operationsOn(ledger, role), (_name, each) => each.state === "open" && each.direction === direction);
  const arrivals = open("master", "in");
  const returns = mapValues(arrivals, (each) =>
    isReturn(each) && !each.listsOnly ? returningMaster(each) : undefined,
  );
  const joins = Object.keys(open("etcd", "in"));
  const members = mapValues(open("etcd", "out"), (each) => ({ ...asHost(each), ...(each.listsOnly && { roles: [] }) }));
  const nodesOut = filterKeys(fieldOf(ledger, "node"), (name) => {
    const state = ledger.hosts[name]?.operations?.node?.state;
    return state !== undefined && state !== "superseded";
  });
  const hosts = {
    stays: filterKeys(withoutEtcdRole(declaredHosts(settings, masters), joins), (name) => !(name in returns)),
    leaves: { ...members, ...mapValues(open("master", "out"), asHost) },
    ...unlessEmpty({
      returns,
      joins,
      adopts: Object.keys(arrivals).filter((name) => !(name in returns)),
      membersOut: mapValues(removalsOn(ledger, "etcd"), asHost),
      nodesOut,
      leavingNodes: mapValues(open("node", "out"), asHost),
      finishes: listOperations(ledger).flatMap(({ operation: { id, state } }) => (state === "open" ? [id] : [])),
    }),
  };
  // the names of a host that has left may be another host's by now
  const present = { ...allWithRole(hosts, "master", "etcd"), ...returns };
  const called = filterKeys(fieldOf(ledger, "names"), (name) => name in present) as Record<string, HostNames>;
  const declared = { ...masters, ...addressesOf(settings.etcd.hosts) };
  const logIns = mapValues(
    { ...hosts.leaves, ...declared },
    (_host, name) => ownLogInOf(settings, name) ?? (name in declared ? undefined : ledger.hosts[name]?.logIn),
  );
  return {
    ...hosts,
    retired: addressesOf(filterKeys(removalsOn(ledger, "master"), (name) => !(name in masters))),
    settings,
    removals: removalPlansFor(settings),
    called: withNamesOfNodes(called, hosts),
    logIns: { ...mapValues(hosts.leavingNodes ?? {}, (_host, name) => nodesOut[name]?.logIn), ...logIns },
  };
}

/** The ledger in which nothing is worked on. */
export const atRest = (ledger: Ledger): Ledger =>
  updateOperations(ledger, ({ operation }) => (operation.state === "open" ? { state: "waiting" } : undefined));

/** The ledger in which these masters are being retired, without a decision. For questions, never for a whole run. */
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

/** Remembers the other names and the SSH settings of the change's hosts. Those of hosts that have left stay. */
export function withNamesOf(ledger: Ledger, { retired, membersOut, called = {}, logIns = {} }: Change): Ledger {
  const left = { ...retired, ...membersOut };
  const ofLeft = <T>(all: Record<string, T>): Record<string, T> => filterKeys(all, (name) => name in left);
  const named = withField(ledger, "names", { ...ofLeft(fieldOf(ledger, "names")), ...called });
  return withField(named, "logIn", { ...ofLeft(fieldOf(ledger, "logIn")), ...logIns });
}
