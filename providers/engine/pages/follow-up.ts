/** The stored record of a retired host, and a short summary of the manual follow-up that it needs. */
import type { FoundCredential } from "../../cluster/credentials/facts.ts";
import type { CredentialHandling, RetiredRole, RotationTarget } from "../../cluster/credentials/table.ts";
import type { Leftover } from "../../cluster/leftovers/finding.ts";
import { groupBy } from "../../formats/collections.ts";
import { escapeAsOneLine, truncatedList } from "../../formats/text/quote.ts";
import { pluralize } from "./layout.ts";

export interface HostReport {
  readonly findings: readonly Leftover[];
  readonly record: RetirementRecord;
}

/** Returns the credentials for which wiping the disk is not enough. Records from older releases have no `handling`. */
export const credentialsToHandle = ({ credentials }: RetirementRecord): StoredCredential[] =>
  credentials.filter(({ handling, rotation }) =>
    handling === undefined ? rotation !== "All of it" : handling !== "wipe",
  );

/** Goes with any advice to wipe a disk that was not checked for these logs. */
export const auditLogWarning = (name: string, paths: readonly string[] = []): string[] =>
  paths.length === 0
    ? []
    : [
        `No backup has the API's audit logs. Before the disk of ${name} is wiped, copy ${escapeAsOneLine(paths.join(" and "))} from it, with the rotated files.`,
      ];

/** Summarizes the manual tasks that remain after a retirement. Returns an empty string if there are none. */
export function summarizeFollowUp(reports: readonly HostReport[]): string {
  const records = reports.map(({ record }) => record);
  const findings = reports.flatMap((report) => report.findings).filter(({ isHarmless }) => !isHarmless);
  const places = [...groupBy(findings, ({ what }) => what)].map(([what, group]) => {
    const hosts = new Set(group.flatMap(({ on }) => (on === "the cluster" ? [] : [on])));
    return hosts.size === 0 ? what : `${what} on ${pluralize(hosts.size, "host")}`;
  });
  const credentials = records.flatMap((record) => (record.reachable ? credentialsToHandle(record) : []));
  const credentialsByAction = groupBy(credentials, ({ handling }) => (handling === "review" ? "review" : "destroy"));
  const goneCount = records.filter(({ reachable }) => !reachable).length;
  const hasDisk = records.some(({ as }) => as !== "staying master");
  const formerHosts = `the ${hasDisk ? "retired" : "former etcd"} ${records.length === 1 ? "host" : "hosts"}`;
  const goneLabel = hasDisk && goneCount === records.length ? "retired" : "unreachable";
  const tasks = [
    ...(records.some(({ auditLogs }) => auditLogs) ? [`copy the audit logs from ${formerHosts}`] : []),
    ...[...credentialsByAction].map(
      ([verb, group]) => `${verb} ${pluralize(group.length, "credential")} on ${formerHosts}`,
    ),
    ...(goneCount === 0
      ? []
      : [
          goneCount === 1
            ? `wipe the ${goneLabel} host's disk, or rotate its credentials`
            : `wipe the ${goneLabel} hosts' disks, or rotate their credentials`,
        ]),
    ...(places.length === 0 ? [] : [`edit ${truncatedList(places, 1)}`]),
    ...(records.some(({ notSwept }) => notSwept.length > 0)
      ? [`look for references to ${formerHosts} (the automatic search was incomplete)`]
      : []),
  ];
  return tasks.length > 0 || !hasDisk
    ? tasks.join("; ")
    : "wipe each retired host's disk, unless you still use the host";
}

/** A credential on a retired host, as stored in the state. It never includes a key or a file's content. */
export interface StoredCredential extends Pick<FoundCredential, "path" | "subject" | "notAfter" | "files" | "reason"> {
  readonly what: string;
  /** The heading in docs/rotate-credentials.md of the procedure that invalidates any copy of this credential. */
  readonly rotation: RotationTarget;
  /** What the administrator must do with the credential. Undefined in records that earlier releases wrote. */
  readonly handling?: CredentialHandling;
}

export interface RetirementRecord {
  /** The time of the report, in ISO 8601. */
  readonly at: string;
  readonly reachable: boolean;
  /** The reason why the retired host could not be inspected completely. */
  readonly seen?: string;
  /** Places that still refer to the host, each with the action to take. */
  readonly stillNamed: readonly string[];
  /** References to the host that a resource should have removed, but did not. */
  readonly notMended: readonly string[];
  /** The places that could not be searched for references to the host. */
  readonly notSwept: readonly string[];
  /** The credentials found on the host. For an unreachable host, the credentials that it probably has. */
  readonly credentials: readonly StoredCredential[];
  /** The commands that destroy the credentials, to be run on the host in this order. */
  readonly destroy: readonly string[];
  /** Set if the run destroyed every credential that it was allowed to. `credentials` then lists the remaining ones. */
  readonly destroyed?: true;
  /** Where the master's API wrote its audit logs. */
  readonly auditLogs?: readonly string[];
  /** The role in which the host was retired. Undefined for a master. */
  readonly as?: RetiredRole;
  /** Descriptions of what depended on the host when it was retired, if anything did. */
  readonly dependents?: readonly string[];
}
