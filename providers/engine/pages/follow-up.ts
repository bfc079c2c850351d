/** What is left to do after the retirements of a run, in a few words. */
import type { CredentialHandling, RetiredAs, Rotation } from "../../cluster/credentials/table.ts";
import type { Finding } from "../../cluster/leftovers/finding.ts";
import { groupBy } from "../../formats/collections.ts";
import { truncatedList } from "../../formats/text/quote.ts";
import { pluralize } from "./layout.ts";

export interface HostReport {
  readonly findings: readonly Finding[];
  readonly record: RetirementRecord;
}

/** The credentials that need more than a wipe of the disk. Records of earlier releases have no `handling`. */
export const credentialsToHandle = ({ credentials }: RetirementRecord): KeptCredential[] =>
  credentials.filter(({ handling, rotation }) =>
    handling === undefined ? rotation !== "All of it" : handling !== "wipe",
  );

/** Empty if nothing is left to do. */
export function summarizeFollowUp(reports: readonly HostReport[]): string {
  const records = reports.map(({ record }) => record);
  const findings = reports.flatMap((report) => report.findings).filter(({ isHarmless }) => !isHarmless);
  const places = [...groupBy(findings, ({ what }) => what)].map(([what, some]) => {
    const hosts = new Set(some.flatMap(({ on }) => (on === "the cluster" ? [] : [on])));
    return hosts.size === 0 ? what : `${what} on ${pluralize(hosts.size, "host")}`;
  });
  const credentials = records.flatMap((record) => (record.reachable ? credentialsToHandle(record) : []));
  const byVerb = groupBy(credentials, ({ handling }) => (handling === "review" ? "review" : "destroy"));
  const gone = records.filter(({ reachable }) => !reachable).length;
  const tasks = [
    ...[...byVerb].map(([verb, some]) => `${verb} ${pluralize(some.length, "credential")}`),
    ...(gone === 0
      ? []
      : [`wipe the ${gone === 1 ? "lost disk, or rotate its" : "lost disks, or rotate their"} credentials`]),
    ...(places.length === 0 ? [] : [`edit ${truncatedList(places, 1)}`]),
    ...(records.some(({ notSwept }) => notSwept.length > 0) ? ["search the places that were skipped"] : []),
  ];
  const hasDisk = records.some(({ as }) => as !== "staying master");
  return tasks.length > 0 || !hasDisk ? tasks.join("; ") : "nothing but wiping the disk, if the host is not in use";
}

/** A credential on a retired host, as it is kept in the state: no key, no text of a file. */
export interface KeptCredential {
  readonly path: string;
  readonly what: string;
  readonly subject?: string;
  /** ISO 8601; without one it has no end that is known. */
  readonly notAfter?: string;
  /** Files in a folder. */
  readonly files?: number;
  /** Which rotation makes a copy of it worthless: a heading of docs/rotate.md. */
  readonly rotation: Rotation;
  /** Absent in the records of earlier releases. */
  readonly handling?: CredentialHandling;
  /** Why a person must decide; only for `review`. */
  readonly reason?: string;
}

export interface RetirementRecord {
  /** ISO 8601. */
  readonly at: string;
  readonly reachable: boolean;
  /** Why the host was not looked at, or what of it could not be told. */
  readonly seen?: string;
  /** Places that still name it, each with what to do. */
  readonly stillNamed: readonly string[];
  /** Leftovers that a resource should have removed. */
  readonly notMended: readonly string[];
  /** Where nobody could look. */
  readonly notSwept: readonly string[];
  /** Found there; of a host that cannot be reached, what must be assumed to be there. */
  readonly credentials: readonly KeptCredential[];
  /** Commands for that host, in this order. */
  readonly destroy: readonly string[];
  /** This run has destroyed what it may, and these are left. */
  readonly destroyed?: true;
  /** Absent: as a master. */
  readonly as?: RetiredAs;
  /** What depended on the host when it was retired; absent if nothing did. */
  readonly dependents?: readonly string[];
}
