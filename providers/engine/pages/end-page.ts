/** What a run has done, at its end. */
import { formatDuration } from "../../formats/text/duration.ts";
import { ownCommand } from "../../formats/text/own-command.ts";
import { type HostReport, summarizeFollowUp } from "./follow-up.ts";
import { pluralize, firstItems, labelledItems } from "./layout.ts";

export interface RunEnd {
  /** Names: who left by this run, who was adopted. */
  readonly retired: readonly string[];
  readonly adopted: readonly string[];
  readonly retiredNodes?: readonly string[];
  /** Masters that were added to those of the stack. */
  readonly added?: readonly string[];
  /** Masters whose members left etcd, and those whose members joined it again. */
  readonly outOfEtcd?: readonly string[];
  readonly joined?: readonly string[];
  /** Retired masters that came back. */
  readonly returned?: readonly string[];
  readonly steps: number;
  readonly seconds: number;
  /** How masters, etcd and load balancers stand now. */
  readonly standing: string;
  /** What is wrong with the masters, each with its fix. */
  readonly degraded?: readonly string[];
  /** What works worse in the cluster than before the run. */
  readonly troubles: readonly string[];
  /** What steps have found that did not stop the run. */
  readonly notes?: readonly string[];
  /** Folder of the copies, where this run has taken some. */
  readonly backups: string | undefined;
  readonly reports: readonly HostReport[];
  /** Hosts that the next `up` does, with the reason. */
  readonly leftBehind: Readonly<Record<string, string>>;
  /** What must not be done with a host that left. */
  readonly never: readonly string[];
  /** What depends on the retired hosts. */
  readonly dependents?: readonly string[];
}

/** So many items of a kind are shown; the others are only counted. */
const mostShown = 2;

export function endPage(end: RunEnd): string {
  const { retired, adopted, steps, seconds, standing, troubles, backups, reports, leftBehind, never } = end;
  const nodes = end.retiredNodes ?? [];
  const done = [
    ...inState(end.added ?? [], "adopted"),
    ...inState([...retired, ...(nodes.length > mostShown ? [] : nodes)], "retired"),
    ...(nodes.length > mostShown ? [`${nodes.length} nodes are retired`] : []),
    ...inState(end.outOfEtcd ?? [], "out of etcd"),
    ...inState(end.joined ?? [], "in etcd again"),
    ...inState(end.returned ?? [], "back"),
  ];
  const otherwise = adopted.length > 0 ? `${pluralize(adopted.length, "master")} adopted` : "mended what had changed";
  const who = done.join("; ") || otherwise;
  const followUp = summarizeFollowUp(reports);
  const behind = Object.entries(leftBehind).map(([host, why]) => `${host}: ${why}`);
  return [
    `${who}: ${pluralize(steps, "step")} in ${formatDuration(seconds)}`,
    `  ${standing}`,
    ...degradedLines(end.degraded ?? []),
    ...labelledItems("not well", troubles),
    ...labelledItems("notes", end.notes ?? []),
    ...labelledItems("never", never),
    ...labelledItems("dependents", firstItems(end.dependents ?? [], mostShown, `\`${reportHint}\``)),
    ...labelledItems("backups", backups === undefined ? [] : [backups]),
    ...labelledItems("left behind", firstItems(behind, mostShown, "the next `pulumi up` does them all")),
    ...labelledItems("follow-up", followUp === "" ? [] : [followUp, `details: \`${reportHint}\``], 2),
  ].join("\n");
}

export const degradedLines = (faults: readonly string[]): string[] =>
  labelledItems("degraded", firstItems(faults, mostShown, `\`${ownCommand("doctor")}\` lists all`));

const inState = (names: readonly string[], state: string): string[] =>
  names.length === 0 ? [] : [`${names.join(", ")} ${names.length === 1 ? "is" : "are"} ${state}`];

const reportHint = ownCommand("report");

/** What it has found. */
export interface ClusterProof {
  /** One plain sentence each; empty: all is well. */
  readonly troubles: readonly string[];
}
