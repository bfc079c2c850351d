/** Reads the end of the transcript, the log of earlier runs in the local backup folder. */
import { createReadStream } from "node:fs";
import { stat } from "node:fs/promises";
import { text } from "node:stream/consumers";
import { ExplainedError } from "../../formats/text/explained-error.ts";
import { errorCode } from "../../remote/host/errors.ts";
import { runStack } from "../../remote/record/origin.ts";
import { type RecordedRun, parseRecord } from "../../remote/record/read.ts";
import { transcriptPathIn } from "../../remote/record/transcript.ts";

/** The resource that ends a run in older releases, whose runs the transcript may list. */
const lastResource = "RetirementReport";

const maxTranscriptBytes = 2 ** 21;

/** True for an `up` of this stack that started work. The transcript also lists backups, restores and other stacks. */
function isUpOfThisStack({ begin, steps, resources }: RecordedRun): boolean {
  if (begin === undefined || begin.only !== undefined) return false;
  const { stack } = runStack();
  if (begin.stack !== undefined && stack !== undefined && begin.stack.replace(/^.*\//, "") !== stack) return false;
  const entries = [...resources, ...[...steps.values()].map((step) => step.begin)];
  return entries.some(({ resource }) => resource !== "restore");
}

export const readLastUp = async (archive: string): Promise<RecordedRun | undefined> =>
  parseRecord((await readTranscriptTail(archive)).split("\n")).runs.findLast(isUpOfThisStack);

export async function wasLastRunInterrupted(archive: string): Promise<boolean> {
  const lastRun = await readLastUp(archive);
  // A successful run may have no entry for the last resource, if that resource had nothing to do.
  if (lastRun === undefined || lastRun.end?.result === "done") return false;
  return !lastRun.resources.some(({ resource, result }) => resource === lastResource && result === "done");
}

/** Returns an empty text if there is no transcript. @throws ExplainedError if it cannot be read */
export async function readTranscriptTail(archive: string): Promise<string> {
  const path = transcriptPathIn(archive);
  try {
    const start = Math.max(0, (await stat(path)).size - maxTranscriptBytes);
    return await text(createReadStream(path, { start }));
  } catch (error) {
    if (errorCode(error) === "ENOENT") return "";
    throw new ExplainedError({ summary: `Could not read the audit record ${path} (${errorCode(error)}).` });
  }
}
