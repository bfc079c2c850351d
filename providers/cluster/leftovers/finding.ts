/** How a reference to a leaving host gets removed: by a Pulumi resource (`fixedBy`), or manually (`left`). */

export type FindingOutcome = { readonly fixedBy: string } | { readonly left: string };

export interface Leftover {
  /** The name of the leaving host that the file or object refers to. */
  readonly leaving: string;
  /** The host on which the reference was found, or `the cluster` for an API object. */
  readonly on: string;
  /** A file's path, or an object such as `Endpoints default/kubernetes (addresses)`. */
  readonly what: string;
  readonly isDnsName?: boolean;
  /** The numbers of the lines that contain the reference, starting at 1. Empty for an API object. */
  readonly lines: readonly number[];
  readonly outcome: FindingOutcome;
  /** Set if a program on a remaining host uses the leaving host as its API server. The value says which program. */
  readonly asks?: ApiClientKind;
  /** Set if nothing uses the reference, so that it does not have to be removed. */
  readonly isHarmless?: true;
}

/** An API client: the kubelet, this program's `oc` calls on a master, or a master's controllers and API server. */
export type ApiClientKind = "kubelet" | "oc" | "controllers";
