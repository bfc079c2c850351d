/** Runs the backup drill, which tests this run's backups by starting etcd and an API server from them. */
import { backUp } from "../../backup/apply-archive.ts";
import { drillBackups } from "../../backup/drill/apply-drill.ts";
import { type DrillSummary, drillSummaryOf } from "../../backup/drill/report.ts";
import { Catalogue } from "../../backup/store/catalogue.ts";
import type { StepContext } from "../../engine/lifecycle/session.ts";
import { remoteHostOf } from "../../engine/lifecycle/step-context.ts";
import { stayingAs } from "../../engine/model/change-hosts.ts";
import type { Step } from "../../engine/model/step.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import type { RemoteHost } from "../../remote/host/host.ts";
import { runConcurrently } from "../../remote/machine/concurrently.ts";

/** Tests that etcd and an API server start from this run's backups. @throws Refusal if the test does not pass */
export async function applyBackupDrill(context: StepContext, step: Step<"drill">): Promise<DrillSummary> {
  const { session, change, log } = context;
  await runConcurrently(step.after, step.after.length, (backup) => backUp(context, backup));
  const hostsWithRole = (role: "master" | "etcd"): RemoteHost[] =>
    Object.keys(stayingAs(change, role)).map((name) => remoteHostOf(context, name));
  const { report, code = "drill-failed" } = await drillBackups({
    archive: session.archive,
    catalogue: await Catalogue.open(session, { set: session.set }),
    set: session.set,
    master: step.master,
    programs: change.settings.backup.programs,
    decryption: { identity: (await session.encryption())?.runSecretKey },
    hosts: { master: hostsWithRole("master"), etcd: hostsWithRole("etcd") },
    log,
    warn: (text) => session.pages.log.warn(text),
  });
  const drillSummary = drillSummaryOf(report);
  if (drillSummary.result === "not tried")
    throw new Refusal(code, {
      summary: "Could not run the drill (test boot) of the new backups.",
      details: drillSummary.says,
    });
  if (drillSummary.result === "failed")
    throw new Refusal("drill-failed", {
      summary: `Backup set ${drillSummary.set} did not pass its drill (test boot).`,
      details: drillSummary.says,
    });
  session.record.recordBackupDrill(step.host, `backup set ${drillSummary.set}: ${drillSummary.says}`);
  log(drillSummary.says);
  return drillSummary;
}
