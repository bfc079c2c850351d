/** Offers the off-site sets to a recovery. Only the chosen set is downloaded. */
import type { ProbeContext } from "../../engine/lifecycle/probes.ts";
import type { SnapshotSets, VerifiedSnapshotSet } from "../../formats/snapshot-sets.ts";
import { listSnapshotSets, verifySnapshotSet } from "../collect-snapshot-sets.ts";
import { drillsBySet } from "../drill/collect-last-drills.ts";
import { seriesOf } from "../retention.ts";
import { backupSetTime, newestFirst } from "../sets.ts";
import { decryptionOptionsFor } from "../store/open-archive.ts";
import { fetchFiles, offSiteOf, snapshotLast } from "./apply-fetch.ts";
import { isOffSiteDamage } from "./collect.ts";

export async function snapshotSetsAnywhere(context: ProbeContext): Promise<SnapshotSets> {
  const [local, { store, failure }] = await Promise.all([listSnapshotSets(context.archive), offSiteOf(context)]);
  const drills = await drillsBySet(context.archive);
  const sets = new Map(local.sets.map((set) => [set.name, set]));
  for (const { name, files, revision, recovery, ca, drilledAt, isDamaged } of store?.sets ?? []) {
    if (sets.has(name) || revision === undefined || !files.some(({ kind }) => kind === "etcd-snapshot")) continue;
    const takenAt = new Date(backupSetTime(name)).toISOString();
    const drill = drills[name]?.result ?? (drilledAt === undefined ? undefined : "passed");
    sets.set(name, {
      name,
      takenAt,
      revision,
      recovery,
      caHashes: [ca],
      drill,
      offSite: isDamaged ? "damaged" : "verified",
    });
  }
  return {
    sets: newestFirst([...sets.values()], ({ name }) => backupSetTime(name), Date.now()),
    unreadableSets: local.unreadableSets.filter((name) => !sets.has(name)),
    offSiteUnknown: failure?.message,
  };
}

/** A damaged archive of one host does not stop a recovery, which restores only etcd's data. */
export async function fetchSnapshotSet(context: ProbeContext, name: string): Promise<VerifiedSnapshotSet> {
  const { store } = await offSiteOf(context);
  const files =
    store?.sets.find((set) => set.name === name)?.files.filter(({ kind }) => kind.startsWith("etcd-")) ?? [];
  if (store !== undefined)
    for (const file of snapshotLast(files))
      await fetchFiles(store, [file], decryptionOptionsFor(context.settings.backup.identity)).catch(
        (error: unknown) => {
          if (seriesOf(file) === "snapshot" || !isOffSiteDamage(error)) throw error;
        },
      );
  return verifySnapshotSet(context, name);
}
