/** The final report: looks at the retired host once more, and shows and keeps the result. Changes nothing. */
import { probeCredentials } from "../../cluster/credentials/collect.ts";
import { credentialsOf } from "../../cluster/credentials/table.ts";
import type { StepContext } from "../../engine/lifecycle/session.ts";
import { hostOfChange } from "../../engine/lifecycle/step-context.ts";
import { recordedDependents } from "../../engine/model/change-hosts.ts";
import type { Step } from "../../engine/model/step.ts";
import type { RetirementRecord } from "../../engine/pages/follow-up.ts";
import { ownValue } from "../../formats/collections.ts";
import { renderReport, retirementRecord } from "./record.ts";

/** Never fails for the host: one that cannot be asked is reported as such. */
export async function reportRetirement(context: StepContext, step: Step<"report">): Promise<RetirementRecord> {
  const backupDirectory = context.change.settings.backup.directory;
  const table = credentialsOf(step.host, backupDirectory, step.as);
  const record = retirementRecord({
    name: step.host,
    at: new Date().toISOString(),
    findings: step.findings,
    notSwept: step.notSwept,
    seen:
      step.gone === undefined
        ? await probeCredentials(hostOfChange(context, step.host), table)
        : { unreachable: step.gone },
    backupDirectory,
    as: step.as,
    dependents: ownValue(recordedDependents(context.change), step.host),
    destroyed: step.destroyed === true,
  });
  for (const line of renderReport(step.host, record)) context.say(line);
  return record;
}
