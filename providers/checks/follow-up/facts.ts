/** Defines the facts that the `report` command collects about retired hosts. */
import type { CredentialFacts } from "../../cluster/credentials/facts.ts";
import type { RetiredRole } from "../../cluster/credentials/table.ts";
import type { Leftover } from "../../cluster/leftovers/finding.ts";
import type { Ledger, Removal } from "../../engine/ledger/ledger.ts";
import type { Change, World } from "../../engine/model/world.ts";
import type { Unreachable } from "../../formats/facts.ts";
import type { FileVerdicts } from "../hosts-file/verdicts.ts";

export interface RetiredHostsObservation {
  readonly world: World;
  /** Lists the retired hosts as leaving, so that their names can be looked up. */
  readonly change: Change;
  /** Describes the configured cluster as it is, with no host leaving or returning. */
  readonly idleChange: Change;
  /** The stored ledger, in which the operations that the masters list as finished have ended. */
  readonly ledger: Ledger;
}

export type FormerHostState =
  /** The retirement was interrupted. */
  | { readonly is: "unfinished" }
  /** The retired machine is a Node or an etcd member again, although it is not declared. */
  | { readonly is: "rejoined"; readonly as: "a Node" | "an etcd member" | "a Node and an etcd member" }
  /** Another machine of the cluster now has the retired host's name or address. */
  | { readonly is: "reused"; readonly why: string }
  /** A different machine answers at the retired host's address. */
  | { readonly is: "replaced"; readonly why: string }
  /** The host may be in service in another cluster. */
  | { readonly is: "foreign" }
  /** The host is unreachable, which is fine because it is known to be gone or had no credentials left. */
  | { readonly is: "off" }
  | { readonly is: "unchecked"; readonly why: string }
  /** If set, `keepReason` explains why the host's credentials must not be destroyed yet. */
  | { readonly is: "checked"; readonly credentials: CredentialFacts; readonly keepReason?: string };

export interface FormerHost {
  readonly name: string;
  readonly retiredRole: RetiredRole;
  readonly removal: Removal;
  readonly state: FormerHostState;
  /** The machine still has a role in the cluster, so its disk must not be wiped. */
  readonly keepsRole: boolean;
  /** A host of the cluster has its name or address, so references to them are not leftovers. */
  readonly isReused: boolean;
  readonly dataDescriptions: readonly string[];
  /** Where a retired master's API wrote its audit logs. */
  readonly auditLogPaths?: readonly string[];
  /** The logs that are still there. Undefined if the machine did not answer. */
  readonly auditLogs?: readonly string[] | Unreachable | undefined;
  /** The addresses that keepalived can still move to a retired master. */
  readonly floatingAddresses?: readonly string[] | Unreachable;
}

export interface ReferenceSearch {
  readonly findings: readonly Leftover[];
  /** For each retired host, the reason why its /etc/hosts entries cannot be deleted yet. */
  readonly keepReasons: Readonly<Record<string, string>>;
  readonly hostsFiles: Readonly<Record<string, FileVerdicts>>;
  readonly uncheckedPlaces: readonly string[];
}

export interface FollowUpFacts {
  /** The retired hosts that the state no longer tracks, and that may still have credentials. */
  readonly untracked?: readonly string[];
  readonly hosts: readonly FormerHost[];
  readonly searches: readonly ReferenceSearch[];
  /** The masters whose API still uses a retired host as an etcd endpoint, until that API is restarted. */
  readonly mastersToRestart: readonly string[];
}
