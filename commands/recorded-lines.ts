/** Reads the audit record's lines from the hosts' journals, and verifies the local transcript against them. */
import { pluralize } from "../providers/engine/pages/layout.ts";
import { addressesOf } from "../providers/formats/roles.ts";
import { type Settings, declaredHosts, hostLoginSettings } from "../providers/formats/settings.ts";
import { withoutQuotedOutput } from "../providers/formats/text/explained-error.ts";
import { cliCommand } from "../providers/formats/text/own-command.ts";
import { escapeAsOneLine, truncatedList } from "../providers/formats/text/quote.ts";
import { queryHost } from "../providers/remote/host/host.ts";
import { runConcurrently } from "../providers/remote/machine/concurrently.ts";
import { checkSeals, compareWithJournals } from "../providers/remote/record/compare.ts";
import { readJournalScript } from "../providers/remote/record/journal-script.ts";
import { type RecordedRun, type RunSummary, parseRecord, parseRecordLines } from "../providers/remote/record/read.ts";
import { ConnectionPool } from "../providers/remote/ssh/connections.ts";

/** Only this many of the newest bytes are read from each journal. */
const maxJournalBytes = 4 * 2 ** 20;
const maxConcurrentHosts = 20;
const maxDifferences = 10;

export interface JournalLines {
  /** The journal lines of each host. */
  readonly lines: Readonly<Record<string, readonly string[]>>;
  /** The hosts that could not be queried, each with the reason. */
  readonly silent: Readonly<Record<string, string>>;
}

/** Queries all declared hosts for the lines of the runs whose id starts with `run`. */
export async function readJournals(settings: Settings, run: string): Promise<JournalLines> {
  const connections = new ConnectionPool(settings.ssh);
  const lines: Record<string, readonly string[]> = {};
  const silent: Record<string, string> = {};
  const hosts = Object.entries(addressesOf(declaredHosts(settings)));
  try {
    await runConcurrently(hosts, maxConcurrentHosts, async ([name, address]) => {
      const host = connections.host({ name, address, logIn: hostLoginSettings(settings, name) });
      const options = { what: "reading the journal", deadline: 120, limit: 2 * maxJournalBytes };
      const answer = await queryHost(host, readJournalScript(run, maxJournalBytes), options, (stdout) =>
        stdout.split("\n").filter(Boolean),
      );
      if ("unreachable" in answer) silent[name] = answer.unreachable;
      else lines[name] = answer;
    });
  } finally {
    await connections.close();
  }
  return { lines, silent };
}

/** Returns the lines of these runs, including truncated lines that contain the id of one of them. */
export function linesOfRuns(lines: Iterable<string>, runs: readonly RunSummary[]): string[] {
  const [ids, datedIds] = [new Set(runs.map(({ run }) => run)), new Set(runs.map(({ dated }) => dated))];
  const matching: string[] = [];
  for (const line of parseRecordLines(lines))
    if ("dated" in line ? datedIds.has(line.dated) : ids.has(/"run":"([^"]*)"/.exec(line.text)?.[1] ?? ""))
      matching.push(line.text);
  return matching;
}

/** Expands a run's summary with all its steps and commands. */
export const withDetails = (summary: RunSummary, lines: readonly string[]): RecordedRun => ({
  ...(parseRecord(linesOfRuns(lines, [summary])).runs[0] as RecordedRun),
  ...(summary.fromJournals && { fromJournals: true }),
});

/** Returns the runs that only the journals have. Each line starts with its time, so sorting puts them in order. */
export function runsOnlyInJournals(
  known: readonly RunSummary[],
  journals: JournalLines,
): { runs: RecordedRun[]; lines: string[] } {
  const knownIds = new Set(known.map(({ run }) => run));
  const all = [...new Set(Object.values(journals.lines).flat())].sort();
  const runs = parseRecord(all).runs.flatMap((run) =>
    knownIds.has(run.run) ? [] : [{ ...run, fromJournals: true as const }],
  );
  return { runs, lines: linesOfRuns(all, runs) };
}

/** The result of checking the record for tampering. `good` is true if no sign of it was found. */
export interface RecordVerification {
  readonly good: boolean;
  /** Whether all runs have seals (a hash chain over their lines). Runs of version 0.1.0 have none. */
  readonly sealed: boolean;
  readonly lines: readonly string[];
}

/** Checks the seals of the transcript's `lines`, and compares the lines with the journals if those were queried. */
export function verifyRecord(lines: Iterable<string>, journals?: JournalLines): RecordVerification {
  const { problems, unsealedRunIds, sealedRunCount } = checkSeals(lines);
  const { same, others } =
    journals === undefined ? { same: 0, others: [] } : compareWithJournals(lines, journals.lines);
  const good = problems.length === 0 && others.length === 0;
  return {
    sealed: sealedRunCount > 0 && unsealedRunIds.length === 0,
    good,
    lines: [
      ...limitedList("ALTERED: lines were changed, removed or added after the audit record was written", problems),
      ...limitedList(
        "DIFFERENT: the hosts' journals have lines that are missing or different in the audit record",
        others,
      ),
      ...(unsealedRunIds.length === 0 ? [] : [describeUnsealed(unsealedRunIds)]),
      ...(journals === undefined ? [] : [describeMatches(same, journals, good)]),
      ...Object.entries(journals?.silent ?? {}).map(
        ([host, reason]) =>
          `The journal of ${host} was not compared with the audit record. Cause: ${escapeAsOneLine(withoutQuotedOutput(reason))}`,
      ),
    ],
  };
}

const describeUnsealed = (runs: readonly string[]): string =>
  `Tampering cannot be detected in ${runs.length === 1 ? "run" : "runs"} ${truncatedList(runs, 3)}, because this program wrote no checksums before version 0.2.0.`;

export const describeUnreadLines = (unread: number): string[] =>
  unread === 0
    ? []
    : [
        `The audit record has ${pluralize(unread, "invalid line")}. Invalid lines are ignored. A crash or a full disk can cause them, but so can an edit. To compare the record with the copies on the hosts, run \`${cliCommand("record", "--journals")}\`.`,
      ];

function describeMatches(same: number, { lines }: JournalLines, isGood: boolean): string {
  const hostCount = Object.values(lines).filter((journal) => journal.length > 0).length;
  if (hostCount === 0)
    return "Nothing was compared, because no lines of this audit record were found in the hosts' journals.";
  const journals = hostCount === 1 ? "the journal of 1 host" : `the journals of ${hostCount} hosts`;
  return same === 0
    ? `Audit lines were found in ${journals}. These lines are not in the audit record on this machine. This is normal if the runs were started on another machine, or if the local record was lost. To compare another copy of the record, pass its folder with --archive.`
    : `${isGood ? "No differences were found: " : ""}${pluralize(same, "line")} in ${journals} ${same === 1 ? "matches" : "match"} the audit record.`;
}

function limitedList(head: string, all: readonly string[]): string[] {
  const more = all.length > maxDifferences ? [`  and ${all.length - maxDifferences} more`] : [];
  return all.length === 0 ? [] : [`${head}:`, ...all.slice(0, maxDifferences).map((item) => `  ${item}`), ...more];
}
