/** Schedules the faults to inject: every kind, in every phase that applies, at every step of a retirement. */
import type { ResourceKind } from "../../providers/engine/lifecycle/resource-definition.ts";
import {
  type FaultKind,
  type FaultPhase,
  faultKinds,
  phasesOf,
} from "../../providers/remote/fault-injection/faults.ts";
import { resourceChain } from "../../providers/resources/chain.ts";

export interface StepFault {
  readonly phase: FaultPhase;
  readonly kind: FaultKind;
}

/** The steps of a retirement whose leaving host is reachable, leads etcd, and may hold the CAs. */
export const faultedSteps = [
  "MasterBackup:backup",
  "EtcdSnapshot:backup",
  "EtcdSnapshot:snapshot",
  "CertificateAuthority:hand-over",
  "CertificateAuthority:take-signer",
  "Controllers:disable-manifest",
  "LoadBalancerPool:balance",
  "NodeDrain:cordon",
  "NodeDrain:drain",
  "StaticPods:disable-manifest",
  "EtcdMembership:stop-leader",
  "EtcdMembership:remove-member",
  "EtcdMembership:disable-manifest",
  "EtcdMembership:edit",
  "MasterConfig:put-back",
  "MasterConfig:edit",
  "MasterConfig:restart-master",
  "FlannelNetwork:edit",
  "FlannelNetwork:restart-flannel",
  "ServiceEndpoints:await-endpoints",
  "NodeRemoval:stop-node-service",
  "NodeRemoval:delete-node",
  "AnsibleInventory:edit-inventory",
  "RetirementReport:report",
] as const;

/** Steps that not every retirement has, or that send no command during which a fault could be injected. */
export const rareSteps: readonly string[] = [
  // The leader's pod is stopped before its member is removed, so this step follows only an interrupted run.
  "EtcdMembership:disable-manifest",
  "MasterConfig:put-back",
  "ServiceEndpoints:await-endpoints",
  "AnsibleInventory:edit-inventory",
  "RetirementReport:report",
];

/** Checks whether two steps may run concurrently. If so, a failed run may have been stopped by faults in both. */
export function mayRunConcurrently(step: string, other: string): boolean {
  const stageOf = (name: string): string | undefined => {
    const kind = (resourceChain as readonly ResourceKind[]).find(({ type }) => name.startsWith(`${type}:`));
    return (
      kind?.beside ??
      (resourceChain.some((later) => "beside" in later && later.beside === kind?.type) ? kind?.type : name)
    );
  };
  return stageOf(step) === stageOf(other);
}

const leavesStepOpen = (phase: FaultPhase, kind: FaultKind): boolean =>
  phase === "before" || (phase === "in" && ["fail", "hang", "disk-full"].includes(kind));

/** `kinds` injects each fault only in the middle of each step, where most can go wrong. It takes one hour, not two. */
const phases =
  process.env["OPENSHIFT_MASTERS_GRID"] === "kinds" ? (["in"] as const) : (["before", "in", "after"] as const);

/** Faults that leave the step unfinished come first, so one step can get them all. Any other fault may finish it. */
export const stepFaults: readonly StepFault[] = phases
  .flatMap((phase) => faultKinds.filter((kind) => phasesOf(kind).includes(phase)).map((kind) => ({ phase, kind })))
  .toSorted((a, b) => rank(a) - rank(b));

function rank({ phase, kind }: StepFault): number {
  if (leavesStepOpen(phase, kind)) return kind === "drop-link" ? 1 : 0;
  if (kind === "lose-answer") return 2;
  if (phase === "in" && kind === "drop-link") return 3;
  return phase === "after" && kind === "kill-engine" ? 4 : 5;
}

/** Parses a fault as a run prints it, such as `kill-engine before EtcdMembership 1 (remove-member)`. */
export function parseFaultPoint(met: string): StepFault & { readonly step: string } {
  const [, kind, phase, resource = "", does = ""] = /^(\S+) (before|in|after) (\S+) \d+ \((.*)\)$/.exec(met) ?? [];
  const known = faultKinds.find((candidate) => candidate === kind);
  if (known === undefined) throw new Error(`no fault is told by "${met}"`);
  return { kind: known, phase: phase as FaultPhase, step: `${resource}:${does}` };
}

/** Tracks the faults that still have to be injected at each step. */
export class FaultSchedule {
  readonly #left = new Map<string, StepFault[]>(faultedSteps.map((step) => [step, [...stepFaults]]));

  /** Returns each step's next fault for the next run. Kinds that the step has not had yet come first. */
  next(): string[] {
    return [...this.#left].flatMap(([step, left]) => {
      const isUntried = (kind: FaultKind) =>
        left.filter((fault) => fault.kind === kind).length === phasesOf(kind).length;
      const next = left.find(({ kind }) => isUntried(kind)) ?? left[0];
      return next === undefined ? [] : [`${step}:${next.phase}:${next.kind}`];
    });
  }

  /** Checks whether any of these steps still has a fault to inject. */
  isDue(at: readonly string[]): boolean {
    return at.some((step) => (this.#left.get(step) ?? []).length > 0);
  }

  /** Marks a fault as injected, so that it is not scheduled again. */
  met({ step, phase, kind }: StepFault & { readonly step: string }): void {
    const left = this.#left.get(step) ?? [];
    this.#left.set(
      step,
      left.filter((fault) => fault.phase !== phase || fault.kind !== kind),
    );
  }

  /** Returns the steps with faults that were never injected, each with a list such as `in hang, after fail`. */
  unmet(): [step: string, blows: string][] {
    return [...this.#left].flatMap(([step, left]) =>
      left.length === 0 ? [] : [[step, left.map(({ phase, kind }) => `${phase} ${kind}`).join(", ")]],
    );
  }
}
