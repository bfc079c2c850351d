/** Facts that earlier resources of a run hand to later ones. Outputs cannot carry them: a preview has none. */
import type { ClusterBefore } from "../../cluster/api/facts.ts";
import type { KnownLines } from "../../formats/haproxy/remembered-lines.ts";
import type { Decision } from "../ledger/decision.ts";
import type { RememberedHosts } from "./world.ts";

export interface SharedFacts {
  /** Undefined until Preflight has decided. */
  readonly decision: Decision | undefined;
  /** A resource has left a host behind for the next run. */
  readonly hasLeftBehind: boolean;
  /** Who the hosts were at the last `up`. */
  readonly known: RememberedHosts;
  /** Where server lines stand or stood, for each load balancer. */
  readonly lines: Readonly<Record<string, KnownLines>>;
  /** The cluster as it was seen first. */
  readonly before: ClusterBefore;
  /** Node → when its kubelet had been heard last, as the cluster told it after the last restart of API or flanneld. */
  readonly heard: Readonly<Record<string, number>>;
  /** Resources that were checked, by their labels. */
  readonly checked: readonly string[];
}

export const noSharedFacts: SharedFacts = {
  decision: undefined,
  hasLeftBehind: false,
  known: {},
  lines: {},
  before: { pods: {} },
  heard: {},
  checked: [],
};
