/** Decides which commands `recover` offers. */
import { contestedHosts, revivedHosts, unfinishedRecovery } from "../../engine/model/recovered-cluster.ts";
import type { RecoveryRecord, RecoveryRequest } from "../../formats/recovery-record.ts";
import type { DataCopy } from "./copies.ts";
import { rankSources, type Ranking } from "./ranking.ts";
import {
  clustersToChooseFrom,
  emptyMasters,
  missingHosts,
  quorumStatus,
  survivingMembers,
  type RecoverySurvey,
} from "./survey.ts";

export interface RecoveryChoice {
  readonly purpose: "recover" | "alternative" | "continue" | "call off" | "keep old" | "keep recovered" | "keep one";
  readonly request: RecoveryRequest;
  /** The data that the request starts from. Undefined after the point of no return. */
  readonly copy: DataCopy | undefined;
}

/** The first choice loses the least data, unless the user has already chosen a loss. */
export function recoveryChoices(survey: RecoverySurvey, ranking = rankSources(survey)): RecoveryChoice[] {
  const { world } = survey;
  const [record, status, contested] = [unfinishedRecovery(world), quorumStatus(survey), contestedHosts(world)];
  if (revivedHosts(world).length > contested.length) return [];
  const [members, missing] = [survivingMembers(world), Object.keys(missingHosts(survey))];
  const from = (purpose: RecoveryChoice["purpose"], copy: DataCopy | undefined): RecoveryChoice[] =>
    copy?.source
      ? [{ purpose, copy, request: { source: copy.source, gone: missing.toSorted(), leaveOut: [], rollBack: false } }]
      : [];
  const [best, ...rivals] = ranking.best.filter(({ kind }) => kind !== "set" || status === "lost");
  if (record === undefined || !((record.members[0] ?? "") in members)) {
    const clusters = clustersToChooseFrom(survey).flatMap((names) => from("keep one", newestMember(ranking, names)));
    if (clusters.length > 0) return clusters;
    const isNeedless = record === undefined && status === "present" && emptyMasters(world).length === 0;
    const rival = best && ranking.gapsOf(best).unrelated.find((copy) => rivals.includes(copy));
    if (isNeedless || Object.keys(members).length === 0) return [];
    return [...from("recover", best), ...from("alternative", status === "present" ? undefined : rival)];
  }
  const gone = [...missing, ...contested].toSorted();
  const request = { ...record.request, gone, leaveOut: record.request.leaveOut.filter((name) => !gone.includes(name)) };
  const copy = record.isRestored ? undefined : ranking.copyOf(request.source);
  if (contested.length > 0) {
    const newest = newestMember(ranking, contested);
    const old = newest && isOutvoted(newest, ranking) ? undefined : newest;
    const current = ranking.copies.find((other) => other.isCurrent && other.source && !contested.includes(other.name));
    const kept = copy && isOutvoted(copy, ranking) && current?.source ? current : copy;
    const source = kept?.source ?? request.source;
    return [...from("keep old", old), { purpose: "keep recovered", request: { ...request, source }, copy: kept }];
  }
  const resume: RecoveryChoice = { purpose: "continue", request, copy };
  // Another recovery was finished while this one's hosts were off, so the user has not chosen against it.
  if (best && ranking.later.includes(best) && isUnknownTo(record, best))
    return [...from("call off", best), ...(copy || record.isRestored ? [resume] : [])];
  if (record.isRestored) {
    // The first member is forced again, but the others may have regained a quorum without it.
    const first = record.phase === "begun" ? ranking.copyOf({ member: record.members[0] ?? "" }) : undefined;
    return first && isOutvoted(first, ranking) ? from("call off", best) : [resume];
  }
  if (request.rollBack && (copy || record.phase !== "begun"))
    return [resume, ...from("call off", best?.kind === "set" ? undefined : best)];
  if (copy === undefined || isOutvoted(copy, ranking)) return from("call off", best);
  if (best === undefined || ranking.covers(copy, best)) return [resume];
  const ahead = [best, ...rivals].find((other) => ranking.covers(other, copy) && !ranking.covers(copy, other));
  const better = ahead ?? (copy.kind === "set" ? best : undefined);
  return better ? [...from("call off", better), resume] : [resume, ...from("call off", best)];
}

const newestMember = ({ copies }: Ranking, hosts: readonly string[]): DataCopy | undefined =>
  copies
    .filter(({ host = "", source }) => source && hosts.includes(host))
    .toSorted((a, b) => Number(b.isCurrent) - Number(a.isCurrent) || Number(b.revision) - Number(a.revision))[0];

/** An older release did not record the earlier recoveries. */
const isUnknownTo = ({ id, earlier }: RecoveryRecord, { position }: DataCopy): boolean =>
  earlier !== undefined && [{ id }, ...earlier].every((known) => known.id !== position?.recovery);

/** True if a quorum has later data than this copy. A second cluster's quorum says nothing about a member of the first. */
export const isOutvoted = ({ kind, isCurrent, position }: DataCopy, { copies }: Ranking): boolean =>
  !isCurrent &&
  copies.some(
    (other) =>
      other.isCurrent &&
      other.source &&
      (kind === "set" ||
        (other.position?.recovery === position?.recovery && other.position?.clusterId === position?.clusterId)),
  );
