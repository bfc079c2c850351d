/** Finds the CAs in a master's archive by reading the archive's manifest. */
import { createHash } from "node:crypto";
import {
  caSerialFiles,
  withoutSelfLinks,
  sha256Pattern,
  type LocalBackup,
  type ManifestEntry,
} from "../../formats/archive-entries.ts";
import { sumOf } from "../../formats/collections.ts";
import { isWithin, parentFolder } from "../../formats/host-paths.ts";
import { maxCaBytes } from "../master/ca-shell.ts";
import type { CaFacts } from "../master/facts.ts";

export type CaName = "openshift" | "etcd";

export interface ArchivedCaFiles extends CaFacts {
  /** The archive entries to extract for this CA, including the targets of its hard links. */
  readonly members: readonly string[];
}

/** A backup archive on this machine that contains a certificate authority (CA). */
export interface ArchivedCa extends Readonly<LocalBackup> {
  /** When the archive was created, as an ISO 8601 timestamp in UTC. */
  readonly takenAt: string;
  readonly places: readonly ArchivedCaFiles[];
  /** The folders of other CAs in the archive, such as the CA for logging. */
  readonly signers?: readonly string[];
}

/** Lists the CAs in a backup archive. `serialByPath` holds the content of each CA's serial file. */
export function findArchivedCas(
  entries: readonly ManifestEntry[],
  serialByPath: Readonly<Record<string, string>>,
): readonly ArchivedCaFiles[] {
  const entryByPath = new Map(withoutSelfLinks(entries).map((entry) => [entry.path, entry]));
  return caSerialFiles.flatMap((path) => {
    if (!entryByPath.has(path)) return [];
    const serial = (serialByPath[path] ?? "").replace(/\s/g, "");
    const isOpenShiftCa = path.endsWith("/ca.serial.txt");
    const folder = parentFolder(path);
    const certHash = contentHash(entryByPath, `${folder}/ca.crt`);
    const contents = isOpenShiftCa
      ? { digest: contentHash(entryByPath, path), members: [path] }
      : hashEtcdCaFolders(entryByPath, parentFolder(folder));
    const keyEntry = entryByPath.get(`${folder}/ca.key`);
    const hasKey = (keyEntry?.size ?? 0) > 0 || keyEntry?.type === "link";
    return { path: `/${path}`, serial, certificate: certHash === "" ? [] : [certHash], key: hasKey, ...contents };
  });
}

type EntriesByPath = ReadonlyMap<string, ManifestEntry>;

/** Returns a file's hash, following hard links. Returns an empty string if the manifest has no hash for the file. */
export function contentHash(entryByPath: EntriesByPath, path: string, linkDepth = 0): string {
  const entry = entryByPath.get(path);
  if (entry === undefined || linkDepth > 4) return "";
  const manifestHash = entry.sha256 ?? "";
  if (sha256Pattern.test(manifestHash) && (entry.type === "file" || entry.type === "link")) return manifestHash;
  return entry.type === "link" ? contentHash(entryByPath, entry.target ?? "", linkDepth + 1) : "";
}

/** Hashes etcd's CA folders in the same way as `tree` in ca-shell.ts, and lists the archive entries to extract. */
function hashEtcdCaFolders(entryByPath: EntriesByPath, root: string): { digest: string; members: string[] } {
  const folders = ["ca", "generated_certs"].map((name) => `${root}/${name}`).filter((path) => entryByPath.has(path));
  const isInCaFolders = (path: string) => folders.some((folder) => isWithin(folder, path));
  const entries = [...entryByPath.values()].filter((entry) => isInCaFolders(entry.path));
  const linkTargets = entries.flatMap(({ type, target = "" }) =>
    type === "link" && !isInCaFolders(target) ? [target] : [],
  );
  const members = [...folders, ...new Set(linkTargets)];
  if (entries.some(({ type }) => !["file", "folder", "link"].includes(type))) return { digest: "links", members };
  if (sumOf(entries, ({ size }) => size) > maxCaBytes) return { digest: "large", members };
  const files = entries
    .filter(({ type }) => type !== "folder")
    .map(({ path }) => ({ name: Buffer.from(path.slice(root.length + 1)), hash: contentHash(entryByPath, path) }))
    .sort((a, b) => Buffer.compare(a.name, b.name));
  // The manifest cannot store a file name that is not valid UTF-8, so the digest would differ from the host's.
  if (files.some(({ hash, name }) => hash === "" || name.includes("\uFFFD"))) return { digest: "", members };
  const digest = createHash("sha256");
  for (const { name, hash } of files) digest.update(`${hash}  `).update(name).update("\n");
  return { digest: digest.digest("hex"), members };
}
