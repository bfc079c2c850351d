/** Writes a marker on the masters for each finished operation, such as a retirement or a return. */
import { maxFinishedOperations } from "../cluster/master/probe.ts";
import { masterPaths } from "../cluster/paths.ts";
import { finishedMarkers } from "../engine/ledger/finished-operations.ts";
import type { StepContext } from "../engine/lifecycle/session.ts";
import { remoteHostOf } from "../engine/lifecycle/step-context.ts";
import { stayingMasters } from "../engine/model/change-hosts.ts";
import { afterReturn } from "../engine/model/returns.ts";
import type { Step } from "../engine/model/step.ts";
import { ExplainedError, messageOf } from "../formats/text/explained-error.ts";
import { pulumiCli } from "../formats/text/own-command.ts";
import { sh } from "../formats/text/quote.ts";

/** Appends the lines to the file of finished operations, drops the oldest lines, and replaces the file atomically. */
export const recordEndScript = (lines: readonly string[], path: string = masterPaths.finished): string =>
  sh`set -e; umask 077; f=${path}; mkdir -p "\${f%/*}"; rm -f "$f.new"
{ [ ! -f "$f" ] || tail -c 131072 "$f" | awk 1; printf '%s\n' ${lines}; } | awk '!seen[$0]++' | tail -n ${maxFinishedOperations} >"$f.new"
for line in ${lines}; do grep -qxF -e "$line" "$f.new"; done
mv -f "$f.new" "$f"`;

type EndRecordWriter = (host: string, lines: readonly string[]) => Promise<unknown>;

export const sshRecordWriter =
  (context: StepContext): EndRecordWriter =>
  async (host, lines) =>
    remoteHostOf(context, host).run(recordEndScript(lines), {
      what: "recording that the change is finished",
      deadline: 30,
    });

/** Writes the lines on all masters. One successful write is enough, because the next run reads every master's file. */
export async function recordOnMasters(
  { change, log }: StepContext,
  lines: readonly string[],
  writeRecord: EndRecordWriter,
): Promise<void> {
  const masters = stayingMasters(afterReturn(change));
  const results = await Promise.allSettled(masters.map((host) => writeRecord(host, lines)));
  const errors = results.flatMap((result) => (result.status === "rejected" ? [messageOf(result.reason)] : []));
  if (errors.length === masters.length)
    throw new ExplainedError({
      summary: "Could not record on any master that the change is finished.",
      details: [
        `Writing ${masterPaths.finished} failed on every master. The next run needs this file to know what is finished.`,
        ...errors,
      ],
      fix: `Fix the error on at least one master, then run \`${pulumiCli("up")}\` again.`,
    });
  for (const [index, result] of results.entries())
    if (result.status === "rejected")
      log(
        `${masters[index] ?? ""} could not record that the change is finished. Another master has recorded it, so no action is needed. Cause: ${messageOf(result.reason)}`,
      );
}

export function recordEndWithWriter(
  context: StepContext,
  { ids }: Step<"record-end">,
  writeRecord: EndRecordWriter,
): Promise<void> {
  const { decision, hasSkippedHosts } = context.session.sharedFacts;
  return recordOnMasters(
    context,
    finishedMarkers(ids, hasSkippedHosts || decision?.hasUnreachableHosts === true),
    writeRecord,
  );
}

export const recordEnd = (context: StepContext, step: Step<"record-end">): Promise<void> =>
  recordEndWithWriter(context, step, sshRecordWriter(context));
