/**
 * Finds the hosts that lead the controllers. 3.11 has three leases, stored as annotations of ConfigMaps. Other releases
 * have fewer, stored as annotations of Endpoints or as Lease objects. An upgrade leaves the old leases behind.
 */
import { z } from "zod";
import { mayBeSameHost } from "../../formats/addresses.ts";
import { mapValues } from "../../formats/collections.ts";
import { escapeControls } from "../../formats/text/quote.ts";
import type { Sections } from "../host/sections.ts";
import { parseJsonAs, parseJsonPart, stringOrEmpty } from "./json.ts";
import { parseRowsPart } from "./rows.ts";

/** Maps the name of each leader election lease to the name of the host that holds it. */
export type Leases = Readonly<Record<string, string>>;

export const leaseNames = ["openshift-master-controllers", "kube-controller-manager", "kube-scheduler"];

/** A lease that is this much older than the newest one was left behind by an upgrade. Active leases last 15 s. */
const obsoleteLeaseSeconds = 300;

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

/** Parses the leases in a probe's output. Damaged output gives no leases, as a missing one would seem released. */
export function parseRenewals(sections: Sections): LeaseRenewals {
  const annotationLeases = parseRowsPart(sections.get("leaders"), (row) => ({
    metadata: { name: row.get("name") ?? "" },
    spec: parseJsonAs(row.get("leader") || "{}", leaderRecordSchema),
  }));
  // 3.11 has no Lease objects, so the annotations are still used if this query fails.
  const leaseObjects =
    sections.get("leases").state === "present" ? parseJsonPart(sections.get("leases"), leaseListSchema) : { items: [] };
  if ("unknown" in annotationLeases || "unknown" in leaseObjects) return {};
  if (annotationLeases.some(({ metadata, spec }) => spec === undefined && leaseNames.includes(metadata.name)))
    return {};
  const allLeases = [...annotationLeases, ...leaseObjects.items].map(({ metadata: { name }, spec }) => {
    const { holderIdentity = "", renewTime: renewed = "" } = spec ?? {};
    return { name, holder: hostOfIdentity(holderIdentity), renewed, at: Date.parse(renewed) / 1000 || undefined };
  });
  const heldLeases = allLeases.filter(({ name, holder }) => leaseNames.includes(name) && holder !== "");
  const newestRenewal = Math.max(...heldLeases.map(({ at = 0 }) => at));
  const activeLeases = heldLeases.filter(({ at = newestRenewal }) => newestRenewal - at < obsoleteLeaseSeconds);
  return Object.fromEntries(
    leaseNames.flatMap((name) => {
      const [latestLease] = activeLeases
        .filter((lease) => lease.name === name)
        .toSorted((a, b) => (b.at ?? 0) - (a.at ?? 0));
      return latestLease === undefined ? [] : [[name, { holder: latestLease.holder, renewed: latestLease.renewed }]];
    }),
  );
}

export const parseLeases = (sections: Sections): Leases => mapValues(parseRenewals(sections), ({ holder }) => holder);

const uuidSuffix = /[_-][0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}$/;
/** The `holderIdentity` format shown in Red Hat's documentation: `master-<host>-<address>-<8 characters>`. */
const documentedHolderPattern = /^master-(.+)-(?:\d+(?:\.\d+){3}|[0-9a-f]*:[0-9a-f:]+)-[0-9a-z]{8}$/;

/** Extracts the host name from a lease's `holderIdentity`: a plain name, `host_uuid`, or `master-<host>-…`. */
const hostOfIdentity = (identity: string): string =>
  escapeControls(identity.trim().replace(uuidSuffix, "").replace(documentedHolderPattern, "$1"));

/** Describes the leases that `host` still holds, for a message. Undefined only if it is known to hold none. */
export function describeHeldLeases(leases: Leases, host: string): string | undefined {
  if (Object.keys(leases).length === 0) return "could not query which host holds the controller leases";
  const heldLeases = leasesHeldBy(leases, host);
  return heldLeases.length === 0 ? undefined : `${host} is still the leader for ${heldLeases.join(", ")}`;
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
  readonly firstSeenAt: number;
  /** Whether the lease's holder or renewal time has changed since an earlier query. */
  readonly hasChanged: boolean;
}

export type LeaseHistories = Readonly<Record<string, LeaseHistory>>;

/** The leader renews its lease every 2 s, and exits if renewal has failed for this many seconds. */
const renewDeadlineSeconds = 10;

/** Adds a query's result to each lease's history. `at` is the local time of the query, in seconds. */
export function updateLeaseHistory(histories: LeaseHistories, renewals: LeaseRenewals, at: number): LeaseHistories {
  // An empty result may come from a failed query, so the previous state of the leases is kept.
  if (Object.keys(renewals).length === 0) return histories;
  return Object.fromEntries(
    Object.keys({ ...histories, ...renewals }).map((name): [string, LeaseHistory] => {
      const { holder = "", renewed = "" } = renewals[name] ?? {};
      const oldHistory = histories[name];
      if (oldHistory?.holder === holder && oldHistory.renewed === renewed) return [name, oldHistory];
      return [name, { holder, renewed, firstSeenAt: at, hasChanged: oldHistory !== undefined }];
    }),
  );
}

/** Returns a message for each controller lease that has no holder or was not renewed recently. */
export function describeStaleLeases(leases: LeaseHistories, at: number): string[] {
  if (Object.keys(leases).length === 0) return ["could not query which host holds the controller leases"];
  return Object.entries(leases).flatMap(([name, { holder, firstSeenAt, hasChanged }]) => {
    if (holder === "") return [`no host holds the leader lease ${name}`];
    if (hasChanged && at - firstSeenAt <= renewDeadlineSeconds) return [];
    return [`${holder} holds the leader lease ${name}, but has not renewed it for ${Math.round(at - firstSeenAt)} s`];
  });
}
