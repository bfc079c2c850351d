/** The pages of `recover`: the survey, the plan, the summary and a failure. */
import type { BuildResult } from "../../providers/actions/recovery/apply.ts";
import {
  emptyMasters,
  hasClusterCa,
  missingHosts,
  newestSource,
  quorumStatus,
  sourceDataOf,
  survivingMembers,
  type RecoverySurvey,
} from "../../providers/actions/recovery/survey.ts";
import { formatAge } from "../../providers/backup/collect-status.ts";
import { keptMarker } from "../../providers/backup/off-site/objects.ts";
import { keptSetsPath } from "../../providers/backup/store/kept-sets.ts";
import { notesOnArchive } from "../../providers/checks/list-of-masters/new-machines.ts";
import {
  describeLosses,
  describeNodeChanges,
  describeSource,
  manualRecoverySteps,
  smallerRepairs,
  stepsAfterRecovery,
} from "../../providers/checks/recovery/advice.ts";
import { refuseRevivedHosts } from "../../providers/checks/recovery/later-runs.ts";
import { signsOfLife } from "../../providers/checks/recovery/refusals.ts";
import { seesLeader } from "../../providers/cluster/master/facts.ts";
import type { StepProgress } from "../../providers/engine/lifecycle/apply-steps.ts";
import { lastRecovery, unfinishedRecovery } from "../../providers/engine/model/recovered-cluster.ts";
import {
  formatUtcMinute,
  labelledItems,
  pageColumns,
  pluralize,
  truncateItems,
  wrapBullets,
  wrapText,
} from "../../providers/engine/pages/layout.ts";
import { formatHosts, formatStepHosts } from "../../providers/engine/pages/outline.ts";
import type { LocalBackup } from "../../providers/formats/archive-entries.ts";
import { filterKeys, groupBy, ownValue } from "../../providers/formats/collections.ts";
import { isReachable } from "../../providers/formats/facts.ts";
import { recoverCommandLine, type RecoveryRequest } from "../../providers/formats/recovery-record.ts";
import type { SnapshotSet } from "../../providers/formats/snapshot-sets.ts";
import {
  ExplainedError,
  explanationsOf,
  linesOfParagraphs,
  verbatim,
} from "../../providers/formats/text/explained-error.ts";
import { pulumiCli } from "../../providers/formats/text/own-command.ts";
import { escapeAsOneLine, escapeControls } from "../../providers/formats/text/quote.ts";
import { refusalTexts } from "../../providers/formats/text/refusal.ts";
import { combinedError } from "../../providers/remote/machine/concurrently.ts";
import type { RecoveryPlan } from "./run.ts";

const toPage = (lines: readonly string[]): string => `${lines.map((line) => escapeControls(line)).join("\n")}\n`;

const section = (title: string, items: readonly string[]): string[] =>
  items.length === 0 ? [] : ["", `${title}:`, ...wrapBullets(items, 2)];

function describeHost(name: string, survey: RecoverySurvey): string {
  const facts = ownValue(survey.world.hosts, name);
  if (!isReachable(facts)) {
    const [sign] = signsOfLife(name, survey);
    const state = facts
      ? `could not be queried (${facts.unreachable.replace(/\n[^]*/, "")})`
      : "is a member, but is not declared";
    return `${name} ${state}.${sign === undefined ? "" : ` It is still running: ${sign}.`}`;
  }
  const data = sourceDataOf(name, survey);
  const archive = survey.world.returnFacts?.archives?.[name];
  if (archive && "unknown" in archive)
    return `${name} is an empty machine, and cannot be restored: ${escapeAsOneLine(archive.unknown)}`;
  if (archive && "unknown" in data)
    return `${name} is an empty machine. Its newest usable archive is from ${formatUtcMinute(archive.takenAt)}.`;
  if ("unknown" in data) return `${name} answers, but cannot be the source: ${data.unknown}.`;
  return `${name} has revision ${data.revision}, last written ${formatUtcMinute(new Date(data.written * 1000).toISOString())}.`;
}

const ownerTexts = {
  own: "without the current etcd CA",
  unclear: "not known to be from this cluster",
  foreign: "from another cluster",
};

const describeSet = (set: SnapshotSet, { world }: RecoverySurvey, now: number): string =>
  [
    `${set.name}: ${formatAge((now - Date.parse(set.takenAt)) / 1000)} old`,
    `revision ${set.revision}`,
    ...(set.drill === undefined ? [] : [`${set.drill} its drill`]),
    ...(set.offSite === undefined ? [] : [set.offSite === "damaged" ? "only off-site, and damaged" : "only off-site"]),
    ...(set.owner !== "own" || !hasClusterCa(set, world)
      ? [ownerTexts[set.owner]]
      : set.recovery === lastRecovery(world)?.id
        ? []
        : ["from before the last recovery"]),
  ].join(", ");

/** Returns the request that continues an unfinished recovery, or else the one that loses the least data. */
export function recommendedRequest(survey: RecoverySurvey): RecoveryRequest | undefined {
  const { world } = survey;
  const gone = Object.keys(missingHosts(survey)).toSorted();
  const record = unfinishedRecovery(world);
  const [healthy] = Object.keys(filterKeys(survivingMembers(world), (_name, facts) => seesLeader(facts)));
  // The quorum has come back by itself, or only the masters were lost. No other source has better data.
  if (
    healthy !== undefined &&
    (record ? !record.isRestored && !record.request.rollBack : emptyMasters(world).length > 0)
  )
    return { source: { member: healthy }, gone, leaveOut: [], rollBack: false };
  if (record !== undefined && (record.members[0] ?? "") in survivingMembers(world))
    return { ...record.request, gone, leaveOut: record.request.leaveOut.filter((name) => !gone.includes(name)) };
  const source = record === undefined && quorumStatus(world) === "present" ? undefined : newestSource(survey);
  return source && { source, gone, leaveOut: [], rollBack: false };
}

const quorumTexts = {
  present: "etcd has a quorum.",
  lost: "No reachable member of etcd has a quorum.",
  unknown: "Most members of etcd are running, but none answers.",
};

/** @param stackArgs the options that selected the stack, for the recommended command */
export function surveyPage(survey: RecoverySurvey, now: number, stackArgs: readonly string[] = []): string {
  const { world, sets, unreadableSets } = survey;
  const linesOf = (isForeign: boolean): string[] =>
    sets.flatMap((set) => ((set.owner === "foreign") === isForeign ? describeSet(set, survey, now) : []));
  const unreadable = unreadableSets.map(
    (name) => `${name}: not usable, because the manifest of its snapshot cannot be read`,
  );
  // The list is cut off, and another cluster's sets must not hide this one's.
  const setLines = [...[...linesOf(false), ...unreadable].sort().reverse(), ...linesOf(true)];
  const [status, record, request] = [quorumStatus(world), unfinishedRecovery(world), recommendedRequest(survey)];
  const withoutRequest =
    status === "present"
      ? "No recovery is needed. To go back to a backup, use --from with --roll-back."
      : "No usable data was found. Make a member reachable, or copy a backup set of this cluster to `backup.archive`.";
  const advice = request && [
    `This command shows the plan for a recovery from ${describeSource(request.source)}, and then asks.`,
    request.gone.length === 0
      ? ""
      : "Use --gone only for a machine that stays off until it is wiped. If you can start it again, do that instead.",
  ];
  return toPage([
    `${quorumTexts[status]} Nothing was changed.`,
    ...(record ? [`The recovery ${record.id} is not finished.`] : []),
    ...section("Urgent", refusalTexts(refuseRevivedHosts(world))),
    ...section(
      "Hosts",
      Object.keys({ ...world.hosts, ...missingHosts(survey) }).map((name) => describeHost(name, survey)),
    ),
    ...section(
      "Backup sets",
      setLines.length === 0 ? ["none on this machine"] : truncateItems(setLines, 7, "see `backup list`"),
    ),
    ...section("The off-site sets are unknown", survey.offSiteUnknown === undefined ? [] : [survey.offSiteUnknown]),
    ...section("Try this first", smallerRepairs(survey)),
    "",
    ...wrapText(advice?.join(" ") ?? withoutRequest, pageColumns),
    ...(request ? ["", verbatim(recoverCommandLine(request, ...stackArgs))] : []),
  ]);
}

function planRows({ steps, input: { backup, lost, leftOut, change } }: RecoveryPlan): [string, string][] {
  const removed = formatHosts([...Object.keys(lost), ...leftOut], change);
  const texts: Readonly<Record<string, string>> = {
    "back up": "the masters and etcd, as they are now",
    "set up": "restore the master's files; start the node service",
    "start flannel": "start flanneld and restart docker, one at a time",
    prepare: "copy etcd's programs out of its image",
    build: backup
      ? "restore the backup beside the current data, and verify it"
      : "save the data on this machine; force a copy into a cluster of one member, and verify it",
    stop: "API servers and controllers, then etcd",
    "start etcd": "rename the old data; start the first member",
    join: "add the other members, one at a time",
    "cut off":
      removed === ""
        ? "reconnect etcd's clients"
        : `remove ${removed} from etcd's clients${Object.keys(lost).length > 0 ? " and the pools" : ""}`,
    "start API": "verify a write; start the controllers",
    restart: "the node service; pods keep running",
  };
  const rows = [...groupBy(steps, ({ line = "" }) => line)].filter(([line]) => line !== "");
  return [
    ...rows.map(([line, group]): [string, string] => [line, `${formatStepHosts(group, change)}: ${texts[line] ?? ""}`]),
    ["back up", "the recovered cluster; no old backup is deleted"],
  ];
}

export function recoveryPlanPage(plan: RecoveryPlan): string {
  const { survey, input } = plan;
  const { record, leftOut, backup } = input;
  const earlier = input.isContinued ? undefined : unfinishedRecovery(survey.world);
  const title = input.isContinued
    ? `Continue the recovery ${record.id}`
    : record.rebuilt.length > 0
      ? "Rebuild the control plane"
      : "Recover etcd";
  return toPage([
    ...wrapText(`${title} from ${describeSource(record.request.source)}`, pageColumns),
    "",
    `    etcd will have ${pluralize(record.members.length, "member")} · no data is deleted · plan ${plan.id}`,
    "",
    ...planRows(plan).flatMap(([what, text], at) =>
      labelledItems(what, [text]).map((line, row) => (row === 0 ? String(at + 1).padStart(3) + line.slice(3) : line)),
    ),
    "",
    ...labelledItems("try first", smallerRepairs(survey)),
    ...labelledItems("what is lost", describeLosses(survey, input)),
    ...labelledItems("notes", [
      ...(earlier ? [`This replaces the unfinished recovery ${earlier.id}.`] : []),
      ...(leftOut.length > 0 ? [`etcd stays stopped on ${leftOut.join(", ")}.`] : []),
      ...record.rebuilt.flatMap((name) => notesOnArchive(name, survey.world)),
      ...(backup ? describeNodeChanges(survey, backup.nodes) : []),
    ]),
    ...labelledItems("manual steps", manualRecoverySteps(input)),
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
  return toPage([
    `The recovery ${record.id} is finished. The API accepts writes.`,
    ...section("Data", [
      `etcd has ${pluralize(record.members.length, "member")}${built ? `, and started at revision ${built.revision}` : ""}.`,
      ...(built?.discarded
        ? [
            `etcd discarded ${pluralize(built.discarded, "log entry", "log entries")} that the member did not know to be committed. A client may have seen such a write succeed.`,
          ]
        : []),
      ...(built?.wasCompacted
        ? ["The data had an alarm or exceeded its quota. It was compacted and defragmented, and has no alarm now."]
        : []),
      record.rebuilt.length > 0
        ? `These masters were rebuilt from their archives: ${record.rebuilt.join(", ")}.`
        : "The old data is beside the new on each member, as member.before-recovery-*.",
      ...copies.map((path) => `A copy of it is in ${path}.`),
      `Retention keeps this recovery's backup sets until you delete ${keptSetsPath(archive, record.id)}${
        survey.change.settings.backup.remote === undefined ? "" : `, and then each off-site ${keptMarker(record.id)}`
      }.`,
    ]),
    ...section(
      "Failed; do this manually",
      [...postponed].map(
        ([host, reason]) => `${host} may still list the lost hosts, and its node service was not restarted. ${reason}`,
      ),
    ),
    ...section("Manual steps", manualRecoverySteps(input)),
    ...section("Next, in this order", stepsAfterRecovery(survey, input)),
  ]);
}

/** Adds how to continue to the errors of the failed steps. Those that `up` shares advise running `up` again. */
export function recoveryFailure(error: unknown, command: string): unknown {
  const howToContinue = [
    "No data was deleted. To continue, run:",
    verbatim(command),
    "If a host cannot be repaired, power it off and name it with --gone.",
  ];
  return combinedError(
    explanationsOf(error).map(({ fix, ...rest }, at, all) => {
      const advice = linesOfParagraphs(fix).map((line) => line.replaceAll(`\`${pulumiCli("up")}\``, "the recovery"));
      return new ExplainedError({ ...rest, fix: [...advice, ...(at === all.length - 1 ? howToContinue : [])] });
    }),
  );
}
