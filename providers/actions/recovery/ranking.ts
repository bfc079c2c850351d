/** Ranks the copies of etcd's data. Only a revision within one history is evidence. No clock or file time is. */
import { upgradeBackupPattern } from "../../cluster/recovery/survey-scripts.ts";
import { branchOf, knownRecoveries, lastFinished, lastRecovery } from "../../engine/model/recovered-cluster.ts";
import { parseBackupSetId } from "../../formats/backup-names.ts";
import { groupBy, sortedKeysJson } from "../../formats/collections.ts";
import type { DataPosition, PastRecovery, RecoveryRequest } from "../../formats/recovery-record.ts";
import { isBeforeLastRecovery, listCopies, type DataCopy } from "./copies.ts";
import type { RecoverySurvey } from "./survey.ts";

export interface Ranking {
  readonly copies: readonly DataCopy[];
  /** The sources that no other is shown to be ahead of. The recommended one comes first. */
  readonly best: readonly DataCopy[];
  /** The sets from after a recovery that the members with data took no part in. */
  readonly later: readonly DataCopy[];
  readonly recoveries: readonly PastRecovery[];
  /** Whether `copy` is shown to have every write of `other`. */
  covers(copy: DataCopy, other: DataCopy): boolean;
  /** Finds the usable copies that have writes that `copy` lacks, and those that may have some. */
  gapsOf(copy: DataCopy): { readonly ahead: readonly DataCopy[]; readonly unrelated: readonly DataCopy[] };
  copyOf(source: RecoveryRequest["source"]): DataCopy | undefined;
}

/** Orders the copies that evidence does not, the most likely to be newest first. Within each, the revision decides. */
const standings = [
  "has a quorum",
  "set of a later recovery",
  "set of a later recovery that another replaced",
  "set that seems ahead",
  "data on a host",
  "other set",
  "probably cut off",
  "given up",
  "outdated",
] as const;

/** Returns undefined if nothing shows it either way. A recovery continues its source's history. */
function hasWritesOf(copy: DataPosition, other: DataPosition, past: readonly PastRecovery[]): boolean | undefined {
  if (copy.recovery === other.recovery)
    return copy.clusterId !== undefined && copy.clusterId === other.clusterId
      ? BigInt(copy.revision) >= BigInt(other.revision)
      : undefined;
  const at = past.findIndex(({ id }) => id === copy.recovery);
  const { base, clusterId = copy.clusterId } = past[at] ?? {};
  if (base !== undefined && clusterId === copy.clusterId) return hasWritesOf(base, other, past.slice(0, at));
  return copy.recovery === undefined ? false : undefined;
}

/** An older release recorded no base, but named the set. */
function recoveriesIn({ world, sets }: RecoverySurvey): PastRecovery[] {
  const { id, isRestored, request } = lastRecovery(world) ?? {};
  const set = sets.find(({ name }) => isRestored && request && "set" in request.source && request.source.set === name);
  const base = set && { revision: set.revision, clusterId: set.clusterId, recovery: set.recovery };
  return knownRecoveries(world).map((past) => (past.id === id ? { ...past, base: past.base ?? base } : past));
}

const byRevision = (a: DataCopy, b: DataCopy): number => Number(b.revision ?? 0) - Number(a.revision ?? 0);

const historyOf = ({ kind, label, position }: DataCopy): string =>
  kind === "set" ? [position?.recovery, position?.clusterId].join() : label;

/** Keeps the highest set of each history, and every other copy. If a set covers a copy, so does its history's highest. */
const leadersOf = (copies: readonly DataCopy[]): Map<string, DataCopy> =>
  new Map([...groupBy(copies, historyOf)].map(([key, all]) => [key, all.toSorted(byRevision)[0] ?? all[0]]));

export function rankSources(survey: RecoverySurvey): Ranking {
  const recoveries = recoveriesIn(survey);
  const last = lastFinished(recoveries);
  const isOutdated = ({ position }: DataCopy): boolean => !!position && isBeforeLastRecovery(position, recoveries);
  /** The data may have been recovered on hosts that are off: no finished recovery saved it, or its own was left unfinished. */
  const mayBeRival = ({ kind, host, name, position }: DataCopy): boolean =>
    kind === "set"
      ? recoveries.some(({ id, state, sequence }) => id === position?.recovery && sequence && state !== "finished")
      : host === undefined &&
        !recoveries.some(({ id, state }) => state === "finished" && id === parseBackupSetId(name));
  const isHidden = (copy: DataCopy): boolean => isOutdated(copy) && !mayBeRival(copy);
  const isDiscarded = (copy: DataCopy): boolean =>
    !!last &&
    !!copy.position &&
    isHidden(copy) &&
    recoveries.every(({ id, base }) => id !== copy.position?.recovery || base) &&
    hasWritesOf({ recovery: last.id, clusterId: last.clusterId, revision: "0" }, copy.position, recoveries) === false;
  const copies = listCopies(survey).map((copy) =>
    copy.excluded === undefined && isDiscarded(copy) ? { ...copy, excluded: "a finished recovery discarded it" } : copy,
  );
  const covers = (copy: DataCopy, other: DataCopy): boolean => {
    if (copy === other) return true;
    if (!copy.position || !other.position || copy.hasReusedId !== other.hasReusedId) return false;
    const isSameLine = copy.kind === "set" && copy.position.recovery === other.position.recovery;
    if (other.kind === "set" && mayBeRival(other) && !isSameLine) return false;
    const position = copy.isCurrent ? { ...copy.position, revision: String(2n ** 63n) } : copy.position;
    return hasWritesOf(position, other.position, recoveries) === true;
  };
  const isAhead = (copy: DataCopy, other: DataCopy): boolean => covers(copy, other) && !covers(other, copy);
  /** Drops each copy that another beats. A set can beat another history's copy only through a known recovery. */
  const unbeaten = (all: readonly DataCopy[], beats: Ranking["covers"]): DataCopy[] => {
    const leaders = leadersOf(all);
    const general = [...leaders.values()].filter(
      ({ kind, position }) => kind !== "set" || recoveries.some(({ id }) => id === position?.recovery),
    );
    const rivalsOf = (copy: DataCopy): DataCopy[] =>
      copy.kind === "set" ? [...general, leaders.get(historyOf(copy)) ?? copy] : [...leaders.values()];
    return all.filter((copy) => !rivalsOf(copy).some((other) => beats(other, copy)));
  };
  const usable = copies.filter(({ excluded }) => excluded === undefined);
  const onHosts = usable.filter((copy) => copy.source && copy.kind !== "set" && !isOutdated(copy));

  /** A set is taken only after its recovery has finished, so a host that lacks the end was cut off. */
  const isLater = ({ kind, position }: DataCopy): boolean =>
    kind === "set" &&
    position?.recovery !== undefined &&
    !recoveries.some(({ id, sequence, state }) => id === position.recovery && sequence && state === "finished");

  const replaced = new Set(survey.sets.flatMap((set) => (set.owner === "own" && set.earlierRecoveries) || []));

  const latest = recoveries.at(-1);
  const isRecovered =
    latest?.state === "restored" && usable.some(({ source, position }) => source && position?.recovery === latest.id);
  /** The user has confirmed a recovery that replaces this data, and the recovered data can be used. */
  const isGivenUp = ({ position }: DataCopy): boolean =>
    isRecovered && (!position?.recovery || recoveries.slice(0, -1).some(({ id }) => id === position.recovery));

  const standingOf = (copy: DataCopy): (typeof standings)[number] => {
    const { clusterId, recovery = "" } = copy.position ?? {};
    if (isOutdated(copy)) return "outdated";
    if (copy.isCurrent) return "has a quorum";
    if (isGivenUp(copy)) return "given up";
    // A host that had joined since the last finished recovery would normally have its record.
    if (last && recovery === branchOf(last.id)) return "probably cut off";
    if (copy.kind !== "set") return "data on a host";
    if (isLater(copy))
      return replaced.has(recovery) ? "set of a later recovery that another replaced" : "set of a later recovery";
    const seemsAhead = ({ position, hasReusedId, revision }: DataCopy): boolean =>
      !hasReusedId && (!clusterId || !position?.clusterId) && Number(copy.revision) > Number(revision);
    const isLeading = onHosts.every((member) => (covers(copy, member) ? isAhead(copy, member) : seemsAhead(member)));
    return isLeading ? "set that seems ahead" : "other set";
  };
  const placeOf = (copy: DataCopy): number => standings.indexOf(standingOf(copy));
  const ranked = usable.toSorted((a, b) => placeOf(a) - placeOf(b) || byRevision(a, b));
  const distinct = (all: readonly DataCopy[]): DataCopy[] => {
    const order = new Map(all.map((copy, at) => [copy, at]));
    const isBefore = (a: DataCopy, b: DataCopy): boolean => (order.get(a) ?? 0) < (order.get(b) ?? 0);
    return unbeaten(unbeaten(all, isAhead), (other, copy) => isBefore(other, copy) && covers(other, copy));
  };
  const later = onHosts.length === 0 ? [] : distinct(ranked.filter((copy) => isLater(copy) && !isOutdated(copy)));
  const bySource = groupBy(copies, ({ source }) => sortedKeysJson(source));
  return {
    copies,
    best: distinct(ranked.filter(({ source }) => source)),
    later: [...leadersOf(later).values()],
    recoveries,
    covers,
    gapsOf: (copy) => {
      const isOlderBackup = (other: DataCopy): boolean =>
        upgradeBackupPattern.test(other.name) && byRevision(copy, other) <= 0;
      const others = ranked.filter(
        (other) => !covers(copy, other) && !isOlderBackup(other) && (isOutdated(copy) || !isHidden(other)),
      );
      const leading = [
        ...new Set([
          ...distinct(others.filter(({ source }) => source)),
          ...distinct(others.toSorted((a, b) => Number(!a.source) - Number(!b.source))),
        ]),
      ];
      return {
        ahead: leading.filter((other) => covers(other, copy)),
        unrelated: leading.filter((other) => !covers(other, copy)).toSorted(byRevision),
      };
    },
    copyOf: (source) => bySource.get(sortedKeysJson(source))?.[0],
  };
}
