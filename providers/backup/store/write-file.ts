/** Writes large local files with bounded memory, and without filling the disk. */
import { open } from "node:fs/promises";
import { basename } from "node:path";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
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

/** Writes a new file (mode 0600). Copying the 32 KiB SSH chunks into two alternating buffers lets them be freed early. */
export async function writeChunks(path: string, chunks: AsyncIterable<Uint8Array>): Promise<void> {
  const file = await open(path, "wx", 0o600);
  let [block, spareBlock] = [Buffer.allocUnsafe(blockSize), Buffer.allocUnsafe(blockSize)];
  let filledBytes = 0;
  const maybeRunGc = periodicGc();
  let last: Promise<unknown> = Promise.resolve();
  const flush = async () => {
    await last;
    last = file.appendFile(block.subarray(0, filledBytes));
    // This prevents an unhandled rejection if the promise is never awaited.
    last.catch(() => undefined);
    [block, spareBlock] = [spareBlock, block];
    maybeRunGc(filledBytes);
    filledBytes = 0;
  };
  try {
    for await (const chunk of chunks)
      for (let offset = 0; offset < chunk.length;) {
        const part = chunk.subarray(offset, offset + blockSize - filledBytes);
        block.set(part, filledBytes);
        filledBytes += part.length;
        offset += part.length;
        if (filledBytes === blockSize) await flush();
      }
    await flush();
    await last;
    await file.sync();
  } finally {
    await last.catch(() => undefined);
    await file.close();
  }
}
const blockSize = 1 << 20;

export function formatMB(bytes: number): string {
  return `${(bytes / 1e6).toFixed(bytes < 9.95e6 ? 1 : 0)} MB`;
}

/**
 * V8 lets 64 MiB of ssh2's buffers pile up outside its heap, which is too much for a download. A minor garbage
 * collection (about 1 ms) frees them. Node has no public API for that, so it is skipped if `--expose-gc` fails.
 */
type GcFunction = (options: { type: "minor" }) => void;

function loadGc(): GcFunction {
  try {
    setFlagsFromString("--expose-gc");
    const gc: unknown = runInNewContext("globalThis.gc");
    return typeof gc === "function" ? (gc as GcFunction) : () => undefined;
  } catch {
    return () => undefined;
  } finally {
    setFlagsFromString("--no-expose-gc");
  }
}
const collectGarbage = loadGc();

const bytesBetweenGcs = 4 * 2 ** 20;

/** Returns a function to call with the size of each used buffer. It triggers a garbage collection periodically. */
function periodicGc(): (bytes: number) => void {
  let bytesSinceGc = 0;
  return (bytes) => {
    bytesSinceGc += bytes;
    if (bytesSinceGc < bytesBetweenGcs) return;
    bytesSinceGc = 0;
    collectGarbage({ type: "minor" });
  };
}
