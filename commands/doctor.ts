/** `doctor`: could a master be retired tonight? Looks, and touches nothing. */
import { parseArgs } from "node:util";
import { lastCompleteBackups } from "../providers/archive/remote/stored-sets.ts";
import { lastDrillsIn } from "../providers/backup-drill/look-drills.ts";
import { Session } from "../providers/lifecycle/session.ts";
import { sshDriver } from "../providers/lifecycle/ssh-driver.ts";
import { usualSeconds } from "../providers/lifecycle/usual-seconds.ts";
import { preflight } from "../providers/preflight/resource.ts";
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
import { type Diagnosis, answerFor, diagnosisOf, hostStates, retirementOf } from "./documents/diagnosis.ts";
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
  const diagnosis = await diagnose(options);
  printOrWrite(documentIn(options.form, diagnosis, { text: diagnosisText, html: diagnosisHtml }), options.output);
  if (diagnosis.masters.every(({ answer }) => answer !== "no")) return 0;
  return endWithManualLine(options.form, "change-refused");
}

async function diagnose(options: DoctorOptions): Promise<Diagnosis> {
  const settings = await openStack(options);
  const session = new Session(settings, sshDriver);
  try {
    const secondsOf = await usualSeconds(session.archive);
    const looks = await Promise.all(
      Object.keys(settings.masters).map(async (name) => {
        const retirement = retirementOf(name, settings);
        const collect = () => session.look(retirement, undefined, preflight.asks);
        const look = await (options.quiet ? collect() : withProgress(`looking whether ${name} could go`, collect));
        return { ...look, answer: answerFor(name, look.world, look.change, secondsOf) };
      }),
    );
    const [first] = looks;
    if (first === undefined) throw new Refusal("settings", "no master is declared");
    const { world, change } = first;
    const answers = looks.map(({ answer }) => answer);
    const backups = await lastCompleteBackups(session.archive, Object.keys(settings.masters), Date.now());
    const hosts = hostStates(world, change, backups);
    return { ...diagnosisOf(world, change, hosts, answers, new Date()), drills: await lastDrillsIn(session.archive) };
  } finally {
    await session.close();
  }
}
