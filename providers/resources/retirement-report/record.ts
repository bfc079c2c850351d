/** Builds the final report on a retired host for the stack's outputs, and renders it as text. */
import { needsManualFix } from "../../checks/leftovers/findings.ts";
import { describeFindings } from "../../checks/leftovers/format.ts";
import { shredCommands, unprobedShredCommands, wipeCommands } from "../../cluster/credentials/destroy-script.ts";
import { type CredentialFacts, describeUnfinishedSearch } from "../../cluster/credentials/facts.ts";
import {
  type Credential,
  type CredentialPaths,
  type RetiredRole,
  credentialsOf,
  rotationAdvice,
} from "../../cluster/credentials/table.ts";
import type { Leftover } from "../../cluster/leftovers/finding.ts";
import { omitUndefined } from "../../engine/ledger/ledger.ts";
import { type RetirementRecord, type StoredCredential, auditLogWarning } from "../../engine/pages/follow-up.ts";
import { groupBy } from "../../formats/collections.ts";
import { type Unreachable, isReachable } from "../../formats/facts.ts";
import { disarm } from "../../formats/text/invocation.ts";
import { cliCommand, manualPathInProject, withPlainCommands } from "../../formats/text/own-command.ts";
import { escapeAsOneLine, escapeControls, truncatedList } from "../../formats/text/quote.ts";

export interface RetiredHost {
  readonly name: string;
  /** The time of the report, in ISO 8601 format. */
  readonly reportedAt: string;
  readonly findings: readonly Leftover[];
  readonly notSwept: readonly string[];
  readonly credentialFacts: CredentialFacts | Unreachable;
  readonly backupDirectory: string;
  /** True if the previous step destroyed the host's credentials. */
  readonly destroyed?: boolean;
  readonly as?: RetiredRole | undefined;
  readonly dependents?: readonly string[] | undefined;
  readonly auditLogs?: readonly string[] | undefined;
  readonly paths?: CredentialPaths | undefined;
}

export function retirementRecord(host: RetiredHost): RetirementRecord {
  const { name, reportedAt, findings, notSwept, credentialFacts: seen, backupDirectory, destroyed, as } = host;
  const describeOutcome = (outcome: Leftover["outcome"]) =>
    needsManualFix(outcome)
      ? outcome.left
      : `The ${outcome.fixedBy} step of this run should have removed this reference. Run \`${cliCommand("report")}\` to see what to do.`;
  const describeReferences = (isManual: boolean) =>
    describeFindings(
      findings.filter(({ outcome }) => needsManualFix(outcome) === isManual),
      describeOutcome,
    ).map(withPlainCommands);
  const credentialKinds = credentialsOf(name, backupDirectory, as, host.paths);
  const commonFields = {
    at: reportedAt,
    stillNamed: describeReferences(true),
    notMended: describeReferences(false),
    notSwept: notSwept.map((place) => escapeAsOneLine(place)),
    ...(destroyed === true && { destroyed }),
    ...(as && { as }),
    ...(host.auditLogs && { auditLogs: host.auditLogs.map((path) => escapeControls(path)) }),
    ...(host.dependents && { dependents: host.dependents.map((line) => escapeControls(line)) }),
  };
  if (!isReachable(seen)) {
    return {
      ...commonFields,
      reachable: false,
      seen: escapeAsOneLine(seen.unreachable),
      credentials: credentialKinds.flatMap(assumedCredentials),
      destroy: unprobedShredCommands(credentialKinds).map(disarm),
    };
  }
  const problems = [
    ...(seen.whole ? [] : [`${describeUnfinishedSearch(seen)}, so there may be more credentials`]),
    ...(seen.openssl ? [] : ["the host has no openssl, so the expiry dates of the certificates are unknown"]),
  ];
  return {
    ...commonFields,
    reachable: true,
    ...(problems.length === 0 ? {} : { seen: problems.join("; ") }),
    credentials: seen.found.map(({ of, path, files, subject, notAfter, handling, reason }) => ({
      path,
      what: of.what,
      rotation: of.rotation,
      handling,
      ...omitUndefined({ reason, subject, notAfter, files }),
    })),
    destroy: [...shredCommands(seen.found), ...wipeCommands(seen.found)].map(disarm),
  };
}

function assumedCredentials(credential: Credential): StoredCredential[] {
  const { what, rotation, files = [], folders = [], content, neededForUndo } = credential;
  const reason = credential.review ?? (content && "its content could not be checked");
  const handling = reason === undefined ? (neededForUndo ? "wipe" : "destroy") : "review";
  return [...files, ...folders].map((path) => ({ path, what, rotation, handling, ...(reason && { reason }) }));
}

export function renderReport(name: string, record: RetirementRecord): string[] {
  const { credentials: credentialsLeft } = record;
  const unfixedPlaces = record.notMended.map((place) => `NOT REMOVED: ${place}`);
  const references = [...unfixedPlaces, ...record.stillNamed];
  const lines = [
    `${name} ${record.as === "staying master" ? "was removed from etcd" : "is retired"}. ${references.length === 0 ? "A search of the other hosts' configuration files and of the cluster's objects found no reference to it." : "These places still refer to it:"}`,
    ...indentLines(references),
    ...(record.notSwept.length === 0
      ? []
      : ["These places could not be searched, so check them manually:", ...indentLines(record.notSwept)]),
    ...(record.dependents
      ? ["Before you power off or wipe the host, check that nothing still needs it:", ...indentLines(record.dependents)]
      : []),
    ...auditLogWarning(name, record.auditLogs),
  ];
  if (record.as === "staying master") return lines;
  const seenText = record.seen === undefined ? "" : ` (${record.seen})`;
  if (!record.reachable)
    lines.push(
      `Could not inspect the host: ${record.seen ?? "it did not answer"}`,
      "The following credentials are probably still on the host's disks. Anyone who gets the disks can use them (~ is any user's home folder):",
    );
  else if (credentialsLeft.length > 0)
    lines.push(
      ...(record.seen === undefined ? [] : [`The list of credentials below has limitations: ${record.seen}.`]),
      record.destroyed === true
        ? "The host's credentials were destroyed, with some exceptions. This program does not destroy backups, etcd data, files without a backup, or files that need your decision. These credentials are still on the host:"
        : "Retiring the host did not invalidate its credentials. These credentials are still on the host:",
    );
  else
    return [
      ...lines,
      `${record.destroyed === true ? "The host's credentials were destroyed. " : ""}A search of the host found no remaining credentials of a known kind${seenText}.`,
    ];
  lines.push(...renderByKind(credentialsLeft));
  if (record.destroy.length > 0)
    lines.push(
      `These credentials still work. To destroy them, run these commands as root on ${name}${record.reachable ? "" : " when you have access to the host again"}${credentialsLeft.some(({ handling }) => handling === "wipe") ? ". Destroy backups and etcd data last, and only when you no longer need to restore the host" : ""}:`,
      ...indentLines(record.destroy.map((command) => `$ ${command}`)),
    );
  return [
    ...lines,
    record.reachable
      ? `Also rotate these credentials if someone may have copied them, or if you give away the disk without wiping it (see ${manualPathInProject("docs/rotate-credentials.md")}):`
      : `To make these credentials invalid, rotate them as follows (see ${manualPathInProject("docs/rotate-credentials.md")}):`,
    ...indentLines(
      [...new Set(credentialsLeft.map(({ rotation }) => rotation))].map(
        (rotation) =>
          `${rotation === "All of it" ? "All credentials and Secrets" : rotation}: ${rotationAdvice[rotation]}`,
      ),
    ),
  ];
}

const indentLines = (lines: readonly string[]): string[] => lines.map((line) => `  ${line}`);

/** Renders one line for each kind of credential, with the latest expiry date of its certificates. */
function renderByKind(credentialsLeft: readonly StoredCredential[]): string[] {
  const kindOf = ({ what, reason }: StoredCredential): string => `${what}\n${reason ?? ""}`;
  return [...groupBy(credentialsLeft, kindOf).values()].map((group) => {
    const [{ what, reason }] = group;
    const reviewText = reason === undefined ? "" : `. Decide manually whether to destroy it, because ${reason}.`;
    const expiryDates = group.flatMap(({ notAfter }) => notAfter ?? []).toSorted();
    const subjects = [...new Set(group.flatMap(({ subject }) => subject ?? []))];
    const paths = group.map(({ path, files }) => (files === undefined ? path : `${path} (${files} files)`));
    const expiryText = expiryDates.length === 0 ? "" : `, valid until ${expiryDates.at(-1)?.slice(0, 10) ?? ""}`;
    const subjectList =
      subjects.length === 0 ? "" : ` (${subjects.slice(0, 3).join("; ")}${subjects.length > 3 ? "; …" : ""})`;
    return `  ${what}${expiryText}${subjectList}: ${truncatedList(paths, 12)}${reviewText}`;
  });
}
