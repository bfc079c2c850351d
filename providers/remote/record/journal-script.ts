import { lineEnd } from "../../formats/text/lines.ts";
import { sh } from "../../formats/text/quote.ts";

/** The syslog tag, as in `journalctl -t openshift-masters`. */
const journalTag = "openshift-masters";

const timeoutSeconds = 5;

/**
 * Builds shell code that logs the lines to the journal, and can be prepended to any script: it sets no variables, reads
 * no input, and its exit code is ignored. It reports a failure only by a line on stderr that starts with `marker`.
 * @param lines at most `maxJournalLineBytes` bytes each
 */
export const journalScript = (lines: readonly string[], marker: string): string =>
  sh`(j=$(printf '%s\n' ${lines} | { t=; if command -v timeout >/dev/null 2>&1; then t='timeout -k 1 ${timeoutSeconds}'; fi
$t logger -t ${journalTag}; } 2>&1 >/dev/null) || printf '%s %s\n' ${marker} "$(printf '%.200s' "$j" | tr '\n' ' ')" >&2) </dev/null >/dev/null
`;

/** Splits stderr into the failure that `journalScript` reported, if any, and the remaining text. */
export function splitJournalError(stderr: string, marker: string): { problem: string | undefined; rest: string } {
  const markerIndex = stderr.indexOf(`${marker} `);
  if (markerIndex < 0) return { problem: undefined, rest: stderr };
  const nextLineIndex = lineEnd(stderr, markerIndex);
  const problem = stderr.slice(markerIndex + marker.length + 1, nextLineIndex).trim();
  return {
    problem: problem === "" ? "the logger command timed out" : problem,
    rest: stderr.slice(0, markerIndex) + stderr.slice(nextLineIndex),
  };
}

/**
 * Prints the audit lines that a host still has, for the runs whose id starts with `run` (all runs if it is empty). It
 * also reads rsyslog's files, because on RHEL 7 the journal does not survive a reboot.
 * @param maxBytes the output limit. The newest lines are kept.
 */
export const readJournalScript = (run: string, maxBytes: number): string =>
  sh`{ journalctl -t ${journalTag} -o cat --no-pager 2>/dev/null
grep -ho ${` ${journalTag}: {.*`} /var/log/messages /var/log/messages-* /var/log/syslog /var/log/syslog.1 2>/dev/null | sed ${`s/^ ${journalTag}: //`}
} | grep -F ${`"run":${JSON.stringify(run).slice(0, -1)}`} | awk '!seen[$0]++' | tail -c ${maxBytes}
`;
