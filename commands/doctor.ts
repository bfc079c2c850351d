/** The read-only `doctor` command checks that the masters are healthy and consistent, and could be retired now. */
import { parseArgs } from "node:util";
import { sshDriver } from "../providers/actions/apply-over-ssh.ts";
import { backupProblemsOf, checkBackupSets, defaultMaxAgeHours } from "../providers/backup/collect-status.ts";
import { lastDrillsIn } from "../providers/backup/drill/collect-last-drills.ts";
import { lastCompleteBackups } from "../providers/backup/store/stored-sets.ts";
import { collectCertificateReport } from "../providers/checks/collect-certificates.ts";
import { collectProfiles } from "../providers/checks/master-comparison/collect.ts";
import {
  describeUncheckedHosts,
  refuseAfterRecovery,
  refuseLostControlPlane,
} from "../providers/checks/recovery/later-runs.ts";
import { Session } from "../providers/engine/lifecycle/session.ts";
import { lastRecovery } from "../providers/engine/model/recovered-cluster.ts";
import { filterKeys } from "../providers/formats/collections.ts";
import { cachedFactProbes, cachedSearchProbes } from "./doctor-probes.ts";
import { loadStepEstimator } from "../providers/engine/lifecycle/step-durations.ts";
import { withObservedNames } from "../providers/engine/model/host-names.ts";
import { leavingPatterns } from "../providers/engine/model/search-patterns.ts";
import { describeCurrentStatus } from "../providers/engine/pages/cluster-status.ts";
import { addressesOf } from "../providers/formats/roles.ts";
import { Refusal, refusalTexts } from "../providers/formats/text/refusal.ts";
import { retirementChain } from "../providers/resources/chain.ts";
import { preflight } from "../providers/resources/preflight/resource.ts";
import { withProgress } from "../tools/progress.ts";
import {
  type DocumentFormat,
  chosenFormat,
  renderDocument,
  failWithManualLink,
  formatOptions,
  pathOption,
  printOrWrite,
  requireWritable,
  stackOptions,
  stackOptionsOf,
  withUsage,
} from "./command-line.ts";
import { diagnosisHtml, diagnosisText } from "./documents/diagnosis-page.ts";
import { type Diagnosis, checkRetirement, hostStates, noChangeOf, retirementOf } from "./documents/diagnosis.ts";
import { driftAndCertificates } from "./documents/findings.ts";
import { type StackOptions, openStack } from "./stack-settings.ts";

interface DoctorOptions extends StackOptions {
  readonly form: DocumentFormat;
  readonly output: string | undefined;
}

export const doctorOptions = (args: readonly string[]): DoctorOptions =>
  withUsage("doctor", () => {
    const { values } = parseArgs({ args: [...args], options: { ...formatOptions, ...stackOptions } });
    return { form: chosenFormat(values), output: pathOption(values.output), ...stackOptionsOf(values) };
  });

export async function doctorCommand(args: readonly string[]): Promise<number> {
  const options = doctorOptions(args);
  requireWritable(options.output);
  const session = new Session(retirementChain, await openStack(options), sshDriver);
  const diagnosis = await diagnose(session, options.quiet).finally(() => session.close());
  printOrWrite(renderDocument(options.form, diagnosis, { text: diagnosisText, html: diagnosisHtml }), options.output);
  if (diagnosis.urgent === undefined && diagnosis.masters.every(({ answer }) => answer !== "no")) return 0;
  return failWithManualLink(options.form, "change-refused");
}

export async function diagnose(session: Session, isQuiet: boolean): Promise<Diagnosis> {
  const { settings } = session;
  const names = Object.keys(settings.masters);
  if (names.length === 0)
    throw new Refusal("settings", {
      summary: "The stack configuration has no masters to check.",
      fix: "Add an entry for each master to `openshift-masters:masters`.",
    });
  const secondsOf = await loadStepEstimator(session.archive);
  const collect = async () => {
    session.replaceProbes(cachedFactProbes(session, names));
    const initial = await session.collectFacts(noChangeOf(settings));
    const searched = names.flatMap((name) =>
      leavingPatterns(initial.world, withObservedNames(initial.world, retirementOf(name, settings))),
    );
    session.replaceProbes(cachedSearchProbes(session, searched));
    // A host that a recovery cut off is a danger even after it has been retired.
    const cutOff = filterKeys(
      addressesOf(lastRecovery(initial.world)?.lost ?? {}),
      (name) => !(name in initial.world.hosts),
    );
    const [cutOffHosts, retirements, profiles, certificates] = await Promise.all([
      session.hosts(cutOff),
      Promise.all(
        names.map(async (name) => ({
          name,
          ...(await session.collectFacts(retirementOf(name, settings), undefined, preflight.extraFacts)),
        })),
      ),
      collectProfiles(session, initial.world, addressesOf(settings.masters)),
      collectCertificateReport(session, initial.world),
    ]);
    const { world, change } = await session.collectFacts(noChangeOf(settings), undefined, ["sdn", "allNodes"]);
    const all = { hosts: { ...cutOffHosts, ...world.hosts } };
    const urgent = [
      ...refusalTexts([...refuseAfterRecovery(all), ...refuseLostControlPlane(all, settings)]),
      ...describeUncheckedHosts(all),
    ];
    return { retirements, profiles, world, change, certificates, urgent };
  };
  const { retirements, profiles, world, change, certificates, urgent } = await (isQuiet
    ? collect()
    : withProgress("checking the cluster", collect));
  const masters = retirements.map((each) => checkRetirement(each.name, each.world, each.change, secondsOf));
  const made = new Date(session.driver.clock.now());
  const backups = await lastCompleteBackups(session.archive, names, made.getTime());
  const backupCheck = await checkBackupSets(session, {
    maxAgeSeconds: defaultMaxAgeHours * 3600,
    now: made.getTime(),
    quick: true,
  });
  return {
    format: 1,
    made: made.toISOString(),
    ...(urgent.length > 0 && { urgent }),
    standing: describeCurrentStatus(world, change),
    hosts: hostStates(world, change, backups),
    masters,
    ...driftAndCertificates(profiles, certificates, made),
    backupProblems: backupProblemsOf(backupCheck),
    drills: await lastDrillsIn(session.archive),
  };
}
