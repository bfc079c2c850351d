/** `doctor`: are the masters healthy and alike, and could one be retired tonight? It changes nothing. */
import { parseArgs } from "node:util";
import { lastCompleteBackups } from "../providers/archive/remote/stored-sets.ts";
import { lastDrillsIn } from "../providers/backup-drill/look-drills.ts";
import { collectCertificateReport } from "../providers/certificate-expiry/look.ts";
import { withSeenNames } from "../providers/change/host-names.ts";
import { Session } from "../providers/lifecycle/session.ts";
import { sharedFactProbes, sharedSearchProbes } from "../providers/lifecycle/shared-probes.ts";
import { sshDriver } from "../providers/lifecycle/ssh-driver.ts";
import { usualSeconds } from "../providers/lifecycle/usual-seconds.ts";
import { collectProfiles } from "../providers/master-comparison/look.ts";
import { addressesOf } from "../providers/openshift/host/roles.ts";
import { standingNow } from "../providers/pages/cluster-standing.ts";
import { preflight } from "../providers/preflight/resource.ts";
import { leavingPatterns } from "../providers/retirement-report/findings.ts";
import { Refusal } from "../providers/text/refusal.ts";
import { withProgress } from "../tools/say.ts";
import {
  chosenForm,
  type DocumentForm,
  documentIn,
  endWithManualLine,
  formOptions,
  pathOption,
  printOrWrite,
  requireWritable,
  stackOptions,
  stackOptionsOf,
  withUsage,
} from "./command-line.ts";
import { diagnosisHtml, diagnosisText } from "./documents/diagnosis-page.ts";
import { type Diagnosis, answerFor, hostStates, noChangeOf, retirementOf } from "./documents/diagnosis.ts";
import { driftAndCertificates } from "./documents/findings.ts";
import { type StackOptions, openStack } from "./stack-settings.ts";

interface DoctorOptions extends StackOptions {
  readonly form: DocumentForm;
  readonly output: string | undefined;
}

export const doctorOptions = (words: readonly string[]): DoctorOptions =>
  withUsage("doctor", () => {
    const { values } = parseArgs({ args: [...words], options: { ...formOptions, ...stackOptions } });
    return { form: chosenForm(values), output: pathOption(values.output), ...stackOptionsOf(values) };
  });

export async function doctorCommand(words: readonly string[]): Promise<number> {
  const options = doctorOptions(words);
  requireWritable(options.output);
  const session = new Session(await openStack(options), sshDriver);
  const diagnosis = await diagnose(session, options.quiet).finally(() => session.close());
  printOrWrite(documentIn(options.form, diagnosis, { text: diagnosisText, html: diagnosisHtml }), options.output);
  if (diagnosis.masters.every(({ answer }) => answer !== "no")) return 0;
  return endWithManualLine(options.form, "change-refused");
}

export async function diagnose(session: Session, isQuiet: boolean): Promise<Diagnosis> {
  const { settings } = session;
  const names = Object.keys(settings.masters);
  if (names.length === 0) throw new Refusal("settings", "no master is declared");
  const secondsOf = await usualSeconds(session.archive);
  const collect = async () => {
    session.replaceProbes(sharedFactProbes(session.driver.probes, names));
    const seen = await session.look(noChangeOf(settings));
    const searched = names.flatMap((name) =>
      leavingPatterns(seen.world, withSeenNames(seen.world, retirementOf(name, settings))),
    );
    session.replaceProbes(sharedSearchProbes(session.driver.probes, searched));
    const [retirements, profiles, certificates] = await Promise.all([
      Promise.all(
        names.map(async (name) => ({
          name,
          ...(await session.look(retirementOf(name, settings), undefined, preflight.asks)),
        })),
      ),
      collectProfiles(session, seen.world, addressesOf(settings.masters)),
      collectCertificateReport(session, seen.world),
    ]);
    const { world, change } = await session.look(noChangeOf(settings), undefined, ["sdn", "allNodes"]);
    return { retirements, profiles, world, change, certificates };
  };
  const { retirements, profiles, world, change, certificates } = await (isQuiet
    ? collect()
    : withProgress("checking the cluster", collect));
  const masters = retirements.map((each) => answerFor(each.name, each.world, each.change, secondsOf));
  const made = new Date(session.driver.clock.now());
  const backups = await lastCompleteBackups(session.archive, names, made.getTime());
  return {
    format: 1,
    made: made.toISOString(),
    standing: standingNow(world, change),
    hosts: hostStates(world, change, backups),
    masters,
    ...driftAndCertificates(profiles, certificates, made),
    drills: await lastDrillsIn(session.archive),
  };
}
