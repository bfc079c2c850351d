/** The `backup` command takes a new backup set of the declared hosts. It needs neither pulumi nor its state. */
import { parseArgs } from "node:util";
import { sshDriver } from "../providers/actions/ssh-driver.ts";
import { hostsInService } from "../providers/backup/in-service.ts";
import { planBackups } from "../providers/backup/plan.ts";
import { pruneStep } from "../providers/backup/retention.ts";
import { changeOf } from "../providers/engine/ledger/change.ts";
import { emptyLedger } from "../providers/engine/ledger/ledger.ts";
import { type StepProgress, carryOutSteps } from "../providers/engine/lifecycle/apply-steps.ts";
import { Session } from "../providers/engine/lifecycle/session.ts";
import { stayingMasters } from "../providers/engine/model/change-hosts.ts";
import type { Step } from "../providers/engine/model/step.ts";
import type { Change, World } from "../providers/engine/model/world.ts";
import { pluralize } from "../providers/engine/pages/layout.ts";
import { Refusal, messageOf } from "../providers/formats/text/refusal.ts";
import { changeBasis, retirementChain } from "../providers/resources/chain.ts";
import { planSnapshot } from "../providers/resources/etcd-snapshot/plan.ts";
import { etcdSnapshot } from "../providers/resources/etcd-snapshot/resource.ts";
import { masterBackup } from "../providers/resources/master-backup/resource.ts";
import { showProgress, withProgress } from "../tools/say.ts";
import { stackOptions, stackOptionsOf, withUsage } from "./command-line.ts";
import { type StackOptions, openStack } from "./stack-settings.ts";

export const backupCommandOptions = (words: readonly string[]): StackOptions =>
  withUsage("backup", () => stackOptionsOf(parseArgs({ args: [...words], options: stackOptions }).values));

export async function backupCommand(words: readonly string[]): Promise<number> {
  const options = backupCommandOptions(words);
  const settings = await openStack(options);
  const session = new Session(retirementChain, settings, sshDriver, { only: "backup" });
  try {
    const { set } = session;
    const { done, troubles } = await (options.quiet
      ? takeSet(session, () => undefined)
      : withProgress(`taking the set ${set}`, () => takeSet(session, showProgress)));
    if (troubles.length > 0) {
      process.stderr.write(`${troubles.join("\n")}\nthe set ${set} in ${session.archive} has ${stepsInWords(done)}\n`);
      return 1;
    }
    if (!options.quiet)
      console.log(`the set ${set} is verified, on the hosts and in ${session.archive}: ${stepsInWords(done)}`);
    return 0;
  } finally {
    await session.connections.tellJournals();
    await session.close();
  }
}

/** Backs up the masters and etcd concurrently. If one of the two fails, the other still completes. */
async function takeSet(session: Session, say: (text: string) => void): Promise<{ done: Step[]; troubles: string[] }> {
  await session.encryption();
  const first = await lookAtDeclared(session);
  if (stayingMasters(first.change).length === 0)
    throw new Refusal("nobody-answers", `nothing was backed up:\n${first.missed.join("\n")}`);
  await session.permit(first.change);
  // Collect the facts again, because another run may have finished while this one was acquiring the lock.
  const { world, change, missed } = await lookAtDeclared(session);
  const progress: StepProgress = { begun: new Map(), done: new Set(), records: [], left: new Map() };
  const context = { session, change, learnt: session.learnt, say: () => undefined };
  const note = (step: Step, took: string): void => say(`${step.host}: ${takenBy(step)}, ${took}`);
  const carryOut = async (resource: string, plan: () => Step[]): Promise<string[]> => {
    try {
      const planned = { resource, steps: plan(), refused: () => undefined, begin: () => undefined, note };
      await carryOutSteps(context, planned, progress);
      session.record.ended(resource, resource === masterBackup.type ? missed[0] : undefined);
      return [];
    } catch (error) {
      session.record.ended(resource, error);
      return [messageOf(error)];
    }
  };
  const failures = await Promise.all([
    carryOut(masterBackup.type, () => planBackups(world, change)),
    carryOut(etcdSnapshot.type, () => planSnapshot(world, change)),
  ]);
  failures.push(await carryOut("retention", () => [pruneStep(session.settings.backup)]));
  return { done: [...progress.done], troubles: [...new Set([...missed, ...failures.flat()])] };
}

async function lookAtDeclared(session: Session): Promise<{ world: World; change: Change; missed: string[] }> {
  const { world, change } = await session.look(changeOf(emptyLedger, changeBasis(session.settings)));
  return { world, ...hostsInService(world, change) };
}

const takenBy = (step: Step): string => (step.do === "backup" ? step.what : step.do);

function stepsInWords(done: readonly Step[]): string {
  const count = (what: string): number => done.filter((step) => takenBy(step) === what).length;
  const snapshot = count("snapshot") === 0 ? "no snapshot" : "a snapshot";
  return `${pluralize(count("master"), "master")}, ${pluralize(count("etcd-config"), "member")}, ${snapshot}${count("drill") === 0 ? "" : "; it has booted"}`;
}
