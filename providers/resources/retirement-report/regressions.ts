/** Finds what works worse in the cluster than before the run, and describes each problem in one sentence. */
import { isEvictable } from "../../actions/drain/dry-run.ts";
import { type InitialClusterState, controllerKey } from "../../cluster/api/facts.ts";
import { type LeaseHistories, describeStaleLeases, updateLeaseHistory } from "../../cluster/api/leases.ts";
import type { NodeHeartbeat, PendingPod, VerificationFacts } from "../../cluster/api/verification.ts";
import { pluralize } from "../../engine/pages/layout.ts";
import { groupBy } from "../../formats/collections.ts";
import { escapeControls, truncatedList } from "../../formats/text/quote.ts";

export interface Regression {
  readonly message: string;
  /** True if the problem may be temporary, so the verification keeps waiting. */
  readonly isTransient: boolean;
}

/** The heartbeats and lease renewals seen so far. Hosts' clocks differ, so only a changing timestamp shows activity. */
export interface VerifyProgress {
  /** The time of each Node's last heartbeat when the Node was first queried. */
  readonly first: Readonly<Record<string, number>>;
  readonly leases: LeaseHistories;
}
export const emptyProgress: VerifyProgress = { first: {}, leases: {} };

/** Adds the results of one query to `VerifyProgress`. @param queriedAt seconds since the epoch, by the local clock */
export const updateProgress = (
  { first, leases }: VerifyProgress,
  { nodes, leases: current }: VerificationFacts,
  queriedAt: number,
): VerifyProgress => ({
  first: { ...Object.fromEntries(nodes.map(({ name, lastHeard }) => [name, lastHeard])), ...first },
  leases: updateLeaseHistory(leases, current, queriedAt),
});

export interface VerifyContext {
  readonly initialState: InitialClusterState;
  readonly leavingHosts: readonly string[];
  /** Maps a Node's name to the declared host name. */
  readonly hostOfNode: (node: string) => string;
  /** The time of the latest API start, in seconds since the epoch, or 0 if unknown. */
  readonly lastApiStart: number;
  readonly elapsedSeconds: number;
}

/** The maximum expected difference between two hosts' clocks, in seconds. */
const maxSkewSeconds = 60;
/** The time that the scheduler gets to retry a pod that it could not schedule. */
const secondsToReschedule = 30;
const [maxNames, maxSentences] = [3, 12];
const noReason = "no reason is reported";

export function findRegressions(
  facts: VerificationFacts,
  progress: VerifyProgress,
  queriedAt: number,
  verifyContext: VerifyContext,
): Regression[] {
  const regressions = [
    ...facts.unknown.map((why) => transientRegression(`Could not query the cluster: ${why}`)),
    ...nodeRegressions(facts.nodes, progress, verifyContext),
    ...describeStaleLeases(progress.leases, queriedAt).map(transientRegression),
    ...podRegressions(facts.pending, verifyContext),
  ];
  const hiddenItems = regressions.slice(maxSentences);
  if (hiddenItems.length === 0) return regressions;
  const summary = {
    message: `${pluralize(hiddenItems.length, "more problem is", "more problems are")} not shown.`,
    isTransient: hiddenItems.some(({ isTransient }) => isTransient),
  };
  return [...regressions.slice(0, maxSentences), summary];
}

const transientRegression = (message: string): Regression => ({ message, isTransient: true });

function nodeRegressions(
  nodes: readonly NodeHeartbeat[],
  { first }: VerifyProgress,
  verifyContext: VerifyContext,
): Regression[] {
  const { initialState: before, leavingHosts: leaving, hostOfNode: declared, lastApiStart: since } = verifyContext;
  const wasReadyByNode = before.nodes ?? {};
  const remainingNodes = nodes
    .map((node) => ({ ...node, name: declared(node.name), first: first[node.name] ?? node.lastHeard }))
    .filter(({ name }) => !leaving.includes(name));
  const existingNames = new Set(remainingNodes.map(({ name }) => name));
  const missingNodes = Object.keys(wasReadyByNode).filter(
    (name) => wasReadyByNode[name] && !existingNames.has(name) && !leaving.includes(name),
  );
  const hasHeartbeat = (node: (typeof remainingNodes)[number]): boolean =>
    node.lastHeard === 0 ||
    node.lastHeard > node.first ||
    (since > 0 && node.lastHeard > (since + maxSkewSeconds) * 1000);
  const notReadyNodes = remainingNodes.filter(({ ready }) => !ready);
  const alreadyDownNodes = notReadyNodes.filter(({ name }) => wasReadyByNode[name] === false);
  const why = ({ message }: NodeHeartbeat): string => message || noReason;
  const newlyDownNodes = notReadyNodes.filter((node) => !alreadyDownNodes.includes(node));
  const silentNodes = remainingNodes.filter((node) => node.ready && !hasHeartbeat(node));
  return [
    ...groupsOf(newlyDownNodes, why).map(({ names, is, reason }) =>
      transientRegression(`${names} ${is} NotReady: ${reason}`),
    ),
    ...groupsOf(alreadyDownNodes, why).map(({ names, is, was, reason }) => ({
      message: `${names} ${was} NotReady before this run, and still ${is}: ${reason}`,
      isTransient: false,
    })),
    ...groupsOf(silentNodes).map(({ names, is }) =>
      transientRegression(
        `${names} ${is} marked Ready, but sent no heartbeat since the last API server restart. Check that the node service is running there.`,
      ),
    ),
    ...groupsOf(nodes.length === 0 ? [] : missingNodes.map((name) => ({ name }))).map(({ names, is, was }) =>
      transientRegression(`${names} ${was} Ready before this run, but ${is} no longer in the cluster's list of Nodes.`),
    ),
  ];
}

/** Reports Pending pods that replace evicted pods. A replacement is recognized by having the same controller. */
function podRegressions(
  pendingPods: readonly PendingPod[],
  { initialState: before, leavingHosts: leaving, elapsedSeconds }: VerifyContext,
): Regression[] {
  const evictedControllers = new Set(
    leaving.flatMap((host) => (before.pods[host] ?? []).filter(isEvictable).map(controllerKey)),
  );
  const replacements = pendingPods.filter((pod) => pod.controller !== "" && evictedControllers.has(controllerKey(pod)));
  const named = replacements.map((pod) => ({ ...pod, name: escapeControls(`${pod.namespace}/${pod.name}`) }));
  return groupsOf(named, ({ reason }) => reason || noReason).map(({ names, is, reason, first }) => ({
    message: `${names} (replacing ${is === "is" ? "an evicted pod" : "evicted pods"}) ${is} Pending: ${reason}`,
    isTransient: first.isScheduled || first.reason === "" || elapsedSeconds < secondsToReschedule,
  }));
}

/** Groups the items with the same reason for one sentence, because a cluster may lose 300 Nodes at once. */
function groupsOf<T extends { readonly name: string }>(items: readonly T[], reasonOf: (item: T) => string = () => "") {
  return [...groupBy(items, reasonOf)].map(([reason, group]) => {
    const names = group.map(({ name }) => name);
    const [is, was] = group.length === 1 ? (["is", "was"] as const) : (["are", "were"] as const);
    return { names: truncatedList(names, maxNames), is, was, reason, first: group[0] };
  });
}
