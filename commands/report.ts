/** The read-only `report` command checks the retired hosts again, and lists the follow-up actions that remain. */
import { type StoredRetirements, collectFollowUp, needsNoCheck } from "../providers/checks/follow-up/collect.ts";
import { retirementsByHost } from "../providers/checks/follow-up/former-hosts.ts";
import { type FollowUpReport, followUpReport } from "../providers/checks/follow-up/report.ts";
import { Session } from "../providers/engine/lifecycle/session.ts";
import { declaredHosts } from "../providers/formats/settings.ts";
import { escapeControls, truncatedList } from "../providers/formats/text/quote.ts";
import { Refusal } from "../providers/formats/text/refusal.ts";
import { retirementChain } from "../providers/resources/chain.ts";
import { withProgress } from "../tools/progress.ts";
import { printOrWrite, renderDocument, requireWritable } from "./command-line.ts";
import { reportHtml, reportText } from "./documents/report-page.ts";
import { parseCommandLine } from "./options.ts";
import { projectDriver } from "./project.ts";
import { openStack } from "./stack-settings.ts";
import { readStoredRetirements } from "./stack-state.ts";

export async function reportCommand(args: readonly string[]): Promise<number> {
  const options = parseCommandLine("report", args);
  requireWritable(options.output);
  const settings = await openStack(options);
  const stored = await readStoredRetirements(process.env["PULUMI_STACK"] ?? "");
  const session = new Session(retirementChain, settings, await projectDriver());
  const check = () => checkRetiredHosts(session, stored, options.operands).finally(() => session.close());
  const report = await (options.quiet ? check() : withProgress("checking the retired hosts", check));
  printOrWrite(renderDocument(options.form, report, { text: reportText, html: reportHtml }), options.output);
  return report.done ? 0 : 1;
}

/** @param wanted host names, with or without their domain; empty means all retired hosts */
export async function checkRetiredHosts(
  session: Session,
  stored: StoredRetirements,
  wanted: readonly string[],
): Promise<FollowUpReport> {
  const retired = Object.keys(retirementsByHost(stored.ledger));
  const matches = (word: string, name: string): boolean => name === word || name.startsWith(`${word}.`);
  const unknown = wanted.find((word) => !retired.some((name) => matches(word, name)));
  if (unknown !== undefined) {
    throw new Refusal("usage", {
      summary: `${escapeControls(unknown)} is not a retired host of this stack.`,
      ...(retired.length === 0
        ? { details: "The stack has no retired hosts." }
        : { fix: `Specify one of the retired hosts: ${truncatedList(retired, 10)}.` }),
    });
  }
  const names = retired.filter((name) => wanted.length === 0 || wanted.some((word) => matches(word, name)));
  const facts = await collectFollowUp(session, stored, names);
  // The ledger drops a retired node when `retireNodes` is turned off.
  const declared = declaredHosts(session.settings);
  const forgotten = Object.keys(stored.reports).filter(
    (name) => wanted.length === 0 && !retired.includes(name) && !(name in declared),
  );
  const untracked = forgotten.filter((name) => !needsNoCheck(name, stored, session.settings));
  const report = followUpReport({ ...facts, untracked }, session.settings, new Date(session.driver.clock.now()));
  return forgotten.length === 0 ? report : { ...report, forgotten };
}
