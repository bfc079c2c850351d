/** What a step can declare that it needs in order to be safe. */
import type { PoolServer } from "../../cluster/haproxy/server-state.ts";
import type { Refusal } from "../../formats/text/refusal.ts";

export interface Needs {
  "quorum after removal": { readonly host: string; readonly member: string };
  /** A stopped member still counts for the quorum, so the others must reach it alone. */
  "quorum while stopped": { readonly host: string; readonly member: string };
  "backup and CAs kept": { readonly host: string };
  "etcd ready for member": { readonly host: string };
  "other API servers ready": { readonly host: string };
  "other server in pools": { readonly balancer: string; readonly servers: readonly PoolServer[] };
  "other master in pools": { readonly balancer: string; readonly host: string };
}

export type Need<Name extends keyof Needs = keyof Needs> = { [N in Name]: { readonly is: N } & Needs[N] }[Name];

export interface NeedVerdict {
  /** Why the need is not met. Empty if it is. */
  readonly reasons: readonly Refusal[];
  /** How long to wait for the reasons to clear. By default, the step is refused at once. */
  readonly waitSeconds?: number;
}
