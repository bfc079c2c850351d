/** The summary that is shown at the end of a run. */
import { formatDuration } from "../../formats/text/duration.ts";
import { cliCommand, withPlainCommands } from "../../formats/text/own-command.ts";
import { escapeAsOneLine } from "../../formats/text/quote.ts";
import { type HostReport, summarizeFollowUp } from "./follow-up.ts";
import { labelledItems, pluralize, truncateItems, wrapHanging } from "./layout.ts";
import { inStack } from "./outline.ts";

export interface RunSummaryInput {
  readonly retired: readonly string[];
  readonly adopted: readonly string[];
  readonly retiredNodes?: readonly string[];
  /** Masters that were added to an existing stack. */
  readonly added?: readonly string[];
  /** Masters that were built on empty machines. */
  readonly built?: readonly string[];
  /** The masters that stay masters, but whose etcd members were removed. */
  readonly outOfEtcd?: readonly string[];
  readonly joined?: readonly string[];
  readonly returned?: readonly string[];
  readonly replaced?: readonly string[];
  readonly hasOnlyBackups?: boolean;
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

function headlineOf(summary: RunSummaryInput): string {
  const { retired, adopted } = summary;
  const nodes = summary.retiredNodes ?? [];
  const achievements = [
    ...describeHosts(summary.added ?? [], "adopted"),
    ...describeHosts(summary.built ?? [], "added"),
    ...describeHosts([...retired, ...(nodes.length > maxListItems ? [] : nodes)], "retired"),
    ...(nodes.length > maxListItems ? [`${nodes.length} nodes are retired`] : []),
    ...describeHosts(summary.outOfEtcd ?? [], "removed from etcd"),
    ...describeHosts(summary.joined ?? [], "in etcd again"),
    ...describeHosts(summary.returned ?? [], "restored"),
    ...describeHosts(summary.replaced ?? [], "replaced"),
  ];
  if (achievements.length > 0) return achievements.join("; ");
  if (adopted.length > 0) return `${pluralize(adopted.length, "master")} adopted`;
  return summary.hasOnlyBackups ? "Backups taken" : "Drift repaired";
}

const postponedLines = ({ postponed }: RunSummaryInput): string[] =>
  truncateItems(
    Object.entries(postponed).map(([host, reason]) => `${host}: ${reason}`),
    maxListItems,
    "the next run retries all of them",
  );

function followUpLines({ reports }: RunSummaryInput): string[] {
  const followUp = summarizeFollowUp(reports);
  return followUp === "" ? [] : [followUp, `for details, run \`${cliCommand("report")}\``];
}

/** The stack output `summary`. Pulumi prints the keys in alphabetical order. */
export interface SummaryOutput {
  /** The end of the last run that had steps, in ISO 8601. */
  readonly at: string;
  /** The user and the machine that started the run. */
  readonly by: string;
  readonly change: string;
  /** The masters and etcd after the change. */
  readonly result: string;
  /** The warnings, problems and manual tasks that the run left. */
  readonly toDo: string[];
}

export const summaryOutput = (summary: RunSummaryInput, by: string, at: Date): SummaryOutput => ({
  at: at.toISOString(),
  by,
  change: headlineOf(summary),
  result: summary.status,
  toDo: [
    ...truncateItems([...(summary.degraded ?? []), ...summary.troubles], 5, `see \`${cliCommand("doctor")}\``),
    ...summary.warnings,
    ...postponedLines(summary).map((line) => `postponed: ${line}`),
    ...followUpLines(summary),
  ].map((line) => escapeAsOneLine(withPlainCommands(line))),
});

export function renderRunSummary(summary: RunSummaryInput): string {
  const { seconds, status, troubles, backupDir, warnings } = summary;
  return [
    `${headlineOf(summary)}: ${inStack(`took ${formatDuration(seconds)}`)}`,
    ...wrapHanging(status, "  ", "  "),
    ...degradedLines(summary.degraded ?? []),
    ...labelledItems("problems", troubles),
    ...labelledItems("notes", summary.notes ?? []),
    ...labelledItems("warning", warnings),
    ...labelledItems("dependents", truncateItems(summary.dependents ?? [], 10, `see \`${cliCommand("report")}\``)),
    ...labelledItems("backups", backupDir === undefined ? [] : [backupDir]),
    ...labelledItems("postponed", postponedLines(summary)),
    ...labelledItems("follow-up", followUpLines(summary)),
  ].join("\n");
}

export const degradedLines = (faults: readonly string[]): string[] =>
  labelledItems("degraded", truncateItems(faults, maxListItems, `see \`${cliCommand("doctor")}\``));

const describeHosts = (names: readonly string[], state: string): string[] =>
  names.length === 0 ? [] : [`${names.join(", ")} ${names.length === 1 ? "is" : "are"} ${state}`];

export interface ClusterVerification {
  readonly troubles: readonly string[];
}
