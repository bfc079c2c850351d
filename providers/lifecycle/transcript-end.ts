/** Reads the end of the transcript on this machine. */
import { open } from "node:fs/promises";
import { join } from "node:path";
import { resourceChain } from "../chain.ts";
import { readRecord } from "../remote/record/read.ts";

/** Bytes that are read. */
const mostTranscript = 2 ** 21;

/** False where the transcript does not show it. @param archive folder that holds the transcript */
export async function wasLastRunInterrupted(archive: string): Promise<boolean> {
  const { runs } = readRecord((await endOfTranscript(archive)).split("\n"));
  const last = runs.findLast(({ begin }) => begin !== undefined && begin.only === undefined);
  const lastType = resourceChain.at(-1)?.type;
  // a run that has nothing for the last resource ends well without it
  if (last === undefined || last.end?.result === "done") return false;
  return !last.resources.some(({ resource, result }) => resource === lastType && result === "done");
}

/** Empty when there is none. */
export async function endOfTranscript(archive: string): Promise<string> {
  const file = await open(join(archive, "transcript.jsonl")).catch(() => undefined);
  if (file === undefined) return "";
  try {
    const { size } = await file.stat();
    const from = Math.max(0, size - mostTranscript);
    const { buffer, bytesRead } = await file.read({ buffer: Buffer.alloc(size - from), position: from });
    return buffer.toString("utf8", 0, bytesRead);
  } finally {
    await file.close();
  }
}
