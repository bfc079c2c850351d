/** Describes things that depend on a host, such as volumes, and what happens to them if the host is retired. */
import type { RefusalCode } from "../../formats/text/refusal-codes.ts";
import type { Remedy } from "../../formats/text/refusal.ts";

export interface Dependent {
  /** How the host is used, as text that follows its name, such as `serves the NFS volume pv-1 (demo/data)`. */
  readonly relation: string;
  /** Set if retiring the host would lose data or a service that no other host provides. */
  readonly loss?: Loss;
  /** The manual step that remains if the host is retired anyway. */
  readonly manualStep?: string;
}

export interface Loss {
  readonly code: RefusalCode;
  /** The entry to add to the `acknowledge` setting in order to accept the loss. */
  readonly risk: string;
  /** How to avoid the loss, in full sentences. */
  readonly remedy: string;
  /** The same remedy as data. */
  readonly action?: Remedy;
  /** Set for a router or the registry, which other workloads need. */
  readonly isInfrastructure?: boolean;
}

export interface SkippedCheck {
  readonly text: string;
  /** Set if the change is refused until this check can be made, or until the possible loss is acknowledged. */
  readonly loss?: Loss;
}

export interface Dependents {
  readonly found: readonly Dependent[];
  readonly unchecked: readonly SkippedCheck[];
}

export const joinDependents = (parts: readonly Partial<Dependents>[]): Dependents => ({
  found: parts.flatMap(({ found = [] }) => found),
  unchecked: parts.flatMap(({ unchecked = [] }) => unchecked),
});
