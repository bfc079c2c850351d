/** A place that still names a host, and what becomes of it. */

export type FindingOutcome = { readonly fixedBy: string } | { readonly left: string };

/** One place that names a leaving host. */
export interface Finding {
  /** Who is named. */
  readonly leaving: string;
  /** The host it was found on; `the cluster` for its objects. */
  readonly on: string;
  /** A path, or `Endpoints default/kubernetes (addresses)`. */
  readonly what: string;
  /** From 1; empty for objects. */
  readonly lines: readonly number[];
  /** The type of the resource that takes it out, or what the administrator does. */
  readonly outcome: FindingOutcome;
  /** The program on a staying host that reaches the API only through the leaving one. */
  readonly asks?: Asker;
  /** Nothing uses the reference, so nothing has to be done about it. */
  readonly isHarmless?: true;
}

/** The kubelet; this program's own `oc` on a master; the master's API and controllers. */
export type Asker = "kubelet" | "oc" | "controllers";
