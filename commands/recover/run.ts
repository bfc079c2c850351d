/** Plans and runs a recovery in a session, with any driver. */
import { collectFitnessForSteps } from "../../providers/actions/fitness/collect.ts";
import { surveyCluster, surveyPorts } from "../../providers/actions/recovery/collect.ts";
import { planRecovery, type RecoveryInput } from "../../providers/actions/recovery/plan.ts";
import { decideScope, hostsWithPod, type RecoveryScope } from "../../providers/actions/recovery/scope.ts";
import { clustersToChooseFrom, quorumStatus, type RecoverySurvey } from "../../providers/actions/recovery/survey.ts";
import { hostsInService, memberDataBackupStep, planBackups } from "../../providers/backup/plan.ts";
import { collectProfiles, onlySiteFiles } from "../../providers/checks/master-comparison/collect.ts";
import {
  refuseFullArchive,
  refuseMissingKeys,
  refuseRecovery,
  refuseUnfitHosts,
} from "../../providers/checks/recovery/refusals.ts";
import { apiPod } from "../../providers/cluster/paths.ts";
import { applyPlannedSteps, newStepProgress, type StepProgress } from "../../providers/engine/lifecycle/apply-steps.ts";
import { RefusedCheck } from "../../providers/engine/lifecycle/check.ts";
import { sendProgress } from "../../providers/engine/lifecycle/progress-events.ts";
import type { Session, StepContext } from "../../providers/engine/lifecycle/session.ts";
import { stayingAs } from "../../providers/engine/model/change-hosts.ts";
import { stayingEtcd } from "../../providers/engine/model/members.ts";
import { lastRecovery } from "../../providers/engine/model/recovered-cluster.ts";
import { type Step, inRow } from "../../providers/engine/model/step.ts";
import { memberDownRisk, type Change, type Observation } from "../../providers/engine/model/world.ts";
import { planHash } from "../../providers/engine/pages/plan-hash.ts";
import { stepLabel } from "../../providers/engine/pages/steps.ts";
import { filterKeys, mapValues, sortedKeysJson } from "../../providers/formats/collections.ts";
import { ifKnown } from "../../providers/formats/facts.ts";
import type { RecoveryRequest } from "../../providers/formats/recovery-record.ts";
import type { Settings } from "../../providers/formats/settings.ts";
import type { VerifiedSnapshotSet } from "../../providers/formats/snapshot-sets.ts";
import { Refusal } from "../../providers/formats/text/refusal.ts";
import { planSnapshot } from "../../providers/resources/etcd-snapshot/plan.ts";

export interface RecoveryPlan {
  readonly id: string;
  readonly survey: RecoverySurvey;
  readonly input: RecoveryInput;
  readonly steps: readonly Step[];
}

/** `member-down` would hide a member. `host-gone` saves the later queries from waiting for a host again. */
export const recoverySettings = (settings: Settings, gone: readonly string[] = []): Settings => ({
  ...settings,
  backup: { ...settings.backup, drill: false },
  acknowledge: [
    ...settings.acknowledge.filter((risk) => !risk.startsWith(memberDownRisk(""))),
    ...gone.map((name) => `host-gone:${name}`),
  ],
});

/** Changes nothing. @throws RefusedCheck or Refusal */
export async function prepareRecovery(session: Session, request: RecoveryRequest): Promise<RecoveryPlan> {
  await session.encryption();
  const survey = await surveyCluster(session);
  const scope = decideScope(survey, request, session.set);
  const refusals = refuseRecovery(survey, scope);
  if (refusals.length > 0) throw new RefusedCheck(refusals);
  const { keys, ...source } = await readSource(session, scope);
  const input = { ...scope, world: survey.world, ...source };
  const steps = planRecovery(input);
  const { fitness = {} } = await session.facts.once("recovery fitness", () =>
    collectFitnessForSteps(session.chain, session, input, steps),
  );
  const apis = keys.length === 0 ? [] : hostsWithPod(scope.record, apiPod.manifest);
  const masters = filterKeys(stayingAs(input.change, "master"), (name) => apis.includes(name));
  const problems = [
    ...refuseUnfitHosts(input, fitness),
    ...refuseFullArchive(input),
    ...refuseMissingKeys(scope, keys, await collectProfiles(session, survey.world, masters, onlySiteFiles)),
  ];
  if (problems.length > 0) throw new RefusedCheck(problems);
  const needsBackup = input.backup !== undefined && quorumStatus(survey) !== "lost";
  // With the last recovery in it, the id of a finished roll-back cannot approve a second one.
  const accepted = [sortedKeysJson([request, needsBackup, lastRecovery(survey.world)?.id])];
  const id = planHash({ parts: [{ steps, open: [] }], accepted }, input.change);
  const confirmed = { ...input, record: { ...input.record, plan: input.record.plan || id } };
  const backups = needsBackup ? inRow("back up", stepsBeforeRollBack(survey)) : [];
  return { id, survey, input: confirmed, steps: [...backups, ...planRecovery(confirmed)] };
}

async function readSource(
  session: Session,
  { buildFrom, copy }: RecoveryScope,
): Promise<Pick<RecoveryInput, "data" | "backup"> & Pick<VerifiedSnapshotSet, "keys">> {
  const { revision = "0", disk } = copy ?? {};
  if (buildFrom === undefined || "member" in buildFrom)
    return { data: { revision, bytes: disk?.bytes ?? 0 }, backup: undefined, keys: [] };
  const verify = () => session.driver.probes.verifySnapshotSet(session, buildFrom.set);
  const { keys, ...backup } = await session.once("source", verify);
  return { data: { revision, bytes: backup.snapshot.bytes }, backup, keys };
}

function backupSteps({ world, change }: Observation): Step[] {
  const inService = hostsInService(world, change).change;
  return [...planBackups(world, inService), ...planSnapshot(world, inService)];
}

/** Unless exactly one cluster answers, no snapshot has all data, so the members' files are copied instead. */
const stepsBeforeRollBack = (survey: RecoverySurvey): Step[] =>
  stayingEtcd(survey.world, survey.change) && clustersToChooseFrom(survey).length === 0
    ? backupSteps(survey)
    : Object.keys(mapValues(survey.disks, ifKnown)).map((host) => memberDataBackupStep(host, survey.world));

/** The name under which a recovery's steps are recorded and displayed, and the row of the backup that follows them. */
export const [recoveryResource, lastRecoveryRow] = ["recover", "first backup"];

async function applySteps(session: Session, change: Change, steps: readonly Step[]): Promise<StepProgress> {
  const [progress, resource] = [newStepProgress(), recoveryResource];
  const showStatus = (text: string): void => sendProgress({ is: "status", resource, text });
  // A step without a row of its own is shown in the current row. The display has the rows' texts from the plan.
  const begin = (text: string, step = steps.find((next) => !progress.startTimes.has(next))): void => {
    if (step?.line === undefined) showStatus(text);
    else sendProgress({ is: "step", resource, text, row: { key: step.line, what: "", on: "", resources: [resource] } });
  };
  const log: StepContext["log"] = (text, kind) => showStatus(kind === "done" ? "" : text);
  const planned = { resource, steps, refused: () => undefined, begin, note: () => undefined };
  try {
    await applyPlannedSteps({ session, change, sharedFacts: session.sharedFacts, log }, planned, progress);
    session.record.ended(resource);
    sendProgress({ is: "end", resource, hasFailed: false });
    return progress;
  } catch (error) {
    session.record.ended(resource, error);
    sendProgress({ is: "end", resource, hasFailed: true });
    throw error;
  }
}

/** A step of a killed run may take effect late, such as a pod's stop. The recovery then continues without that step. */
function isRestOf(shown: RecoveryPlan, { input, steps }: RecoveryPlan): boolean {
  const labels = new Set(shown.steps.map(stepLabel));
  const isSame = input.isContinued && input.record.id === shown.input.record.id;
  return isSame && steps.every((step) => labels.has(stepLabel(step)));
}

/** Takes the lock, and checks that the plan still holds. @throws RefusedCheck or Refusal */
export async function lockRecovery(session: Session, plan: RecoveryPlan): Promise<RecoveryPlan> {
  await session.requirePermission(plan.input.change);
  // The slowest query starts at once. The new survey uses its answer, unless other hosts are missing by now.
  const ports = surveyPorts(session, plan.survey);
  const [current] = await Promise.all([prepareRecovery(session, plan.input.record.request), ports]);
  if (current.id === plan.id || isRestOf(plan, current)) return current;
  throw new Refusal("not-approved", {
    summary: "The hosts have changed since the plan was shown. Nothing was changed.",
    fix: "Run the command again, and review the new plan.",
  });
}

export const applyRecovery = (session: Session, { input, steps }: RecoveryPlan): Promise<StepProgress> =>
  applySteps(session, input.change, steps);

/** Takes the first backup of the recovered cluster, and prunes nothing. It needs a new session, for a set of its own. */
export async function backUpRecovered(session: Session, { input }: RecoveryPlan): Promise<StepProgress> {
  const { change } = input;
  const world = { ...input.world, hosts: await session.hosts(stayingAs(change, "master", "etcd")) };
  return applySteps(session, change, inRow(lastRecoveryRow, backupSteps({ world, change })));
}
