/** The operations of the grid: their steps according to the simulator, and the faults that the sample adds to kills. */
import { qualifiedName } from "../../lab/cluster.ts";
import type { FaultKind } from "../../providers/remote/fault-injection/faults.ts";
import { newMachineRisk } from "../../simulator/config.ts";
import type { JournalEntry } from "../../simulator/model/cluster.ts";
import { reinstall, site } from "../../simulator/model/install.ts";
import { Stack } from "../harness/stack.ts";
import { masterName, quickUp } from "../simulation/support.ts";
import type { ExpectedEffects } from "./effects.ts";

export type GridOperationName = "retirement" | "restore" | "replacement" | "rejoin" | "node retirement";

/** A fault in the middle of a step, and what the output of its run must and must not show. */
export interface SampledFault {
  readonly kind: FaultKind;
  readonly shows?: RegExp;
  readonly omits?: RegExp;
}

export interface GridOperation {
  /** Returns a simulated stack whose next `up` is this operation, as the story requests it on the lab. */
  readonly onModel: () => Promise<Stack>;
  /** The steps for things that the model lacks. */
  readonly labOnlySteps?: readonly string[];
  /** The steps that follow only an interrupted run, or that depend on timing. */
  readonly occasionalSteps?: readonly string[];
  readonly expected: ExpectedEffects;
  readonly faults: Readonly<Record<string, SampledFault>>;
}

const lostResponse = { kind: "lose-answer", shows: /verified that the step took effect/ } as const;

/** The first master leaves. It leads etcd, and holds both CAs. */
async function retirementOnModel(): Promise<Stack> {
  const stack = await Stack.adopt({ masters: 4 }, { credentials: "destroy" });
  return stack.deleteLine(masterName(0));
}

export const gridOperations: Readonly<Record<GridOperationName, GridOperation>> = {
  retirement: {
    onModel: retirementOnModel,
    labOnlySteps: ["CertificateAuthority:take-signer", "NodeDrain:delete-finished"],
    occasionalSteps: ["EtcdMembership:disable-manifest", "MasterConfig:put-back", "ServiceEndpoints:await-endpoints"],
    expected: { removedMembers: 1, apiRestarts: 1 },
    faults: {
      "CertificateAuthority:hand-over": { kind: "disk-full" },
      // This keeps the step unfinished while the concurrent Controllers step is killed.
      "LoadBalancerPool:balance": { kind: "hang" },
      "NodeDrain:cordon": lostResponse,
      "StaticPods:disable-manifest": { kind: "drop-link" },
      "EtcdMembership:edit": {
        kind: "hang",
        shows:
          /A later check of the hosts found:\s+- The step has not taken effect[^]*Cause: Replacing \/etc\/etcd\/etcd\.conf on master-\d\.example\.com failed after [\d.]+ s: the command timed out \(limit: 3 s\)[^]*repeats the step only if it is still needed/,
      },
      "MasterConfig:edit": {
        kind: "fail",
        shows: /Replacing \S+ on master-\d\.example\.com failed after [\d.]+ s: exit code 1/,
      },
      "FlannelNetwork:restart-flannel": { kind: "lose-answer" },
      "NodeRemoval:delete-node": lostResponse,
    },
  },
  restore: {
    onModel: async () => {
      const stack = await retirementOnModel();
      await quickUp(stack);
      return stack.putLine(masterName(0));
    },
    // This stops an etcd pod that was started, but whose member was not added.
    occasionalSteps: ["MasterReturn:disable-manifest"],
    expected: { removedMembers: 0, apiRestarts: 0 },
    faults: {
      "MasterBackup:backup": {
        kind: "disk-full",
        shows:
          /(?:Creating|Preparing) .* on master-\d\.example\.com failed after [^]*(?:Check whether the disk is full|could not write to)/,
        omits: /\[(?!MasterBackup|EtcdSnapshot)\w+[^\]]*\] \d+\/\d+ /,
      },
      "MasterReturn:join-member": { kind: "lose-answer" },
      "MasterReturn:balance": { kind: "drop-link" },
    },
  },
  replacement: {
    onModel: async () => {
      const stack = await Stack.adopt({ masters: 3 });
      return stack.acknowledge(newMachineRisk(reinstall(stack.cluster, site.master(2))));
    },
    expected: { removedMembers: 1, apiRestarts: 0 },
    faults: {
      "MasterReturn:restore-master": { kind: "disk-full" },
      "MasterReturn:restore-node": { kind: "fail" },
    },
  },
  rejoin: {
    onModel: async () => {
      const stack = await Stack.adopt({ masters: 3 });
      await quickUp(stack.putLine(masterName(0), { etcd: false }).acknowledge("below-three-masters", "even-members"));
      return stack.putLine(masterName(0)).acknowledge();
    },
    expected: { removedMembers: 0, apiRestarts: 0 },
    faults: {
      "EtcdMembership:set-aside-data": { kind: "hang" },
      "FlannelNetwork:restart-flannel": { kind: "drop-link" },
    },
  },
  "node retirement": {
    onModel: async () => {
      const stack = await Stack.adopt(
        { masters: 3, nodes: 10, routers: 2 },
        { retireNodes: true, drain: { atOnce: 3 } },
      );
      return gridNodes.reduce((edited, name) => edited.deleteLine(qualifiedName(name)), stack);
    },
    expected: { removedMembers: 0, apiRestarts: 0 },
    faults: {
      "LoadBalancerPool:balance": { kind: "fail", omits: /\[(?:LoadBalancerPool lb-1\S+|NodeDrain)\] 1\// },
      "NodeRemoval:stop-node-service": { kind: "lose-answer" },
    },
  },
};

/** The nodes that the grid retires: one with a router, one with a real kubelet, and three with simulated kubelets. */
export const gridNodes = ["infra-1", "node-1", "node-3", "node-4", "node-5"];

/** Returns the steps of an undisturbed run on the simulator. */
export async function modelledSteps(name: GridOperationName): Promise<JournalEntry["steps"]> {
  const stack = await gridOperations[name].onModel();
  await quickUp(stack);
  return Object.values(stack.cluster.journal).at(-1)?.steps ?? [];
}

/** Returns a step's name in a fault, such as `EtcdMembership:remove-member`. */
export const faultStepName = ({ resource, does }: JournalEntry["steps"][number]): string => `${resource}:${does}`;

/** Every operation on a master begins and ends with the steps of these resources. */
const sharedStep = /^(?:MasterBackup|EtcdSnapshot|RetirementReport):/;

/** Returns the steps that must meet a kill. The steps that the operations share meet it in the retirement. */
export function stepsToKill(name: GridOperationName, modelled: JournalEntry["steps"]): string[] {
  const steps = new Set([...modelled.map(faultStepName), ...(gridOperations[name].labOnlySteps ?? [])]);
  return [...steps].filter((step) => name === "retirement" || !sharedStep.test(step));
}
