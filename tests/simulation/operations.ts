/** Runs the main operations on a model of the lab, so that their steps can be compared with those on the real lab. */
import { groupBy, mapValues } from "../../providers/formats/collections.ts";
import { parseRecordEntry } from "../../providers/remote/record/read.ts";
import { newMachineRisk } from "../../simulator/config.ts";
import { killAt } from "../harness/interruption.ts";
import type { JournalEntry } from "../../simulator/model/cluster.ts";
import { addMaster, installCluster, reinstall, site } from "../../simulator/model/install.ts";
import { Stack } from "../harness/stack.ts";
import { type OperationStory, type RecordedOperation, operationsOf, recordedFolder } from "../states/recording.ts";
import { masterName, nodeName, quickUp } from "./support.ts";

const prepareOnModel: Readonly<Record<RecordedOperation, (stack: Stack) => Stack>> = {
  retire: (stack) => stack.deleteLine(masterName(3)),
  restore: (stack) => stack.putLine(masterName(3)),
  "member-out": (stack) => stack.putLine(masterName(3), { etcd: false }),
  "member-in": (stack) => stack.putLine(masterName(3)),
  replace: (stack) => stack.acknowledge(newMachineRisk(reinstall(stack.cluster, site.master(2)))),
  adopt: (stack) => stack.putLine(addMaster(stack.cluster, site.master(3)).name),
  "retire-node": (stack) => stack.deleteLine(nodeName(1)).configure({ retireNodes: true }),
};

/** Without its workers, the lab's node-0 runs flannel but has no Node. */
function modelOfLab(story: OperationStory): Stack {
  const hasWorkers = "withWorkers" in story;
  const cluster = installCluster({ masters: story.masters, ...(hasWorkers && { nodes: 10, routers: 2 }) });
  if (!hasWorkers) cluster.deleteNode(nodeName(0));
  return new Stack(cluster).configure({
    inventory: { path: `${recordedFolder}/hosts` },
    backup: { archive: `${recordedFolder}/backups`, stamp: "lab" },
  });
}

export interface ModelledOperation {
  readonly operation: RecordedOperation;
  /** Copies of the stack after the kill, and after the `up` that finished the operation. */
  readonly killed: Stack;
  readonly finished: Stack;
  readonly steps: ComparableSteps;
}

/** Runs the scenario on the model in the same way as on the lab: each operation is killed once, and then finished. */
export async function runOnModel(story: OperationStory, leader = masterName(0)): Promise<ModelledOperation[]> {
  const stack = modelOfLab(story);
  stack.cluster.leader = stack.cluster.machine(leader).etcdData?.member ?? "";
  await quickUp(stack);
  const results: ModelledOperation[] = [];
  for (const [operation, killedAfter] of operationsOf(story)) {
    await quickUp(
      prepareOnModel[operation](stack),
      killAt((step) => killedAfter.endsWith(`:${step.do}`), "after"),
    );
    const killed = stack.copy();
    await quickUp(stack);
    const runs = Object.values(stack.cluster.journal).slice(-2);
    results.push({ operation, killed, finished: stack.copy(), steps: comparable(runs.flatMap(({ steps }) => steps)) });
  }
  return results;
}

/** For each resource: its kinds of steps in order, and the hosts of each kind. */
export type ComparableSteps = Record<string, { order: string; hosts: string[] }>;

/**
 * Leaves out what cannot match: the order of hosts and the snapshot's host, which depend on the current leaders;
 * `delete-finished`, because the model has no finished pods; and `prune`, which commit b761816e does not have.
 */
function comparable(steps: JournalEntry["steps"]): ComparableSteps {
  const kept = steps.filter(({ does }) => does !== "prune" && does !== "record-end" && does !== "delete-finished");
  return mapValues(Object.fromEntries(groupBy(kept, ({ resource }) => resource)), (some) => ({
    order: some.map(({ does }) => does).join(" "),
    hosts: some.map(({ does, host }) => (does === "snapshot" ? does : `${does} ${host}`)).sort(),
  }));
}

export const begunStepsIn = (transcript: string): (JournalEntry["steps"][number] & { readonly run: string })[] =>
  transcript
    .split("\n")
    .map((line) => parseRecordEntry(line))
    .flatMap((entry) => (entry?.kind === "step" && entry.state === "begin" ? [entry] : []));

/** Returns the steps of the last two runs in a lab transcript: the killed run and the run that finished. */
export const stepsInTranscript = (transcript: string): ComparableSteps =>
  comparable([...groupBy(begunStepsIn(transcript), ({ run }) => run).values()].slice(-2).flat());
