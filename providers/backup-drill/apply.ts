/** The drill as a step of a run. */
import { hostOfChange } from "../change/apply-context.ts";
import type { Step } from "../change/step.ts";
import type { StepContext } from "../lifecycle/session.ts";
import { backUp } from "../master-backup/apply.ts";
import { stayingAs } from "../openshift/host/change-hosts.ts";
import type { RemoteHost } from "../remote/host/host.ts";
import { runConcurrently } from "../remote/machine/concurrently.ts";
import { Refusal } from "../text/refusal.ts";
import { drillBackups } from "./apply-drill.ts";
import { type DrillSummary, drillSummaryOf } from "./report.ts";

/** Boots the set of this run; encrypted copies open with the run's own key. @throws Refusal when it does not pass */
export async function applyDrill(context: StepContext, step: Step<"drill">): Promise<DrillSummary> {
  const { session, change, say } = context;
  await runConcurrently(step.after, step.after.length, (backup) => backUp(context, backup));
  const hosts = (role: "master" | "etcd"): RemoteHost[] =>
    Object.keys(stayingAs(change, role)).map((name) => hostOfChange(context, name));
  const { report, code = "drill-failed" } = await drillBackups({
    archive: session.archive,
    set: session.set,
    master: step.master,
    programs: change.settings.backup.programs,
    opening: { identity: (await session.encryption())?.ownIdentity },
    hosts: { master: hosts("master"), etcd: hosts("etcd") },
    say,
    warn: (text) => session.pages.log.warn(text),
  });
  const drill = drillSummaryOf(report);
  if (drill.result === "not tried") throw new Refusal(code, drill.says);
  if (drill.result === "failed") throw new Refusal("drill-failed", `the set ${drill.set} does not boot: ${drill.says}`);
  session.record.booted(step.host, `the set ${drill.set}: ${drill.says}`);
  say(drill.says);
  return drill;
}
