/**
 * Finds the hosts that lead the controllers. 3.11 has three leases, stored as annotations of ConfigMaps. Other releases
 * have fewer, stored as annotations of Endpoints or as Lease objects. An upgrade leaves the old leases behind.
 */
import { z } from "zod";
import { mayBeSameHost } from "../../formats/addresses.ts";
import { escapeControls } from "../../formats/text/quote.ts";
import type { OutputPart } from "../host/framed-output.ts";
import { parseJsonAs, parseJsonPart, stringOrEmpty } from "./json.ts";
import { parseRowsPart } from "./rows.ts";

/** Maps the name of each leader election lease to the name of the host that holds it. */
export type Leases = Readonly<Record<string, string>>;

const leaseNames = ["openshift-master-controllers", "kube-controller-manager", "kube-scheduler"];

/** A lease that is this much older than the newest one was left behind by an upgrade. Active leases last 15 s. */
const abandonedAfterSeconds = 300;

export interface LeaseRenewal {
  readonly holder: string;
  /** When the lease was last renewed, by the clock of the host that holds it. May be empty. */
  readonly renewed: string;
}

export type LeaseRenewals = Readonly<Record<string, LeaseRenewal>>;

/** The spec of a Lease object, or the JSON in a leader annotation. */
const leaderRecordSchema = z.object({ holderIdentity: stringOrEmpty, renewTime: stringOrEmpty });

export const leaseListSchema = z.object({
  items: z.array(z.object({ metadata: z.object({ name: z.string() }), spec: leaderRecordSchema.prefault({}) })),
});

/** Parses the leases in a probe's output. Truncated output gives no leases, as a missing one would seem released. */
export function parseRenewals(parts: ReadonlyMap<string, OutputPart>): LeaseRenewals {
  const fromAnnotations = parseRowsPart(parts.get("leaders"), (row) => ({
    metadata: { name: row.get("name") ?? "" },
    spec: parseJsonAs(row.get("leader") ?? "", leaderRecordSchema),
  }));
  // 3.11 has no Lease objects, so the annotations are still used if this query fails.
  const objects =
    parts.get("leases")?.state === 0 ? parseJsonPart(parts.get("leases"), leaseListSchema) : { items: [] };
  if ("unknown" in fromAnnotations || "unknown" in objects) return {};
  const parsed = [...fromAnnotations, ...objects.items].map(({ metadata: { name }, spec }) => {
    const { holderIdentity = "", renewTime: renewed = "" } = spec ?? {};
    return { name, holder: hostOfIdentity(holderIdentity), renewed, at: Date.parse(renewed) / 1000 || undefined };
  });
  const held = parsed.filter(({ name, holder }) => leaseNames.includes(name) && holder !== "");
  const newest = Math.max(...held.map(({ at = 0 }) => at));
  const active = held.filter(({ at = newest }) => newest - at < abandonedAfterSeconds);
  return Object.fromEntries(
    leaseNames.flatMap((name) => {
      const [latest] = active.filter((lease) => lease.name === name).toSorted((a, b) => (b.at ?? 0) - (a.at ?? 0));
      return latest === undefined ? [] : [[name, { holder: latest.holder, renewed: latest.renewed }]];
    }),
  );
}

export const parseLeases = (parts: ReadonlyMap<string, OutputPart>): Leases =>
  Object.fromEntries(Object.entries(parseRenewals(parts)).map(([name, { holder }]) => [name, holder]));

const uuidSuffix = /[_-][0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}$/;
/** The `holderIdentity` format shown in Red Hat's documentation: `master-<host>-<address>-<8 characters>`. */
const guideIdentityPattern = /^master-(.+)-(?:\d+(?:\.\d+){3}|[0-9a-f]*:[0-9a-f:]+)-[0-9a-z]{8}$/;

/** Extracts the host name from a lease's `holderIdentity`: a plain name, `host_uuid`, or `master-<host>-…`. */
const hostOfIdentity = (identity: string): string =>
  escapeControls(identity.trim().replace(uuidSuffix, "").replace(guideIdentityPattern, "$1"));

/** Describes the leases that `host` still holds, for a message. Undefined only if it is known to hold none. */
export function describeHeldLeases(leases: Leases, host: string): string | undefined {
  if (Object.keys(leases).length === 0) return "nobody that can be asked";
  const held = leasesHeldBy(leases, host);
  return held.length === 0 ? undefined : `${host} (${held.join(", ")})`;
}

/** Returns the leases that a host holds, under its short or its full name. */
export const leasesHeldBy = (leases: Leases, host: string): string[] =>
  Object.entries(leases).flatMap(([name, holder]) => (mayBeSameHost(holder, host) ? [name] : []));

export const leaseHolders = (leases: Leases): string[] => [...new Set(Object.values(leases))];

/** What repeated queries have shown about one leader election lease. */
interface LeaseHistory {
  /** The host that holds the lease. Empty if the lease is no longer held. */
  readonly holder: string;
  readonly renewed: string;
  /** When this `holder` and `renewed` value were first seen, in seconds by the local clock. */
  readonly since: number;
  /** Whether the lease's holder or renewal time has changed since an earlier query. */
  readonly moved: boolean;
}

export type LeaseHistories = Readonly<Record<string, LeaseHistory>>;

/** The leader renews its lease every 2 s, and exits if renewal has failed for this many seconds. */
const renewDeadlineSeconds = 10;

/** Adds a query's result to each lease's history. `at` is the local time of the query, in seconds. */
export function updateLeaseHistory(before: LeaseHistories, current: LeaseRenewals, at: number): LeaseHistories {
  // An empty result may come from a failed query, so the previous state of the leases is kept.
  if (Object.keys(current).length === 0) return before;
  return Object.fromEntries(
    Object.keys({ ...before, ...current }).map((name): [string, LeaseHistory] => {
      const { holder = "", renewed = "" } = current[name] ?? {};
      const old = before[name];
      if (old?.holder === holder && old.renewed === renewed) return [name, old];
      return [name, { holder, renewed, since: at, moved: old !== undefined }];
    }),
  );
}

/** Returns a message for each controller lease that has no holder or was not renewed recently. */
export function describeStaleLeases(leases: LeaseHistories, at: number): string[] {
  if (Object.keys(leases).length === 0) return ["who leads the controllers cannot be asked"];
  return Object.entries(leases).flatMap(([name, { holder, since, moved }]) => {
    if (holder === "") return [`nobody holds the lease ${name}`];
    if (moved && at - since <= renewDeadlineSeconds) return [];
    return [`the lease ${name} is with ${holder}, which did not renew it for ${Math.round(at - since)} s`];
  });
}
