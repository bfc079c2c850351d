/** Finds the removals that the stack configuration requests, and that no `up` has finished. */
import { undeclaredHosts } from "../../providers/checks/list-of-masters/undeclared/verdicts.ts";
import { withRetirements } from "../../providers/engine/ledger/change.ts";
import { closeFinishedOperations } from "../../providers/engine/ledger/finished-operations.ts";
import {
  type Ledger,
  type Operation,
  emptyLedger,
  fieldByHost,
  isUnfinished,
  removalsOn,
  withField,
  withOperations,
} from "../../providers/engine/ledger/ledger.ts";
import { deletedEtcdHosts, deletedMasters, startedRetirements } from "../../providers/engine/ledger/requests.ts";
import { stayingAs } from "../../providers/engine/model/change-hosts.ts";
import { hasMember } from "../../providers/engine/model/members.ts";
import type { Observation } from "../../providers/engine/model/world.ts";
import { filterKeys, mapValues } from "../../providers/formats/collections.ts";
import { addressesOf } from "../../providers/formats/roles.ts";
import { mastersWithoutEtcd } from "../../providers/formats/settings.ts";

/**
 * @param readLedger is called only if the cluster has a host without an entry. Otherwise `doctor` needs no Pulumi.
 * @returns a ledger that has only these removals
 */
export async function findPendingRemovals(
  { world, change }: Observation,
  readLedger: () => Promise<Ledger>,
): Promise<Ledger> {
  const { settings } = change;
  const declared = stayingAs(change, "master", "etcd");
  const hasUndeclared = undeclaredHosts(world, change, declared).length > 0;
  const stored = closeFinishedOperations(hasUndeclared ? await readLedger() : emptyLedger, world, change);
  // An entry that was renamed is not a retirement.
  const isUndeclared = (name: string, address: string): boolean =>
    !(name in declared) && !Object.values(declared).includes(address);
  const masters = filterKeys(
    { ...startedRetirements(stored, settings), ...deletedMasters(stored, settings) },
    isUndeclared,
  );
  const startedRemovals = filterKeys(removalsOn(stored, "etcd"), (_name, removal) => isUnfinished(removal));
  const members = {
    ...filterKeys({ ...addressesOf(startedRemovals), ...deletedEtcdHosts(stored, settings) }, isUndeclared),
    ...filterKeys(
      declared,
      (name) => mastersWithoutEtcd(settings).includes(name) && hasMember(name, world, change) === true,
    ),
  };
  const removals = mapValues(members, (address): Operation<"etcd"> => ({
    id: "undecided",
    address,
    roles: ["etcd"],
    state: "open",
    direction: "out",
  }));
  const logins = filterKeys(fieldByHost(stored, "logIn"), (name) => name in masters || name in members);
  return withField(withOperations(withRetirements(emptyLedger, masters), "etcd", removals), "logIn", logins);
}
