/** Chooses the lists that a change needs. A large cluster is asked only about the leaving Nodes and their neighbours. */
import { groupBy, splitIntoChunks } from "../../formats/collections.ts";
import type { Unknown } from "../../formats/facts.ts";
import { type ScriptRunner, queryOrUnknown } from "../../remote/host/host.ts";
import { type CapacityFacts, type CapacityRows, matchesNodeLabels, parseCapacityRows } from "./capacity-facts.ts";
import { type CapacityList, capacityProbe } from "./capacity-probe.ts";
import { controllerKey, staysOnNode } from "./facts.ts";
import { listTimeout, listUrl, podsWhere } from "./list-script.ts";

/** The most pods that are listed at once. 3.11 supports 150,000, and the count includes those that have finished. */
const maxListedPods = 200_000;

/** Up to this number of pods, whole lists are always read. */
const smallClusterPods = 5000;

/** Starting `oc` for another list takes as long as reading this many objects. */
const objectsPerList = 200;

/** A cluster with more than `maxListedPods` gets a forecast only if the evicted pods can run on so few Nodes. */
const maxNodesOfLargerCluster = 100;

/** Keeps a script far below the 128 KiB that Linux allows for one argument. */
const listsPerScript = 200;

const resourceByOwner = new Map([
  ["ReplicationController", "replicationcontrollers"],
  ["ReplicaSet", "replicasets.apps"],
  ["StatefulSet", "statefulsets.apps"],
  ["Job", "jobs.batch"],
]);

async function queryLists(
  host: ScriptRunner,
  what: string,
  lists: readonly CapacityList[],
): Promise<CapacityRows[] | Unknown> {
  const answers: CapacityRows[] = [];
  for (const batch of splitIntoChunks(lists, listsPerScript)) {
    const options = { what: `listing ${what}`, deadline: 2 * listTimeout, limit: 2 ** 28 };
    const rows = await queryOrUnknown(host, capacityProbe(batch), options, (out) => parseCapacityRows(out, batch));
    if ("unknown" in rows) return rows;
    answers.push(rows);
  }
  return answers;
}

const podsOfNode = (node: string): CapacityList => ({ kind: "pods", url: podsWhere("spec.nodeName", node) });
const podsIn = (namespace?: string): CapacityList => ({ kind: "pods", url: listUrl("pods", namespace) });
const queryNamespaces = (host: ScriptRunner, namespaces: readonly string[]): Promise<CapacityRows[] | Unknown> =>
  queryLists(host, "the pods of some namespaces", namespaces.map(podsIn));

/** A pod may be in several lists. The last answer is the newest. */
function joined(answers: readonly CapacityRows[]): CapacityFacts {
  const pinnedNodes = new Map(answers.flatMap(({ pins }) => pins));
  const pods = new Map(answers.flatMap(({ pods }) => pods).map((pod) => [`${pod.namespace}/${pod.name}`, pod]));
  return {
    nodes: answers.flatMap(({ nodes }) => nodes),
    pods: [...pods.values()].map((pod) =>
      pinnedNodes.get(controllerKey(pod)) === pod.node ? { ...pod, pinned: true } : pod,
    ),
    volumes: answers.flatMap(({ volumes }) => volumes),
    services: answers.flatMap(({ services }) => services),
  };
}

/** Lists the unfinished pods of these namespaces. */
export async function probeWorkloads(
  host: ScriptRunner,
  namespaces: readonly string[],
): Promise<CapacityFacts | Unknown> {
  const answers = await queryNamespaces(host, namespaces);
  return "unknown" in answers ? answers : joined(answers);
}

/** If only the pods of the remaining Nodes cannot be listed, the result lacks nothing but the forecast. */
export async function probeCapacity(host: ScriptRunner, leaving: readonly string[]): Promise<CapacityFacts | Unknown> {
  const own = await queryLists(host, "the Nodes, the volumes and the leaving pods", [
    { kind: "nodes", url: listUrl("nodes") },
    { kind: "volumes", url: listUrl("persistentvolumes") },
    ...leaving.map(podsOfNode),
  ]);
  if ("unknown" in own) return own;
  const [{ nodes, pods }, podCount] = [joined(own), own[0]?.podCount ?? 0];
  const prefersWholeList = (parts: number): boolean => podCount <= Math.max(smallClusterPods, parts * objectsPerList);
  const scopesOf = (namespaces: readonly string[]): (string | undefined)[] =>
    prefersWholeList(new Set(namespaces).size) ? [undefined] : [...new Set(namespaces)];
  // The routers and the registry are usually in `default`.
  const namespaces = [...new Set(["default", ...pods.map(({ namespace }) => namespace)])];

  const movingPods = pods.filter((pod) => !staysOnNode(pod));
  const rules = groupBy(movingPods, ({ selector, nodeAffinity }) => JSON.stringify([[...selector], nodeAffinity]));
  const targets = nodes.filter(
    (node) => !leaving.includes(node.name) && [...rules.values()].some(([pod]) => matchesNodeLabels(pod, node)),
  );
  const listsAll = podCount <= maxListedPods && prefersWholeList(namespaces.length + targets.length);
  const elsewhere =
    podCount > maxListedPods && targets.length > maxNodesOfLargerCluster
      ? { unknown: `the cluster has ${podCount} pods, and the limit for a forecast is ${maxListedPods}` }
      : await queryLists(
          host,
          "the pods of the remaining Nodes",
          listsAll ? [podsIn()] : targets.map(({ name }) => podsOfNode(name)),
        );
  const isPartial = !listsAll || "unknown" in elsewhere;
  const replicas = isPartial ? await queryNamespaces(host, namespaces) : [];
  if ("unknown" in replicas) return replicas;

  const controllerLists = [...groupBy(movingPods, ({ owner }) => owner)].flatMap(([owner, owned]): CapacityList[] => {
    const resource = resourceByOwner.get(owner);
    if (resource === undefined) return [];
    const scopes = scopesOf(owned.map(({ namespace }) => namespace));
    return scopes.map((scope) => ({ kind: "controllers", url: listUrl(resource, scope), owner }));
  });
  const neighbours = await queryLists(host, "the applications of the leaving pods", [
    ...scopesOf(namespaces).map((scope) => ({ kind: "services", url: listUrl("services", scope) }) as const),
    ...controllerLists,
  ]);
  if ("unknown" in neighbours) return neighbours;
  return "unknown" in elsewhere
    ? { ...joined([...own, ...replicas, ...neighbours]), isPartial, noForecast: elsewhere.unknown }
    : { ...joined([...own, ...elsewhere, ...replicas, ...neighbours]), isPartial };
}
