/** Offers the sets that have an etcd snapshot to a recovery. Only the chosen set is downloaded and verified. */
import { basename, dirname, posix } from "node:path";
import { findConfiguredFiles } from "../cluster/master/configured-files.ts";
import { maskKeys, parseMaskedKeys } from "../cluster/master/secret-entries.ts";
import { masterPaths } from "../cluster/paths.ts";
import type { ProbeContext } from "../engine/lifecycle/probes.ts";
import type { BackupKind } from "../formats/backup-names.ts";
import type { Settings } from "../formats/settings.ts";
import type { NeededKey, SnapshotSet, SnapshotSets, VerifiedSnapshotSet } from "../formats/snapshot-sets.ts";
import { linesOfParagraphs } from "../formats/text/explained-error.ts";
import { Refusal } from "../formats/text/refusal.ts";
import { openDrillFile, verifyDrillFile, type CheckedDrillFile } from "./drill/collect-set.ts";
import { fetchFiles, offSiteOf, snapshotLast } from "./off-site/apply-fetch.ts";
import { isOffSiteDamage } from "./off-site/collect.ts";
import { shortHash } from "./off-site/objects.ts";
import { seriesOf } from "./retention.ts";
import { backupSetTime, type ListedBackup } from "./sets.ts";
import { Catalogue, isVouchedFor, localFilesOfSet } from "./store/catalogue.ts";
import { readUnsignedMarks } from "./store/marks.ts";
import { readArchivedFiles, readVerifiedFiles } from "./store/master-archives.ts";
import { decryptionOptionsFor } from "./store/open-archive.ts";
import { positionOfArchive, readSetContents } from "./store/set-contents.ts";
import { compareWithManifest, hostFoldersIn, intactHostCopyOf } from "./store/stored-sets.ts";

/** @param caHashes the hashes of the etcd CA that the cluster's hosts have */
export async function listSnapshotSets(context: ProbeContext, caHashes: readonly string[]): Promise<SnapshotSets> {
  const { store, failure } = await offSiteOf(context);
  const catalogue = await Catalogue.open(context, { store, keys: caHashes.map(shortHash) });
  const sets: SnapshotSet[] = [];
  const unreadableSets: string[] = [];
  for (const { name, files } of catalogue.sets("all")) {
    if (!files.some(({ kind }) => kind === "etcd-snapshot")) continue;
    const [{ snapshot, caHashes: localCas = [] } = {}, offSite] = [catalogue.contentsOf(name), store?.setNamed(name)];
    const common = {
      name,
      owner: catalogue.ownerOf(name),
      drill: catalogue.drillOf(name)?.result,
      caHashes: localCas.concat(offSite?.ca ?? []),
    };
    if (snapshot !== undefined) {
      const { takenAt, revision, recovery, earlierRecoveries, clusterId } = snapshot;
      sets.push({ ...common, takenAt, revision, recovery, earlierRecoveries, clusterId });
    } else if (offSite?.revision === undefined) unreadableSets.push(name);
    else {
      const { revision, recovery, clusterId, isDamaged } = offSite;
      const takenAt = new Date(backupSetTime(name)).toISOString();
      sets.push({ ...common, takenAt, revision, recovery, clusterId, offSite: isDamaged ? "damaged" : "verified" });
    }
  }
  const archives = await Promise.all((await hostFoldersIn(context.archive)).map((host) => catalogue.archivesOf(host)));
  const memberArchives = await Promise.all(
    archives
      .flat()
      .filter((archive) => basename(archive).startsWith("etcd-data-"))
      .map(async (archive) => ({ archive, position: await positionOfArchive(archive) })),
  );
  return { sets, unreadableSets, memberArchives, offSiteUnknown: failure?.message };
}

/** Finds the names of Nodes and encryption keys in the database's pages, so that a plan needs no etcd on this machine. */
async function namesIn(chunks: AsyncIterable<Buffer>): Promise<{ nodes: string[]; keyNames: string[] }> {
  const [nodes, keyNames] = [new Set<string>(), new Set<string>()];
  let tail = "";
  for await (const chunk of chunks) {
    const text = tail + chunk.toString("latin1");
    // A copy of the name does not keep the whole chunk in memory.
    for (const [, name = ""] of text.matchAll(/\/(?:kubernetes\.io|registry)\/minions\/([a-z0-9.-]{1,253})\x10/g))
      nodes.add(Buffer.from(name).toString());
    for (const [, name = ""] of text.matchAll(/k8s:enc:(?:aescbc|aesgcm|secretbox|kms):v1:([!-9;-~]{1,100}):/g))
      keyNames.add(Buffer.from(name).toString());
    tail = text.slice(-300);
  }
  return { nodes: [...nodes].sort(), keyNames: [...keyNames].sort() };
}

/** Old pages may name a key that was no longer in use, so only the keys in the set's own archives count. */
async function neededKeys(context: ProbeContext, set: string, names: readonly string[]): Promise<NeededKey[]> {
  if (names.length === 0) return [];
  const { settings } = context;
  const { store } = await offSiteOf(context);
  const offSite = store?.setNamed(set)?.files.filter(({ kind }) => kind === "master") ?? [];
  const fetches = await Promise.allSettled(
    store ? [fetchFiles(store, offSite, decryptionOptionsFor(settings.backup.identity))] : [],
  );
  const archives = (await localFilesOfSet(context, set)).filter(({ kind }) => kind === "master");
  const results = await Promise.allSettled(archives.map(({ archive }) => keysInArchive(archive, settings)));
  const saved = results.flatMap((result) => (result.status === "fulfilled" ? result.value : []));
  // An archive that could not be fetched may be the only one with a key.
  const isRead = archives.length > 0 && [...fetches, ...results].every(({ status }) => status === "fulfilled");
  return names.flatMap((name) => {
    const keys = saved.filter((key) => key.name === name);
    return keys.length > 0 || isRead ? keys : { name };
  });
}

async function keysInArchive(archive: string, settings: Settings): Promise<NeededKey[]> {
  const { backup, files } = await readArchivedFiles(archive, [masterPaths.masterConfig], settings);
  const paths = findConfiguredFiles(files[0]?.bytes.toString() ?? "").items["encryption-config"].secrets;
  return (await readVerifiedFiles(backup, paths, settings)).flatMap(({ entry, bytes }) => {
    const keys = parseMaskedKeys(maskKeys(bytes.toString()));
    if (keys === undefined) throw new Error(`${entry.path} cannot be parsed`);
    return keys.map(({ name, value }) => ({ name, saved: { archive, path: `/${entry.path}`, value } }));
  });
}

/** A damaged archive of one host does not stop a recovery, which restores only etcd's data. */
async function fetchEtcdFiles(context: ProbeContext, name: string): Promise<void> {
  const { store } = await offSiteOf(context);
  for (const file of snapshotLast(store?.setNamed(name)?.files ?? []))
    if (store !== undefined && file.kind.startsWith("etcd-") && (await intactHostCopyOf(file)) === undefined)
      await fetchFiles(store, [file], decryptionOptionsFor(context.settings.backup.identity)).catch(
        (error: unknown) => {
          if (seriesOf(file) === "snapshot" || !(isOffSiteDamage(error) || isKeyProblem(error))) throw error;
        },
      );
}

const isKeyProblem = (error: unknown): boolean => error instanceof Refusal && error.code === "backup-identity";

/** Adds the way out to a refusal about a damaged file or a lost key. The hosts' copies are never encrypted. */
async function withHostCopies(error: unknown, files: readonly ListedBackup[]): Promise<unknown> {
  if (!(error instanceof Refusal)) return error;
  const copies: string[] = [];
  const needed = files.filter((each) => seriesOf(each) === "snapshot");
  for (const file of needed) {
    const { path = "" } = (await compareWithManifest(file)).data ?? {};
    if (posix.basename(path) === basename(file.archive, ".age"))
      copies.push(`- ${file.host}:${path} to ${dirname(file.archive)}/`);
  }
  const others = isKeyProblem(error) ? linesOfParagraphs(error.explanation.fix) : ["Choose another set."];
  const fix =
    copies.length < Math.max(1, needed.length)
      ? []
      : ["Or copy the host's unencrypted files, and keep their names:", ...copies];
  return new Refusal(error.code, { ...error.explanation, fix: [...others, ...fix] });
}

/** @throws Refusal if a file is missing, is damaged or cannot be decrypted */
export async function verifySnapshotSet(context: ProbeContext, name: string): Promise<VerifiedSnapshotSet> {
  try {
    await fetchEtcdFiles(context, name);
    const files = await localFilesOfSet(context, name);
    const hasV2 = Boolean((await readSetContents(name, files)).snapshot?.v2);
    const verify = async (kind: BackupKind): Promise<CheckedDrillFile> => {
      const file = files.find((each) => each.kind === kind);
      if (file === undefined) throw new Refusal("no-backup", { summary: `Backup set ${name} lacks its ${kind} file.` });
      return verifyDrillFile((await intactHostCopyOf(file)) ?? file);
    };
    const [snapshot, v2] = [await verify("etcd-snapshot"), hasV2 ? await verify("etcd-v2") : undefined];
    const decryption = decryptionOptionsFor(context.settings.backup.identity);
    // With the host's snapshot alone, a lost key would otherwise show only after etcd has been stopped.
    if (v2 !== undefined) await (await openDrillFile(v2, decryption)).forEach(() => undefined);
    const { nodes, keyNames } = await namesIn(await openDrillFile(snapshot, decryption));
    const keys = await neededKeys(context, name, keyNames);
    const isMarked = await readUnsignedMarks(context.archive);
    return { snapshot, v2, nodes, keys, isUnsigned: !files.every((file) => isVouchedFor(file, isMarked)) };
  } catch (error) {
    throw await withHostCopies(error, await localFilesOfSet(context, name));
  }
}
