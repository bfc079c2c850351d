/** What a step can declare that it needs, in order to succeed and to be safe. */
import type { PoolServer } from "../../cluster/haproxy/server-state.ts";
import type { FileReplacement } from "../../formats/facts.ts";
import type { Refusal } from "../../formats/text/refusal.ts";

/** What a step needs of a host. Preflight checks these for the whole plan. */
interface HostNeeds {
  /** The file or folder at `path` is created, replaced or renamed. */
  "writable path": { readonly host: string; readonly path: string; readonly bytes?: number };
  /** A master is disabled or enabled on this haproxy. Without an admin socket, that edits its files. */
  "server can be toggled": { readonly host: string };
  "working kubelet": { readonly host: string };
  /** For etcd, these two also cover a systemd service. */
  "pod can stop": { readonly host: string; readonly manifest: string };
  "pod can start": { readonly host: string; readonly manifest: string };
  /** `pods` are given as `namespace/name`. */
  "pods can be evicted": { readonly host: string; readonly pods: readonly string[] };
  "peers can be reached": { readonly host: string; readonly urls: readonly string[] };
}

export interface Needs extends HostNeeds {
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

export type HostNeed = Need<keyof HostNeeds>;

const hostNeedKinds: Record<keyof HostNeeds, true> = {
  "writable path": true,
  "server can be toggled": true,
  "working kubelet": true,
  "pod can stop": true,
  "pod can start": true,
  "pods can be evicted": true,
  "peers can be reached": true,
};

export const isHostNeed = (need: Need): need is HostNeed => need.is in hostNeedKinds;

/** These are checked just before the step. Without one of the others, a step fails and does no harm. */
export type RecheckedNeed = Exclude<keyof Needs, keyof HostNeeds> | "pod can start";

export const writeNeeds = (host: string, ...paths: readonly string[]): HostNeed[] =>
  paths.map((path) => ({ is: "writable path", host, path }));

/** An edit writes the new file and a copy of the old one. */
export const editNeed = (host: string, { before, after }: FileReplacement): HostNeed => ({
  is: "writable path",
  host,
  path: before.path,
  bytes: before.text.length + after.length,
});

export interface NeedVerdict {
  /** Why the need is not met. Empty if it is. */
  readonly reasons: readonly Refusal[];
  /** How long to wait for the reasons to clear. By default, the step is refused at once. */
  readonly waitSeconds?: number;
}
