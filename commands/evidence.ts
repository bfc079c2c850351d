/** What a run has left on this machine, gathered for its page. */
import { readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { z } from "zod";
import { sha256Hex } from "../providers/formats/text/sha256.ts";
import type { RunSummary } from "../providers/remote/record/read.ts";
import type { RunBackup, RunEvidence } from "./documents/record-html.ts";
import { type JournalLines, linesOfRuns, proveRecord, withDetails } from "./recorded-lines.ts";

export interface RecordSources {
  /** The transcript's lines, and the journals' for runs that only they have. */
  readonly lines: Iterable<string>;
  readonly runs: readonly RunSummary[];
  /** How many lines of the transcript are not ours, or not whole. */
  readonly unread?: number;
  /** Folder of the backups. */
  readonly archive: string;
  /** When the hosts were asked. */
  readonly journals: JournalLines | undefined;
}

/** The evidence of a run, with the unfinished runs for the same hosts right before it. */
export function evidenceOf(
  { lines, runs, unread = 0, archive, journals }: RecordSources,
  chosen: RunSummary,
  isAlive: (run: RunSummary) => boolean,
): RunEvidence {
  const attempts: [RunSummary, ...RunSummary[]] = [chosen];
  // A nightly backup stands alone: it may fail every night for years, because one host is down.
  const earlier = chosen.begin?.only === undefined ? runs.slice(0, runs.indexOf(chosen)) : [];
  for (const run of earlier.toReversed()) {
    if (run.begin?.only !== undefined) continue;
    // how one from the journals ended is not known
    const isOver = run.end?.result === "done" || run.fromJournals === true;
    if (isOver || !isSameRetirement(run, chosen)) break;
    attempts.unshift(run);
  }
  const runLines = linesOfRuns(lines, attempts);
  const inTranscript = attempts.filter(({ fromJournals }) => fromJournals === undefined);
  const [first, ...later] = attempts;
  return {
    runs: [withDetails(first, runLines), ...later.map((run) => withDetails(run, runLines))],
    unread,
    isAlive,
    backups: attempts.flatMap(({ run }) => backupsOf(archive, run)),
    digest: { sha256: sha256Hex(runLines.join("\n")), lines: runLines.length },
    proof: proveRecord(linesOfRuns(runLines, inTranscript), journals),
  };
}

/** A later attempt may have fewer nodes left to do, or more; the masters and members are the same. */
function isSameRetirement({ begin: earlier }: RunSummary, { begin: later }: RunSummary): boolean {
  const hosts = (begin: RunSummary["begin"]): string => String([...(begin?.leaves ?? []), ...(begin?.members ?? [])]);
  if (hosts(earlier) !== hosts(later) || String(earlier?.returns) !== String(later?.returns)) return false;
  const [was, now] = [earlier?.nodes ?? [], new Set(later?.nodes)];
  return hosts(later) !== "" || was.length + now.size === 0 || was.some((name) => now.has(name));
}

const backupManifest = z.object({
  run: z.string(),
  host: z.string(),
  archive: z.string(),
  sha256: z.string(),
  bytes: z.number(),
});

/** A run's backups, found by the run's id in the names of their manifests. */
function backupsOf(archive: string, run: string): RunBackup[] {
  return entriesOf(archive).flatMap((folder) =>
    entriesOf(join(archive, folder))
      .filter((name) => name.includes(run) && name.endsWith(".json"))
      .sort()
      .flatMap((name) => {
        const manifest = backupManifest.safeParse(jsonIn(join(archive, folder, name)));
        return manifest.success && manifest.data.run === run ? [manifest.data] : [];
      }),
  );
}

/** None for a file, a dangling link or a folder that cannot be read. */
function entriesOf(folder: string): string[] {
  try {
    return readdirSync(folder);
  } catch {
    return [];
  }
}

function jsonIn(path: string): unknown {
  try {
    return JSON.parse(readFileSync(path, "utf8"));
  } catch {
    return undefined;
  }
}
