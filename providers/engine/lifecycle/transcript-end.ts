/** Reads the end of the transcript on this machine. */
import { open } from "node:fs/promises";
import { join } from "node:path";
import { runOrigin } from "../../remote/record/origin.ts";
import { type RecordedRun, readRecord } from "../../remote/record/read.ts";

/** In all releases without a ledger. */
const lastResource = "RetirementReport";

/** Bytes that are read. */
const mostTranscript = 2 ** 21;

/** Backups, `restore` and other stacks write into the same transcript. A run that began no step has changed nothing. */
function isUpOfThisStack({ begin, steps, resources }: RecordedRun): boolean {
  if (begin === undefined || begin.only !== undefined) return false;
  const { stack } = runOrigin();
  if (begin.stack !== undefined && stack !== undefined && begin.stack !== stack) return false;
  const types = [...resources, ...[...steps.values()].map((step) => step.begin)].map(({ resource }) => resource);
  return types.some((type) => type !== "restore");
}

/** False where the transcript does not show it. @param archive folder that holds the transcript */
export async function wasLastRunInterrupted(archive: string): Promise<boolean> {
  const { runs } = readRecord((await endOfTranscript(archive)).split("\n"));
  const last = runs.findLast(isUpOfThisStack);
  // a run that has nothing for the last resource ends well without it
  if (last === undefined || last.end?.result === "done") return false;
  return !last.resources.some(({ resource, result }) => resource === lastResource && result === "done");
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
