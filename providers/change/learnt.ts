/**
 * What the resources of a run learn, one after the other: the check of an earlier one finds it, and later ones are given it. Their outputs cannot carry it, since a preview does
 * not know them.
 */
import type { ClusterBefore } from "../openshift/cluster/before.ts";
import type { KnownLines } from "../openshift/haproxy/remembered-lines.ts";
import type { Departures } from "../preflight/list-of-masters/departures.ts";
import type { RememberedHosts } from "./world.ts";

export interface LearntFacts {
  /** Who leaves, as the chain's first has judged it; undefined: it has not. */
  readonly departures: Departures | undefined;
  /** Who the hosts were at the last `up`. */
  readonly known: RememberedHosts;
  /** Where server lines stand or stood, for each load balancer. */
  readonly lines: Readonly<Record<string, KnownLines>>;
  /** The cluster as it was seen first. */
  readonly before: ClusterBefore;
  /** Resources that were checked, by their labels. */
  readonly checked: readonly string[];
}

export const nothingLearnt: LearntFacts = {
  departures: undefined,
  known: {},
  lines: {},
  before: { pods: {} },
  checked: [],
};
