/** Collects optional facts through a remaining master: PDBs, SDN pods, capacity, egress IPs and Node heartbeats. */
import type { CapacityFacts } from "../cluster/api/capacity-facts.ts";
import { type PdbFacts, maxPdbOutputBytes, parsePdbFacts, pdbProbe } from "../cluster/api/disruption-budgets.ts";
import type { ClusterNode } from "../cluster/api/facts.ts";
import { usesOpenShiftSdn } from "../cluster/api/sdn.ts";
import { type VerificationFacts, parseVerificationFacts, verificationProbe } from "../cluster/api/verification.ts";
import {
  type FactSource,
  masterToQuery,
  noMasterToQuery,
  queryApi,
  reachableMasters,
} from "../engine/lifecycle/fact-access.ts";
import type { StepContext } from "../engine/lifecycle/session.ts";
import { queryInStep } from "../engine/lifecycle/step-context.ts";
import { type KnownHosts, leavingAs, returningHosts, stayingMasters } from "../engine/model/change-hosts.ts";
import { nodeNamesByHost } from "../engine/model/identity.ts";
import { isLeavingNode } from "../engine/model/nodes.ts";
import { type Change, type World, cannotBeDrained } from "../engine/model/world.ts";
import { type Unknown, ifReachable, isReachable } from "../formats/facts.ts";
import { messageOf } from "../formats/text/explained-error.ts";
import { type RemoteHost, queryOrUnknown } from "../remote/host/host.ts";
import { isEvictable, isFinished } from "./drain/dry-run.ts";

/** Queries the PDBs and the pods of these nodes. A failed query returns `unknown` with the reason. */
export async function probePdbs(
  host: RemoteHost,
  nodes: readonly string[],
  change: KnownHosts,
  needsJobs = false,
): Promise<PdbFacts | Unknown> {
  // The output limit is doubled, because base64 encoding makes the output larger.
  const options = { what: "listing PodDisruptionBudgets", deadline: 90 + nodes.length, limit: 2 * maxPdbOutputBytes };
  const script = pdbProbe(nodes, needsJobs, nodeNamesByHost(nodes, change));
  return queryOrUnknown(host, script, options, (stdout) => parsePdbFacts(stdout, nodes, needsJobs));
}

/** Collects the PDBs (`world.budgets`) if a leaving host has a pod that a drain would evict or delete. */
export async function collectPdbs(session: FactSource, world: World, change: Change): Promise<Partial<World>> {
  const { cluster } = world;
  if (!isReachable(cluster)) return {};
  const nodes = Object.keys(leavingAs(change, "node")).filter(
    (name) =>
      (cluster.pods[name] ?? []).some((pod) => isEvictable(pod) || isFinished(pod)) &&
      !cannotBeDrained(name, world, change),
  );
  const needsJobs = nodes.some((name) => cluster.pods[name]?.some((pod) => isFinished(pod) && pod.owner === "Job"));
  if (nodes.length === 0) return {};
  let pdbs: PdbFacts | Unknown = noMasterToQuery;
  for (const [name, address] of reachableMasters(world, change)) {
    pdbs = await session.driver.probes.budgets(session.host(name, address), nodes, change, needsJobs);
    if (!("unknown" in pdbs)) break;
  }
  return { budgets: pdbs };
}

export async function collectSdn(session: FactSource, world: World, change: Change): Promise<Partial<World>> {
  const [master = ""] = masterToQuery(world, change) ?? [];
  if (!usesOpenShiftSdn(ifReachable(world.hosts[master])?.files.masterConfig?.text ?? "")) return {};
  return { sdn: await queryApi(session, world, change, (host) => session.driver.probes.sdn(host)) };
}

/** Collects the capacity (`world.room`) if a leaving node is still registered, or a master has pods to evict. */
export async function collectCapacity(session: FactSource, world: World, change: Change): Promise<Partial<World>> {
  const cluster = ifReachable(world.cluster);
  const needsCapacity = ({ name }: ClusterNode): boolean =>
    isLeavingNode(name, change) || (cluster?.pods[name] ?? []).some(isEvictable);
  return cluster?.nodes.some(needsCapacity) === true ? { room: await queryCapacity(session, world, change) } : {};
}

export const queryCapacity = (session: FactSource, world: World, change: Change): Promise<CapacityFacts | Unknown> =>
  queryApi(session, world, change, (host) =>
    session.driver.probes.capacity(host, Object.keys(leavingAs(change, "node")), change),
  );

/** Collects the egress IPs (`world.egress`) if a Node leaves, or if a returning master had egress settings. */
export async function collectEgress(session: FactSource, world: World, change: Change): Promise<Partial<World>> {
  const isNeeded =
    Object.keys(leavingAs(change, "node")).length > 0 ||
    Object.values(returningHosts(change)).some(({ egress }) => egress !== undefined);
  if (!isNeeded) return {};
  return { egress: await queryApi(session, world, change, (host) => session.driver.probes.egress(host)) };
}

/** Records each Node's heartbeat time after the last restart, so the final check waits less for a newer heartbeat. */
export async function recordHeartbeats(context: StepContext): Promise<void> {
  const [host] = stayingMasters(context.change);
  if (host === undefined || Object.keys(context.session.sharedFacts.heartbeats).length > 0) return;
  const { nodes } = await queryVerificationFacts(context, host);
  context.session.shareFacts({ heartbeats: Object.fromEntries(nodes.map(({ name, lastHeard }) => [name, lastHeard])) });
}

export async function queryVerificationFacts(context: StepContext, host: string): Promise<VerificationFacts> {
  try {
    const what = "checking the cluster's Nodes, leases and pending pods";
    return await queryInStep(context, host, verificationProbe(), what, 60, parseVerificationFacts);
  } catch (error) {
    return { nodes: [], leases: {}, pending: [], unknown: [messageOf(error)] };
  }
}
