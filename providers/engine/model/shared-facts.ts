/** Facts that earlier resources of a run pass to later ones. Outputs cannot be used, because a preview has none. */
import type { InitialClusterState } from "../../cluster/api/facts.ts";
import type { RecordedLines } from "../../formats/haproxy/recorded-lines.ts";
import type { Decision } from "../ledger/decision.ts";
import type { KnownIdentities } from "./world.ts";

export interface SharedFacts {
  /** Which hosts this run retires, brings back or adopts. Undefined until Preflight has decided. */
  readonly decision: Decision | undefined;
  /** Set if a backup resource is new, as in a stack's first `up` and in its retries. */
  readonly isAdoption?: true;
  readonly hasSkippedHosts: boolean;
  readonly identities: KnownIdentities;
  /** Where each haproxy server line is, or was before its removal, by load balancer. */
  readonly serverLines: Readonly<Record<string, RecordedLines>>;
  /** The cluster's state when this run first queried it. */
  readonly initialCluster: InitialClusterState;
  /** The time of each Node's last kubelet heartbeat, as read after the last restart of an API or flanneld. */
  readonly heartbeats: Readonly<Record<string, number>>;
  /** The labels of the resources for which Pulumi's `check` has succeeded in this run. */
  readonly checked: readonly string[];
}

export const noSharedFacts: SharedFacts = {
  decision: undefined,
  hasSkippedHosts: false,
  identities: {},
  serverLines: {},
  initialCluster: { pods: {} },
  heartbeats: {},
  checked: [],
};
