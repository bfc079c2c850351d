/** Decides which off-site sets have expired. It looks only at the remote, so a loss on this machine changes nothing. */
import { lastHolders } from "../last-keys.ts";
import { expiryAmong, seriesOf, type RetentionPolicy } from "../retention.ts";
import { type LabelledBackup, type OffSiteSet, isUsableOffSite } from "./objects.ts";

/** Nothing expires unless the set `current` is usable off-site. */
export type OffSitePolicy = Pick<RetentionPolicy, "keep" | "current" | "keptSets">;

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
  // Each host keeps its archives back to the last one that can rebuild it.
  const lastArchives = lastHolders(
    sets.flatMap(({ files, isDamaged }) => files.map((file) => ({ ...file, isDamaged }))),
    (file) => [seriesOf(file)],
    ({ isSigned, isDamaged, isInactive }) => isSigned && !isDamaged && !isInactive,
  );
  const withLastKeys = lastHolders(
    sets,
    ({ files }) => files.flatMap(({ keyIds = [] }) => keyIds),
    ({ isSigned, isDamaged }) => isSigned && !isDamaged,
  );
  const drilled = sets
    .filter(({ drilledAt, isDamaged }) => drilledAt !== undefined && !isDamaged)
    .sort((a, b) => (b.drilledAt ?? 0) - (a.drilledAt ?? 0));
  const ofRecoveries = sets.filter(({ keptBy }) => keptBy.length > 0);
  const kept = new Set([
    current,
    ...keptSets,
    ...Array.from(lastArchives, ({ set }) => set),
    ...[...withLastKeys, ...ofRecoveries, drilled[0], drilled.find(({ isSigned }) => isSigned)].map((set) => set?.name),
  ]);
  return (set) => isExpired(set) && !kept.has(set);
}
