/** Decides which off-site sets have expired. It looks only at the remote, so a loss on this machine changes nothing. */
import { groupBy } from "../../formats/collections.ts";
import { expiryAmong, seriesOf } from "../retention.ts";
import { type LabelledBackup, type OffSiteSet, isUsableOffSite } from "./objects.ts";

export interface OffSitePolicy {
  readonly keep: number;
  /** Nothing expires unless this set is usable off-site. */
  readonly current: string;
  readonly keptSets: readonly string[];
}

/**
 * Returns a test for expiry, which also applies to the leftovers of unfinished uploads.
 * @param ownSets the sets of one cluster
 */
export function offSiteExpiry(
  ownSets: readonly OffSiteSet<LabelledBackup>[],
  { keep, current, keptSets }: OffSitePolicy,
): (set: string) => boolean {
  const sets = ownSets.filter(({ isFutureDated }) => !isFutureDated).sort((a, b) => (a.name < b.name ? 1 : -1));
  const usable = sets.filter(isUsableOffSite);
  if (!usable.some(({ name }) => name === current)) return () => false;
  const isExpired = expiryAmong(usable, keep);
  const files = sets.flatMap((set) =>
    set.files.map((file) => ({ ...file, isGood: !set.isDamaged && !file.isInactive })),
  );
  // Each host keeps its archives back to the last one that can rebuild it.
  const lastArchives = [...groupBy(files, seriesOf).values()].flatMap((series) =>
    series.slice(0, series.findIndex(({ isGood }) => isGood) + 1 || undefined).map(({ set }) => set),
  );
  const [lastDrilled] = sets
    .filter(({ drilledAt, isDamaged }) => drilledAt !== undefined && !isDamaged)
    .sort((a, b) => (b.drilledAt ?? 0) - (a.drilledAt ?? 0));
  const ofRecoveries = sets.flatMap(({ name, keptBy }) => (keptBy.length > 0 ? name : []));
  const kept = new Set([current, ...keptSets, ...ofRecoveries, ...lastArchives, lastDrilled?.name]);
  return (set) => isExpired(set) && !kept.has(set);
}
