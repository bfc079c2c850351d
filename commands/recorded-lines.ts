/** The lines of the record: those of this machine, and those that the hosts' journals have. */
import { addressesOf } from "../providers/formats/roles.ts";
import { type Settings, declaredHosts, ownLogInOf } from "../providers/formats/settings.ts";
import { escapeControls, truncatedList } from "../providers/formats/text/quote.ts";
import { queryHost } from "../providers/remote/host/host.ts";
import { runConcurrently } from "../providers/remote/machine/concurrently.ts";
import { checkSeals, compareWithJournals } from "../providers/remote/record/compare.ts";
import { readJournalScript } from "../providers/remote/record/journal-script.ts";
import { type RecordedRun, type RunSummary, parseRecordLines, readRecord } from "../providers/remote/record/read.ts";
import { Connections } from "../providers/remote/ssh/connections.ts";

/** Bytes that are read of each journal: the newest. */
const mostOfJournal = 4 * 2 ** 20;

/** Hosts that are asked at the same time. */
const atOnce = 20;

/** The most differences that are listed. */
const mostDifferences = 10;

export interface JournalLines {
  /** Host → its lines. */
  readonly lines: Readonly<Record<string, readonly string[]>>;
  /** Hosts that could not be asked, and why. */
  readonly silent: Readonly<Record<string, string>>;
}

/** Asks all declared hosts for the lines of runs whose id begins so. */
export async function readJournals(settings: Settings, run: string): Promise<JournalLines> {
  const connections = new Connections(settings.ssh);
  const lines: Record<string, readonly string[]> = {};
  const silent: Record<string, string> = {};
  const hosts = Object.entries(addressesOf(declaredHosts(settings)));
  try {
    await runConcurrently(hosts, atOnce, async ([name, address]) => {
      const host = connections.host({ name, address, logIn: ownLogInOf(settings, name) });
      const options = { what: "reading its journal", deadline: 120, limit: 2 * mostOfJournal };
      const answer = await queryHost(host, readJournalScript(run, mostOfJournal), options, (stdout) =>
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

/** The lines of these runs, with those that name one of them and are not whole. */
export function linesOfRuns(lines: Iterable<string>, runs: readonly RunSummary[]): string[] {
  const [ids, datedIds] = [new Set(runs.map(({ run }) => run)), new Set(runs.map(({ dated }) => dated))];
  const own: string[] = [];
  for (const line of parseRecordLines(lines))
    if ("dated" in line ? datedIds.has(line.dated) : ids.has(/"run":"([^"]*)"/.exec(line.text)?.[1] ?? ""))
      own.push(line.text);
  return own;
}

/** A run with every step and command. */
export const withDetails = (summary: RunSummary, lines: readonly string[]): RecordedRun => ({
  ...(readRecord(linesOfRuns(lines, [summary])).runs[0] as RecordedRun),
  ...summary,
});

/** Runs that only the journals have, with their lines; a line begins with its time, so sorting orders them. */
export function runsOnlyInJournals(
  known: readonly RunSummary[],
  journals: JournalLines,
): { runs: RecordedRun[]; lines: string[] } {
  const there = new Set(known.map(({ run }) => run));
  const all = [...new Set(Object.values(journals.lines).flat())].sort();
  const runs = readRecord(all).runs.flatMap((run) =>
    there.has(run.run) ? [] : [{ ...run, fromJournals: true as const }],
  );
  return { runs, lines: linesOfRuns(all, runs) };
}

/** Whether the record is as it was written, in words; `good`: nothing speaks against it. */
export interface RecordProof {
  readonly good: boolean;
  /** Its runs have seals: those of 0.1.0 have none. */
  readonly sealed: boolean;
  readonly lines: readonly string[];
}

/** @param lines of the transcript @param journals when they were asked */
export function proveRecord(lines: Iterable<string>, journals?: JournalLines): RecordProof {
  const { broken, unsealed, sealed } = checkSeals(lines);
  const { same, others } =
    journals === undefined ? { same: 0, others: [] } : compareWithJournals(lines, journals.lines);
  return {
    sealed: sealed > 0 && unsealed.length === 0,
    good: broken.length === 0 && others.length === 0,
    lines: [
      ...limitedList("ALTERED: the record is not as it was written; lines were changed, taken out or added", broken),
      ...limitedList(
        "DIFFERENT: the journals of the hosts have what the record does not have, or has otherwise",
        others,
      ),
      ...(unsealed.length === 0 ? [] : [unsealedInWords(unsealed)]),
      ...(journals === undefined ? [] : [sameInWords(same, journals)]),
      ...Object.entries(journals?.silent ?? {}).map(
        ([host, why]) => `the journal of ${host} could not be read: ${escapeControls(why.split("\n")[0] ?? "")}`,
      ),
    ],
  };
}

const unsealedInWords = (runs: readonly string[]): string =>
  `${truncatedList(runs, 3)} ${runs.length === 1 ? "has" : "have"} no seals, like all runs before 0.2.0: changes cannot be detected`;

export const unreadInWords = (unread: number): string[] =>
  unread === 0 ? [] : [`${unread} lines are cut short, or not ours`];

function sameInWords(same: number, { lines }: JournalLines): string {
  const some = Object.values(lines).filter((journal) => journal.length > 0).length;
  if (some === 0) return "no journal of a host has lines of it any more";
  const hosts = `the journals of ${some === 1 ? "1 host" : `${some} hosts`}`;
  return same === 0 ? `${hosts} alone have these lines` : `${same} lines in ${hosts} are the same in the record`;
}

function limitedList(head: string, all: readonly string[]): string[] {
  const more = all.length > mostDifferences ? [`  and ${all.length - mostDifferences} more`] : [];
  return all.length === 0 ? [] : [`${head}:`, ...all.slice(0, mostDifferences).map((item) => `  ${item}`), ...more];
}
