/** The part of a diagnosis that covers configuration drift and certificates, both as data and as text. */
import { z } from "zod";
import { type CertificateReport, expiryWarningDays } from "../../providers/checks/collect-certificates.ts";
import {
  findDifferences,
  formatDifference,
  formatDifferenceFix,
} from "../../providers/checks/master-comparison/compare.ts";
import { describeFailedChecks, uncheckedFinding } from "../../providers/checks/not-checked.ts";
import { kubeletCertificatePaths } from "../../providers/cluster/master/certificate-summary.ts";
import { type ComparedItemName, comparedItems } from "../../providers/cluster/master/configured-files.ts";
import { capitalizeReason } from "../../providers/engine/model/check-result.ts";
import type { Finding } from "../../providers/engine/model/health/findings.ts";
import type { World } from "../../providers/engine/model/world.ts";
import { daysBetween, pluralize, truncateItems } from "../../providers/engine/pages/layout.ts";
import { groupBy, mapValues } from "../../providers/formats/collections.ts";
import { ifKnown } from "../../providers/formats/facts.ts";
import { joinSentences } from "../../providers/formats/text/explained-error.ts";
import { escapeAsOneLine, truncatedList } from "../../providers/formats/text/quote.ts";

export const driftSchema = z.object({
  differences: z
    .array(
      z.object({
        item: z.enum(Object.keys(comparedItems) as ComparedItemName[]),
        masters: z.array(z.string()),
        peers: z.array(z.string()).describe("The largest group of masters that are equal in this item"),
        harmful: z.boolean().describe("True if the difference can break the cluster"),
        problem: z.string(),
        fix: z.string(),
      }),
    )
    .describe("Drift between the masters"),
  expiringCertificates: z
    .array(
      z.object({
        host: z.string().optional().describe("Absent for a Secret"),
        path: z.string().describe("A file, or a Secret's `namespace/name`"),
        subject: z.string(),
        expires: z.string().describe("ISO 8601"),
      }),
    )
    .describe(`The certificates that have expired or expire within ${expiryWarningDays} days, the earliest first`),
  pendingCertificateRequests: z.array(z.object({ name: z.string(), requestor: z.string(), created: z.string() })),
  unchecked: z.array(z.string()).describe("The checks for drift and certificates that could not run, with the reasons"),
});

export type DriftAndCertificates = z.infer<typeof driftSchema>;

export const failedComparisons = (profiles: NonNullable<World["profiles"]>): Finding[] =>
  Object.entries(profiles).flatMap(([name, profile]) =>
    "unknown" in profile
      ? uncheckedFinding(name, `Could not compare ${name} with the other masters: ${escapeAsOneLine(profile.unknown)}`)
      : (profile.notChecked ?? []).map((what) => uncheckedFinding(name, `Not checked for ${name}: ${what}.`)),
  );

export function driftAndCertificates(
  profiles: NonNullable<World["profiles"]>,
  { expiringCerts, requests, failedChecks }: CertificateReport,
  made: Date,
): DriftAndCertificates {
  return {
    differences: findDifferences(mapValues(profiles, ifKnown), made.getTime() / 1000).map((difference) => ({
      item: difference.item,
      masters: [...difference.masters],
      peers: [...difference.peers],
      harmful: difference.isHarmful,
      problem: formatDifference(difference),
      fix: formatDifferenceFix(difference),
    })),
    expiringCertificates: expiringCerts.map(({ host, path, subject, expires }) => ({
      ...(host !== undefined && { host }),
      path,
      subject,
      expires: new Date(expires * 1000).toISOString(),
    })),
    pendingCertificateRequests: [...requests],
    unchecked: describeFailedChecks([...failedComparisons(profiles), ...failedChecks]),
  };
}

/** Truncates a list, because a cluster may have hundreds of kubelets. */
export const limitLines = (lines: readonly string[]): string[] => truncateItems(lines, 20, "add --json to list all");

/** Returns one line for each certificate, even if several files or hosts have it. */
function expiryLines({ expiringCertificates }: DriftAndCertificates, made: string): string[] {
  const lines = [...groupBy(expiringCertificates, ({ subject, expires }) => subject + expires).values()].map((same) => {
    const [{ subject, expires }] = same;
    const days = daysBetween(made, expires);
    const when = days < 0 ? "has expired" : `expires in ${pluralize(days, "day")}`;
    const hosts = [...new Set(same.flatMap(({ host }) => host ?? []))];
    const paths = [...new Set(same.map(({ host, path }) => (host === undefined ? `the Secret ${path}` : path)))];
    const onHosts = hosts.length === 0 ? "" : ` (on ${truncatedList(hosts, 3)})`;
    return `The certificate ${subject} ${when} (${expires.slice(0, 10)}). It is in ${truncatedList(paths, 2)}${onHosts}.`;
  });
  const kubeletPaths: readonly string[] = Object.values(kubeletCertificatePaths);
  const hasKubelet = expiringCertificates.some(({ path }) => kubeletPaths.includes(path));
  const renewal =
    "A kubelet requests a new certificate before the old one expires. Make sure that each kubelet's certificate signing request (CSR) is approved.";
  return [...limitLines(lines), ...(hasKubelet ? [renewal] : [])];
}

function requestLines({ pendingCertificateRequests: requests }: DriftAndCertificates): string[] {
  const lines = [...groupBy(requests, ({ requestor }) => requestor)].map(([requestor, group]) => {
    const names = group.map(({ name }) => name);
    return `${requestor} requested ${truncatedList(names, 2)}`;
  });
  const advice =
    "Check each request with `oc describe csr <name>`. If it is legitimate, run `oc adm certificate approve <name>`.";
  return lines.length === 0 ? [] : [...limitLines(lines), advice];
}

export const driftSections = (
  drift: DriftAndCertificates,
  made: string,
): { title: string; lines: readonly string[] }[] => [
  {
    title: "Differences between the masters",
    lines: drift.differences.map(({ problem, fix }) =>
      joinSentences([capitalizeReason(problem), fix.replace(/^./, (letter) => letter.toUpperCase())]),
    ),
  },
  { title: `Certificates that expire within ${expiryWarningDays} days`, lines: expiryLines(drift, made) },
  { title: "Pending certificate signing requests (CSRs)", lines: requestLines(drift) },
];
