/** Writes large local files with bounded memory, and without filling the disk. */
import { open } from "node:fs/promises";
import { basename } from "node:path";
import { pipeline } from "node:stream/promises";
import { Refusal } from "../../formats/text/refusal.ts";
import { freeBytes } from "./local-archive.ts";

export const localReserveBytes = 64 * 2 ** 20;
export const freeSpaceAdvice = "Free some disk space, or set `backup.archive` to a folder on another disk.";

export async function requireLocalSpace(
  folder: string,
  file: string,
  bytes: number,
  action = "Downloading",
): Promise<void> {
  const availableBytes = await freeBytes(folder);
  if (availableBytes < 2 * bytes + localReserveBytes)
    throw new Refusal("disk-space", {
      summary: `There is not enough disk space in ${folder} on this machine.`,
      details: `${action} ${basename(file)} (${formatMB(bytes)}) needs twice its size plus a reserve of ${formatMB(localReserveBytes)}. Only ${formatMB(availableBytes)} is free.`,
      fix: freeSpaceAdvice,
    });
}

/** Writes a new file (mode 0600), and flushes it to the disk. */
export async function writeChunks(path: string, chunks: AsyncIterable<Uint8Array>): Promise<void> {
  const file = await open(path, "wx", 0o600);
  await pipeline(chunks, file.createWriteStream({ flush: true, highWaterMark: 2 ** 20 }));
}

export function formatMB(bytes: number): string {
  return `${(bytes / 1e6).toFixed(bytes < 9.95e6 ? 1 : 0)} MB`;
}
