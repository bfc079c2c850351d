/** The read-only `doctor` command finds what is wrong with the cluster, and whether each master could be retired now. */
import { examineHosts } from "../providers/actions/fitness/collect.ts";
import { lastDrillsSchema } from "../providers/backup/drill/collect-last-drills.ts";
import { collectCertificateReport } from "../providers/checks/collect-certificates.ts";
import { diagnoseCluster } from "../providers/checks/diagnosis/diagnose.ts";
import { explanationAsNote } from "../providers/checks/list-of-masters/advice.ts";
import { collectProfiles } from "../providers/checks/master-comparison/collect.ts";
import { describeFailedChecks } from "../providers/checks/not-checked.ts";
import {
  describeUncheckedHosts,
  refuseAfterRecovery,
  refuseLostControlPlane,
} from "../providers/checks/recovery/later-runs.ts";
import { type Ledger, emptyLedger } from "../providers/engine/ledger/ledger.ts";
import { Session } from "../providers/engine/lifecycle/session.ts";
import type { Finding } from "../providers/engine/model/health/findings.ts";
import { lastRecovery } from "../providers/engine/model/recovered-cluster.ts";
import { filterKeys } from "../providers/formats/collections.ts";
import { loadStepEstimator } from "../providers/engine/lifecycle/step-durations.ts";
import { readLastUp } from "../providers/engine/lifecycle/transcript-end.ts";
import { allWithRole, leavingHostNames } from "../providers/engine/model/change-hosts.ts";
import { withObservedNames } from "../providers/engine/model/host-names.ts";
import { leavingPatterns } from "../providers/engine/model/search-patterns.ts";
import { describeCurrentStatus } from "../providers/engine/pages/cluster-status.ts";
import { addressesOf } from "../providers/formats/roles.ts";
import { messageOf } from "../providers/formats/text/explained-error.ts";
import { escapeAsOneLine } from "../providers/formats/text/quote.ts";
import { Refusal } from "../providers/formats/text/refusal.ts";
import type { RecordedRun } from "../providers/remote/record/read.ts";
import { retirementChain } from "../providers/resources/chain.ts";
import { preflight } from "../providers/resources/preflight/resource.ts";
import { withProgress } from "../tools/progress.ts";
import { renderDocument, printOrWrite, requireWritable } from "./command-line.ts";
import { compareWithState } from "./doctor/pending.ts";
import { cachedFactProbes, cachedSearchProbes } from "./doctor/probes.ts";
import { diagnosisHtml, diagnosisText } from "./doctor/page.ts";
import {
  type Diagnosis,
  checkRetirement,
  hostStates,
  noChangeOf,
  listProblems,
  retirementOf,
} from "./doctor/diagnosis.ts";
import { driftAndCertificates, failedComparisons } from "./doctor/drift.ts";
import { topicsNeedingAttention, verdictOf } from "./doctor/verdict.ts";
import { parseCommandLine } from "./options.ts";
import { projectDriver } from "./project.ts";
import { openStack } from "./stack-settings.ts";
import { readStoredRetirements } from "./stack-state.ts";

export async function doctorCommand(args: readonly string[]): Promise<number> {
  const options = parseCommandLine("doctor", args);
  requireWritable(options.output);
  const settings = await openStack(options);
  const stack = process.env["PULUMI_STACK"] ?? "";
  const session = new Session(retirementChain, settings, await projectDriver());
  const check = () => diagnose(session, async () => (await readStoredRetirements(stack)).ledger);
  const diagnosis = await (options.quiet ? check() : withProgress("checking the cluster", check)).finally(() =>
    session.close(),
  );
  printOrWrite(renderDocument(options.form, diagnosis, { text: diagnosisText, html: diagnosisHtml }), options.output);
  return doctorExitStatus(diagnosis, options.strict);
}

export function doctorExitStatus({ urgent, masters, attention = [] }: Diagnosis, isStrict: boolean): number {
  const isBlocked = urgent !== undefined || masters.some(({ answer }) => answer === "no");
  return isBlocked || (isStrict && attention.length > 0) ? 1 : 0;
}

/** @param readLedger reads the ledger from the Pulumi state */
export async function diagnose(session: Session, readLedger: () => Promise<Ledger>): Promise<Diagnosis> {
  if (Object.keys(session.settings.masters).length === 0)
    throw new Refusal("settings", {
      summary: "The stack configuration has no masters to check.",
      fix: "Add an entry for each master to `openshift-masters:masters`.",
    });
  const secondsOf = await loadStepEstimator(session.archive);
  const unreadState: string[] = [];
  const noteUnread = (what: string) => (error: unknown) =>
    void unreadState.push(`Could not check for ${what}. ${escapeAsOneLine(messageOf(error))}`);
  const { retirements, profiles, certificates, cutOffHosts, ...observed } = await collectForDoctor(
    session,
    async () => (await readLedger().catch(noteUnread("a pending retirement"))) ?? emptyLedger,
    await readLastUp(session.archive).catch(noteUnread("an unfinished run")),
  );
  const { world, change } = observed;
  const all = { hosts: { ...cutOffHosts, ...world.hosts } };
  const refusals = [...refuseAfterRecovery(all), ...refuseLostControlPlane(all, session.settings)];
  const uncheckedHosts = describeUncheckedHosts(all);
  const inCluster = diagnoseCluster(observed, [...failedComparisons(profiles), ...certificates.failedChecks]);
  const ofRecovery = [
    ...refusals,
    ...uncheckedHosts.map((summary) => ({ code: "gone-host-revived" as const, host: "", explanation: { summary } })),
  ].map(({ code, host, explanation }): Finding => ({ code, host, explanation, part: "cluster" }));
  // During and after a recovery, the hosts may describe different clusters, so no other cause can be trusted.
  const findings = refusals.length > 0 ? ofRecovery : [...ofRecovery, ...observed.ofState, ...inCluster];
  const urgent = findings.flatMap((each) => (inCluster.includes(each) ? [] : explanationAsNote(each.explanation)));
  const made = new Date(session.driver.clock.now());
  const { lastBackups, ...backups } = await session.driver.probes.backupStatus(
    session,
    Object.keys(allWithRole(change, "master")),
  );
  const drift = driftAndCertificates(profiles, certificates, made);
  const hosts = hostStates(observed, inCluster, lastBackups);
  const diagnosis: Diagnosis = {
    format: 1,
    made: made.toISOString(),
    ...(urgent.length > 0 && { urgent }),
    problems: listProblems(findings, change).toSorted((a, b) => Number(b.outage) - Number(a.outage)),
    pending: leavingHostNames(change),
    standing: describeCurrentStatus(world, change, hosts),
    hosts,
    masters: retirements.map((each) => checkRetirement(each.name, each, secondsOf, findings)),
    ...drift,
    unchecked: [...unreadState, ...drift.unchecked],
    notChecked: [...unreadState, ...describeFailedChecks(findings.filter(({ causedBy }) => !causedBy))],
    backupProblems: [...backups.problems],
    lostKeys: [...(backups.lostKeys ?? [])],
    ...(backups.drills && { drills: lastDrillsSchema.parse(backups.drills) }),
  };
  return { ...diagnosis, summary: verdictOf(diagnosis).summary, attention: topicsNeedingAttention(diagnosis) };
}

async function collectForDoctor(session: Session, readLedger: () => Promise<Ledger>, lastUp: RecordedRun | undefined) {
  const { settings } = session;
  session.replaceProbes(cachedFactProbes(session, Object.keys(settings.masters)));
  const idle = await session.collectFacts(noChangeOf(settings));
  const { pending, ofState } = await compareWithState(idle, readLedger, lastUp);
  const current = noChangeOf(settings, pending);
  const names = Object.keys(allWithRole(current, "master"));
  const initial = await session.collectFacts(current);
  const searched = names.flatMap((name) =>
    leavingPatterns(initial.world, withObservedNames(initial.world, retirementOf(name, settings, pending))),
  );
  session.replaceProbes(cachedSearchProbes(session, [...new Map(searched.map((host) => [host.name, host])).values()]));
  // A host that a recovery cut off is a danger even after it has been retired.
  const cutOff = filterKeys(
    addressesOf(lastRecovery(initial.world)?.lost ?? {}),
    (name) => !(name in initial.world.hosts),
  );
  const [cutOffHosts, retirements, profiles, certificates, examination] = await Promise.all([
    session.hosts(cutOff),
    Promise.all(
      names.map(async (name) => ({
        name,
        ...(await session.collectFacts(retirementOf(name, settings, pending), undefined, preflight.extraFacts)),
      })),
    ),
    collectProfiles(session, initial.world, addressesOf(settings.masters)),
    collectCertificateReport(session, initial.world),
    examineHosts(session, initial, "all"),
  ]);
  const { world, change } = await session.collectFacts(current, undefined, ["sdn", "allNodes"]);
  return { retirements, profiles, certificates, cutOffHosts, ofState, world: { ...world, ...examination }, change };
}
