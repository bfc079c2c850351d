/** Collects the facts that Preflight needs, from every host that is configured or is still leaving or joining. */
import { nodeIndexOf } from "../../checks/nodes/known-nodes.ts";
import { changeOf, withoutOpenOperations, withRetirements } from "../../engine/ledger/change.ts";
import type { DecisionFacts } from "../../engine/ledger/decision.ts";
import { type Ledger, isUnfinished, listOperations } from "../../engine/ledger/ledger.ts";
import {
  addedMasters,
  begunRetirements,
  deletedMasters,
  deletedNodes,
  rejoinCandidates,
} from "../../engine/ledger/requests.ts";
import type { Session } from "../../engine/lifecycle/session.ts";
import { withLogIns, withRejoining, withStaying } from "../../engine/model/change-edits.ts";
import { loginsOf, stayingHosts } from "../../engine/model/change-hosts.ts";
import { filterKeys, mapValues } from "../../formats/collections.ts";

export async function collectDecisionFacts(
  session: Session,
  ledger: Ledger,
  isFirstRun: boolean,
): Promise<DecisionFacts> {
  const { settings, chain } = session;
  const unfinishedJoins = listOperations(ledger).filter(
    ({ operation }) => operation.direction === "in" && isUnfinished(operation),
  );
  const added = isFirstRun ? [] : addedMasters(ledger, settings);
  const rejoining = rejoinCandidates(ledger, settings);
  const deleted = deletedMasters(ledger, settings);
  const retiring = filterKeys(begunRetirements(ledger, settings), (name) => !(name in deleted));
  const change = changeOf(
    withRetirements(withoutOpenOperations(ledger), { ...retiring, ...deleted }),
    chain.changeBasis(settings),
  );

  // The cluster is queried through the first master that answers, so masters that may not have joined yet come last.
  const maybeNotJoined = new Set([...added, ...unfinishedJoins.map(({ name }) => name)]);
  const declared = stayingHosts(change);
  const inQueryOrder = { ...filterKeys(declared, (name) => !maybeNotJoined.has(name)), ...declared };
  const nodes = settings.retireNodes ? deletedNodes(ledger, settings) : {};
  const logIns = { ...mapValues(nodes, (_address, name) => ledger.hosts[name]?.node?.logIn), ...loginsOf(change) };
  const extraFacts = isFirstRun ? (["undeclared"] as const) : maybeNotJoined.size > 0 ? (["allNodes"] as const) : [];
  const changeToQuery = withLogIns(withRejoining(withStaying(change, inQueryOrder), rejoining), logIns);
  const { world, change: survey } = await session.collectFacts(
    changeToQuery,
    new Set(Object.keys(retiring)),
    extraFacts,
  );

  // If a node has no Node object, only its machine id can show whether the address still belongs to that node.
  const nodeIndex = nodeIndexOf(world);
  const withoutNode = filterKeys(nodes, (name) => {
    const { node, machine } = ledger.hosts[name]?.node ?? {};
    return machine !== undefined && nodeIndex?.byName.has(node ?? name) === false && !(name in world.hosts);
  });
  const hasInheritedJoin = unfinishedJoins.some(({ operation }) => operation.inherited === true);
  return {
    survey,
    world: { ...world, hosts: { ...world.hosts, ...(await session.hosts(withoutNode)) } },
    wasInterrupted: hasInheritedJoin && (await session.driver.probes.wasLastRunInterrupted(session.archive)),
  };
}
