/** What an API that does not come back said last, in a line or two that may be shown. */
import { maskLine } from "../../formats/text/mask.ts";
import { escapeControls, lastLines } from "../../formats/text/quote.ts";

/** Lines of its log that are looked through: a container that cannot start says why at its end. */
const linesOfLog = 20;

/** Prints the end of the newest API container's log: by `master-logs`, else docker, else the kubelet's file. */
export const lastWordsScript = `{
if [ -x /usr/local/bin/master-logs ]; then timeout 15 /usr/local/bin/master-logs api api --tail ${linesOfLog}
elif id=$(timeout 10 docker ps -a -l -q --filter label=io.kubernetes.container.name=api 2>/dev/null) && [ -n "$id" ]; then timeout 10 docker logs --tail ${linesOfLog} "$id"
else
  log=$(find /var/log/containers -name 'master-api-*_kube-system_api-*.log' -printf '%T@ %p\\n' | sort -n | tail -n 1)
  [ -z "$log" ] || tail -n ${linesOfLog} "\${log#* }" | sed 's/^[^ ]* std[a-z]* [FP] //'
fi
} 2>&1 | tail -c 65536`;

/** From the surest sign of why it ended to a mere complaint; klog begins its lines with F or E and the date. */
const errorSigns = [/^F\d{4} |\bpanic: /, /\b(?:fatal|invalid|error|failed|cannot|could not)\b/i, /^E\d{4} /];

/** The log's last error with its continuation line, or else its last line. */
export function lastWordsIn(log: string): string {
  const all = lastLines(log, linesOfLog).filter((line) => line.trim() !== "");
  const errorAt = errorSigns.map((sign) => all.findLastIndex((line) => sign.test(line))).find((at) => at >= 0);
  const at = errorAt ?? all.length - 1;
  const more = all[at + 1];
  const lines = [all[at] ?? "", ...(more !== undefined && /^\s/.test(more) ? [more] : [])];
  return lines.map((line) => escapeControls(maskLine(line.trim()))).join(" / ");
}

/** The first message is news, and then each error that differs in more than times and process ids. */
export const isNews = (words: string, previous: string): boolean =>
  words !== "" &&
  (previous === "" ||
    (errorSigns.some((sign) => sign.test(words)) && withoutNumbers(words) !== withoutNumbers(previous)));

const withoutNumbers = (words: string): string => words.replace(/\d+/g, "");
