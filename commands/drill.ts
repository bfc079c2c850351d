/** The `drill` command boots a backup set on this machine, in isolation, and reports the result on one page. */
import { sshDriver } from "../providers/actions/apply-over-ssh.ts";
import { type DrillOutcome, drillBackups } from "../providers/backup/drill/apply-drill.ts";
import { notTriedReport, type DrillReport } from "../providers/backup/drill/report.ts";
import { writeMissingMarkers } from "../providers/backup/off-site/apply-markers.ts";
import { tryOffSite } from "../providers/backup/off-site/collect.ts";
import { Catalogue, withNewestUsable } from "../providers/backup/store/catalogue.ts";
import { decryptionOptionsFor } from "../providers/backup/store/open-archive.ts";
import { Session } from "../providers/engine/lifecycle/session.ts";
import { withRole } from "../providers/formats/roles.ts";
import { declaredHosts } from "../providers/formats/settings.ts";
import { messageOf } from "../providers/formats/text/explained-error.ts";
import { manualLink } from "../providers/formats/text/own-command.ts";
import { manualLocationByCode } from "../providers/formats/text/refusal-codes.ts";
import { Refusal } from "../providers/formats/text/refusal.ts";
import type { RemoteHost } from "../providers/remote/host/host.ts";
import { runStack } from "../providers/remote/record/origin.ts";
import { retirementChain } from "../providers/resources/chain.ts";
import { showProgress } from "../tools/progress.ts";
import { printOrWrite, renderDocument, requireWritable } from "./command-line.ts";
import { drillHtml, drillProblems, drillText } from "./documents/drill-page.ts";
import { type ParsedOptions, parseCommandLine } from "./options.ts";
import { openStack } from "./stack-settings.ts";

export async function drillCommand(args: readonly string[]): Promise<number> {
  const options = parseCommandLine("drill", args);
  const { form, output, quiet } = options;
  requireWritable(output);
  const write = (report: DrillReport): void => {
    // If the drill was not attempted, text output needs no report, because the error message says everything.
    const prints = !quiet && (form !== "text" || report.result !== "not tried");
    if (prints || output !== undefined)
      printOrWrite(renderDocument(form, report, { text: drillText, html: drillHtml }), output);
  };
  const { report, code = "drill-failed" } = await drillStack(options).catch((error: unknown) => {
    // Overwrite the report of an earlier drill, which would still say that the backup boots.
    write(notTriedReport(new Date(), messageOf(error)));
    throw error;
  });
  if (quiet || output !== undefined) process.stderr.write(drillProblems({ ...report, ...runStack() }));
  write(report);
  if (report.result === "not tried")
    throw new Refusal(code, { summary: "The drill could not run, so no backup was tested.", details: report.cause });
  if (report.result === "passed") return 0;
  if (form !== "json") process.stderr.write(`\n${manualLink(manualLocationByCode["drill-failed"])}\n`);
  return 1;
}

async function drillStack(options: ParsedOptions<"drill">): Promise<DrillOutcome> {
  const [set] = options.operands;
  const settings = await openStack(options);
  const session = new Session(retirementChain, settings, sshDriver);
  const hosts = (role: "master" | "etcd"): RemoteHost[] =>
    Object.entries(withRole(declaredHosts(settings), role)).map(([name, address]) => session.host(name, address));
  const warn = (text: string): void => session.pages.log.warn(text);
  try {
    const { store, failure } = await tryOffSite(session);
    const catalogue = await Catalogue.open(session, { store });
    for (const text of set === undefined ? [...catalogue.describeUnclear(), ...catalogue.describeSkipped()] : [])
      warn(text);
    const outcome = await drillBackups({
      catalogue,
      archive: session.archive,
      set,
      master: options.master,
      programs: options.programs ?? settings.backup.programs,
      decryption: decryptionOptionsFor(options.identity ?? settings.backup.identity),
      hosts: { master: hosts("master"), etcd: hosts("etcd") },
      log: options.quiet ? () => undefined : showProgress,
      warn,
    });
    if (failure && outcome.code === "no-backup") throw await withNewestUsable(failure, session);
    if (failure) warn(`Only the sets on this machine were considered. ${failure.message}`);
    if (store && outcome.report.result !== "not tried")
      await session
        .encryption()
        .then((keys) => keys && writeMissingMarkers(catalogue, keys))
        .catch((error: unknown) => warn(`The next backup records this drill off-site. ${messageOf(error)}`));
    return outcome;
  } finally {
    await session.close();
  }
}
