/** Collects the facts that Preflight needs, from every host that is configured or is still leaving or joining. */
import { nodeIndexOf } from "../../checks/nodes/known-nodes.ts";
import { changeOf, withoutOpenOperations, withRetirements } from "../../engine/ledger/change.ts";
import type { DecisionFacts } from "../../engine/ledger/decision.ts";
import { type Ledger, isRemoval, isUnfinished, listOperations } from "../../engine/ledger/ledger.ts";
import {
  addedMasters,
  startedRetirements,
  deletedMasters,
  deletedNodes,
  rejoinCandidates,
} from "../../engine/ledger/requests.ts";
import { isUnconfirmed } from "../../engine/ledger/unconfirmed.ts";
import type { Session } from "../../engine/lifecycle/session.ts";
import { withLogIns, withRejoining, withStaying } from "../../engine/model/change-edits.ts";
import { loginsOf, stayingHosts } from "../../engine/model/change-hosts.ts";
import { filterKeys, mapValues } from "../../formats/collections.ts";

export async function collectDecisionFacts(
  session: Session,
  ledger: Ledger,
  isFirstRun: boolean,
): Promise<DecisionFacts> {
  const { settings } = session;
  const unfinishedJoins = listOperations(ledger).filter(
    ({ operation }) => !isRemoval(operation) && isUnfinished(operation),
  );
  const newMasters = isFirstRun ? [] : addedMasters(ledger, settings);
  const rejoinHosts = rejoinCandidates(ledger, settings);
  const removedMasters = deletedMasters(ledger, settings);
  const retiringMasters = filterKeys(startedRetirements(ledger, settings), (name) => !(name in removedMasters));
  const change = changeOf(
    withRetirements(withoutOpenOperations(ledger), { ...retiringMasters, ...removedMasters }),
    settings,
  );

  // The cluster is queried through the first master that answers, so masters that may not have joined yet come last.
  const joiningHosts = new Set([...newMasters, ...unfinishedJoins.map(({ name }) => name)]);
  const configuredHosts = stayingHosts(change);
  const orderedHosts = { ...filterKeys(configuredHosts, (name) => !joiningHosts.has(name)), ...configuredHosts };
  const nodes = settings.retireNodes ? deletedNodes(ledger, settings) : {};
  const logIns = { ...mapValues(nodes, (_address, name) => ledger.hosts[name]?.node?.logIn), ...loginsOf(change) };
  const extraFacts = isFirstRun ? (["undeclared"] as const) : joiningHosts.size > 0 ? (["allNodes"] as const) : [];
  const changeToQuery = withLogIns(withRejoining(withStaying(change, orderedHosts), rejoinHosts), logIns);
  const { world, change: queriedChange } = await session.collectFacts(
    changeToQuery,
    new Set(Object.keys(retiringMasters)),
    extraFacts,
  );

  // If a node has no Node object, only its machine id can show whether the address still belongs to that node.
  const nodeIndex = nodeIndexOf(world);
  const unregisteredNodes = filterKeys(nodes, (name) => {
    const { node, machine } = ledger.hosts[name]?.node ?? {};
    return machine !== undefined && nodeIndex?.byName.has(node ?? name) === false && !(name in world.hosts);
  });
  const hasLegacyJoin = unfinishedJoins.some(({ operation }) => isUnconfirmed(operation));
  return {
    provisionalChange: queriedChange,
    world: { ...world, hosts: { ...world.hosts, ...(await session.hosts(unregisteredNodes)) } },
    wasInterrupted: hasLegacyJoin && (await session.driver.probes.wasLastRunInterrupted(session.archive)),
  };
}
