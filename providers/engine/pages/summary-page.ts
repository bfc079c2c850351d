/** The summary that is shown at the end of a run. */
import { formatDuration } from "../../formats/text/duration.ts";
import { cliCommand } from "../../formats/text/own-command.ts";
import { type HostReport, summarizeFollowUp } from "./follow-up.ts";
import { labelledItems, pageColumns, pluralize, truncateItems, wrapText } from "./layout.ts";

export interface RunSummaryInput {
  readonly retired: readonly string[];
  readonly adopted: readonly string[];
  readonly retiredNodes?: readonly string[];
  /** Masters that were added to an existing stack. */
  readonly added?: readonly string[];
  /** The masters that stay masters, but whose etcd members were removed. */
  readonly outOfEtcd?: readonly string[];
  readonly joined?: readonly string[];
  readonly returned?: readonly string[];
  readonly replaced?: readonly string[];
  readonly stepCount: number;
  readonly seconds: number;
  readonly status: string;
  /** The faults of the masters, each with its fix. */
  readonly degraded?: readonly string[];
  /** Problems that the cluster did not have before the run. */
  readonly troubles: readonly string[];
  /** Problems that steps noticed, but that did not stop the run. */
  readonly notes?: readonly string[];
  readonly backupDir: string | undefined;
  readonly reports: readonly HostReport[];
  /** The hosts whose steps are postponed to the next `up`, each with the reason. */
  readonly postponed: Readonly<Record<string, string>>;
  /** Warnings about what must never be done with a retired host. */
  readonly warnings: readonly string[];
  readonly dependents?: readonly string[];
}

const maxListItems = 2;

export function renderRunSummary(summary: RunSummaryInput): string {
  const { retired, adopted, stepCount, seconds, status, troubles, backupDir, reports, postponed, warnings } = summary;
  const nodes = summary.retiredNodes ?? [];
  const achievements = [
    ...describeHosts(summary.added ?? [], "adopted"),
    ...describeHosts([...retired, ...(nodes.length > maxListItems ? [] : nodes)], "retired"),
    ...(nodes.length > maxListItems ? [`${nodes.length} nodes are retired`] : []),
    ...describeHosts(summary.outOfEtcd ?? [], "removed from etcd"),
    ...describeHosts(summary.joined ?? [], "in etcd again"),
    ...describeHosts(summary.returned ?? [], "restored"),
    ...describeHosts(summary.replaced ?? [], "replaced"),
  ];
  const fallback = adopted.length > 0 ? `${pluralize(adopted.length, "master")} adopted` : "Drift repaired";
  const headline = achievements.join("; ") || fallback;
  const reportHint = cliCommand("report");
  const followUp = summarizeFollowUp(reports);
  const postponedLines = Object.entries(postponed).map(([host, reason]) => `${host}: ${reason}`);
  return [
    `${headline}: ${pluralize(stepCount, "step")} in ${formatDuration(seconds)}`,
    ...wrapText(status, pageColumns - 2).map((line) => `  ${line}`),
    ...degradedLines(summary.degraded ?? []),
    ...labelledItems("problems", troubles),
    ...labelledItems("notes", summary.notes ?? []),
    ...labelledItems("warning", warnings),
    ...dependentLines(summary.dependents ?? [], reportHint),
    ...labelledItems("backups", backupDir === undefined ? [] : [backupDir]),
    ...labelledItems("postponed", truncateItems(postponedLines, maxListItems, "the next run retries all of them")),
    ...labelledItems("follow-up", followUp === "" ? [] : [followUp, `for details, run \`${reportHint}\``]),
  ].join("\n");
}

export const degradedLines = (faults: readonly string[]): string[] =>
  labelledItems("degraded", truncateItems(faults, maxListItems, `see \`${cliCommand("doctor")}\``));

/** The list is limited, because a hundred nodes may leave at once. */
export const dependentLines = (dependents: readonly string[], commandForAll: string): string[] =>
  labelledItems("dependents", truncateItems(dependents, 10, `see \`${commandForAll}\``));

const describeHosts = (names: readonly string[], state: string): string[] =>
  names.length === 0 ? [] : [`${names.join(", ")} ${names.length === 1 ? "is" : "are"} ${state}`];

export interface ClusterVerification {
  readonly troubles: readonly string[];
}
