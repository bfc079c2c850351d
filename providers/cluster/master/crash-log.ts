/** Finds out why a restarted API does not respond, from its last log lines and the kubelet's restart back-offs. */
import { maskLine } from "../../formats/text/mask.ts";
import { escapeControls, lastLines, sh } from "../../formats/text/quote.ts";
import { nodeServiceUnits } from "../paths.ts";

/** Only the end of the log is searched, because a container that cannot start logs the reason last. */
const logTailLines = 20;

/** Prints the end of the newest API container's log, using `master-logs`, docker, or the kubelet's log file. */
export const apiLogTailScript = `{
if [ -x /usr/local/bin/master-logs ]; then timeout 15 /usr/local/bin/master-logs api api --tail ${logTailLines}
elif id=$(timeout 10 docker ps -a -l -q --filter label=io.kubernetes.container.name=api 2>/dev/null) && [ -n "$id" ]; then timeout 10 docker logs --tail ${logTailLines} "$id"
else
  log=$(find /var/log/containers -name 'master-api-*_kube-system_api-*.log' -printf '%T@ %p\\n' | sort -n | tail -n 1)
  [ -z "$log" ] || tail -n ${logTailLines} "\${log#* }" | sed 's/^[^ ]* std[a-z]* [FP] //'
fi
} 2>&1 | tail -c 65536`;

const fatalPattern = /^F\d{4} |\bpanic: /;
/** Error patterns, the most reliable first. klog starts fatal and error lines with F or E and the date. */
const errorPatterns = [fatalPattern, /\b(?:fatal|invalid|error|failed|cannot|could not)\b/i, /^E\d{4} /];

/** Returns the log's last error with its continuation line, or the last line if there is no error. */
export function lastErrorIn(log: string): string {
  const logLines = lastLines(log, logTailLines).filter((line) => line.trim() !== "");
  const errorIndex = errorPatterns
    .map((pattern) => logLines.findLastIndex((line) => pattern.test(line)))
    .find((index) => index >= 0);
  const index = errorIndex ?? logLines.length - 1;
  const nextLine = logLines[index + 1];
  const lines = [logLines[index] ?? "", ...(nextLine !== undefined && /^\s/.test(nextLine) ? [nextLine] : [])];
  return lines.map((line) => escapeControls(maskLine(line.trim()))).join(" / ");
}

/** Checks whether a log message is worth showing. After the first, only errors with different wording are shown. */
export const isNewLogMessage = (message: string, previous: string): boolean =>
  message !== "" &&
  (previous === "" ||
    (errorPatterns.some((pattern) => pattern.test(message)) && withoutNumbers(message) !== withoutNumbers(previous)));

const withoutNumbers = (message: string): string => message.replace(/\d+/g, "");

export interface RestartRequest {
  readonly method: "new pod" | "master-restart";
  /** When the restart was requested, in seconds since the epoch by the host's clock. */
  readonly time: number;
  readonly restartOutput: string;
}

/** Prints the restart back-offs of the API container that the kubelet has logged since the given time. */
export const backOffsScript = (since: number): string =>
  sh`timeout 10 journalctl -q --no-pager -o cat --since ${`@${since}`} ${nodeServiceUnits.flatMap((unit) => ["-u", unit])} 2>/dev/null |
grep -aioE 'back-off [0-9ms]+ restarting failed container=api pod=master-api-' | cut -d ' ' -f 2 | uniq | tail -n 20`;

/** Returns the back-off durations in seconds, oldest first. */
export const parseBackOffs = (stdout: string): number[] =>
  stdout.split("\n", 20).flatMap((line) => {
    const [, minutes = "0", seconds] = /^(?:(\d{1,2})m)?(\d{1,3})s$/.exec(line) ?? [];
    return seconds === undefined ? [] : [Number(minutes) * 60 + Number(seconds)];
  });

/** Checks whether the API container has crashed. `master-restart` itself causes one back-off, which is ignored. */
export const hasCrashed = ({ method }: RestartRequest, backOffs: readonly number[]): boolean =>
  backOffs.length > (method === "master-restart" ? 1 : 0);

export const isFatal = (logLine: string): boolean => fatalPattern.test(logLine);
