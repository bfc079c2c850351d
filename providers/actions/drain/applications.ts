/** Groups pods into applications, and plans the drains so that no application loses pods on two hosts at once. */
import type { CapacityFacts, CapacityPod } from "../../cluster/api/capacity-facts.ts";
import { type Pdb, selectsPod } from "../../cluster/api/disruption-budgets.ts";
import { type PodFacts, controllerKey, staysOnNode } from "../../cluster/api/facts.ts";
import { leavesAs } from "../../engine/model/change-hosts.ts";
import { isLeavingNode } from "../../engine/model/nodes.ts";
import { type Change, type World, cannotBeDrained } from "../../engine/model/world.ts";
import { groupBy } from "../../formats/collections.ts";
import { ifKnown, ifReachable, isReachable } from "../../formats/facts.ts";
import { predictRescheduling } from "./capacity.ts";
import { isEvictable, mustMove, namespacedName, dryRunDrain } from "./dry-run.ts";

type ControlledPod = Pick<PodFacts, "namespace" | "owner" | "controller">;

/** A controller, and the number of its pods that must be ready. */
export interface AwaitedController extends ControlledPod {
  readonly ready: number;
}

export const describeController = ({ namespace, controller }: ControlledPod): string =>
  namespacedName({ namespace, name: controller });

/** Checks whether the pod is a replica, which means that its controller can replace it on another Node. */
const isReplica = (pod: Pick<PodFacts, "owner" | "mirror">): boolean =>
  pod.owner !== "" && pod.owner !== "Job" && !staysOnNode(pod);

/** Returns a key that is the same for all pods of one application. */
type ApplicationKeyFn = (pod: ControlledPod) => string;

/** Caches the grouping of pods into applications, which Preflight and the drain's plan need several times. */
const applicationCache = new WeakMap<
  CapacityFacts,
  { readonly pdbs: readonly Pdb[] | undefined; readonly applicationOf: ApplicationKeyFn }
>();

/** Pods that share a controller, DeploymentConfig, PDB or Service, even indirectly, form one application. */
function findApplications({ room, budgets: pdbFacts }: World): ApplicationKeyFn {
  const [facts, pdbs] = [ifKnown(room), ifKnown(pdbFacts)?.budgets];
  if (facts === undefined) return controllerKey;
  const cacheEntry = applicationCache.get(facts);
  if (cacheEntry !== undefined && cacheEntry.pdbs === pdbs) return cacheEntry.applicationOf;
  const applicationOf = groupApplications(facts, pdbs ?? []);
  applicationCache.set(facts, { pdbs, applicationOf });
  return applicationOf;
}

function groupApplications(facts: CapacityFacts, pdbs: readonly Pdb[]): ApplicationKeyFn {
  const replicas = facts.pods.filter(isReplica);
  const services = facts.services
    .filter(({ selector }) => selector.size > 0)
    .map(({ namespace, selector }) => ({ namespace, selector: { labels: selector, requirements: [] } }));
  const deploymentConfigPods = replicas.filter(({ config }) => config !== "");
  const groups = [
    ...groupBy(deploymentConfigPods, ({ namespace, config }) => `${namespace}/${config}`).values(),
    ...[...services, ...pdbs].map(indexPodsByLabel(replicas)),
  ];
  // Merge the controllers of each group with a union-find structure.
  const parents = new Map<string, string>();
  const rootOf = (key: string): string => {
    const path = [key];
    for (let parent = parents.get(key); parent !== undefined; parent = parents.get(parent)) path.push(parent);
    const root = path.pop() ?? key;
    for (const descendant of path) parents.set(descendant, root);
    return root;
  };
  for (const pods of groups) {
    const [root = "", ...otherRoots] = new Set(pods.map((pod) => rootOf(controllerKey(pod))));
    for (const otherRoot of otherRoots) parents.set(otherRoot, root);
  }
  return (pod) => rootOf(controllerKey(pod));
}

/** Returns a function that finds a selector's pods. It uses an index, as a namespace may have thousands of Services. */
function indexPodsByLabel(pods: readonly CapacityPod[]): (query: Pick<Pdb, "namespace" | "selector">) => CapacityPod[] {
  const entries = pods.flatMap((pod) =>
    [[], ...pod.labels].map((label) => ({ pod, key: [pod.namespace, ...label].join("\0") })),
  );
  const index = groupBy(entries, ({ key }) => key);
  return (query) => {
    const [shortestList = []] = [[], ...(query.selector?.labels ?? [])]
      .map((label) => index.get([query.namespace, ...label].join("\0")) ?? [])
      .sort((a, b) => a.length - b.length);
    return shortestList.map(({ pod }) => pod).filter((pod) => selectsPod(query, pod, pod.labels));
  };
}

/** Returns the controllers whose pod template sets `nodeName` to this Node. Their evicted pods come straight back. */
export function pinnedControllers(name: string, { cluster, room }: World): string[] {
  const pinnedKeys = new Set((ifKnown(room)?.pods ?? []).filter((pod) => pod.pinned).map(controllerKey));
  return [...new Set((ifReachable(cluster)?.pods[name] ?? []).map(controllerKey))].filter((key) => pinnedKeys.has(key));
}

export function podsToMove(name: string, world: World): PodFacts[] {
  const pinnedKeys = pinnedControllers(name, world);
  const pods = ifReachable(world.cluster)?.pods[name] ?? [];
  return pods.filter((pod) => mustMove(pod, pinnedKeys));
}

/**
 * Lists the controllers that must be ready before each host is drained. A controller is listed if an earlier drain
 * evicted some of its pods, and its application also runs on this host. `hosts` must be in drain order.
 */
export function planAwaitedPods(
  hosts: readonly string[],
  world: World,
  change: Change,
): Map<string, AwaitedController[]> {
  const facts = ifKnown(world.room);
  if (facts === undefined || hosts.length === 0) return new Map();
  const applicationOf = findApplications(world);
  const unplacedPods = new Set(predictRescheduling(facts, change).unplacedPods.map(({ pod }) => pod));
  const pods = facts.pods.filter((pod) => isReplica(pod) && !pod.ending && !unplacedPods.has(pod));
  const startingPods = new Set(findStartingPods(pods, world, change));
  const countedPods = pods.filter((pod) => pod.ready || startingPods.has(pod));
  const podsByController = groupBy(countedPods, controllerKey);
  const evictedByApp = new Map<string, Map<string, AwaitedController>>();
  const recordEviction = (pod: ControlledPod): void => {
    const { namespace, owner, controller } = pod;
    const [application, key] = [applicationOf(pod), controllerKey(pod)];
    const ready = podsByController.get(key)?.length ?? 0;
    const controllers = evictedByApp.get(application) ?? new Map<string, AwaitedController>();
    if (ready > 0) evictedByApp.set(application, controllers.set(key, { namespace, owner, controller, ready }));
  };
  for (const pod of startingPods) recordEviction(pod);
  return new Map(
    hosts.map((name) => {
      const hostPods = (ifReachable(world.cluster)?.pods[name] ?? []).filter(
        (pod) => isEvictable(pod) && isReplica(pod),
      );
      const awaitedControllers = [...new Set(hostPods.map(applicationOf))].flatMap((key) => [
        ...(evictedByApp.get(key)?.values() ?? []),
      ]);
      for (const pod of hostPods) recordEviction(pod);
      return [name, awaitedControllers];
    }),
  );
}

/**
 * Finds starting pods, which may be replacing pods that an interrupted run evicted. Pods older than `drain.timeout` are
 * ignored, because a pod that never becomes ready would block the retirement forever.
 */
function findStartingPods(pods: readonly CapacityPod[], { cluster, hosts }: World, change: Change): CapacityPod[] {
  const nodes = ifReachable(cluster)?.nodes ?? [];
  if (!nodes.some(({ name, unschedulable }) => unschedulable && leavesAs(name, change, "node"))) return [];
  const now = Math.max(...Object.values(hosts).map((facts) => (isReachable(facts) ? facts.identity.time : 0)));
  return pods.filter((pod) => !pod.ready && !pod.isUnschedulable && pod.created > now - change.settings.drain.timeout);
}

/** Finds applications that already have an unready pod and would also lose a ready pod. Returns both pods for each. */
export function findDegradedApplications(
  movingPods: readonly CapacityPod[],
  world: World,
): { down: CapacityPod; evicted: CapacityPod }[] {
  const applicationOf = findApplications(world);
  const readyReplicas = movingPods.filter((pod) => pod.ready && isReplica(pod));
  const replicasByApp = groupBy(readyReplicas, applicationOf);
  const unreadyPods = (ifKnown(world.room)?.pods ?? []).filter((pod) => isReplica(pod) && !pod.ready && !pod.ending);
  return [...groupBy(unreadyPods, applicationOf)].flatMap(([application, [unreadyPod]]) => {
    const [pod] = replicasByApp.get(application) ?? [];
    return pod === undefined ? [] : [{ down: unreadyPod, evicted: pod }];
  });
}

export interface NodeToDrain {
  readonly name: string;
  readonly isSchedulable: boolean;
  readonly pods: readonly PodFacts[];
  /** The PDBs and applications that the node's pods belong to. */
  readonly podGroups: ReadonlySet<string>;
  readonly isBlocked: boolean;
}

/** Returns the nodes that still need a drain. Nodes that a PDB currently blocks come last. */
export function nodesToDrain(world: World, change: Change): NodeToDrain[] {
  const pdbFacts = ifKnown(world.budgets);
  const cluster = ifReachable(world.cluster);
  const applicationOf = findApplications(world);
  const candidates = (cluster?.nodes ?? []).flatMap(({ name, unschedulable }): NodeToDrain[] => {
    if (!isLeavingNode(name, change) || cannotBeDrained(name, world, change)) return [];
    const pods = (cluster?.pods[name] ?? []).filter(isEvictable);
    if (unschedulable && podsToMove(name, world).length === 0) return [];
    const dryRun = pdbFacts && dryRunDrain(name, pods, pdbFacts);
    // Pods whose PDBs are unknown are assumed to share a PDB.
    const pdbNames = pods.flatMap((_pod, index) => dryRun?.moves[index]?.budgets?.map(namespacedName) ?? ["unknown"]);
    const podGroups = new Set([...pdbNames, ...pods.filter(isReplica).map(applicationOf)]);
    return [
      { name, isSchedulable: !unschedulable, pods, podGroups, isBlocked: (dryRun?.blockingPdbs.length ?? 0) > 0 },
    ];
  });
  return candidates.toSorted((a, b) => Number(a.isBlocked) - Number(b.isBlocked));
}
