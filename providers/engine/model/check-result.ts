/** The result of a Preflight check, and helpers that catch refusals. */
import type { HostAddresses } from "../../formats/facts.ts";
import { FactsUnavailable, Refusal, undefinedIfRefused } from "../../formats/text/refusal.ts";
import type { Finding } from "./health/findings.ts";
import type { ResourcePlans } from "./resource-plans.ts";
import type { Change, World } from "./world.ts";

export interface PreflightResult {
  readonly refusals: readonly Refusal[];
  /** Refusals that may clear within a minute, for example while an API is still restarting after a killed run. */
  readonly transient: readonly Refusal[];
  readonly notes: readonly string[];
  /** The notes that only `--diff` shows, because they report nothing unusual or are already in the plan. */
  readonly routine?: readonly string[];
  /** Short descriptions of the tasks that the administrator must do manually. */
  readonly left?: readonly string[];
  /** Describes the capacity that the evicted pods request, and which of them would stay Pending. */
  readonly room?: readonly string[];
  /** Messages about what depends on the retiring hosts (such as volumes), and about checks that could not be made. */
  readonly dependents?: readonly string[];
  /** The faults of the remaining masters. */
  readonly degraded?: readonly Finding[];
}

export type PreflightCheck = (
  world: World,
  change: Change,
  before: HostAddresses | undefined,
  plans: ResourcePlans,
  findings: readonly Finding[],
  /** The hosts whose retirement was unfinished at the last `up`. */
  resumed?: readonly string[],
) => Partial<PreflightResult>;

export const mergeCheckResults = (parts: readonly Partial<PreflightResult>[]): Required<PreflightResult> => ({
  refusals: parts.flatMap(({ refusals = [] }) => refusals),
  transient: parts.flatMap(({ transient = [] }) => transient),
  notes: parts.flatMap(({ notes = [] }) => notes),
  routine: parts.flatMap(({ routine = [] }) => routine),
  left: parts.flatMap(({ left = [] }) => left),
  room: parts.flatMap(({ room = [] }) => room),
  dependents: parts.flatMap(({ dependents = [] }) => dependents),
  degraded: parts.flatMap(({ degraded = [] }) => degraded),
});

export const trueUnlessRefused = (check: () => boolean): boolean => undefinedIfRefused(check) ?? true;

export function catchRefusals(check: () => unknown): Refusal[] {
  try {
    check();
    return [];
  } catch (error) {
    if (error instanceof FactsUnavailable) return [];
    if (error instanceof Refusal) return [error];
    throw error;
  }
}

/** Starts a reason with a capital letter. A reason that starts with a name, such as a host's, keeps its case. */
export const capitalizeReason = (reason: string): string =>
  reason.replace(/^(?=(?:the|an?|its|no|line|listing|could) )./, (letter) => letter.toUpperCase());
