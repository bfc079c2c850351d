/** Lists the backup sets that have an etcd snapshot, and verifies the one that a recovery will use. */
import { z } from "zod";
import { masterPaths } from "../cluster/paths.ts";
import type { ProbeContext } from "../engine/lifecycle/probes.ts";
import type { BackupKind } from "../formats/backup-names.ts";
import { setNamePattern } from "../formats/recovery-record.ts";
import type { SnapshotSet, SnapshotSets, VerifiedSnapshotSet } from "../formats/snapshot-sets.ts";
import { Refusal } from "../formats/text/refusal.ts";
import { drillsBySet } from "./drill/collect-last-drills.ts";
import { openDrillFile, verifyDrillFile, type CheckedDrillFile } from "./drill/collect-set.ts";
import { backupSetsOf, type BackupSet, type ListedBackup } from "./sets.ts";
import { readManifest } from "./store/local-archive.ts";
import { decryptionOptionsFor } from "./store/open-archive.ts";
import { storedBackups } from "./store/stored-sets.ts";

const snapshotManifestSchema = z.object({
  takenAt: z.iso.datetime(),
  revision: z.string().regex(/^\d{1,19}$/),
  recovery: z.string().regex(setNamePattern).optional(),
  v2: z.unknown().optional(),
});
const entriesSchema = z.object({ entries: z.array(z.object({ path: z.string(), sha256: z.string().optional() })) });

/** Maps the absolute paths in an archive to their hashes. Reads only the manifest. */
export async function fileHashesIn({ archive }: ListedBackup): Promise<Map<string, string | undefined>> {
  const { entries = [] } = entriesSchema.safeParse(await readManifest(archive)).data ?? {};
  return new Map(entries.map(({ path, sha256 }) => [`/${path}`, sha256]));
}

const caHashesIn = async (file: ListedBackup): Promise<string | []> =>
  (await fileHashesIn(file)).get(masterPaths.etcdCa) ?? [];

export async function snapshotManifestOf({
  files,
}: Pick<BackupSet, "files">): Promise<z.infer<typeof snapshotManifestSchema> | undefined> {
  const snapshot = files.find(({ kind }) => kind === "etcd-snapshot");
  return snapshotManifestSchema.safeParse(snapshot && (await readManifest(snapshot.archive))).data;
}

/** Reads only the manifests. */
export async function listSnapshotSets(archive: string): Promise<SnapshotSets> {
  const drills = await drillsBySet(archive);
  const sets: SnapshotSet[] = [];
  const unreadableSets: string[] = [];
  for (const { name, files } of backupSetsOf(await storedBackups(archive), Date.now())) {
    const data = await snapshotManifestOf({ files });
    if (data === undefined && files.some(({ kind }) => kind === "etcd-snapshot")) unreadableSets.push(name);
    if (data === undefined) continue;
    const caHashes = (await Promise.all(files.filter(({ kind }) => kind === "etcd-config").map(caHashesIn))).flat();
    const drill = drills[name]?.result;
    sets.push({ name, takenAt: data.takenAt, revision: data.revision, recovery: data.recovery, caHashes, drill });
  }
  return { sets, unreadableSets };
}

/** Finds the keys of Nodes in the database's pages, so that a plan needs no etcd on this machine. */
async function nodeNamesIn(chunks: AsyncIterable<Buffer>): Promise<string[]> {
  const names = new Set<string>();
  let tail = "";
  for await (const chunk of chunks) {
    const text = tail + chunk.toString("latin1");
    // A copy of the name does not keep the whole chunk in memory.
    for (const [, name = ""] of text.matchAll(/\/(?:kubernetes\.io|registry)\/minions\/([a-z0-9.-]{1,253})\x10/g))
      names.add(Buffer.from(name).toString());
    tail = text.slice(-300);
  }
  return [...names].sort();
}

/** @throws Refusal if a file is missing, is damaged or cannot be decrypted */
export async function verifySnapshotSet(
  { archive, settings }: Pick<ProbeContext, "archive" | "settings">,
  name: string,
): Promise<VerifiedSnapshotSet> {
  const files = (await storedBackups(archive)).filter(({ set }) => set === name);
  const verify = async (kind: BackupKind): Promise<CheckedDrillFile> => {
    const fix = `Copy the file from ${settings.backup.directory} on the host, or choose another set.`;
    const file = files.find((each) => each.kind === kind);
    if (file === undefined)
      throw new Refusal("no-backup", { summary: `Backup set ${name} lacks its ${kind} file.`, fix });
    return verifyDrillFile(file).catch((error: unknown) => {
      throw error instanceof Refusal ? new Refusal(error.code, { ...error.explanation, fix }) : error;
    });
  };
  const snapshot = await verify("etcd-snapshot");
  const hasV2 = Boolean(snapshotManifestSchema.parse(await readManifest(snapshot.archive)).v2);
  return {
    snapshot,
    v2: hasV2 ? await verify("etcd-v2") : undefined,
    nodes: await nodeNamesIn(await openDrillFile(snapshot, decryptionOptionsFor(settings.backup.identity))),
  };
}
