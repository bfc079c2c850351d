/** The pages of `recover`: the plan, the summary and a failure. */
import type { BuildResult, NodesResult } from "../../providers/actions/recovery/apply.ts";
import { describeSource } from "../../providers/actions/recovery/copies.ts";
import { keptMarker } from "../../providers/backup/off-site/objects.ts";
import { testRestoreIn, untestedNotes } from "../../providers/backup/snapshot-record.ts";
import { describeUnsigned, keptSetsPath } from "../../providers/backup/store/marks.ts";
import { notesOnArchive } from "../../providers/checks/list-of-masters/new-machines.ts";
import {
  describeLosses,
  describeNodeChanges,
  manualRecoverySteps,
  smallerRepairs,
  stepsAfterRecovery,
} from "../../providers/checks/recovery/advice.ts";
import type { StepProgress } from "../../providers/engine/lifecycle/apply-steps.ts";
import type { DisplayRow } from "../../providers/engine/lifecycle/progress-events.ts";
import { unfinishedRecovery } from "../../providers/engine/model/recovered-cluster.ts";
import {
  labelledItems,
  pageColumns,
  pluralize,
  toPage,
  wrapBullets,
  wrapHanging,
  wrapText,
  wrapSegments,
} from "../../providers/engine/pages/layout.ts";
import { formatHosts, formatStepHosts, inStack } from "../../providers/engine/pages/outline.ts";
import type { LocalBackup } from "../../providers/formats/archive-entries.ts";
import { groupBy } from "../../providers/formats/collections.ts";
import {
  ExplainedError,
  explanationsOf,
  linesOfParagraphs,
  verbatim,
} from "../../providers/formats/text/explained-error.ts";
import { cliCommand } from "../../providers/formats/text/own-command.ts";
import { combinedError } from "../../providers/remote/machine/concurrently.ts";
import { type RecoveryPlan, lastRecoveryRow, recoveryResource } from "./run.ts";

export const pageSection = (title: string, items: readonly string[]): string[] =>
  items.length === 0 ? [] : ["", `${title}:`, ...wrapBullets(items, 2)];

export function recoveryRows({ steps, input: { backup, lost, leftOut, change } }: RecoveryPlan): DisplayRow[] {
  const removed = formatHosts([...Object.keys(lost), ...leftOut], change);
  const texts: Readonly<Record<string, string>> = {
    "back up": "the masters and etcd, as they are now",
    "set up": "restore the master's files; start the node service",
    "start flannel": "start flanneld and restart docker, one at a time",
    prepare: "copy etcd's programs out of its image",
    build: backup
      ? "restore the backup beside the current data, and verify it"
      : "save the data on this machine; force a copy into a cluster of one member, and verify it",
    stop: "API servers, controllers, then etcd",
    "start etcd": "rename the old data; start the first member, which is the point of no return",
    join: "add the members, one at a time",
    "cut off":
      removed === ""
        ? "reconnect etcd's clients"
        : `remove ${removed} from etcd's clients${Object.keys(lost).length > 0 ? " and the pools" : ""}`,
    "start API": "verify a write; start controllers",
    restart: "node service (pods stay up)",
  };
  const rows = [...groupBy(steps, ({ line = "" }) => line)].filter(([line]) => line !== "");
  return [
    ...rows.map(([key, group]) => ({ key, what: key, on: `${formatStepHosts(group, change)}: ${texts[key] ?? ""}` })),
    { key: lastRecoveryRow, what: "back up", on: "the recovered cluster; no old backup is deleted" },
  ].map((row) => ({ ...row, resources: [recoveryResource] }));
}

export function recoveryPlanPage(plan: RecoveryPlan): string {
  const { survey, input } = plan;
  const { record, leftOut, backup } = input;
  const lost = formatHosts(Object.keys(input.lost), input.change);
  const earlier = input.isContinued ? undefined : unfinishedRecovery(survey.world);
  const title = input.isContinued
    ? `Continue the recovery ${record.id}`
    : record.rebuilt.length > 0
      ? "Rebuild the control plane"
      : "Recover etcd";
  return toPage([
    ...wrapText(`${title} from ${describeSource(record.request.source)}`, pageColumns),
    "",
    ...wrapSegments(
      inStack(`etcd will have ${pluralize(record.members.length, "member")} · no data is deleted · plan ${plan.id}`),
      pageColumns - 4,
    ).map((line) => `    ${line}`),
    "",
    ...recoveryRows(plan).flatMap(({ what, on }, at) =>
      labelledItems(what, [on]).map((line, row) => (row === 0 ? String(at + 1).padStart(3) + line.slice(3) : line)),
    ),
    "",
    ...labelledItems("try first", smallerRepairs(survey)),
    ...labelledItems("what is lost", describeLosses(survey, input)),
    ...labelledItems("notes", [
      ...survey.sets.flatMap(({ name, owner }) =>
        (owner === "untrusted" || backup?.isUnsigned) && name === input.copy?.name ? describeUnsigned(name) : [],
      ),
      ...(earlier ? [`This replaces the unfinished recovery ${earlier.id}.`] : []),
      ...(leftOut.length > 0 ? [`etcd stays stopped on ${leftOut.join(", ")}.`] : []),
      ...record.rebuilt.flatMap((name) => notesOnArchive(name, survey.world)),
      ...(backup ? describeNodeChanges(survey, backup.nodes) : []),
    ]),
    ...labelledItems("warning", lost === "" ? [] : [`Keep ${lost} off until wiped.`]),
    ...labelledItems("manual steps", manualRecoverySteps(input).slice(lost === "" ? 0 : 1)),
  ]);
}

export function recoverySummaryPage(
  { survey, input }: RecoveryPlan,
  { records, postponed }: StepProgress,
  archive: string,
): string {
  const { record } = input;
  const built = records.find(({ step }) => step.do === "build-member")?.record as BuildResult | undefined;
  const copies = records.flatMap(({ step, record: copy }) =>
    step.do === "snapshot" || (step.do === "backup" && step.what === "etcd-data") ? (copy as LocalBackup).archive : [],
  );
  const nodes = records.find(({ step }) => step.do === "await-nodes")?.record as NodesResult | undefined;
  const notReady = Object.entries(nodes?.notReady ?? {}).map(([name, reason]) => `${name}: ${reason}`);
  const old = [...(record.rebuilt.length > 0 ? [] : ["member.before-recovery-* on each member"]), ...copies];
  const data = [
    `${notReady.length === 0 ? "The masters' Nodes are Ready. " : ""}etcd has ${pluralize(record.members.length, "member")}${built ? `, from revision ${built.revision}` : ""}.`,
    ...(built?.discarded
      ? [
          `etcd discarded ${pluralize(built.discarded, "log entry", "log entries")} that the member did not know to be committed. A client may have seen such a write succeed.`,
        ]
      : []),
    ...(built?.wasCompacted
      ? ["The data had an alarm or exceeded its quota. It was compacted and defragmented, and has no alarm now."]
      : []),
    ...(record.rebuilt.length > 0
      ? [`These masters were rebuilt from their archives: ${record.rebuilt.join(", ")}.`]
      : []),
    ...(old.length > 0 ? [`The old data is in ${old.join(", and in ")}.`] : []),
    ...untestedNotes(testRestoreIn(records)),
    `Retention keeps this recovery's backup sets until you delete ${keptSetsPath(archive, record.id)}${
      survey.change.settings.backup.remote === undefined ? "" : `, and then each off-site ${keptMarker(record.id)}`
    }.`,
  ];
  const next = [...manualRecoverySteps(input).map((text) => [text]), ...stepsAfterRecovery(survey, input)];
  return toPage([
    `The recovery ${record.id} is finished. The API accepts writes.`,
    ...data.flatMap((text) => wrapText(text, pageColumns)),
    ...pageSection("These Nodes are not Ready", notReady),
    ...pageSection(
      "Failed; do this manually",
      [...postponed].map(
        ([host, reason]) => `${host} may still list the lost hosts, and its node service was not restarted. ${reason}`,
      ),
    ),
    "",
    "Next, in this order:",
    ...next.flatMap(([text = "", ...lines], at) => [...wrapHanging(text, `${at + 1}. `, "   "), ...lines]),
  ]);
}

/** Adds how to continue to the errors of the failed steps. Those that `up` shares advise running `up` again. */
export function recoveryFailure(error: unknown, command: string): unknown {
  const howToContinue = [
    "No data was deleted. To continue, run:",
    verbatim(command),
    "If a host cannot be repaired, power it off and name it with --gone.",
    `If a lost host has come back, or to call the recovery off, run \`${cliCommand("recover")}\` without options.`,
  ];
  return combinedError(
    explanationsOf(error).map(({ fix, ...rest }, at, all) => {
      const advice = linesOfParagraphs(fix);
      return new ExplainedError({ ...rest, fix: [...advice, ...(at === all.length - 1 ? howToContinue : [])] });
    }),
  );
}
