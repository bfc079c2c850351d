/** Describes things that depend on a host, such as volumes, and what happens to them if the host is retired. */
import type { RefusalCode } from "../../formats/text/refusal-codes.ts";

export interface Dependent {
  /** A sentence about the host without its subject, such as `serves the NFS volume pv-1 (demo/data)`. */
  readonly relation: string;
  /** Set if retiring the host loses something, because no other host has the data or provides the service. */
  readonly loss?: Loss;
  /** The manual step that remains if the host is retired anyway. */
  readonly followUp?: string;
}

export interface Loss {
  readonly code: RefusalCode;
  /** The risk to acknowledge in order to accept the loss. */
  readonly risk: string;
  /** An instruction on how to avoid the loss. */
  readonly remedy: string;
}

export interface SkippedCheck {
  readonly text: string;
  /** Set if the change must not start until this check succeeds or the risk is acknowledged. */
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
