/** Which credentials a retired master lacks, and their contents in its newest whole archive. */
import { join } from "node:path";
import { z } from "zod";
import type { ArchiveEntry } from "../archive/archive-entries.ts";
import { readManifest, tarArchivesIn } from "../archive/remote/local-archive.ts";
import { type DecryptionOptions, plainTar } from "../archive/remote/open-archive.ts";
import { readEntries } from "../archive/remote/tar-entries.ts";
import type { LookAccess } from "../change/look-access.ts";
import type { ReturningMaster } from "../change/world.ts";
import { type Unknown, fileFromBytes } from "../openshift/host/facts.ts";
import { largestFile } from "../openshift/host/framed-answers.ts";
import { masterPaths } from "../openshift/host/paths.ts";
import { askHost } from "../remote/host/host.ts";
import { expandHome } from "../remote/machine/home.ts";
import { type VerifiedBackup, readBackup } from "../restore/apply.ts";
import { destroyableCredentials } from "../retirement-report/credential-table.ts";
import { credentialMatcher, hashedFiles, hashedFilesScript } from "../retirement-report/destroy-script.ts";
import type { Settings } from "../settings.ts";
import { sh } from "../text/quote.ts";
import { Refusal, messageOf } from "../text/refusal.ts";
import { sha256Hex } from "../text/sha256.ts";
import type { ArchivedCredentials } from "./facts.ts";

/** Without one of these no API starts; the rest is put back where an archive has it. */
const essentials = [
  masterPaths.masterConfig,
  ...["master.server.key", "master.etcd-client.key", "openshift-master.kubeconfig"].map(
    (file) => `/etc/origin/master/${file}`,
  ),
];

/** Undefined where it lacks nothing that it needs or that can be had. Never throws. */
export async function lookAtCredentials(
  session: LookAccess,
  name: string,
  { address, machine, roles }: ReturningMaster,
): Promise<ArchivedCredentials | Unknown | undefined> {
  const table = destroyableCredentials(name, session.settings.backup.directory);
  const options = { what: "looking for credentials", deadline: 120, ok: "any" } as const;
  const files = await session
    .host(name, address)
    .ask(hashedFilesScript(table), options)
    .then(({ stdout }) => hashedFiles(stdout, table), messageOf);
  if (!Array.isArray(files)) return { unknown: `its credentials could not be listed (${files ?? "no whole answer"})` };
  const there = new Set(files.map(({ path }) => path));
  const isCredential = credentialMatcher(table);
  const folder = join(session.archive, name);
  let flaw = `no archive of this machine in ${folder} has them`;
  for (const { archive, listed } of await archivesOf(folder, machine)) {
    const paths = listed.filter((path) => isCredential(path) && !there.has(path));
    if (paths.length === 0) break;
    try {
      const archived = await readArchivedFiles(archive, paths, session.settings);
      const config = archived.files.find(({ entry }) => `/${entry.path}` === masterPaths.masterConfig);
      return { archive, paths, masterConfig: config && fileFromBytes(masterPaths.masterConfig, config.bytes) };
    } catch (error) {
      flaw = messageOf(error);
    }
  }
  const needed = [...essentials, ...(roles.includes("etcd") ? ["/etc/etcd/peer.key", "/etc/etcd/server.key"] : [])];
  const missing = await absentAmong(
    session,
    { name, address },
    needed.filter((path) => !there.has(path)),
  );
  return missing.length === 0 ? undefined : { unknown: `it lacks ${missing.join(", ")}, and ${flaw}` };
}

/** The list of credentials has no links, which serve as well. */
async function absentAmong(
  session: LookAccess,
  { name, address }: { readonly name: string; readonly address: string },
  paths: readonly string[],
): Promise<readonly string[]> {
  if (paths.length === 0) return [];
  const script = sh`for path in ${paths}; do [ ! -s "$path" ] || echo "$path"; done`;
  const options = { what: "looking for linked credentials", deadline: 30 };
  const linked = await askHost(session.host(name, address), script, options, (stdout) => stdout.split("\n"));
  return paths.filter((path) => !Array.isArray(linked) || !linked.includes(path));
}

const manifestSchema = z.object({
  machineId: z.string(),
  takenAt: z.string(),
  entries: z.array(z.object({ path: z.string(), type: z.string() })),
});

/** The archives of a master's files that were taken of this machine, the newest first, with the files they list. */
async function archivesOf(folder: string, machine: string): Promise<{ archive: string; listed: string[] }[]> {
  const all = await Promise.all(
    (await tarArchivesIn(folder)).map(async (archive) => {
      const { data } = manifestSchema.safeParse(await readManifest(archive));
      if (data?.machineId !== machine) return [];
      const files = data.entries.filter(({ type }) => type === "file" || type === "link");
      return { archive, takenAt: data.takenAt, listed: [...new Set(files.map(({ path }) => `/${path}`))] };
    }),
  );
  return all
    .flat()
    .filter(({ listed }) => listed.includes(masterPaths.masterConfig))
    .toSorted((a, b) => (a.takenAt > b.takenAt ? -1 : 1));
}

export interface ArchivedFile {
  readonly entry: ArchiveEntry;
  readonly bytes: Buffer;
}

/**
 * Reads files of an archive into memory. openshift-ansible makes hard links of many: each becomes a file of its own.
 * @throws Refusal when the archive is altered or cannot be decrypted
 */
export async function readArchivedFiles(
  archive: string,
  paths: readonly string[],
  { backup: { identity } }: Settings,
): Promise<{ backup: VerifiedBackup; files: ArchivedFile[] }> {
  const opening: DecryptionOptions = { identityFile: identity === undefined ? undefined : expandHome(identity) };
  const backup = await readBackup(archive, opening);
  const sources = new Map(backup.entries.filter(({ type }) => type === "file").map((entry) => [entry.path, entry]));
  const links = new Map(backup.entries.map(({ path, type, target }) => [path, type === "link" ? target : undefined]));
  const wanted = paths
    .map((path) => path.slice(1))
    .map((path) => ({ path, source: sources.get(path) ?? sources.get(links.get(path) ?? "") }));
  const captured = new Set(wanted.map(({ source }) => source?.path));
  const contents = new Map<string, Buffer>();
  await readEntries(await plainTar(archive, opening), {
    each: () => undefined,
    most: largestFile,
    capture: (path) => captured.has(path),
    captured: (path, text) => contents.set(path, Buffer.from(text, "latin1")),
  });
  const files = wanted.map(({ path, source }): ArchivedFile => {
    const bytes = contents.get(source?.path ?? "");
    if (source === undefined || bytes === undefined || sha256Hex(bytes) !== source.sha256)
      throw new Refusal("backup-altered", `/${path} cannot be read whole from ${archive}`);
    return { entry: { ...source, path }, bytes };
  });
  return { backup, files };
}
