/** The final report: looks at the retired host once more, and shows and keeps the result. Changes nothing. */
import { hostOfChange } from "../change/apply-context.ts";
import type { Step } from "../change/step.ts";
import { ownValue } from "../collections.ts";
import type { StepContext } from "../lifecycle/session.ts";
import { recordedDependents } from "../openshift/host/change-hosts.ts";
import { credentialsOf } from "./credential-table.ts";
import { probeCredentials } from "./look-credentials.ts";
import { type RetirementRecord, renderReport, retirementRecord } from "./record.ts";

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
