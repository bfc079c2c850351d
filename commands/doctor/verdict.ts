/** Sums a diagnosis up: the cluster's state in one sentence, and what to do next. */
import { cliCommand, manualPathInProject, pulumiCli } from "../../providers/formats/text/own-command.ts";
import type { Diagnosis } from "./diagnosis.ts";

export function topicsNeedingAttention(diagnosis: Diagnosis): string[] {
  const { problems, pending, masters, backupProblems = [], drills = {} } = diagnosis;
  const counts = {
    problems: problems.length,
    "pending retirements": pending.length,
    "obstacles to a retirement": masters.filter(({ answer }) => answer === "no").length,
    "lost keys": diagnosis.lostKeys?.length ?? 0,
    backups: backupProblems.length,
    drills: Number(Boolean(drills.failed ?? drills.notTried ?? (drills.passed ? undefined : drills.damaged))),
    "differences between the masters": diagnosis.differences.length,
    certificates: diagnosis.expiringCertificates.length + diagnosis.pendingCertificateRequests.length,
    "failed checks": diagnosis.unchecked.length,
  };
  return Object.entries(counts).flatMap(([topic, count]) => (count > 0 ? topic : []));
}

export const hasOneMaster = ({ hosts }: Diagnosis): boolean => hosts.length === 1;

/** A name keeps its case. */
const asClause = (sentence: string): string =>
  sentence.replace(/^(?=(?:The|An?|Files|Could) )./, (letter) => letter.toLowerCase());

const inWords = (items: readonly string[]): string => new Intl.ListFormat("en-GB").format(items);

export function verdictOf(diagnosis: Diagnosis): { summary: string; next?: string | undefined } {
  const { problems, pending, masters } = diagnosis;
  if (problems[0] !== undefined) {
    const { code, outage, summary, fix } = problems[0];
    const standsAlone = outage || ["run-unfinished", "retired-master-active", "state-foreign"].includes(code);
    return { summary: standsAlone ? summary : `The cluster is degraded: ${asClause(summary)}`, next: fix[0] };
  }
  if (pending.length > 0)
    return {
      summary: `The remaining hosts are healthy, and ${describePendingRemovals(diagnosis)}.`,
      next: `Run \`${pulumiCli("preview")}\` to see the plan, and \`${pulumiCli("up")}\` to finish it.`,
    };
  if (hasOneMaster(diagnosis))
    return {
      summary: "The only master is healthy, but the cluster has no redundancy.",
      next: `Keep your backups current, and add masters when you can. See ${manualPathInProject("docs/add-or-bring-back.md#replace-a-lost-master")}`,
    };
  if (masters.length > 0 && masters.every(({ answer }) => answer === "no"))
    return { summary: "The masters are ready, but none can be retired now.", next: "See the reasons below." };
  const topics = topicsNeedingAttention(diagnosis);
  if (topics.length === 0) return { summary: "The cluster is healthy." };
  return {
    summary: `The cluster is healthy, but check the ${inWords(topics)} below.`,
    next: topics.join() === "backups" ? `Run \`${cliCommand("backup")}\`.` : undefined,
  };
}

export function describePendingRemovals({ pending, hosts }: Diagnosis): string {
  const keepsEntry = (name: string): boolean => hosts.some((host) => host.name === name && !host.retiring);
  const [members, retiring] = [pending.filter(keepsEntry), pending.filter((name) => !keepsEntry(name))];
  const parts = [
    ...(retiring.length > 0 ? [`the retirement of ${inWords(retiring)}`] : []),
    ...(members.length > 0 ? [`the removal of ${inWords(members)} from etcd`] : []),
  ];
  return `${inWords(parts)} ${parts.length === 1 ? "is" : "are"} pending`;
}
