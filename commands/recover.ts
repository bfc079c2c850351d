/** The `recover` command rebuilds etcd from a surviving member or a backup. It needs neither pulumi nor its state. */
import { markSetsOffSite } from "../providers/backup/off-site/apply-markers.ts";
import { surveyCluster } from "../providers/actions/recovery/collect.ts";
import { testRestoreIn, untestedNotes } from "../providers/backup/snapshot-record.ts";
import { RefusedCheck } from "../providers/engine/lifecycle/check.ts";
import { sendProgress } from "../providers/engine/lifecycle/progress-events.ts";
import type { Session } from "../providers/engine/lifecycle/session.ts";
import { renderRefusals } from "../providers/engine/pages/error-page.ts";
import { renderSteps } from "../providers/engine/pages/steps.ts";
import { parseBackupSetId } from "../providers/formats/backup-names.ts";
import { recoverCommandLine, setNamePattern, type RecoveryRequest } from "../providers/formats/recovery-record.ts";
import { ExplainedError, messageOf, verbatim } from "../providers/formats/text/explained-error.ts";
import { cliCommand } from "../providers/formats/text/own-command.ts";
import { escapeControls } from "../providers/formats/text/quote.ts";
import { Refusal } from "../providers/formats/text/refusal.ts";
import { terminalColumns } from "../providers/remote/machine/terminal.ts";
import { approvedPlanEnvVar, promptEnvVar } from "../providers/remote/record/origin.ts";
import { showProgress } from "../tools/progress.ts";
import { backupFolderOf } from "./backup/sets.ts";
import { optionParser } from "./options.ts";
import { inSession } from "./own-session.ts";
import { promptToConfirm } from "./prompts.ts";
import { recoveryFailure, recoveryPlanPage, recoverySummaryPage, recoveryRows } from "./recover/pages.ts";
import {
  applyRecovery,
  backUpRecovered,
  lockRecovery,
  prepareRecovery,
  recoverySettings,
  type RecoveryPlan,
} from "./recover/run.ts";
import { surveyPage } from "./recover/survey-page.ts";
import { openStack } from "./stack-settings.ts";
import { ProgressDisplay } from "./up/display.ts";

type RecoverOptions = ReturnType<typeof recoverOptions>;

/** `request` is undefined if only the survey is wanted. */
export const recoverOptions = optionParser("recover", (options) => {
  const { approved, rollBack } = options;
  const [gone = [], leaveOut = []] = [options.gone, options.leaveOut].map((names) => [...new Set(names)].sort());
  const sets = options.from.map((name) => ({ set: parseBackupSetId(name) || name }));
  const [source, ...others] = [...sets, ...options.fromMember.map((member) => ({ member }))];
  if (others.length > 0) throw new Error("Specify only one source, with either --from or --from-member.");
  if (sets.some(({ set }) => !setNamePattern.test(set)))
    throw new Error("The value of --from must be the name of a backup set, such as 20261123-101500-abc123.");
  if (rollBack && sets.length === 0) throw new Error("The option --roll-back needs --from.");
  if (source === undefined && (gone.length + leaveOut.length > 0 || approved !== undefined))
    throw new Error("Specify the source, with --from or --from-member.");
  return { ...options, request: source && { source, gone, leaveOut, rollBack } };
});

const identityArgs = ({ identity }: RecoverOptions): string[] => (identity ? ["--identity", identity] : []);

export async function recoverCommand(args: readonly string[]): Promise<number> {
  const options = recoverOptions(args);
  const { request, identity } = options;
  const misplaced: Refusal[] = [];
  const stack = await openStack({ ...options, onMisplacedBackup: (refusal) => misplaced.push(refusal) });
  const settings = recoverySettings(
    { ...stack, backup: { ...stack.backup, ...(identity && { identity }) } },
    request?.gone,
  );
  if (!options.quiet) showProgress("checking the hosts and the backups …");
  if (request === undefined) {
    const page = async (session: Session): Promise<string> =>
      surveyPage(await surveyCluster(session), session.driver.clock.now(), identityArgs(options));
    process.stdout.write(await inSession(settings, "recover", page));
    return 0;
  }
  let display: ProgressDisplay | undefined;
  const showRows = (plan: RecoveryPlan): void => {
    if (options.quiet) return;
    Object.assign(process.env, (display = new ProgressDisplay(process.stderr)).environment);
    sendProgress({ is: "plan", id: plan.id, rows: recoveryRows(plan) });
  };
  const done = await inSession(settings, "recover", (session) => recover(session, request, options, showRows)).catch(
    (error: unknown) => {
      display?.finish(false);
      showRefusals(error, stack.acknowledge);
      return undefined;
    },
  );
  if (done === undefined) return 1;
  // The outage is over, so this backup can wait for the right settings.
  const backup =
    misplaced[0]?.message ??
    (await inSession(stack, "backup", (session) => backUpRecovered(session, done.plan)).catch(messageOf));
  display?.finish(typeof backup !== "string");
  process.stdout.write(done.summary);
  for (const note of untestedNotes(typeof backup === "string" ? undefined : testRestoreIn(backup.records)))
    console.log(`\nThe recovered cluster has its first backup. ${note}`);
  await markSetsOffSite(backupFolderOf(stack)).catch((error: unknown) =>
    console.error(
      `Warning: This recovery's sets can still expire off-site. To protect them, run \`${cliCommand("backup")}\` on this machine. ${messageOf(error)}`,
    ),
  );
  if (typeof backup !== "string") return done.isComplete ? 0 : 1;
  throw new ExplainedError({
    summary: "The cluster is recovered, but its first backup failed.",
    details: backup,
    fix: `Fix this error, then run \`${cliCommand("backup")}\`.`,
  });
}

function showRefusals(error: unknown, acceptedRisks: readonly string[]): void {
  if (!(error instanceof RefusedCheck)) throw error;
  console.error(escapeControls(renderRefusals(error.errors, { columns: terminalColumns(), acceptedRisks }), true));
}

/** Returns undefined if the user declines. */
async function recover(
  session: Session,
  request: RecoveryRequest,
  options: RecoverOptions,
  showRows: (plan: RecoveryPlan) => void,
) {
  if ("set" in request.source) session.namedSet = request.source.set;
  const shown = await prepareRecovery(session, request);
  process.stdout.write(`${options.diff ? `${renderSteps(shown.steps)}\n\n` : ""}${recoveryPlanPage(shown)}\n`);
  const command = recoverCommandLine(request, ...identityArgs(options));
  if (options.approved === undefined && process.stdin.isTTY) {
    if (!(await promptToConfirm("Do you want to perform this recovery?"))) return undefined;
    process.env[promptEnvVar] = "1";
    // A host may have come back while the user was reading.
    session.forget();
  } else if (options.approved !== shown.id && options.approved !== shown.input.record.plan)
    throw new Refusal("not-approved", {
      summary: `${options.approved === undefined ? "Without a terminal, the plan needs an approval" : "This is not the plan that was approved"}. Nothing was changed.`,
      fix: [
        "If the plan above is correct, run:",
        verbatim(recoverCommandLine(request, ...identityArgs(options), "--approved", shown.id)),
      ],
    });
  process.env[approvedPlanEnvVar] = shown.input.record.plan;
  const plan = await lockRecovery(session, shown);
  showRows(plan);
  const progress = await applyRecovery(session, plan).catch((error: unknown) => {
    throw recoveryFailure(error, command);
  });
  return {
    plan,
    summary: recoverySummaryPage(plan, progress, session.archive),
    isComplete: progress.postponed.size === 0,
  };
}
