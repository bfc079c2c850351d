/** The result of one of Preflight's checks, and the faults of a master that it can report. */
import type { HostAddresses } from "../../formats/facts.ts";
import { Refusal, FactsUnavailable, undefinedIfRefused } from "../../formats/text/refusal.ts";
import type { Change, World } from "./world.ts";

export interface PreflightResult {
  /** Empty: the change may be done. */
  readonly refusals: readonly Refusal[];
  /** Refusals that may pass by themselves within a minute: an API that a killed run was restarting. */
  readonly passing: readonly Refusal[];
  /** What is worth knowing and no reason to refuse. */
  readonly notes: readonly string[];
  /** The notes that only `--diff` shows: they report nothing unusual, or the plan's page has them already. */
  readonly routine?: readonly string[];
  /** Work that is left to the administrator, in short. */
  readonly left?: readonly string[];
  /** What the pods that move ask for, and which would stay Pending. */
  readonly room?: readonly string[];
  /** What depends on the hosts that are being retired, and which checks could not be made; one sentence each. */
  readonly dependents?: readonly string[];
  /** What is wrong with the remaining masters. */
  readonly degraded?: readonly MasterFault[];
}

export type PreflightCheck = (
  world: World,
  change: Change,
  before: HostAddresses | undefined,
) => Partial<PreflightResult>;

/** The results of several checks as one, in their order. */
export const mergeCheckResults = (parts: readonly Partial<PreflightResult>[]): Required<PreflightResult> => ({
  refusals: parts.flatMap(({ refusals = [] }) => refusals),
  passing: parts.flatMap(({ passing = [] }) => passing),
  notes: parts.flatMap(({ notes = [] }) => notes),
  routine: parts.flatMap(({ routine = [] }) => routine),
  left: parts.flatMap(({ left = [] }) => left),
  room: parts.flatMap(({ room = [] }) => room),
  dependents: parts.flatMap(({ dependents = [] }) => dependents),
  degraded: parts.flatMap(({ degraded = [] }) => degraded),
});

export const trueUnlessRefused = (ask: () => boolean): boolean => undefinedIfRefused(ask) ?? true;

export function catchRefusals(ask: () => unknown): Refusal[] {
  try {
    ask();
    return [];
  } catch (error) {
    if (error instanceof FactsUnavailable) return [];
    if (error instanceof Refusal) return [error];
    throw error;
  }
}

export const healthParts = ["host", "api", "controllers", "member", "node", "pool", "endpoints", "sdn"] as const;
export type HealthPart = (typeof healthParts)[number];

export interface MasterFault {
  readonly master: string;
  readonly part: HealthPart;
  /** A sentence that names the master. */
  readonly problem: string;
  readonly fix: string;
}

export type PartFault = Pick<MasterFault, "problem" | "fix">;

export const formatFault = ({ problem, fix }: PartFault): string => `${problem}: ${fix}`;
