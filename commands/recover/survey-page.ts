/** The page of `recover` without options: what has survived, and the commands to choose from. */
import { recoveryChoices, type RecoveryChoice } from "../../providers/actions/recovery/choices.ts";
import { describeSource, isBeforeLastRecovery, type DataCopy } from "../../providers/actions/recovery/copies.ts";
import { rankSources, type Ranking } from "../../providers/actions/recovery/ranking.ts";
import {
  clustersToChooseFrom,
  doubtfulHosts,
  missingHosts,
  quorumStatus,
  survivingMembers,
  type RecoverySurvey,
} from "../../providers/actions/recovery/survey.ts";
import { formatAge } from "../../providers/backup/collect-status.ts";
import { describeUnsigned } from "../../providers/backup/store/marks.ts";
import { describeCluster } from "../../providers/checks/etcd/separate-clusters.ts";
import {
  describeMissedRecoveries,
  describeNewerCopies,
  smallerRepairs,
} from "../../providers/checks/recovery/advice.ts";
import { refuseRevivedHosts } from "../../providers/checks/recovery/later-runs.ts";
import { noHostRefusal, signsOfLife, whyNoSource } from "../../providers/checks/recovery/refusals.ts";
import { contestedHosts, revivedHosts, unfinishedRecovery } from "../../providers/engine/model/recovered-cluster.ts";
import { formatUtcMinute, pageColumns, toPage, truncateItems, wrapText } from "../../providers/engine/pages/layout.ts";
import { ownValue } from "../../providers/formats/collections.ts";
import { isReachable } from "../../providers/formats/facts.ts";
import { recoverCommandLine } from "../../providers/formats/recovery-record.ts";
import type { SnapshotSet } from "../../providers/formats/snapshot-sets.ts";
import { joinSentences, verbatim } from "../../providers/formats/text/explained-error.ts";
import { escapeAsOneLine } from "../../providers/formats/text/quote.ts";
import { refusalTexts } from "../../providers/formats/text/refusal.ts";
import { pageSection } from "./pages.ts";

function describeHost(name: string, survey: RecoverySurvey, { copies }: Ranking): string {
  const facts = ownValue(survey.world.hosts, name);
  if (!facts && !(name in missingHosts(survey)))
    return `${name} is named only in etcd.conf, and does not answer. If that machine still exists, keep it off.`;
  if (!isReachable(facts)) {
    const [sign] = signsOfLife(name, survey);
    const state = facts
      ? `could not be queried (${facts.unreachable.replace(/\n[^]*/, "")})`
      : "is listed in the cluster, but is not declared";
    return `${name} ${state}.${sign === undefined ? "" : ` It is still running: ${sign}.`}`;
  }
  const own = copies.find((copy) => copy.kind === "member" && copy.name === name);
  const archive = survey.world.returnFacts?.archives?.[name];
  if (archive && "unknown" in archive)
    return `${name} is an empty machine, and cannot be restored: ${escapeAsOneLine(archive.unknown)}`;
  if (archive && !own?.source)
    return `${name} is an empty machine. Its newest usable archive is from ${formatUtcMinute(archive.takenAt)}.`;
  const state = own?.revision === undefined ? "answers" : `has revision ${own.revision}`;
  if (own?.source && own.excluded === undefined) return `${name} ${state}${own.isCurrent ? ", and a quorum" : ""}.`;
  return `${name} ${state}, but cannot be the source: ${whyNoSource(name, own, survey)}.`;
}

const describeCopy = ({ revision, excluded }: DataCopy, ...more: readonly (string | false)[]): string =>
  [`revision ${revision ?? "unknown"}`, ...more.filter((text) => text !== false)].join(", ") +
  (excluded === undefined ? "" : `. Not recommended: ${excluded}`);

function describeSet(set: SnapshotSet, ranking: Ranking, now: number): string[] {
  const copy = ranking.copyOf({ set: set.name });
  const details = [
    set.drill === "passed" && "passed its drill",
    set.offSite !== undefined && "only off-site",
    copy?.excluded === undefined && isBeforeLastRecovery(set, ranking.recoveries) && "from before the last recovery",
  ];
  const age = formatAge((now - Date.parse(set.takenAt)) / 1000);
  return copy ? [`${set.name}: ${age} old, ${describeCopy(copy, ...details)}`] : [];
}

function describeChoice({ purpose, request, copy }: RecoveryChoice, survey: RecoverySurvey, ranking: Ranking): string {
  const [source, contested] = [describeSource(request.source), contestedHosts(survey.world).join(", ")];
  const opening = {
    recover: `This command shows the plan for a recovery from ${source}, and then asks.`,
    alternative: `To recover from ${source} instead, run this.`,
    continue: `To finish the ${request.rollBack ? "roll-back to" : "recovery from"} ${source}, run this.`,
    "call off": `To call the ${unfinishedRecovery(survey.world)?.request.rollBack ? "roll-back" : "recovery"} off and keep ${source}, run this. The API is down while it runs.`,
    "keep old": `To keep the old cluster, run this. It starts from ${source}, and discards every write that the recovered cluster has accepted.`,
    "keep recovered": `To keep the recovered cluster, power off ${contested}, and run this. It discards every write of the old cluster that ${source} lacked.`,
    "keep one": `To keep ${source}, run this. It discards every write that only another cluster has.`,
  }[purpose];
  const showsGaps = copy && !request.rollBack && purpose !== "alternative" && purpose !== "keep one";
  return joinSentences([opening, ...(showsGaps ? describeNewerCopies(copy, ranking) : [])]);
}

function describeNoChoice(survey: RecoverySurvey, { copies }: Ranking): string {
  if (refuseRevivedHosts(survey.world).length > 0) return "Do what is urgent, and then run this command again.";
  const status = quorumStatus(survey);
  if (status !== "lost")
    return `${status === "present" ? "No recovery is needed" : "Repair the members first"}. To go back to a backup, use --from with --roll-back.`;
  if (Object.keys(survivingMembers(survey.world)).length === 0) return refusalTexts([noHostRefusal("etcd")]).join(" ");
  const others = copies.filter(({ excluded }) => excluded === undefined).slice(0, 3);
  return joinSentences([
    `No ${others.length === 0 ? "usable data was found" : "data can be used as it is"}. Make a member reachable, or copy a backup set of this cluster to \`backup.archive\`.`,
    ...others.map(({ label, howToUse = "" }) => `There is also ${label}. ${howToUse}`),
  ]);
}

/** An unsigned set is never recommended. Its command is shown unless the recommended data is as new. */
function unsignedRequest(survey: RecoverySurvey, choices: readonly RecoveryChoice[]) {
  const { world, sets } = survey;
  if (quorumStatus(survey) !== "lost" || unfinishedRecovery(world) || revivedHosts(world).length > 0) return undefined;
  const [set] = sets
    .filter(({ owner, offSite }) => owner === "untrusted" && offSite !== "damaged")
    .toSorted((a, b) => Number(b.revision) - Number(a.revision));
  if (set === undefined || Number(set.revision) <= Number(choices[0]?.copy?.revision)) return undefined;
  return { source: { set: set.name }, gone: Object.keys(missingHosts(survey)).sort(), leaveOut: [], rollBack: false };
}

const quorumTexts = {
  present: "etcd has a quorum.",
  lost: "No reachable member of etcd has a quorum.",
  unknown: "Most members of etcd are running, but none answers.",
};

/** @param options more options for the commands */
export function surveyPage(survey: RecoverySurvey, now: number, options: readonly string[] = []): string {
  const { world, sets, unreadableSets } = survey;
  const ranking = rankSources(survey);
  const linesOf = (...owners: SnapshotSet["owner"][]): string[] =>
    sets.flatMap((set) => (owners.includes(set.owner) ? describeSet(set, ranking, now) : []));
  const unreadable = unreadableSets.map(
    (name) => `${name}: not usable, because the manifest of its snapshot cannot be read`,
  );
  // The list is cut off, and forged sets or another cluster's must not hide this one's.
  const setLines = [
    ...[...linesOf("own", "unclear"), ...unreadable].sort().reverse(),
    ...linesOf("untrusted"),
    ...linesOf("foreign"),
  ];
  const others = ranking.copies
    .filter(({ kind }) => kind === "other")
    .toSorted(
      (a, b) => Number(!!a.excluded) - Number(!!b.excluded) || Number(b.revision ?? 0) - Number(a.revision ?? 0),
    )
    .map((copy) => `${copy.label}: ${describeCopy(copy)}`);
  const unsearched = Object.entries(survey.copies).flatMap(([name, copies]) =>
    "unknown" in copies ? `${name} could not be searched: ${escapeAsOneLine(copies.unknown)}` : [],
  );
  const record = unfinishedRecovery(world);
  const contested = contestedHosts(world);
  const choices = recoveryChoices(survey, ranking);
  const hosts = Object.keys({ ...world.hosts, ...missingHosts(survey), ...doubtfulHosts(survey) });
  const unsigned = unsignedRequest(survey, choices);
  const clusters = clustersToChooseFrom(survey).map((names) => describeCluster(names, world));
  const status = clusters.length > 0 ? "The hosts run separate etcd clusters." : quorumTexts[quorumStatus(survey)];
  const paragraph = (text: string): string[] => ["", ...wrapText(text, pageColumns)];
  const command = (request: RecoveryChoice["request"]) => ["", verbatim(recoverCommandLine(request, ...options))];
  return toPage([
    `${contested.length > 0 ? "There are two clusters. Wipe neither until you have chosen one." : status} Nothing was changed.`,
    ...(record ? [`The recovery ${record.id} is not finished.`] : []),
    ...pageSection("Urgent", refusalTexts(refuseRevivedHosts(world).filter(({ about }) => !contested.includes(about)))),
    ...pageSection("Clusters, of which you can keep one", clusters),
    ...pageSection(
      contested.length > 0 ? "Hosts of the recovered cluster" : "Hosts",
      hosts.flatMap((name) => (contested.includes(name) ? [] : describeHost(name, survey, ranking))),
    ),
    ...pageSection(
      "Hosts of the old cluster",
      contested.map((name) => describeHost(name, survey, ranking)),
    ),
    ...pageSection(
      "Backup sets",
      setLines.length === 0 ? ["none on this machine"] : truncateItems(setLines, 7, "see `backup list`"),
    ),
    ...pageSection("The off-site sets are unknown", survey.offSiteUnknown === undefined ? [] : [survey.offSiteUnknown]),
    ...pageSection("Other copies of the data", [...unsearched, ...truncateItems(others, 7, "not shown")]),
    ...pageSection("Warning", describeMissedRecoveries(ranking)),
    ...pageSection("Try this first", smallerRepairs(survey)),
    ...((choices[0]?.request ?? unsigned)?.gone.length
      ? paragraph(
          "Use --gone only for a machine that stays off until it is wiped. If you can start it again, do that instead.",
        )
      : []),
    ...(choices.length === 0 && !unsigned ? paragraph(describeNoChoice(survey, ranking)) : []),
    ...choices.flatMap((choice) => [...paragraph(describeChoice(choice, survey, ranking)), ...command(choice.request)]),
    ...(unsigned
      ? [
          ...paragraph(
            `${describeUnsigned(unsigned.source.set)} Run this only if nobody else could write to the remote, or name an older set. Its files run as root.`,
          ),
          ...command(unsigned),
        ]
      : []),
  ]);
}
