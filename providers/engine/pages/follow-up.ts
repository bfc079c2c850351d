/** What is left to do after the retirements of a run, in a few words. */
import type { Finding } from "../../cluster/leftovers/finding.ts";
import { groupBy } from "../../formats/collections.ts";
import { firstOfList } from "../../formats/text/quote.ts";
import { countedNoun } from "./layout.ts";
import type { KeptCredential, RetirementRecord } from "./retirement-record.ts";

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
    return hosts.size === 0 ? what : `${what} on ${countedNoun(hosts.size, "host")}`;
  });
  const credentials = records.flatMap((record) => (record.reachable ? credentialsToHandle(record) : []));
  const byVerb = groupBy(credentials, ({ handling }) => (handling === "review" ? "review" : "destroy"));
  const gone = records.filter(({ reachable }) => !reachable).length;
  const tasks = [
    ...[...byVerb].map(([verb, some]) => `${verb} ${countedNoun(some.length, "credential")}`),
    ...(gone === 0
      ? []
      : [`wipe the ${gone === 1 ? "lost disk, or rotate its" : "lost disks, or rotate their"} credentials`]),
    ...(places.length === 0 ? [] : [`edit ${firstOfList(places, 1)}`]),
    ...(records.some(({ notSwept }) => notSwept.length > 0) ? ["search the places that were skipped"] : []),
  ];
  const hasDisk = records.some(({ as }) => as !== "staying master");
  return tasks.length > 0 || !hasDisk ? tasks.join("; ") : "nothing but wiping the disk, if the host is not in use";
}
