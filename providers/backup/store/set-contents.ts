/** Reads from a set's manifests what it contains, and whose it is. No backup is opened, so no secret key is needed. */
import { z } from "zod";
import { masterPaths } from "../../cluster/paths.ts";
import { stripSchemeAndPort } from "../../formats/addresses.ts";
import { positionSchema, setHistorySchema, type DataPosition } from "../../formats/recovery-record.ts";
import { shortHash } from "../off-site/objects.ts";
import { type SetEvidence, setOwnerSchema } from "../owner.ts";
import type { ListedBackup } from "../sets.ts";
import { readManifest } from "./local-archive.ts";

const orMissing = <T extends z.ZodType>(schema: T) => schema.optional().catch(undefined);

const snapshotFactsSchema = positionSchema.extend({
  ...setHistorySchema.shape,
  clusterId: orMissing(positionSchema.shape.clusterId),
  takenAt: z.iso.datetime(),
  v2: z.unknown().optional(),
});

const evidenceSchema = z
  .object({
    owner: orMissing(setOwnerSchema),
    clusterId: orMissing(z.string()),
    members: orMissing(z.array(z.object({ peerURLs: z.array(z.string()) }))),
    entries: orMissing(z.array(z.object({ path: z.string(), sha256: z.string().optional() }))),
  })
  .catch({});

const hashesOf = ({ entries = [] }: z.infer<typeof evidenceSchema>): Map<string, string | undefined> =>
  new Map(entries.map(({ path, sha256 }) => [`/${path}`, sha256]));

/** Maps the absolute paths in an archive to their hashes. */
export const fileHashesIn = async ({ archive }: ListedBackup): Promise<Map<string, string | undefined>> =>
  hashesOf(evidenceSchema.parse(await readManifest(archive)));

/** Returns the position of the data in an `etcd-data` archive. */
export const positionOfArchive = async (archive: string): Promise<DataPosition | undefined> =>
  z.object({ position: positionSchema }).safeParse(await readManifest(archive)).data?.position;

export interface SetContents extends SetEvidence {
  readonly id?: string | undefined;
  /** The hash of etcd's ca.crt in each archive of etcd's folder. */
  readonly caHashes: readonly string[];
  /** The short hash of the first of them, or else of the one in a master's archive. */
  readonly ca?: string | undefined;
  /** Undefined if the set has no snapshot with a readable manifest. */
  readonly snapshot?: z.infer<typeof snapshotFactsSchema> | undefined;
}

export async function readSetContents(name: string, files: readonly ListedBackup[]): Promise<SetContents> {
  const found: Omit<z.infer<typeof evidenceSchema>, "entries"> = {};
  const caHashes: string[] = [];
  let [accountKey, ca, snapshot]: [string?, string?, SetContents["snapshot"]?] = [];
  // A master's manifest lists thousands of files, so it is read last, and only if a key is still missing.
  for (const { kind, archive } of files.toSorted((a, b) => Number(a.kind === "master") - Number(b.kind === "master"))) {
    if (kind === "master" && ca !== undefined && (found.owner?.id ?? accountKey) !== undefined) break;
    const manifest = await readManifest(archive);
    const evidence = evidenceSchema.parse(manifest);
    const hashes = hashesOf(evidence);
    found.owner ??= evidence.owner;
    accountKey ??= hashes.get(masterPaths.accountKey);
    ca ??= hashes.get(masterPaths.etcdCa);
    if (kind === "etcd-config") caHashes.push(...[hashes.get(masterPaths.etcdCa) ?? []].flat());
    if (kind !== "etcd-snapshot") continue;
    snapshot = snapshotFactsSchema.safeParse(manifest).data;
    [found.clusterId, found.members] = [evidence.clusterId, evidence.members];
  }
  const [id, shortCa] = [found.owner?.id ?? accountKey, ca].map((hash) => hash && shortHash(hash));
  return {
    name,
    id,
    ca: shortCa,
    keys: [id ?? [], shortCa ?? []].flat(),
    stack: found.owner?.stack,
    hosts: [...new Set(files.map(({ host }) => host))],
    addresses: found.members?.flatMap(({ peerURLs }) => peerURLs.map(stripSchemeAndPort)),
    clusterId: found.clusterId,
    caHashes,
    snapshot,
  };
}
