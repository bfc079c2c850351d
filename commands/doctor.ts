/** `doctor`: could a master be retired tonight? Looks, and touches nothing. */
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { lastDrillsIn } from "../providers/backup-drill/look-drills.ts";
import { Session } from "../providers/lifecycle/session.ts";
import { usualSeconds } from "../providers/lifecycle/usual-seconds.ts";
import { preflight } from "../providers/preflight/resource.ts";
import { Refusal } from "../providers/text/refusal.ts";
import { main, withProgress } from "../tools/say.ts";
import {
  type DocumentForm,
  chosenForm,
  documentIn,
  formOptions,
  printOrWrite,
  stackOptions,
  withUsage,
} from "./command-line.ts";
import { diagnosisHtml, diagnosisText } from "./documents/diagnosis-page.ts";
import { type Diagnosis, answerFor, diagnosisOf, hostStates, retirementOf } from "./documents/diagnosis.ts";
import { projectFolder } from "./project.ts";
import { type StackChoice, settingsOfStack } from "./stack-settings.ts";

const usage = `usage: openshift-masters doctor [--html | --json] [--output <file>] [--stack <name> | --config-file <path>]
Exit status: 0 when every master could be retired, at most with a risk to accept; 1 when something has to be mended first.`;

interface DoctorOptions extends StackChoice {
  readonly form: DocumentForm;
  readonly output: string | undefined;
}

export const doctorOptions = (words: readonly string[]): DoctorOptions =>
  withUsage(usage, () => {
    const { values } = parseArgs({ args: [...words], options: { ...formOptions, ...stackOptions } });
    return { form: chosenForm(values), output: values.output, stack: values.stack, configFile: values["config-file"] };
  });

export async function doctorCommand(words: readonly string[]): Promise<number> {
  const options = doctorOptions(words);
  const diagnosis = await diagnose(options);
  printOrWrite(documentIn(options.form, diagnosis, { text: diagnosisText, html: diagnosisHtml }), options.output);
  return diagnosis.masters.some(({ answer }) => answer === "no") ? 1 : 0;
}

async function diagnose(options: DoctorOptions): Promise<Diagnosis> {
  const settings = await settingsOfStack(options, process.env);
  process.chdir(projectFolder());
  const session = new Session(settings);
  try {
    const secondsOf = await usualSeconds(session.archive);
    const looks = await Promise.all(
      Object.keys(settings.masters).map(async (name) => {
        const retirement = retirementOf(name, settings);
        const look = await withProgress(`looking whether ${name} could go`, () =>
          session.look(retirement, undefined, preflight.asks),
        );
        return { ...look, answer: answerFor(name, look.world, look.change, secondsOf) };
      }),
    );
    const [first] = looks;
    if (first === undefined) throw new Refusal("settings", "no master is declared");
    const { world, change } = first;
    const answers = looks.map(({ answer }) => answer);
    const hosts = hostStates(world, change, newestBackups(session.archive));
    return { ...diagnosisOf(world, change, hosts, answers, new Date()), drills: await lastDrillsIn(session.archive) };
  } finally {
    await session.close();
  }
}

/** The newest archive of each host: host → milliseconds since the epoch. */
function newestBackups(archive: string): Record<string, number> {
  const folders = namesInFolder(archive);
  return Object.fromEntries(
    folders.flatMap((host) => {
      const times = namesInFolder(join(archive, host))
        .filter((name) => name.startsWith(`${host}-`) && /\.tar\.gz(?:\.age)?$/.test(name))
        .map((name) => statSync(join(archive, host, name)).mtimeMs);
      return times.length === 0 ? [] : [[host, Math.max(...times)]];
    }),
  );
}

function namesInFolder(path: string): string[] {
  return statSync(path, { throwIfNoEntry: false })?.isDirectory() === true ? readdirSync(path) : [];
}

if (process.argv[1] === join(import.meta.dirname, "doctor.ts")) await main(() => doctorCommand(process.argv.slice(2)));
