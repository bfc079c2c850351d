/** The read-only `report` command checks the retired hosts again, and lists the follow-up actions that remain. */
import { type StoredRetirements, collectFollowUp, needsNoCheck } from "../providers/checks/follow-up/collect.ts";
import { retirementsByHost } from "../providers/checks/follow-up/former-hosts.ts";
import { type FollowUpReport, followUpReport } from "../providers/checks/follow-up/report.ts";
import { Session } from "../providers/engine/lifecycle/session.ts";
import { filterKeys } from "../providers/formats/collections.ts";
import { declaredHosts } from "../providers/formats/settings.ts";
import { messageOf } from "../providers/formats/text/explained-error.ts";
import { escapeControls, truncatedList } from "../providers/formats/text/quote.ts";
import { Refusal } from "../providers/formats/text/refusal.ts";
import { runStack } from "../providers/remote/record/origin.ts";
import { retirementChain } from "../providers/resources/chain.ts";
import { withProgress } from "../tools/progress.ts";
import { jsonText, printOrWrite, requireWritable, renderDocument } from "./command-line.ts";
import { reportHtml, reportText } from "./documents/report-page.ts";
import { parseCommandLine } from "./options.ts";
import { projectDriver } from "./project.ts";
import { openStack, passphraseVariable } from "./stack-settings.ts";
import { readStoredRetirements } from "./stack-state.ts";

export async function reportCommand(args: readonly string[]): Promise<number> {
  const options = parseCommandLine("report", args);
  requireWritable(options.output);
  const { form, operands, output } = options;
  const opened = openStack(options);
  // The stored part of the JSON needs no SSH key, and so no passphrase.
  const reopen = () => openStack({ ...options, quiet: true }, { [passphraseVariable]: "unused" });
  await (form === "json" ? opened.catch(reopen) : opened);
  const state = await readStoredRetirements(process.env["PULUMI_STACK"] ?? "");
  const check = async (): Promise<FollowUpReport> => {
    const session = new Session(retirementChain, await opened, await projectDriver());
    return checkRetiredHosts(session, state, operands).finally(() => session.close());
  };
  const checked = options.quiet ? check() : withProgress("checking the retired hosts", check);
  if (form !== "json") {
    const report = await checked;
    printOrWrite(renderDocument(form, report, { text: reportText, html: reportHtml }), output);
    return report.done ? 0 : 1;
  }
  const report = await checked.catch((error: unknown) => {
    if (error instanceof Refusal && error.code === "usage") throw error;
    return { format: 1, made: new Date().toISOString(), done: false, error: messageOf(error) };
  });
  const only = (hosts: Readonly<Record<string, unknown>>) => filterKeys(hosts, (name) => isWanted(name, operands));
  const stored = { report: only(state.reports), retired: only(state.retired) };
  printOrWrite(jsonText({ ...report, stack: runStack().stack, stored }), output);
  return report.done ? 0 : 1;
}

const isWanted = (name: string, wanted: readonly string[]): boolean =>
  wanted.length === 0 || wanted.some((word) => name === word || name.startsWith(`${word}.`));

/** @param wanted host names, with or without their domain; empty means all retired hosts */
export async function checkRetiredHosts(
  session: Session,
  stored: StoredRetirements,
  wanted: readonly string[],
): Promise<FollowUpReport> {
  const retired = Object.keys(retirementsByHost(stored.ledger));
  const unknown = wanted.find((word) => !retired.some((name) => isWanted(name, [word])));
  if (unknown !== undefined) {
    throw new Refusal("usage", {
      summary: `${escapeControls(unknown)} is not a retired host of this stack.`,
      ...(retired.length === 0
        ? { details: "The stack has no retired hosts." }
        : { fix: `Specify one of the retired hosts: ${truncatedList(retired, 10)}.` }),
    });
  }
  const names = retired.filter((name) => isWanted(name, wanted));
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
