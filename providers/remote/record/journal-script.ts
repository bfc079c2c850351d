/** The shell that writes lines into a host's journal, in front of a script that is sent anyway. */
import { sh } from "../../formats/text/quote.ts";

/** Syslog's word for who wrote it: `journalctl -t openshift-masters`. */
const journalTag = "openshift-masters";

/** Seconds that a journal may take. */
const patience = 5;

/**
 * Writes the lines without any effect on the script behind it: it leaves no variable, takes no input, and its exit code
 * does not count. A failure shows only in a line of stderr that begins with `mark`.
 * @param lines each of at most `longestInJournal` bytes
 */
export const journalScript = (lines: readonly string[], mark: string): string =>
  sh`(j=$(printf '%s\n' ${lines} | { t=; if command -v timeout >/dev/null 2>&1; then t='timeout -k 1 ${patience}'; fi
$t logger -t ${journalTag}; } 2>&1 >/dev/null) || printf '%s %s\n' ${mark} "$(printf '%.200s' "$j" | tr '\n' ' ')" >&2) </dev/null >/dev/null
`;

/** The failure that `journalScript` reported, and stderr without it. */
export function journalFlaw(stderr: string, mark: string): { flaw: string | undefined; rest: string } {
  const at = stderr.indexOf(`${mark} `);
  if (at < 0) return { flaw: undefined, rest: stderr };
  const end = stderr.indexOf("\n", at);
  const after = end < 0 ? stderr.length : end + 1;
  const flaw = stderr.slice(at + mark.length + 1, end < 0 ? undefined : end).trim();
  return { flaw: flaw === "" ? "logger did not end in time" : flaw, rest: stderr.slice(0, at) + stderr.slice(after) };
}

/**
 * Prints the lines that a host still has: of runs whose id begins so, or of all. Where the journal does not outlive a
 * restart, as on RHEL 7, rsyslog's files have them.
 * @param most bytes that are printed, of the newest
 */
export const readJournalScript = (run: string, most: number): string =>
  sh`{ journalctl -t ${journalTag} -o cat --no-pager 2>/dev/null
grep -ho ${` ${journalTag}: {.*`} /var/log/messages /var/log/messages-* /var/log/syslog /var/log/syslog.1 2>/dev/null | sed ${`s/^ ${journalTag}: //`}
} | grep -F ${`"run":${JSON.stringify(run).slice(0, -1)}`} | awk '!seen[$0]++' | tail -c ${most}
`;
