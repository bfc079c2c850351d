/** Collects the files that are compared between masters. A master that will be restored is read from its archive. */
import { posix } from "node:path";
import { maxLinkDepth } from "../cluster/drill/archived-files.ts";
import { summarizeCertificates } from "../cluster/master/certificate-summary.ts";
import { pathsOutside } from "../cluster/master/pod-mounts.ts";
import {
  type ComparisonQuery,
  type FileContents,
  type ProfileFacts,
  hashOfSecret,
  parseProfile,
  profileProbe,
} from "../cluster/master/profile.ts";
import { maskKeys, parseMaskedKeys } from "../cluster/master/secret-entries.ts";
import type { ProbeContext } from "../engine/lifecycle/probes.ts";
import type { ArchiveEntry } from "../formats/archive-entries.ts";
import { filterKeys, mapValues } from "../formats/collections.ts";
import type { Unknown } from "../formats/facts.ts";
import type { Settings } from "../formats/settings.ts";
import { messageOf } from "../formats/text/explained-error.ts";
import { type RemoteHost, queryOrUnknown } from "../remote/host/host.ts";
import { readBackup } from "./restore/apply.ts";
import { readVerifiedFiles } from "./store/master-archives.ts";
import { decryptionOptionsFor } from "./store/open-archive.ts";

/** Resolves the archive's symbolic links in any component of the path. */
function resolveLinks(path: string, entries: ReadonlyMap<string, ArchiveEntry>, linksLeft = maxLinkDepth): string {
  const segments = path.split("/");
  for (let depth = 2; depth <= segments.length && linksLeft > 0; depth += 1) {
    const link = segments.slice(0, depth).join("/");
    const { type, target = "" } = entries.get(link) ?? {};
    if (type === "symlink")
      return resolveLinks(posix.resolve(posix.dirname(link), target, ...segments.slice(depth)), entries, linksLeft - 1);
  }
  return path;
}

/** Reads certificates and hashes secret files in an archive. @throws Refusal if it is altered or cannot be decrypted */
async function readArchivedContents(
  wantedFiles: ComparisonQuery,
  { archive, paths }: NonNullable<ComparisonQuery["restored"]>,
  settings: Settings,
): Promise<FileContents> {
  const backup = await readBackup(archive, decryptionOptionsFor(settings.backup.identity));
  const entries = new Map(backup.entries.map((entry) => [`/${entry.path}`, entry]));
  const isRestored = (path: string): boolean =>
    ["file", "link"].includes(entries.get(path)?.type ?? "") && pathsOutside(paths, [path]).length === 0;
  const archivePathsOf = (list: readonly string[]): Record<string, string> =>
    Object.fromEntries(
      list
        .map((path) => [path, resolveLinks(posix.normalize(path), entries)] as const)
        .filter(([, target]) => isRestored(target)),
    );
  const [certificates, secrets] = [archivePathsOf(wantedFiles.certificates), archivePathsOf(wantedFiles.secrets)];
  const files = await readVerifiedFiles(backup, Object.values({ ...certificates, ...secrets }), settings);
  const contents = new Map(files.map(({ entry, bytes }) => [`/${entry.path}`, bytes]));
  const bytesOf = (source: string): Buffer => contents.get(source) ?? Buffer.alloc(0);
  return {
    certificates: mapValues(certificates, (source) => summarizeCertificates(bytesOf(source).toString("latin1"))),
    hashes: mapValues(secrets, (source) => hashOfSecret(bytesOf(source))),
    entries: mapValues(archivePathsOf(wantedFiles.keyFiles ?? []), (source) =>
      parseMaskedKeys(maskKeys(bytesOf(source).toString())),
    ),
  };
}

/** Collects the certificates and file hashes by which a master is compared with the others. Never throws. */
export async function probeProfile(
  { settings }: ProbeContext,
  host: RemoteHost,
  query: ComparisonQuery,
): Promise<ProfileFacts | Unknown> {
  const options = { what: "reading certificates and file hashes", deadline: 180, limit: 2 ** 24 };
  const facts = await queryOrUnknown(host, profileProbe(query), options, (stdout) => parseProfile(stdout, query));
  if ("unknown" in facts || query.restored === undefined) return facts;
  return readArchivedContents(query, query.restored, settings).then(
    ({ certificates, hashes, entries }) => ({
      ...facts,
      certificates: { ...facts.certificates, ...certificates },
      hashes: { ...facts.hashes, ...hashes },
      entries: { ...filterKeys(facts.entries ?? {}, (path) => !(path in hashes)), ...entries },
    }),
    (error: unknown) => ({ unknown: messageOf(error) }),
  );
}
