/** Finds the retired hosts in the stored state, and checks whether the cluster still has them. */
import { changeOf, withoutOpenOperations } from "../../engine/ledger/change.ts";
import {
  type HostRecord,
  type Ledger,
  type Removal,
  editsOnlyLists,
  mayHaveFinished,
  retirementIn,
  updateOperations,
} from "../../engine/ledger/ledger.ts";
import { leavesAs } from "../../engine/model/change-hosts.ts";
import { successorOf } from "../../engine/model/declared-hosts.ts";
import { isTraceUnknown } from "../../engine/model/foreign-machines.ts";
import { identityOf } from "../../engine/model/identity.ts";
import { hasMember } from "../../engine/model/members.ts";
import { everyRole, forRoles } from "../../engine/model/nodes.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { addressMatcher } from "../../formats/addresses.ts";
import { mapValues } from "../../formats/collections.ts";
import { ifReachable } from "../../formats/facts.ts";
import { type MachineIdentity, isSameMachine } from "../../formats/machines.ts";
import type { Settings } from "../../formats/settings.ts";
import { escapeControls } from "../../formats/text/quote.ts";
import type { FormerHostState } from "./facts.ts";

/** Returns each retired host's retirement record, unless that retirement only edited lists of hosts. */
export const retirementsByHost = ({ hosts }: Ledger): Record<string, Removal> =>
  mapValues(hosts, (record) => {
    const removal = retirementIn(record);
    return removal && editsOnlyLists(removal) ? undefined : removal;
  });

/** Builds a hypothetical change that retires the named hosts again. It is only used for queries and is never applied. */
export function changeThatRetires(names: readonly string[], ledger: Ledger, settings: Settings): Change {
  const operationIds = new Set(names.map((name) => retirementIn(ledger.hosts[name] ?? {})?.id));
  const reopenedLedger = updateOperations(withoutOpenOperations(ledger), ({ operation }) =>
    operationIds.has(operation.id) ? { state: "open" } : undefined,
  );
  return forRoles(everyRole, changeOf(reopenedLedger, settings));
}

export const storedMachineOf = ({ identity, node }: HostRecord = {}): MachineIdentity | undefined =>
  identity?.machine ?? node?.machine;

/** Returns a retired host's state as far as the cluster shows it. `change` must list it as leaving. */
export function stateInCluster(
  name: string,
  { removal, machine }: { readonly removal: Removal; readonly machine: MachineIdentity | undefined },
  world: World,
  change: Change,
): FormerHostState | undefined {
  const successor = successorOf(name, change);
  const isSameHost =
    successor?.name === name &&
    !leavesAs(name, change, "master", "etcd") &&
    successor.role !== "nodes" &&
    successor.role !== "masters";
  if (successor !== undefined && !isSameHost)
    return {
      is: "reused",
      why: `${successor.sharedText} is now used by an entry in \`openshift-masters:${successor.role}\``,
    };
  if (isTraceUnknown(world, change)) return { is: "unchecked", why: "the cluster could not be queried" };
  if (removal.state === "open" && !mayHaveFinished(removal)) return { is: "unfinished" };
  const matchesHost = addressMatcher(identityOf(name, change));
  const node = leavesAs(name, change, "node")
    ? ifReachable(world.cluster)?.nodes.find((candidate) => [candidate.name, candidate.address ?? ""].some(matchesHost))
    : undefined;
  const isMember = leavesAs(name, change, "etcd") && hasMember(name, world, change) === true;
  if (node === undefined && !isMember) return undefined;
  if (removal.state === "open" || removal.state === "waiting") return { is: "unfinished" };
  if (node === undefined) return { is: "rejoined", as: "an etcd member" };
  if (node.machine === undefined || isSameMachine(node.machine, machine))
    return { is: "rejoined", as: isMember ? "a Node and an etcd member" : "a Node" };
  return { is: "reused", why: `its name or address is now used by Node ${escapeControls(node.name)}` };
}
