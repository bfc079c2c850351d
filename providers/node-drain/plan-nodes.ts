/** Plans the drains of nodes that leave, in waves, and fewer routers or registries where no host is left for them. */
import { isLeavingNode, leavingNodeNames } from "../change/nodes.ts";
import { answeredCluster } from "../change/planner.ts";
import type { Step, Steps } from "../change/step.ts";
import { type Change, isBeyondDraining, type World } from "../change/world.ts";
import { groupBy } from "../collections.ts";
import type { PodFacts } from "../openshift/cluster/facts.ts";
import { leavingMasters, stayingMasters } from "../openshift/host/change-hosts.ts";
import { ifReachable } from "../openshift/host/facts.ts";
import { nodeNameOf } from "../openshift/host/identity.ts";
import { sh } from "../text/quote.ts";
import { Unanswered } from "../text/refusal.ts";
import {
  controllerKey,
  finishedPodsInTheWay,
  firstFew,
  isEvictable,
  namespacedName,
  rehearseDrain,
} from "./drain-rehearsal.ts";
import { evictionOf, planDeletion } from "./plan-eviction.ts";
import type { RoomPod } from "./room/facts.ts";
import type { UnplacedPod } from "./room/placement.ts";
import { rehearseRoom, type Scaling } from "./room/rehearsal.ts";

/** The pods of one controller, and how many of them are to be ready. */
export interface ReadyPods extends Pick<PodFacts, "namespace" | "owner" | "controller"> {
  readonly ready: number;
}

declare module "../change/step.ts" {
  interface Steps {
    "drain-node": Omit<Steps["drain"], "back"> & {
      /** Earlier drains have moved pods of these controllers: this one waits until they are ready again. */
      readonly awaits: readonly ReadyPods[];
      /** If it is blocked, the node is made schedulable again. */
      readonly uncordon: boolean;
    };
    scale: Omit<Scaling, "why">;
  }
}

/** A drain holds one of the eight channels of its master's connection, and what it asks meanwhile two more. */
const drainsOnOneMaster = 2;

interface NodeToDrain {
  readonly name: string;
  readonly isSchedulable: boolean;
  readonly pods: readonly PodFacts[];
  /** The budgets and controllers of its pods. */
  readonly shares: ReadonlySet<string>;
  readonly isBlocked: boolean;
}

/** The nodes that are not drained yet; those that a budget blocks now come last. */
export function nodesToDrain(world: World, change: Change): NodeToDrain[] {
  const { budgets } = world;
  const cluster = ifReachable(world.cluster);
  const all = (cluster?.nodes ?? []).flatMap(({ name, unschedulable }): NodeToDrain[] => {
    if (!isLeavingNode(name, change) || isBeyondDraining(name, world, change)) return [];
    const pods = (cluster?.pods[name] ?? []).filter(isEvictable);
    if (pods.length === 0 && unschedulable) return [];
    const rehearsal = budgets && !("unknown" in budgets) ? rehearseDrain(name, pods, budgets) : undefined;
    // pods whose budgets are not known may share one
    const under = pods.flatMap((_pod, at) => rehearsal?.moves[at]?.budgets?.map(namespacedName) ?? ["unknown"]);
    const shares = new Set([...under, ...pods.filter(isReplica).map(controllerKey)]);
    return [{ name, isSchedulable: !unschedulable, pods, shares, isBlocked: (rehearsal?.blocking.length ?? 0) > 0 }];
  });
  return all.toSorted((a, b) => Number(a.isBlocked) - Number(b.isBlocked));
}

/** One of several pods that stand in for each other. */
const isReplica = ({ owner }: PodFacts): boolean => owner !== "" && owner !== "Job";

/** Each node goes into the first wave that has room and shares nothing with it. */
function wavesOf(nodes: readonly NodeToDrain[], atOnce: number): NodeToDrain[][] {
  const waves: NodeToDrain[][] = [];
  for (const node of nodes) {
    const isApart = (other: NodeToDrain): boolean =>
      other.isBlocked === node.isBlocked && ![...node.shares].some((key) => other.shares.has(key));
    const wave = waves.find((others) => others.length < atOnce && others.every(isApart));
    if (wave === undefined) waves.push([node]);
    else wave.push(node);
  }
  return waves;
}

/** The steps that follow once every leaving host is unschedulable. */
export function planNodeDrains(world: World, change: Change): Step[] {
  if (leavingNodeNames(change).length === 0) return [];
  const { room: facts } = world;
  if (facts !== undefined && "unknown" in facts)
    throw new Unanswered(`what the pods want could not be asked: ${facts.unknown}`);
  const room = facts && rehearseRoom(facts, change);
  const ready = readyAfterMoving(facts?.pods ?? [], room?.unplaced ?? []);
  const { pods } = answeredCluster(world);
  const masters = stayingMasters(change);
  const moved = new Set(leavingMasters(change).flatMap((name) => (pods[name] ?? []).map(controllerKey)));
  const atOnce = Math.min(change.settings.drain.atOnce, drainsOnOneMaster * masters.length);
  const drains = wavesOf(nodesToDrain(world, change), atOnce).flatMap((wave, number) =>
    wave.flatMap((node, at): Step[] => {
      const through = masters[at % masters.length] ?? "";
      const awaits = [...node.shares].flatMap((key) => (moved.has(key) ? (ready.get(key) ?? []) : []));
      for (const key of node.shares) moved.add(key);
      const finished = finishedPodsInTheWay(node.name, pods[node.name] ?? [], world.budgets);
      return [...planDeletion(node.name, through, finished), nodeDrainStep(node, through, awaits, world, change)].map(
        (step) => ({ ...step, wave: { number, node: node.name } }),
      );
    }),
  );
  const scalings = (room?.scalings ?? []).filter(({ to }) => to > 0);
  return [...drains, ...scalings.map((scaling) => scaleStep(scaling, masters[0] ?? ""))];
}

/** For each controller, its pods that are ready now and keep or find a host. */
function readyAfterMoving(pods: readonly RoomPod[], unplaced: readonly UnplacedPod[]): Map<string, ReadyPods> {
  const lost = new Set(unplaced.map(({ pod }) => pod));
  const ready = groupBy(
    pods.filter((pod) => pod.ready && !pod.ending && !lost.has(pod)),
    controllerKey,
  );
  return new Map(
    [...ready].map(([key, some]) => {
      const [{ namespace, owner, controller }] = some;
      return [key, { namespace, owner, controller, ready: some.length }];
    }),
  );
}

export const controllerInWords = ({ namespace, controller }: ReadyPods): string =>
  namespacedName({ namespace, name: controller });

function nodeDrainStep(
  { name: node, pods, isSchedulable }: NodeToDrain,
  through: string,
  awaits: readonly ReadyPods[],
  world: World,
  change: Change,
): Step<"drain-node"> {
  const { commands, ...eviction } = evictionOf(node, pods, world, change);
  const uncordon = isSchedulable && change.settings.drain.blocked === "put-back";
  const wait = `first waits until the moved pods of ${firstFew(awaits.map(controllerInWords))} are ready elsewhere`;
  return {
    do: "drain-node",
    host: through,
    ...eviction,
    awaits,
    uncordon,
    commands: [
      ...commands,
      `# if it is blocked after ${eviction.timeout} s, the other nodes are drained, nothing that comes later is done, and`,
      uncordon ? sh`#   oc adm uncordon ${nodeNameOf(node, change)}` : `#   ${node} stays unschedulable`,
    ],
    ...(awaits.length > 0 && { notes: [wait] }),
  };
}

export const scaleWords = ({ workload: { kind, name, namespace }, from, to }: Steps["scale"]): string[] => [
  "scale",
  `${kind}/${name}`,
  "-n",
  namespace,
  `--current-replicas=${from}`,
  `--replicas=${to}`,
];

const scaleStep = ({ why, ...scaling }: Scaling, host: string): Step<"scale"> => ({
  do: "scale",
  host,
  ...scaling,
  line: "scale",
  title: `scale ${namespacedName(scaling.workload)} from ${scaling.from} to ${scaling.to}: no host is left for more`,
  commands: [sh`oc ${scaleWords(scaling)}`],
  notes: [why],
});
