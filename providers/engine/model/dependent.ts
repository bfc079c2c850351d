/** Something that depends on a host, and what retiring that host means for it. */
import type { RefusalCode } from "../../formats/text/refusal-codes.ts";

export interface Dependent {
  /** A sentence about the host without its subject, such as `serves the NFS volume pv-1 (demo/data)`. */
  readonly relation: string;
  /** Set if the host has the only copy, or is the last provider. */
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

/** A check that could not be made. */
export interface Unchecked {
  readonly text: string;
  /** Set if the change must not start without this check. */
  readonly loss?: Loss;
}

export interface Dependents {
  readonly found: readonly Dependent[];
  readonly unchecked: readonly Unchecked[];
}

export const joinDependents = (parts: readonly Partial<Dependents>[]): Dependents => ({
  found: parts.flatMap(({ found = [] }) => found),
  unchecked: parts.flatMap(({ unchecked = [] }) => unchecked),
});
