/** What is known about the retired hosts when they are checked again. */
import type { FileVerdicts } from "../hosts-file/verdicts.ts";
import type { CredentialFacts } from "../../cluster/credentials/facts.ts";
import type { RetiredAs } from "../../cluster/credentials/table.ts";
import type { Finding } from "../../cluster/leftovers/finding.ts";
import type { Removal } from "../../engine/ledger/ledger.ts";

export type FormerHostState =
  /** Its retirement was interrupted. */
  | { readonly is: "unfinished" }
  /** The same machine is a Node or an etcd member again, and is not declared. */
  | { readonly is: "rejoined" }
  /** Another host of the cluster has its name or address, so nothing was checked. */
  | { readonly is: "reused"; readonly why: string }
  /** Another machine answers at its address. */
  | { readonly is: "replaced"; readonly why: string }
  /** It does not answer, and that is expected or it had no credentials left. */
  | { readonly is: "off" }
  | { readonly is: "unchecked"; readonly why: string }
  /** `objection` says why its credentials must not be destroyed yet. */
  | { readonly is: "checked"; readonly credentials: CredentialFacts; readonly objection?: string };

export interface FormerHost {
  readonly name: string;
  readonly as: RetiredAs;
  readonly removal: Removal;
  readonly state: FormerHostState;
  /** The machine still has a role in the cluster, so its disk must not be wiped. */
  readonly keepsRole: boolean;
  /** The data that it serves or stores now. */
  readonly data: readonly string[];
}

/** The results of one search for references. */
export interface ReferenceSearch {
  readonly findings: readonly Finding[];
  /** Why the entries of a retired host have to stay in /etc/hosts for now. */
  readonly held: Readonly<Record<string, string>>;
  readonly hostsFiles: Readonly<Record<string, FileVerdicts>>;
  /** Hosts and objects that could not be searched. */
  readonly unchecked: readonly string[];
}

export interface FollowUpFacts {
  readonly hosts: readonly FormerHost[];
  readonly searches: readonly ReferenceSearch[];
  /** The masters whose APIs still run with a retired host among their etcd members. */
  readonly awaitingRestart: readonly string[];
}
