/** What `backup list`, `backup check` and `doctor` know about the sets. No host of the cluster is contacted. */
import type { BackupStatus } from "../engine/lifecycle/probes.ts";
import { sumOf } from "../formats/collections.ts";
import { escapeAsOneLine } from "../formats/text/quote.ts";
import { Refusal } from "../formats/text/refusal.ts";
import { snapshotManifestOf } from "./collect-snapshot-sets.ts";
import { drillsBySet, lastDrillsIn, type SetDrill } from "./drill/collect-last-drills.ts";
import {
  isOffSiteDamage,
  isOffSiteFile,
  OffSiteStore,
  setsAnywhere,
  tryOffSite,
  type BackupFolder,
} from "./off-site/collect.ts";
import type { OffSiteSet } from "./off-site/objects.ts";
import { backupSetsOf, backupSetTime, isCompleteSet, type BackupSet, type ListedBackup } from "./sets.ts";
import {
  compareWithManifest,
  isIntactLocally,
  lastCompleteBackups,
  newestIntactSet,
  storedBackups,
} from "./store/stored-sets.ts";

type CopyState = "whole" | "partial" | "damaged" | "none" | "unknown";

export interface SetStatus {
  readonly name: string;
  readonly takenAt: string;
  readonly ageSeconds: number;
  readonly bytes: number;
  readonly complete: boolean;
  readonly hosts: readonly string[];
  readonly revision: string | undefined;
  readonly local: CopyState;
  /** Undefined if no remote is configured. */
  readonly offSite: CopyState | undefined;
  /** The hosts that got a copy when the set was taken. */
  readonly hostCopies: readonly string[];
  readonly drill: SetDrill | undefined;
}

const ageSecondsOf = (set: string, now: number): number => Math.round((now - backupSetTime(set)) / 1000);

export function formatAge(seconds: number): string {
  if (seconds < 7200) return `${Math.max(0, Math.floor(seconds / 60))} min`;
  return seconds < 72 * 3600 ? `${Math.floor(seconds / 3600)} h` : `${Math.floor(seconds / 86_400)} days`;
}

async function sizeUp(
  file: ListedBackup,
): Promise<{ host: string; bytes: number; isDamaged: boolean; hasHostCopy: boolean }> {
  const { data, bytes = 0, hasManifestSize } = await compareWithManifest(file);
  return { host: file.host, bytes, isDamaged: !hasManifestSize, hasHostCopy: Boolean(data?.path) };
}

/** Compares only sizes, so that it is quick. `failure` says why the off-site copies are unknown. */
export async function listBackupSets(
  folder: BackupFolder,
  now: number,
): Promise<{ sets: SetStatus[]; failure: Refusal | undefined }> {
  const { store, failure } = await tryOffSite(folder);
  const drills = await drillsBySet(folder.archive);
  const offSiteSets = new Map(store?.sets.map((set) => [set.name, set]));
  const sets: SetStatus[] = [];
  for (const set of await setsAnywhere(folder.archive, store, now)) {
    const { name, files } = set;
    const offSite = offSiteSets.get(name);
    const local = await Promise.all(files.filter((file) => !isOffSiteFile(file)).map(sizeUp));
    const stateOf = (copies: readonly { isDamaged: boolean }[]): CopyState => {
      if (copies.some(({ isDamaged }) => isDamaged)) return "damaged";
      return copies.length === 0 ? "none" : copies.length < files.length ? "partial" : "whole";
    };
    const drilledAt = offSite?.drilledAt ?? 0;
    const isRemoteDrillNewer = drilledAt > (Date.parse(drills[name]?.at ?? "") || 0);
    sets.push({
      name,
      takenAt: new Date(backupSetTime(name)).toISOString(),
      ageSeconds: ageSecondsOf(name, now),
      bytes: sumOf([...local, ...files.filter(isOffSiteFile).map(({ data }) => data)], ({ bytes }) => bytes),
      complete: isCompleteSet(set),
      hosts: [...new Set(files.map(({ host }) => host))].sort(),
      revision: offSite?.revision ?? (await snapshotManifestOf(set))?.revision,
      local: stateOf(local),
      offSite: failure ? "unknown" : store && stateOf(offSite?.files ?? []),
      hostCopies: [...new Set(local.flatMap(({ host, hasHostCopy }) => (hasHostCopy ? host : [])))],
      drill: isRemoteDrillNewer ? { at: new Date(drilledAt).toISOString(), result: "passed" } : drills[name],
    });
  }
  return { sets, failure };
}

export interface BackupCheckOptions {
  readonly maxAgeSeconds: number;
  readonly now: number;
  /** If true, the off-site objects are only listed, not read back. */
  readonly quick: boolean;
}

/** Allows a nightly backup to be two hours late. */
export const defaultMaxAgeHours = 26;

export interface CheckedPlace {
  /** The newest usable set. */
  readonly set?: string | undefined;
  readonly ageSeconds?: number | undefined;
  readonly problems: readonly string[];
}

/** Checks that this machine and the remote each have a recent, complete and intact set, and an archive of every host. */
export async function checkBackupSets(
  folder: BackupFolder,
  { maxAgeSeconds, now, quick }: BackupCheckOptions,
): Promise<{ local: CheckedPlace; offSite: CheckedPlace | undefined }> {
  const { archive, settings } = folder;
  const drills = await drillsBySet(archive);

  async function check<T extends BackupSet>(
    place: string,
    sets: readonly T[],
    isIntact: (set: T) => Promise<boolean>,
  ): Promise<CheckedPlace> {
    const problems: string[] = [];
    const newest = await newestIntactSet(sets, async (set) => {
      const fault = !(await isIntact(set))
        ? `is damaged ${place}`
        : drills[set.name]?.result === "failed" && "failed its drill";
      if (fault && problems.length === 0) problems.push(`Backup set ${set.name} ${fault}.`);
      return !fault;
    });
    if (newest === undefined) return { problems: [...problems, `There is no usable backup set ${place}.`] };
    const ageSeconds = ageSecondsOf(newest.name, now);
    const recent = sets.flatMap((set) =>
      set.isFutureDated || ageSecondsOf(set.name, now) > maxAgeSeconds ? [] : set.files,
    );
    const missed = Object.entries({ master: settings.masters, "etcd-config": settings.etcd.hosts }).flatMap(
      ([kind, hosts]) =>
        Object.keys(hosts).filter((host) => !recent.some((file) => file.kind === kind && file.host === host)),
    );
    const limit = formatAge(maxAgeSeconds);
    if (ageSeconds > maxAgeSeconds)
      problems.push(`The last usable backup ${place} is ${formatAge(ageSeconds)} old, and the limit is ${limit}.`);
    else if (missed.length > 0)
      problems.push(`There is no archive of ${missed.join(", ")} from the last ${limit} ${place}.`);
    return { set: newest.name, ageSeconds, problems };
  }

  const checkOffSite = async (): Promise<CheckedPlace | undefined> => {
    const store = await OffSiteStore.open(folder);
    if (store === undefined) return undefined;
    const result = await check(
      "off-site",
      store.sets,
      async (set) => !set.isDamaged && (quick || isIntactOffSite(store, set)),
    );
    return { ...result, problems: result.problems.concat(store.unrecordedDamage ?? []) };
  };
  const checkLocal = async (): Promise<CheckedPlace> =>
    check("on this machine", backupSetsOf(await storedBackups(archive), now), isIntactLocally);
  const unknown = (error: unknown): CheckedPlace => {
    if (error instanceof Refusal) return { problems: [escapeAsOneLine(error.message)] };
    throw error;
  };
  const [local, offSite] = await Promise.all([checkLocal().catch(unknown), checkOffSite().catch(unknown)]);
  const { damaged = [] } = await lastDrillsIn(archive);
  return { local: { ...local, problems: local.problems.concat(damaged) }, offSite };
}

const isIntactOffSite = (store: OffSiteStore, { files }: OffSiteSet): Promise<boolean> =>
  store.verify(files.flatMap(({ data, manifest }) => [data, manifest])).then(
    () => true,
    (error: unknown) => {
      if (isOffSiteDamage(error)) return false;
      throw error;
    },
  );

export const backupProblemsOf = ({ local, offSite }: Awaited<ReturnType<typeof checkBackupSets>>): string[] => [
  ...new Set([...local.problems, ...(offSite?.problems ?? [])]),
];

export async function probeBackupStatus(folder: BackupFolder, masters: readonly string[]): Promise<BackupStatus> {
  const now = Date.now();
  const checked = await checkBackupSets(folder, { maxAgeSeconds: defaultMaxAgeHours * 3600, now, quick: true });
  return {
    lastBackups: await lastCompleteBackups(folder.archive, masters, now),
    problems: backupProblemsOf(checked),
    drills: await lastDrillsIn(folder.archive),
  };
}
