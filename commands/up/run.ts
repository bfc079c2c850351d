/** Runs `preview` and `up` with the plan's rows in place of pulumi's own output. */
import type { ChildProcess } from "node:child_process";
import { createInterface } from "node:readline";
import { planFileVariable } from "../../providers/engine/lifecycle/approval.ts";
import { PulumiArgs } from "../../providers/formats/pulumi-args.ts";
import { pulumiCli } from "../../providers/formats/text/own-command.ts";
import { approvedPlanEnvVar, noPlanId, promptEnvVar } from "../../providers/remote/record/origin.ts";
import { withPlanFile } from "../approved.ts";
import { promptForSecret, promptToConfirm } from "../prompts.ts";
import { runPulumiChild, withOwnCancel } from "../pulumi-process.ts";
import { ProgressDisplay } from "./display.ts";
import { isPhaseHeading, relevantOutput } from "./pulumi-output.ts";

interface PulumiCall {
  readonly program: string;
  /** The arguments depend on the environment, because the history's message names the plan. */
  readonly argsFor: (env: NodeJS.ProcessEnv) => readonly string[];
  readonly env: NodeJS.ProcessEnv;
  /** Whether somebody watches the run, and can answer a question. */
  readonly isTerminal: boolean;
}

interface DisplayedRun {
  readonly code: number;
  readonly planId: string | undefined;
  readonly isInterrupted: boolean;
  /** What pulumi printed, if it failed before it began. That has not been shown. */
  readonly startError: string | undefined;
}

/** @returns pulumi's exit status, or undefined if pulumi could not begin and may have a question for the user */
export async function runWithDisplay(call: PulumiCall): Promise<number | undefined> {
  const { argsFor, env } = call;
  const parsed = new PulumiArgs(argsFor(env), env);
  const withVerb = (...words: readonly string[]): PulumiCall => ({
    ...call,
    argsFor: (runEnv) => argsFor(runEnv).toSpliced(parsed.verbIndex, 1, ...words),
  });
  // Without a terminal, pulumi itself decides whether the run is confirmed, for example by PULUMI_SKIP_CONFIRMATIONS.
  const asks = call.isTerminal && parsed.verb === "up" && !parsed.isOn("yes");
  const first = await runDisplayed(asks ? withVerb("preview") : call);
  if (first.startError !== undefined) {
    if (!call.isTerminal) {
      console.error(first.startError);
      return first.code;
    }
    if (!/passphrase must be set/.test(first.startError) || "PULUMI_CONFIG_PASSPHRASE" in env) return undefined;
    const passphrase = await promptForSecret("Enter the passphrase of the stack: ");
    if (passphrase === undefined) return 1;
    return runWithDisplay({ ...call, env: { ...env, PULUMI_CONFIG_PASSPHRASE: passphrase } });
  }
  if (!asks || first.code !== 0) return first.code;
  if (first.isInterrupted || !(await promptToConfirm("Do you want to apply this plan?"))) {
    console.error("Nothing was changed.");
    return 1;
  }
  // The configuration, the state or a host may have changed during the question, so the plan must be approved.
  return withPlanFile(async (path) => {
    const approval = { [approvedPlanEnvVar]: first.planId ?? noPlanId, [planFileVariable]: path };
    const prompt = approvedPlanEnvVar in env ? {} : { [promptEnvVar]: "1" };
    const update = await runDisplayed({ ...withVerb("up", "--yes"), env: { ...approval, ...prompt, ...env } }, true);
    if (update.startError !== undefined) console.error(update.startError);
    return update.code;
  });
}

/** @param isPlanShown if true, the output of a successful preview is dropped */
async function runDisplayed(call: PulumiCall, isPlanShown = false): Promise<DisplayedRun> {
  const { program, argsFor, env, isTerminal } = call;
  const args = argsFor(env);
  const display = new ProgressDisplay(process.stdout, isTerminal, new PulumiArgs(args, env).value("color") !== "never");
  const seen = { lines: [] as string[], phases: 0, isInterrupted: false };
  const take = (line: string): void => {
    if (isPhaseHeading(line) && (seen.phases += 1) > 1) {
      const preview = relevantOutput(seen.lines.splice(0));
      if (!isPlanShown) display.print(preview);
    }
    seen.lines.push(withOwnCancel(line));
  };
  const read = ({ stdout, stderr }: ChildProcess): void => {
    for (const stream of [stdout, stderr]) if (stream) createInterface(stream).on("line", take);
  };
  const onStop = (): void => {
    seen.isInterrupted = true;
    display.showInterruption();
  };
  const plainArgs = [...args, "--non-interactive", "--color=never"];
  const code = await runPulumiChild(program, plainArgs, { ...env, ...display.environment }, { read, onStop }).catch(
    (error: unknown) => {
      display.finish(false);
      throw error;
    },
  );
  display.finish(code === 0);
  const { isInterrupted } = seen;
  const output = relevantOutput(seen.lines);
  if (code !== 0 && seen.phases === 0 && !display.hasBegun && !isInterrupted)
    return { code, planId: undefined, isInterrupted, startError: output };
  display.print(output);
  // A provider says this itself if it was about to start a step.
  if (isInterrupted && code !== 0 && !display.rows.hasStopped)
    display.print(`The run was interrupted.\nRun \`${pulumiCli("up")}\` to continue.`);
  return { code, planId: display.rows.planId, isInterrupted, startError: undefined };
}
