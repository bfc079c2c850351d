/** Finds what works worse in the cluster than before the run, and describes each problem in one sentence. */
import { isEvictable } from "../../actions/drain/dry-run.ts";
import { type InitialClusterState, controllerKey } from "../../cluster/api/facts.ts";
import { type LeaseHistories, describeStaleLeases, updateLeaseHistory } from "../../cluster/api/leases.ts";
import type { NodeHeartbeat, PendingPod, VerificationFacts } from "../../cluster/api/verification.ts";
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
export const noProgress: VerifyProgress = { first: {}, leases: {} };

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
  readonly before: InitialClusterState;
  readonly leaving: readonly string[];
  /** Maps a Node's name to the declared host name. */
  readonly declared: (node: string) => string;
  /** The time of the latest API start, in seconds since the epoch, or 0 if unknown. */
  readonly since: number;
  readonly elapsed: number;
}

/** The maximum expected difference between two hosts' clocks, in seconds. */
const maxClockSkew = 60;
/** The time that the scheduler gets to retry a pod that it could not schedule. */
const secondsToReschedule = 30;
const [maxNames, maxSentences] = [3, 12];

export function findRegressions(
  facts: VerificationFacts,
  progress: VerifyProgress,
  queriedAt: number,
  verifyContext: VerifyContext,
): Regression[] {
  const all = [
    ...facts.unknown.map((why) => transientRegression(`the cluster could not be asked: ${why}`)),
    ...nodeRegressions(facts.nodes, progress, verifyContext),
    ...describeStaleLeases(progress.leases, queriedAt).map(transientRegression),
    ...podRegressions(facts.pending, verifyContext),
  ];
  const omitted = all.slice(maxSentences);
  if (omitted.length === 0) return all;
  const summary = {
    message: `and ${omitted.length} more`,
    isTransient: omitted.some(({ isTransient }) => isTransient),
  };
  return [...all.slice(0, maxSentences), summary];
}

const transientRegression = (message: string): Regression => ({ message, isTransient: true });

function nodeRegressions(
  nodes: readonly NodeHeartbeat[],
  { first }: VerifyProgress,
  verifyContext: VerifyContext,
): Regression[] {
  const { before, leaving, declared, since } = verifyContext;
  const wasReady = before.nodes ?? {};
  const staying = nodes
    .map((node) => ({ ...node, name: declared(node.name), first: first[node.name] ?? node.lastHeard }))
    .filter(({ name }) => !leaving.includes(name));
  const existing = new Set(staying.map(({ name }) => name));
  const missingNodes = Object.keys(wasReady).filter(
    (name) => wasReady[name] && !existing.has(name) && !leaving.includes(name),
  );
  const hasHeartbeat = (node: (typeof staying)[number]): boolean =>
    node.lastHeard === 0 ||
    node.lastHeard > node.first ||
    (since > 0 && node.lastHeard > (since + maxClockSkew) * 1000);
  const down = staying.filter(({ ready }) => !ready);
  const alreadyDown = down.filter(({ name }) => wasReady[name] === false);
  const why = ({ message }: NodeHeartbeat): string => (message === "" ? "it gives no reason" : message);
  return [
    ...describeByReason(
      down.filter((node) => !alreadyDown.includes(node)),
      (names, isSingle) => transientRegression(`${names} ${isSingle ? "is" : "are"} NotReady: `),
      why,
    ),
    ...describeByReason(
      alreadyDown,
      (names, isSingle) => ({
        message: `${names} ${isSingle ? "was" : "were"} NotReady before this run, and still ${isSingle ? "is" : "are"}: `,
        isTransient: false,
      }),
      why,
    ),
    ...describeByReason(
      staying.filter((node) => node.ready && !hasHeartbeat(node)),
      (names, isSingle) => transientRegression(`${names} ${isSingle ? "is" : "are"} called Ready, but `),
      () => "sent no heartbeat since the last API restarted; look at the node service there",
    ),
    ...(nodes.length === 0
      ? []
      : describeByReason(
          missingNodes.map((name) => ({ name })),
          (names, isSingle) => transientRegression(`${names} ${isSingle ? "was" : "were"} Ready before this run, and `),
          () => "the cluster has no such Node any more",
        )),
  ];
}

/** Reports Pending pods that replace evicted pods. A replacement is recognized by having the same controller. */
function podRegressions(pending: readonly PendingPod[], { before, leaving, elapsed }: VerifyContext): Regression[] {
  const evictedControllers = new Set(
    leaving.flatMap((host) => (before.pods[host] ?? []).filter(isEvictable).map(controllerKey)),
  );
  const replacements = pending.filter((pod) => pod.controller !== "" && evictedControllers.has(controllerKey(pod)));
  return describeByReason(
    replacements.map((pod) => ({ ...pod, name: escapeControls(`${pod.namespace}/${pod.name}`) })),
    (names, isSingle, { isScheduled, reason }) => ({
      message: `${names}, in place of ${isSingle ? "a pod" : "pods"} that the drain moved, ${isSingle ? "is" : "are"} Pending: `,
      isTransient: isScheduled || reason === "" || elapsed < secondsToReschedule,
    }),
    ({ reason }) => (reason === "" ? "nobody says why" : reason),
  );
}

/** Writes one sentence for all items with the same reason, because a cluster may lose 300 Nodes at once. */
function describeByReason<T extends { readonly name: string }>(
  items: readonly T[],
  sentenceStart: (names: string, isSingle: boolean, first: T) => Regression,
  reason: (item: T) => string,
): Regression[] {
  return [...groupBy(items, reason)].map(([why, group]) => {
    const names = group.map(({ name }) => name);
    const { message, isTransient } = sentenceStart(truncatedList(names, maxNames), group.length === 1, group[0]);
    return { message: `${message}${why}`, isTransient };
  });
}
