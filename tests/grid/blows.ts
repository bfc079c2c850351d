/** Which fault is due at which step: every kind in every phase that makes sense, at every step of a decommission. */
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

/** Steps of a removal whose leaving host is there, leads etcd, and may hold the certificate authorities. */
export const struckSteps = [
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

/** Not there in every decommission, or nothing is sent by which they could be struck in the middle. */
export const rareSteps: readonly string[] = [
  // the leader's pod is off before its member is removed, and only a run that was cut off there leaves one behind
  "EtcdMembership:disable-manifest",
  "MasterConfig:put-back",
  "ServiceEndpoints:await-endpoints",
  "AnsibleInventory:edit-inventory",
  "RetirementReport:report",
];

/** Whether both steps may be under way at once: then a run that ends may have ended at the faults of both. */
export function runSideBySide(step: string, other: string): boolean {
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

/** `kinds`: every kind once at each step, in the middle of it, where most can go wrong; an hour instead of two. */
const phases =
  process.env["OPENSHIFT_MASTERS_GRID"] === "kinds" ? (["in"] as const) : (["before", "in", "after"] as const);

/** Faults that leave the step undone come first, so that one step meets them all; any other may finish it. */
export const stepFaults: readonly StepFault[] = phases
  .flatMap((phase) => faultKinds.filter((kind) => phasesOf(kind).includes(phase)).map((kind) => ({ phase, kind })))
  .toSorted((a, b) => rank(a) - rank(b));

function rank({ phase, kind }: StepFault): number {
  if (leavesStepOpen(phase, kind)) return kind === "drop-link" ? 1 : 0;
  if (kind === "lose-answer") return 2;
  if (phase === "in" && kind === "drop-link") return 3;
  return phase === "after" && kind === "kill-engine" ? 4 : 5;
}

/** `kill-engine before EtcdMembership 1 (remove-member)`, as a run prints it. */
export function faultPointIn(met: string): StepFault & { readonly step: string } {
  const [, kind, phase, resource = "", does = ""] = /^(\S+) (before|in|after) (\S+) \d+ \((.*)\)$/.exec(met) ?? [];
  const known = faultKinds.find((candidate) => candidate === kind);
  if (known === undefined) throw new Error(`no fault is told by "${met}"`);
  return { kind: known, phase: phase as FaultPhase, step: `${resource}:${does}` };
}

/** What is still to be met, step by step. */
export class FaultSchedule {
  readonly #left = new Map<string, StepFault[]>(struckSteps.map((step) => [step, [...stepFaults]]));

  /** For the next run: the next fault of each step, kinds that it has not met before the others. */
  next(): string[] {
    return [...this.#left].flatMap(([step, left]) => {
      const whole = (kind: FaultKind) => left.filter((fault) => fault.kind === kind).length === phasesOf(kind).length;
      const next = left.find(({ kind }) => whole(kind)) ?? left[0];
      return next === undefined ? [] : [`${step}:${next.phase}:${next.kind}`];
    });
  }

  /** Is anything left to be met at one of these steps? */
  isDue(at: readonly string[]): boolean {
    return at.some((step) => (this.#left.get(step) ?? []).length > 0);
  }

  /** It was met, and is not asked for again. */
  met({ step, phase, kind }: StepFault & { readonly step: string }): void {
    const left = this.#left.get(step) ?? [];
    this.#left.set(
      step,
      left.filter((fault) => fault.phase !== phase || fault.kind !== kind),
    );
  }

  /** Steps at which something was not met; `in hang, after fail`. */
  unmet(): [step: string, blows: string][] {
    return [...this.#left].flatMap(([step, left]) =>
      left.length === 0 ? [] : [[step, left.map(({ phase, kind }) => `${phase} ${kind}`).join(", ")]],
    );
  }
}
