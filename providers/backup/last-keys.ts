/** Finds the archives that have the last copy of a CA's key or of an encryption key. Neither can be made again. */
import { z } from "zod";
import { contentHash } from "../cluster/archive/archived-ca.ts";
import { contentEntrySchema } from "../formats/archive-entries.ts";
import { groupBy } from "../formats/collections.ts";
import { cliCommand } from "../formats/text/own-command.ts";
import { escapeControls, truncatedList } from "../formats/text/quote.ts";
import { sha256Hex } from "../formats/text/sha256.ts";
import type { ListedBackup } from "./sets.ts";

export interface KeyFile {
  readonly path: string;
  /** What the key is for. The CA of etcd, for example, has two usual paths. */
  readonly role: string;
  /** A hash of its role and its content. */
  readonly id: string;
}

export interface BackupWithKeys extends ListedBackup {
  readonly keys?: readonly KeyFile[] | undefined;
}

const caKeyPattern =
  /\/(?:(?:etcd\/ca|logging|service-catalog)\/ca|master\/(?:ca|front-proxy-ca|service-signer))\.key$/;

const keyManifestSchema = z.object({
  encryptionFiles: z.array(z.string()).default([]),
  entries: z.array(contentEntrySchema),
});

/** An empty file is no key. The usual name of the encryption configuration counts even if nothing refers to it. */
export function keyFilesIn(manifest: unknown): KeyFile[] {
  const { entries = [], encryptionFiles = [] } = keyManifestSchema.safeParse(manifest).data ?? {};
  const byPath = new Map(entries.map((entry) => [entry.path, entry]));
  return entries.flatMap(({ path, type, size }) => {
    const isEncryption = encryptionFiles.includes(`/${path}`) || /encryption-config(?:\.\w+)?$/.test(path);
    const role = isEncryption ? "encryption" : caKeyPattern.exec(path)?.[0];
    if (role === undefined || (size === 0 && type !== "link")) return [];
    const hash = contentHash(byPath, path);
    return hash === "" ? [] : { path: `/${path}`, role, id: sha256Hex(`${role} ${hash}`) };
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
  return [...groupBy(copies, ({ key }) => key.role).values()].flatMap((holders) => {
    const [{ key, set, host, archive }] = holders;
    // A retired host's last archive is older, and does not show that the cluster still has the key.
    if (newest.some((other) => other.set >= set && other.keys?.some(({ role }) => role === key.role))) return [];
    const restore = cliCommand("restore", "--host", host, "--from", archive, "--skip-links", "--list");
    const all = truncatedList([...new Set(holders.map((holder) => holder.archive))], 3);
    return escapeControls(
      `${key.role === "encryption" ? "The encryption configuration" : "The CA's key"} ${key.path} has vanished from ${host}, and only older backups have it. Its last archive is never deleted. ` +
        `To see what to restore, run \`${restore}\`, and take a backup afterwards. If you removed it on purpose, move these archives and their manifests to a safe place: ${all}.`,
    );
  });
}
