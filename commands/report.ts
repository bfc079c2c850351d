/** The read-only `report` command checks the retired hosts again, and lists the follow-up actions that remain. */
import { parseArgs } from "node:util";
import { z } from "zod";
import { sshDriver } from "../providers/actions/apply-over-ssh.ts";
import { type StoredRetirements, collectFollowUp, needsNoCheck } from "../providers/checks/follow-up/collect.ts";
import { retirementsByHost } from "../providers/checks/follow-up/former-hosts.ts";
import { type FollowUpReport, followUpReport } from "../providers/checks/follow-up/report.ts";
import { unhideProperties } from "../providers/engine/lifecycle/provider.ts";
import { storedLedger } from "../providers/engine/lifecycle/resource-ledger.ts";
import { Session } from "../providers/engine/lifecycle/session.ts";
import { declaredHosts } from "../providers/formats/settings.ts";
import { messageOf } from "../providers/formats/text/explained-error.ts";
import { escapeControls, truncatedList } from "../providers/formats/text/quote.ts";
import { Refusal } from "../providers/formats/text/refusal.ts";
import { retirementChain } from "../providers/resources/chain.ts";
import { preflight } from "../providers/resources/preflight/resource.ts";
import { retirementReport } from "../providers/resources/retirement-report/resource.ts";
import { queryPulumi } from "../tools/engine.ts";
import { withProgress } from "../tools/progress.ts";
import {
  type DocumentFormat,
  chosenFormat,
  formatOptions,
  pathOption,
  printOrWrite,
  renderDocument,
  requireWritable,
  stackOptions,
  stackOptionsOf,
  withUsage,
} from "./command-line.ts";
import { reportHtml, reportText } from "./documents/report-page.ts";
import { type StackOptions, openStack } from "./stack-settings.ts";

interface ReportOptions extends StackOptions {
  /** The hosts to report on. Empty means all retired hosts. */
  readonly hosts: readonly string[];
  readonly form: DocumentFormat;
  readonly output: string | undefined;
}

export const reportOptions = (args: readonly string[]): ReportOptions =>
  withUsage("report", () => {
    const options = { ...formatOptions, ...stackOptions };
    const { values, positionals } = parseArgs({ args: [...args], options, allowPositionals: true });
    return {
      hosts: positionals,
      form: chosenFormat(values),
      output: pathOption(values.output),
      ...stackOptionsOf(values),
    };
  });

export async function reportCommand(args: readonly string[]): Promise<number> {
  const options = reportOptions(args);
  requireWritable(options.output);
  const settings = await openStack(options);
  const stored = retirementsInState(await exportState(process.env["PULUMI_STACK"] ?? ""));
  const session = new Session(retirementChain, settings, sshDriver);
  const check = () => checkRetiredHosts(session, stored, options.hosts).finally(() => session.close());
  const report = await (options.quiet ? check() : withProgress("checking the retired hosts", check));
  printOrWrite(renderDocument(options.form, report, { text: reportText, html: reportHtml }), options.output);
  return report.done ? 0 : 1;
}

async function exportState(stack: string): Promise<string> {
  // Without a name, pulumi would export the selected stack.
  if (stack === "")
    throw new Refusal("usage", {
      summary: "The name of the stack is missing.",
      details: "The list of retired hosts is read from the Pulumi state of the stack.",
      fix: "Add --stack <name>.",
    });
  return queryPulumi(["stack", "export", "--stack", stack]).catch((error: unknown) => {
    throw new Refusal("usage", {
      summary: `Could not read the Pulumi state of the stack ${stack}.`,
      details: messageOf(error),
      fix: "Check the name of the stack and your access to the state backend.",
    });
  });
}

const properties = z.record(z.string(), z.unknown()).default({});
const stateSchema = z.object({
  deployment: z.object({
    resources: z.array(z.object({ type: z.string(), inputs: properties, outputs: properties })).nullish(),
  }),
});

/** @param text the output of `pulumi stack export` */
export function retirementsInState(text: string): StoredRetirements {
  const resources = stateSchema.parse(JSON.parse(text)).deployment.resources ?? [];
  const find = ({ type }: { readonly type: string }) =>
    resources.find((resource) => resource.type === `pulumi-nodejs:dynamic/openshift:${type}`);
  return {
    ledger: storedLedger(preflight, unhideProperties(find(preflight)?.inputs ?? {})),
    reports: (find(retirementReport)?.outputs["report"] ?? {}) as StoredRetirements["reports"],
  };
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
