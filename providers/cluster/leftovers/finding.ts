/** A remaining reference to a leaving host, and how it gets removed. */

export type FindingOutcome = { readonly fixedBy: string } | { readonly left: string };

export interface Finding {
  /** The host that is referred to. */
  readonly leaving: string;
  /** The host on which the reference was found, or `the cluster` for an API object. */
  readonly on: string;
  /** A file's path, or an object such as `Endpoints default/kubernetes (addresses)`. */
  readonly what: string;
  /** Line numbers, starting at 1. Empty for an API object. */
  readonly lines: readonly number[];
  /** The type of the resource that removes the reference, or the manual step for the administrator. */
  readonly outcome: FindingOutcome;
  /** The program on a remaining host that can only reach the API through the leaving host. */
  readonly asks?: ApiClientKind;
  /** Nothing uses the reference, so nothing has to be done about it. */
  readonly isHarmless?: true;
}

/** `oc` means this program's own calls of `oc` on a master. `controllers` includes the master's API server. */
export type ApiClientKind = "kubelet" | "oc" | "controllers";
