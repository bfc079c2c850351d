/** Finds the archives that have the last copy of a CA's key or of an encryption key. Neither can be made again. */
import { z } from "zod";
import { contentHash } from "../cluster/archive/archived-ca.ts";
import { manifestEntrySchema } from "../formats/archive-entries.ts";
import { groupBy } from "../formats/collections.ts";
import { cliCommand } from "../formats/text/own-command.ts";
import { escapeControls, sh, truncatedList } from "../formats/text/quote.ts";
import type { ListedBackup } from "./sets.ts";

export interface KeyFile {
  readonly path: string;
  readonly sha256: string;
  readonly isCa: boolean;
}

export interface BackupWithKeys extends ListedBackup {
  readonly keys?: readonly KeyFile[] | undefined;
}

/** Leaves out the copies that a handover or a playbook has set aside. */
const caKeyPattern = /^(?!.*(?:\.before-|\/generated[-_])).*\/(?:ca|front-proxy-ca|service-signer)\.key$/;

const keyManifestSchema = z.object({
  encryptionFiles: z.array(z.string()).default([]),
  entries: z.array(manifestEntrySchema.omit({ mode: true, uid: true, gid: true })),
});

/** An empty file is no key. The usual name of the encryption configuration counts even if nothing refers to it. */
export function keyFilesIn(manifest: unknown): KeyFile[] {
  const { entries = [], encryptionFiles = [] } = keyManifestSchema.safeParse(manifest).data ?? {};
  const byPath = new Map(entries.map((entry) => [entry.path, entry]));
  return entries.flatMap(({ path, type, size }) => {
    const isCa = caKeyPattern.test(path);
    const isKey = isCa || encryptionFiles.includes(`/${path}`) || /encryption-config(?:\.\w+)?$/.test(path);
    const sha256 = isKey && (size > 0 || type === "link") ? contentHash(byPath, path) : "";
    return sha256 === "" ? [] : { path: `/${path}`, sha256, isCa };
  });
}

/**
 * Returns the holders of each key, back to the first good one. A damaged one may still give the key away.
 * @param holders the newest first
 */
export function lastHolders<T>(
  holders: readonly T[],
  keysOf: (holder: T) => readonly string[],
  isGood: (holder: T) => boolean,
): Set<T> {
  const safeKeys = new Set<string>();
  const last = new Set<T>();
  for (const holder of holders) {
    const keys = keysOf(holder);
    if (keys.some((key) => !safeKeys.has(key))) last.add(holder);
    if (isGood(holder)) for (const key of keys) safeKeys.add(key);
  }
  return last;
}

/**
 * Describes the keys that have vanished from every host that had them. One that was replaced has not.
 * @param archives the newest first
 */
export function describeLostKeys(archives: readonly BackupWithKeys[]): string[] {
  const series = groupBy(archives, ({ kind, host }) => `${kind} ${host}`);
  const newest = [...series.values()].map(([archive]) => archive);
  const copies = archives.flatMap((archive) => (archive.keys ?? []).map((key) => ({ ...archive, key })));
  return [...groupBy(copies, ({ key }) => (key.isCa ? key.path : "encryption")).values()].flatMap((holders) => {
    const [{ key, set, host, archive }] = holders;
    const standsIn = ({ path, sha256, isCa }: KeyFile): boolean =>
      sha256 === key.sha256 || (key.isCa ? path === key.path : !isCa);
    // A retired host's last archive is older, and does not show that the cluster still has the key.
    if (newest.some((other) => other.set >= set && other.keys?.some(standsIn))) return [];
    const restore = cliCommand("restore", sh`--host ${host} --from ${archive} --skip-links --list`);
    const all = truncatedList([...new Set(holders.map((holder) => holder.archive))], 3);
    return escapeControls(
      `${key.isCa ? "The CA's key" : "The encryption configuration"} ${key.path} has vanished from ${host}, and only older backups have it. Its last archive is never deleted. ` +
        `To see what to restore, run \`${restore}\`, and take a backup afterwards. If you removed it on purpose, move these archives and their manifests to a safe place: ${all}.`,
    );
  });
}
