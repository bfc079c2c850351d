/** Explains why a restarted API does not listen yet. A slow start alone is not a fault. */
import { sh } from "../../formats/text/quote.ts";
import { nodeServiceUnits } from "../paths.ts";

export interface RestartRequest {
  readonly method: "new pod" | "master-restart";
  /** When it was made, in seconds since the epoch by the host's clock. */
  readonly time: number;
  /** What `master-restart` has reported. */
  readonly remark: string;
}

/** Prints the back-offs of the API's container that the kubelet has logged since then. */
export const backOffsScript = (since: number): string =>
  sh`timeout 10 journalctl -q --no-pager -o cat --since ${`@${since}`} ${nodeServiceUnits.flatMap((unit) => ["-u", unit])} 2>/dev/null |
grep -aioE 'back-off [0-9ms]+ restarting failed container=api pod=master-api-' | cut -d ' ' -f 2 | uniq | tail -n 20`;

/** In seconds, in the order in which they occurred. */
export const parseBackOffs = (stdout: string): number[] =>
  stdout.split("\n", 20).flatMap((line) => {
    const [, minutes = "0", seconds] = /^(?:(\d{1,2})m)?(\d{1,3})s$/.exec(line) ?? [];
    return seconds === undefined ? [] : [Number(minutes) * 60 + Number(seconds)];
  });

/** `master-restart` causes one back-off by itself. Any other shows that the container has exited again. */
export const hasCrashed = ({ method }: RestartRequest, backOffs: readonly number[]): boolean =>
  backOffs.length > (method === "master-restart" ? 1 : 0);

/** A fatal error of klog, or a panic of Go. */
export const isFatal = (logLine: string): boolean => /^F\d{4} |\bpanic: /.test(logLine);
