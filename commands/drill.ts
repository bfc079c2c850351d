/** `drill`: boots a set of backups on this machine, closed off, and tells on one page what came up. */
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { openingBy } from "../providers/archive/remote/open-archive.ts";
import { drillBackups } from "../providers/backup-drill/apply-drill.ts";
import { Session } from "../providers/lifecycle/session.ts";
import { withRole } from "../providers/openshift/host/roles.ts";
import type { RemoteHost } from "../providers/remote/host/host.ts";
import { expandHome } from "../providers/remote/machine/home.ts";
import { declaredHosts } from "../providers/settings.ts";
import { showProgress } from "../tools/say.ts";
import {
  chosenForm,
  type DocumentForm,
  documentIn,
  endWithManualLine,
  flagOption,
  formOptions,
  printOrWrite,
  stackOptions,
  textOption,
  withUsage,
} from "./command-line.ts";
import { drillHtml, drillText } from "./documents/drill-page.ts";
import { projectFolder } from "./project.ts";
import { type StackChoice, settingsOfStack } from "./stack-settings.ts";

interface DrillOptions extends StackChoice {
  /** A set's name, its run id, or one of its files. */
  readonly set: string | undefined;
  readonly master: string | undefined;
  readonly identity: string | undefined;
  readonly programs: string | undefined;
  readonly form: DocumentForm;
  readonly output: string | undefined;
  /** Nothing is printed unless it fails. */
  readonly quiet: boolean;
}

export const drillOptions = (words: readonly string[]): DrillOptions =>
  withUsage("drill", () => {
    const options = {
      master: textOption,
      identity: textOption,
      programs: textOption,
      quiet: flagOption,
      ...formOptions,
      ...stackOptions,
    };
    const { values, positionals } = parseArgs({ args: [...words], options, allowPositionals: true });
    if (positionals.length > 1) throw new Error("one set at a time");
    const [identity, programs, output] = [values.identity, values.programs, values.output].map(
      (path) => path && resolve(expandHome(path)),
    );
    const { master, quiet, stack } = values;
    return {
      set: positionals[0],
      master,
      identity,
      programs,
      form: chosenForm(values),
      output,
      quiet,
      stack,
      configFile: values["config-file"],
    };
  });

export async function drillCommand(words: readonly string[]): Promise<number> {
  const options = drillOptions(words);
  const settings = await settingsOfStack(options, process.env);
  process.chdir(projectFolder());
  const session = new Session(settings);
  const hosts = (role: "master" | "etcd"): RemoteHost[] =>
    Object.entries(withRole(declaredHosts(settings), role)).map(([name, address]) => session.host(name, address));
  try {
    const report = await drillBackups({
      archive: session.archive,
      set: options.set,
      master: options.master,
      programs: options.programs ?? settings.backup.programs,
      opening: openingBy(options.identity ?? settings.backup.identity),
      hosts: { master: hosts("master"), etcd: hosts("etcd") },
      say: options.quiet ? () => undefined : showProgress,
    });
    const { output, quiet } = options;
    if (!quiet || output !== undefined)
      printOrWrite(documentIn(options.form, report, { text: drillText, html: drillHtml }), output);
    if (report.result === "passed") return 0;
    if (quiet || output !== undefined) process.stderr.write(drillText(report));
    return endWithManualLine(options.form, "drill-failed");
  } finally {
    await session.close();
  }
}
