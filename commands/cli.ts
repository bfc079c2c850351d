#!/usr/bin/env node
/** `openshift-masters <command>` in the folder of a project: its own commands, and those of pulumi for all else. */
import { packageVersion } from "../providers/remote/record/origin.ts";
import { main } from "../tools/say.ts";
import { type OwnCommandName, generalHelp, helpByName, helpOf, isOwnCommand, withManualLine } from "./help.ts";
import { enterFolder } from "./project.ts";
import { takeOption, verbAt, wantsHelp } from "./pulumi-words.ts";

type SubcommandRun = (words: readonly string[]) => Promise<number>;

/** Each is loaded when it is wanted: a preview needs none of them. */
const commands: Readonly<Record<OwnCommandName, () => Promise<SubcommandRun>>> = {
  init: async () => (await import("./init.ts")).initCommand,
  migrate: async () => (await import("./migrate.ts")).migrateCommand,
  doctor: async () => (await import("./doctor.ts")).doctorCommand,
  plan: async () => (await import("./plan.ts")).planCommand,
  report: async () => (await import("./report.ts")).reportCommand,
  record: async () => (await import("./record.ts")).showRecordCommand,
  backup: async () => (await import("./backup.ts")).backupCommand,
  drill: async () => (await import("./drill.ts")).drillCommand,
  restore: async () => (await import("./restore.ts")).restoreCommand,
  lock: async () => (await import("./lock.ts")).lockCommand,
};

/** For bash: \`source <(openshift-masters completion)\`; zsh takes it after \`bashcompinit\`. */
function completion(): string {
  const verbs = Object.keys(helpByName).map((name) => name.replace(/ .*/, ""));
  return `complete -W "${[...new Set(verbs), "config", "completion", "help", "version"].join(" ")}" openshift-masters\n`;
}

const version = (): string => `openshift-masters ${packageVersion()}\n`;

const texts: Readonly<Record<string, () => string>> = {
  "": generalHelp,
  help: generalHelp,
  "--help": generalHelp,
  "-h": generalHelp,
  version,
  "--version": version,
  completion,
};

function printText(text: string): number {
  process.stdout.write(text);
  return 0;
}

await main(async () => {
  const { value: folder, rest: typed } = takeOption(process.argv.slice(2), "--cwd", "-C");
  if (folder !== undefined) enterFolder(folder);
  const whole = typed.join(" ");
  const text = Object.hasOwn(texts, whole) ? texts[whole] : undefined;
  if (text !== undefined) return printText(text());
  // As with pulumi, options may come before the command.
  const at = verbAt(typed);
  const [verb = "", words] = [typed[at], typed.toSpliced(at, 1)];
  const [topic = ""] = words;
  if (verb === "help" && isOwnCommand(topic)) return printText(helpOf(topic));
  if (!isOwnCommand(verb)) return (await import("./pulumi.ts")).pulumiCommand(typed);
  if (wantsHelp(words)) return printText(helpOf(verb));
  const run = await commands[verb]();
  return withManualLine(verb, () => run(words));
});
