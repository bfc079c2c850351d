/** Protects the backup sets of a recovery from retention. `_keep/<recovery>` lists them, until the user deletes it. */
import { appendFile, readFile } from "node:fs/promises";
import { join } from "node:path";
import { setNamePattern } from "../../formats/recovery-record.ts";
import { listFolder, makePrivateFolder } from "./local-archive.ts";

export const keptSetsPath = (archive: string, recovery = ""): string => join(archive, "_keep", recovery);

export async function keepSets(archive: string, recovery: string, sets: readonly string[]): Promise<void> {
  await makePrivateFolder(keptSetsPath(archive));
  await appendFile(keptSetsPath(archive, recovery), sets.map((set) => `${set}\n`).join(""), { mode: 0o600 });
}

/** Returns the kept sets by the id of their recovery, oldest first. */
export async function keptSetsIn(archive: string): Promise<Map<string, string[]>> {
  const kept = new Map<string, string[]>();
  for (const id of (await listFolder(keptSetsPath(archive))).filter((name) => setNamePattern.test(name)))
    kept.set(id, (await readFile(keptSetsPath(archive, id), "utf8")).split(/\s+/).filter(Boolean));
  return kept;
}
