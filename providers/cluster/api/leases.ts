/**
 * Which host leads the controllers. 3.11 has three leases, as annotations of ConfigMaps; other releases have fewer of
 * them, as annotations of Endpoints or as Lease objects. An upgrade leaves the old ones behind.
 */
import { z } from "zod";
import { mayBeSameHost } from "../../formats/addresses.ts";
import { escapeControls } from "../../formats/text/quote.ts";
import type { OutputPart } from "../host/framed-output.ts";
import { parseJsonAs, parseJsonPart, stringOrEmpty } from "./json.ts";
import { parseRowsPart } from "./rows.ts";

/** Lease → the host that holds it, as it calls itself. */
export type Leases = Readonly<Record<string, string>>;

const leaseNames = ["openshift-master-controllers", "kube-controller-manager", "kube-scheduler"];

/** A lease this many seconds older than the others was left behind by an upgrade; one in use lasts 15. */
const abandonedAfter = 300;

/** A lease as its holder wrote it last. */
export interface Renewal {
  readonly holder: string;
  /** The time as the holder wrote it, by its own clock; may be empty. */
  readonly renewed: string;
}

/** Lease → who renewed it last, and when. */
export type Renewals = Readonly<Record<string, Renewal>>;

/** The spec of a Lease object, or the JSON in a leader annotation. */
const recordSchema = z.object({ holderIdentity: stringOrEmpty, renewTime: stringOrEmpty });

export const leaseListSchema = z.object({
  items: z.array(z.object({ metadata: z.object({ name: z.string() }), spec: recordSchema.prefault({}) })),
});

/** Parses the output of `askLeases`. The result is empty if that is incomplete, since a held lease would look free. */
export function renewalsIn(parts: ReadonlyMap<string, OutputPart>): Renewals {
  const annotated = parseRowsPart(parts.get("leaders"), (row) => ({
    metadata: { name: row.get("name") ?? "" },
    spec: parseJsonAs(row.get("leader") ?? "", recordSchema),
  }));
  // 3.11 has no Lease objects, so the annotations are still used if this query fails.
  const objects =
    parts.get("leases")?.state === 0 ? parseJsonPart(parts.get("leases"), leaseListSchema) : { items: [] };
  if ("unknown" in annotated || "unknown" in objects) return {};
  const parsed = [...annotated, ...objects.items].map(({ metadata: { name }, spec }) => {
    const { holderIdentity = "", renewTime: renewed = "" } = spec ?? {};
    return { name, holder: holderHost(holderIdentity), renewed, at: Date.parse(renewed) / 1000 || undefined };
  });
  const held = parsed.filter(({ name, holder }) => leaseNames.includes(name) && holder !== "");
  const last = Math.max(...held.map(({ at = 0 }) => at));
  const used = held.filter(({ at = last }) => last - at < abandonedAfter);
  return Object.fromEntries(
    leaseNames.flatMap((name) => {
      const [latest] = used.filter((lease) => lease.name === name).toSorted((a, b) => (b.at ?? 0) - (a.at ?? 0));
      return latest === undefined ? [] : [[name, { holder: latest.holder, renewed: latest.renewed }]];
    }),
  );
}

export const leasesFrom = (parts: ReadonlyMap<string, OutputPart>): Leases =>
  Object.fromEntries(Object.entries(renewalsIn(parts)).map(([name, { holder }]) => [name, holder]));

const uuid = /[_-][0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}$/;
/** `master-<host>-<address>-<8 characters>`. */
const guideHolder = /^master-(.+)-(?:\d+(?:\.\d+){3}|[0-9a-f]*:[0-9a-f:]+)-[0-9a-z]{8}$/;

/** A holder is a bare host name, `host_uuid`, or as the vendor's guide shows it. */
const holderHost = (identity: string): string =>
  escapeControls(identity.trim().replace(uuid, "").replace(guideHolder, "$1"));

/** The host with its leases, for a message; undefined only if other hosts are known to hold all leases. */
export function describeRemainingLeader(leases: Leases, host: string): string | undefined {
  if (Object.keys(leases).length === 0) return "nobody that can be asked";
  const held = leasesHeldBy(leases, host);
  return held.length === 0 ? undefined : `${host} (${held.join(", ")})`;
}

/** The leases that a host holds, whatever it calls itself. */
export const leasesHeldBy = (leases: Leases, host: string): string[] =>
  Object.entries(leases).flatMap(([name, holder]) => (mayBeSameHost(holder, host) ? [name] : []));

/** The hosts that hold a lease, each once. */
export const leaseHolders = (leases: Leases): string[] => [...new Set(Object.values(leases))];

/** A lease as several answers showed it. */
interface WatchedLease {
  /** Empty: nobody holds it any more. */
  readonly holder: string;
  readonly renewed: string;
  /** When that was first seen, in seconds by the clock of whoever asks. */
  readonly since: number;
  /** It has changed since an earlier answer. */
  readonly moved: boolean;
}

export type WatchedLeases = Readonly<Record<string, WatchedLease>>;

/** Seconds without a renewal after which a holder ends: it renews every 2 s. */
const renewalDue = 10;

/** @param at when `now` was answered, in seconds by the clock of whoever asks */
export function watchLeases(before: WatchedLeases, now: Renewals, at: number): WatchedLeases {
  // one answer without any lease tells nothing of those that were seen
  if (Object.keys(now).length === 0) return before;
  return Object.fromEntries(
    Object.keys({ ...before, ...now }).map((name): [string, WatchedLease] => {
      const { holder = "", renewed = "" } = now[name] ?? {};
      const old = before[name];
      if (old?.holder === holder && old.renewed === renewed) return [name, old];
      return [name, { holder, renewed, since: at, moved: old !== undefined }];
    }),
  );
}

/** Leases that nobody is seen to renew, one sentence each; empty: the controllers are led. */
export function unrenewedLeases(leases: WatchedLeases, at: number): string[] {
  if (Object.keys(leases).length === 0) return ["who leads the controllers cannot be asked"];
  return Object.entries(leases).flatMap(([name, { holder, since, moved }]) => {
    if (holder === "") return [`nobody holds the lease ${name}`];
    if (moved && at - since <= renewalDue) return [];
    return [`the lease ${name} is with ${holder}, which did not renew it for ${Math.round(at - since)} s`];
  });
}
