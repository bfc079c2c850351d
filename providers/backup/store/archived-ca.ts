/** Finds a host's local archives that contain a CA, verified and sorted newest first. */
import { dirname } from "node:path";
import { z } from "zod";
import { type ArchivedCa, findArchivedCas } from "../../cluster/archive/archived-ca.ts";
import { extraCaFolders } from "../../cluster/paths.ts";
import type { BackupFolder } from "../../engine/lifecycle/probes.ts";
import { manifestEntrySchema } from "../../formats/archive-entries.ts";
import { isIncompleteArchive } from "../../formats/backup-names.ts";
import { newestFirst } from "../sets.ts";
import { archivesOfHost } from "./catalogue.ts";
import { isUnaltered, readManifest } from "./local-archive.ts";

const sha256 = z.string().regex(/^[0-9a-f]{64}$/);
const manifestSchema = z.object({
  host: z.string(),
  sha256,
  bytes: z.number(),
  takenAt: z.iso.datetime(),
  entries: z.array(manifestEntrySchema.omit({ mode: true, uid: true, gid: true })),
  serials: z.record(z.string(), z.string()).default({}),
  unreadable: z.array(z.string()).default([]),
  encrypted: z.object({}).optional(),
  stored: z.object({ sha256, bytes: z.number() }).optional(),
});

/** Returns the host's intact archives that contain a CA, newest first. Stops as soon as each CA has been found. */
export async function findCaArchives(folder: BackupFolder, host: string): Promise<ArchivedCa[]> {
  const archives = await archivesOfHost(folder, host);
  const results = await Promise.all(archives.map((archive) => readCaArchive(archive, host)));
  const candidates = newestFirst(
    results.filter((candidate) => candidate !== undefined),
    ({ takenAt }) => Date.parse(takenAt),
    Date.now(),
  );
  const casToFind = new Set(candidates.flatMap(({ places: caCopies }) => caCopies.map(({ path }) => path)));
  const intactArchives: ArchivedCa[] = [];
  for (const candidate of candidates) {
    if (casToFind.size === 0) break;
    if (!(await isUnaltered(candidate))) continue;
    intactArchives.push(candidate);
    // An older archive may have the CAs that this one lacks.
    if (isIncompleteArchive(candidate.archive)) continue;
    for (const { path } of candidate.places) casToFind.delete(path);
  }
  return intactArchives;
}

/** What a CA needs beside its serial file in order to sign. */
const signingFiles = ["ca.crt", "ca.key", "openssl.cnf", "index.txt", "certs"];

/** Finds the CAs in an archive's manifest. Returns undefined if there are none, or if the archive is another host's. */
export async function readCaArchive(archive: string, host: string): Promise<ArchivedCa | undefined> {
  const { data } = manifestSchema.safeParse(await readManifest(archive));
  if (data?.host !== host) return undefined;
  if (data.encrypted !== undefined && data.stored === undefined) return undefined;
  const caCopies = findArchivedCas(data.entries, data.serials).filter(
    ({ path }) => !signingFiles.some((name) => data.unreadable.includes(`${dirname(path)}/${name}`)),
  );
  if (caCopies.length === 0) return undefined;
  return {
    archive,
    sha256: data.sha256,
    bytes: data.bytes,
    takenAt: data.takenAt,
    ...(data.stored === undefined ? {} : { stored: data.stored }),
    places: caCopies,
    signers: extraCaFolders.filter(
      (folder) =>
        data.entries.some(({ path }) => path === folder.slice(1)) &&
        !data.unreadable.some((path) => path.startsWith(`${folder}/`)),
    ),
  };
}
