/** What `backup list`, `backup check` and `doctor` know about the sets. No host of the cluster is contacted. */
import type { BackupFolder, BackupStatus } from "../engine/lifecycle/probes.ts";
import { sumOf } from "../formats/collections.ts";
import { escapeAsOneLine } from "../formats/text/quote.ts";
import { Refusal } from "../formats/text/refusal.ts";
import type { SetDrill } from "./drill/report.ts";
import { describeLostKeys, keyFilesIn, type BackupWithKeys } from "./last-keys.ts";
import { isOffSiteDamage, isOffSiteFile, tryOffSite, type OffSiteStore } from "./off-site/collect.ts";
import type { OffSiteSet } from "./off-site/objects.ts";
import type { Ownership } from "./owner.ts";
import { backupSetTime, isCompleteSet, type BackupSet, type ListedBackup } from "./sets.ts";
import { Catalogue } from "./store/catalogue.ts";
import { readManifest } from "./store/local-archive.ts";
import { lastCompleteBackups } from "./store/own-backups.ts";
import { compareWithManifest, isIntactLocally, newestIntactSet } from "./store/stored-sets.ts";

type CopyState = "whole" | "partial" | "damaged" | "none" | "unknown";

export interface SetStatus {
  readonly name: string;
  readonly owner: Ownership;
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
  /** The recoveries that keep the set, on this machine or off-site. */
  readonly keptBy: readonly string[];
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
): Promise<{ sets: SetStatus[]; warnings: string[]; failure: Refusal | undefined }> {
  const { store, failure } = await tryOffSite(folder);
  const catalogue = await Catalogue.open(folder, { store, now });
  const recoveries = [...(await catalogue.recoveries())];
  const sets: SetStatus[] = [];
  for (const set of catalogue.sets("all")) {
    const { name, files } = set;
    const offSite = store?.setNamed(name);
    const local = await Promise.all(files.filter((file) => !isOffSiteFile(file)).map(sizeUp));
    const stateOf = (copies: readonly { isDamaged: boolean }[]): CopyState => {
      if (copies.some(({ isDamaged }) => isDamaged)) return "damaged";
      return copies.length === 0 ? "none" : copies.length < files.length ? "partial" : "whole";
    };
    const keptHere = recoveries.flatMap(([id, kept]) => (kept.includes(name) ? id : []));
    sets.push({
      name,
      owner: catalogue.ownerOf(name),
      takenAt: new Date(backupSetTime(name)).toISOString(),
      ageSeconds: ageSecondsOf(name, now),
      bytes: sumOf([...local, ...files.filter(isOffSiteFile).map(({ data }) => data)], ({ bytes }) => bytes),
      complete: isCompleteSet(set),
      hosts: [...new Set(files.map(({ host }) => host))].sort(),
      revision: offSite?.revision ?? catalogue.contentsOf(name)?.snapshot?.revision,
      local: stateOf(local),
      offSite: failure ? "unknown" : store && stateOf(offSite?.files ?? []),
      hostCopies: [...new Set(local.flatMap(({ host, hasHostCopy }) => (hasHostCopy ? host : [])))],
      drill: catalogue.drillOf(name),
      keptBy: [...new Set(keptHere.concat(offSite?.keptBy ?? []))],
    });
  }
  return { sets, warnings: catalogue.describeUnclear().concat(catalogue.drills.last.damaged ?? []), failure };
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
): Promise<{ local: CheckedPlace; offSite: CheckedPlace | undefined; catalogue?: Catalogue }> {
  const { settings } = folder;
  const unknown = (error: unknown): CheckedPlace => {
    if (error instanceof Refusal) return { problems: [escapeAsOneLine(error.message)] };
    throw error;
  };
  const { store, failure } = await tryOffSite(folder);
  let catalogue: Catalogue;
  try {
    catalogue = await Catalogue.open(folder, { store, now });
  } catch (error) {
    return { local: unknown(error), offSite: failure ? unknown(failure) : store && unknown(error) };
  }

  async function check<T extends BackupSet>(
    place: string,
    sets: readonly T[],
    isIntact: (set: T) => Promise<boolean>,
  ): Promise<CheckedPlace> {
    const problems: string[] = [];
    const newest = await newestIntactSet(sets, async (set) => {
      const fault = !(await isIntact(set))
        ? `is damaged ${place}`
        : catalogue.drillOf(set.name)?.result === "failed" && "failed its drill";
      if (fault && problems.length === 0) problems.push(`Backup set ${set.name} ${fault}.`);
      return !fault;
    });
    if (newest === undefined)
      return { problems: [...problems, `There is no usable backup set ${place}.`, ...catalogue.describeUnclear()] };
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
    if (store === undefined) return failure && unknown(failure);
    const result = await check(
      "off-site",
      catalogue.offSiteSets(),
      async (set) => !set.isDamaged && (quick || isIntactOffSite(store, set)),
    );
    return { ...result, problems: result.problems.concat(store.unrecordedDamage ?? []) };
  };
  const checkLocal = check("on this machine", catalogue.localSets(), isIntactLocally);
  const [local, offSite] = await Promise.all([checkLocal, checkOffSite().catch(unknown)]);
  return {
    local: { ...local, problems: local.problems.concat(catalogue.drills.last.damaged ?? []) },
    offSite,
    catalogue,
  };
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
  const sets = checked.catalogue?.localSets() ?? [];
  const archives: BackupWithKeys[] = [];
  for (const file of sets.flatMap(({ files }) => files))
    archives.push({ ...file, keys: keyFilesIn(await readManifest(file.archive)) });
  return {
    lastBackups: await lastCompleteBackups(sets, masters),
    lostKeys: describeLostKeys(archives),
    problems: backupProblemsOf(checked),
    drills: checked.catalogue?.drills.last ?? {},
  };
}
