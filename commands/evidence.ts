/** Collects the record lines and backup manifests of a run, for `record --html`. */
import { readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { z } from "zod";
import { tryOrUndefined } from "../providers/formats/text/explained-error.ts";
import { sha256Hex } from "../providers/formats/text/sha256.ts";
import type { RunSummary } from "../providers/remote/record/read.ts";
import type { RunBackup, RunEvidence } from "./documents/record-html.ts";
import { type JournalLines, linesOfRuns, verifyRecord, withDetails } from "./recorded-lines.ts";

export interface RecordSources {
  /** The transcript's lines, plus the journals' lines for runs that are missing from the transcript. */
  readonly lines: Iterable<string>;
  readonly runs: readonly RunSummary[];
  /** The number of lines in the transcript that are truncated or were not written by this program. */
  readonly unread?: number;
  /** The folder that contains the backups. */
  readonly archive: string;
  /** Undefined if the hosts' journals were not queried. */
  readonly journals: JournalLines | undefined;
}

/** Collects the evidence for a run, including the unfinished runs for the same hosts that directly precede it. */
export function evidenceOf(
  { lines, runs, unread = 0, archive, journals }: RecordSources,
  chosen: RunSummary,
  isAlive: (run: RunSummary) => boolean,
): RunEvidence {
  const attempts: [RunSummary, ...RunSummary[]] = [chosen];
  // A backup-only run has no earlier attempts. It may fail every night for years because one host is down.
  const earlier = chosen.begin?.only === undefined ? runs.slice(0, runs.indexOf(chosen)) : [];
  for (const run of earlier.toReversed()) {
    const [stack, chosenStack] = [run.begin?.stack, chosen.begin?.stack];
    if (run.begin?.only !== undefined || (stack && chosenStack && stack !== chosenStack)) continue;
    // The result of a run that is known only from the journals is unknown, so it counts as finished.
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
    proof: verifyRecord(linesOfRuns(runLines, inTranscript), journals),
  };
}

/** Two attempts at one retirement have the same masters and etcd members, but their lists of nodes may differ. */
function isSameRetirement({ begin: earlier }: RunSummary, { begin: later }: RunSummary): boolean {
  const hosts = (begin: RunSummary["begin"]): string => String([...(begin?.leaves ?? []), ...(begin?.members ?? [])]);
  const arrivals = (begin: RunSummary["begin"]): string => String([begin?.returns ?? begin?.replaces, begin?.adds]);
  if (hosts(earlier) !== hosts(later) || arrivals(earlier) !== arrivals(later)) return false;
  const [earlierNodes, laterNodes] = [earlier?.nodes ?? [], new Set(later?.nodes)];
  return (
    hosts(later) !== "" ||
    earlierNodes.length + laterNodes.size === 0 ||
    earlierNodes.some((name) => laterNodes.has(name))
  );
}

const backupManifest = z.object({
  run: z.string(),
  host: z.string(),
  archive: z.string(),
  sha256: z.string(),
  bytes: z.number(),
});

/** Finds a run's backups by the run id in the file names of their manifests. */
function backupsOf(archive: string, run: string): RunBackup[] {
  return entriesOf(archive).flatMap((folder) =>
    entriesOf(join(archive, folder))
      .filter((name) => name.includes(run) && name.endsWith(".json"))
      .sort()
      .flatMap((name) => {
        const manifest = backupManifest.safeParse(readJsonFile(join(archive, folder, name)));
        return manifest.success && manifest.data.run === run ? [manifest.data] : [];
      }),
  );
}

/** Returns an empty list for a file, a dangling link or an unreadable folder. */
const entriesOf = (folder: string): string[] => tryOrUndefined(() => readdirSync(folder)) ?? [];

const readJsonFile = (path: string): unknown => tryOrUndefined((): unknown => JSON.parse(readFileSync(path, "utf8")));
