/** Reads the end of the local transcript, which is in the `archive` folder. */
import { open } from "node:fs/promises";
import { join } from "node:path";
import { runOrigin } from "../../remote/record/origin.ts";
import { type RecordedRun, parseRecord } from "../../remote/record/read.ts";

/** The last resource in all releases that had no ledger. */
const lastResource = "RetirementReport";

const maxTranscriptBytes = 2 ** 21;

/** Backups, `restore` and other stacks use the same transcript. A run that started no step changed nothing. */
function isUpOfThisStack({ begin, steps, resources }: RecordedRun): boolean {
  if (begin === undefined || begin.only !== undefined) return false;
  const { stack } = runOrigin();
  if (begin.stack !== undefined && stack !== undefined && begin.stack !== stack) return false;
  const types = [...resources, ...[...steps.values()].map((step) => step.begin)].map(({ resource }) => resource);
  return types.some((type) => type !== "restore");
}

/** Returns false unless the transcript shows an interruption. */
export async function wasLastRunInterrupted(archive: string): Promise<boolean> {
  const { runs } = parseRecord((await readTranscriptTail(archive)).split("\n"));
  const last = runs.findLast(isUpOfThisStack);
  // A run can succeed without the last resource, if that resource had nothing to do.
  if (last === undefined || last.end?.result === "done") return false;
  return !last.resources.some(({ resource, result }) => resource === lastResource && result === "done");
}

/** Returns an empty string if there is no transcript. */
export async function readTranscriptTail(archive: string): Promise<string> {
  const file = await open(join(archive, "transcript.jsonl")).catch(() => undefined);
  if (file === undefined) return "";
  try {
    const { size } = await file.stat();
    const from = Math.max(0, size - maxTranscriptBytes);
    const { buffer, bytesRead } = await file.read({ buffer: Buffer.alloc(size - from), position: from });
    return buffer.toString("utf8", 0, bytesRead);
  } finally {
    await file.close();
  }
}
