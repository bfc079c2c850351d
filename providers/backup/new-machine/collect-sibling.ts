/** Reads a sibling's verified archive, and derives the archive of a new master from it in memory. */
import { type ArchivedTexts, pathsToRestore } from "../../cluster/archive/master-files.ts";
import { maxFileBytes } from "../../cluster/host/framed-output.ts";
import { pathsOutside } from "../../cluster/master/pod-mounts.ts";
import { type Derivation, deriveFiles, isCopied } from "../../cluster/new-master/files.ts";
import type { ArchiveEntry } from "../../formats/archive-entries.ts";
import { type FileFacts, fileFromBytes } from "../../formats/facts.ts";
import type { Settings } from "../../formats/settings.ts";
import { encodeText } from "../../formats/text/encoding.ts";
import type { VerifiedBackup } from "../restore/apply.ts";
import { type ArchivedFile, readVerifiedFiles } from "../store/master-archives.ts";

export const textsOf = (files: readonly ArchivedFile[]): Map<string, FileFacts> =>
  new Map(files.map(({ entry: { path }, bytes }) => [`/${path}`, fileFromBytes(`/${path}`, bytes)]));

export interface DerivedArchive {
  /** The sibling's files that were used, as they are in its archive. */
  readonly sources: readonly ArchiveEntry[];
  readonly files: readonly ArchivedFile[];
  /** The files, with their folders and the symbolic links. */
  readonly entries: readonly ArchiveEntry[];
  readonly paths: readonly string[];
  readonly problems: readonly string[];
}

/**
 * @param inspected the archive's `pathsToInspect`
 * @param live the sibling's files that are newer than the archive, and will be in this run's backup
 */
export async function readDerivedArchive(
  backup: VerifiedBackup,
  inspected: ArchivedTexts,
  derivation: Derivation,
  settings: Settings,
  live: readonly FileFacts[] = [],
): Promise<DerivedArchive> {
  const paths = pathsToRestore(backup.entries, inspected).filter((path) => isCopied(path, derivation.hasEtcd));
  const chosen = backup.entries.filter(
    ({ path }) => pathsOutside(paths, [`/${path}`]).length === 0 && isCopied(`/${path}`, derivation.hasEtcd),
  );
  const regular = chosen.filter(({ type }) => type === "file" || type === "link");
  const tooLarge = regular.filter(({ size }) => size > maxFileBytes);
  const wanted = regular.filter((entry) => !tooLarge.includes(entry)).map(({ path }) => `/${path}`);
  const sources = await readVerifiedFiles(backup, [...new Set(wanted)], settings);
  const texts = new Map([...textsOf(sources), ...live.map((file) => [file.path, file] as const)]);
  const derived = deriveFiles(texts, derivation);
  const files = sources.map(({ entry }): ArchivedFile => {
    const { text = "", sha256 = "" } = derived.files.get(`/${entry.path}`) ?? {};
    const bytes = encodeText(text);
    return { entry: { ...entry, sha256, size: bytes.length }, bytes };
  });
  return {
    sources: sources.map(({ entry }) => entry),
    files,
    entries: [
      ...chosen.filter(({ type }) => type === "folder" || type === "symlink"),
      ...files.map(({ entry }) => entry),
    ],
    paths,
    problems: [...derived.problems, ...tooLarge.map(({ path }) => `/${path} is larger than 4 MiB.`)],
  };
}
