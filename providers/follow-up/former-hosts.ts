/** The retired hosts of a ledger, and what the cluster shows about them. */
import { successorOf } from "../change/declared-hosts.ts";
import { hasMember } from "../change/members.ts";
import { withLeavingNodes } from "../change/nodes.ts";
import type { Change, World } from "../change/world.ts";
import { mapValues } from "../collections.ts";
import { changeOf, withNothingOpen } from "../ledger/change.ts";
import { type HostRecord, type Ledger, type Removal, retirementIn, updateOperations } from "../ledger/ledger.ts";
import { addressMatcher } from "../openshift/host/addresses.ts";
import { leavesAs } from "../openshift/host/change-hosts.ts";
import { ifReachable } from "../openshift/host/facts.ts";
import { identityOf } from "../openshift/host/identity.ts";
import { isTraceUnknown } from "../preflight/host-identities.ts";
import { escapeControls } from "../text/quote.ts";
import type { FormerHostState } from "./facts.ts";

/** The operation that retired each host. One that only edited lists has retired nothing. */
export const retiringOperations = ({ hosts }: Ledger): Record<string, Removal> =>
  mapValues(hosts, (record) => {
    const { removal } = retirementIn(record) ?? {};
    return removal?.listsOnly ? undefined : removal;
  });

/** The change in which these hosts leave again. It is for questions, and no run ever carries it out. */
export function changeRetiring(
  names: readonly string[],
  ledger: Ledger,
  basis: Pick<Change, "settings" | "removals">,
): Change {
  const ids = new Set(names.map((name) => retirementIn(ledger.hosts[name] ?? {})?.removal.id));
  const reopened = updateOperations(withNothingOpen(ledger), ({ operation }) =>
    ids.has(operation.id) ? { state: "open" } : undefined,
  );
  return withLeavingNodes(changeOf(reopened, basis));
}

export const knownMachineIn = ({ identity, node }: HostRecord = {}): string | undefined =>
  identity?.machine ?? node?.machine;

/**
 * The state of a host that must not be visited; undefined if it may be.
 * @param change in which the host leaves
 */
export function stateInCluster(
  name: string,
  { removal, machine }: { readonly removal: Removal; readonly machine: string | undefined },
  world: World,
  change: Change,
): FormerHostState | undefined {
  const successor = successorOf(name, change);
  const isItself =
    successor?.name === name &&
    !leavesAs(name, change, "master", "etcd") &&
    successor.role !== "nodes" &&
    successor.role !== "masters";
  if (successor !== undefined && !isItself)
    return { is: "reused", why: `${successor.by} is declared in openshift-masters:${successor.role}` };
  if (isTraceUnknown(world, change)) return { is: "unchecked", why: "the cluster could not be queried" };
  if (removal.state === "open" && !removal.inherited && !removal.followUp) return { is: "unfinished" };
  const isHost = addressMatcher(identityOf(name, change));
  const node = leavesAs(name, change, "node")
    ? ifReachable(world.cluster)?.nodes.find((each) => [each.name, each.address ?? ""].some(isHost))
    : undefined;
  const isMember = leavesAs(name, change, "etcd") && hasMember(name, world, change) === true;
  if (node === undefined && !isMember) return undefined;
  if (removal.state === "open" || removal.state === "waiting") return { is: "unfinished" };
  if (node === undefined || node.machine === undefined || node.machine === machine) return { is: "rejoined" };
  return { is: "reused", why: `the Node ${escapeControls(node.name)} has its name or address` };
}
