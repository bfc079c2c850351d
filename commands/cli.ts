#!/usr/bin/env node
/** The entry point of `openshift-masters <command>`. It runs our own commands, and passes all others to pulumi. */
import { isPrivateKeyText, keyFileAdvice } from "../providers/formats/inline-keys.ts";
import { PulumiArgs } from "../providers/formats/pulumi-args.ts";
import { Refusal } from "../providers/formats/text/refusal.ts";
import { packageVersion } from "../providers/remote/record/origin.ts";
import { main } from "../tools/progress.ts";
import { type OwnCommandName, isOwnCommand } from "./help-texts.ts";
import { generalHelp, helpOf, withErrorPage } from "./help.ts";
import { beginCommand, requireRealHosts } from "./project.ts";
import { wantsHelp } from "./pulumi-args.ts";

type SubcommandRun = (args: readonly string[]) => Promise<number>;

/** The commands are loaded on demand, because a preview needs none of them. */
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
  recover: async () => (await import("./recover.ts")).recoverCommand,
  demo: async () => (await import("./demo.ts")).demoCommand,
  lock: async () => (await import("./lock.ts")).lockCommand,
};

function printText(text: string): number {
  process.stdout.write(text);
  return 0;
}

async function runCommandLine(): Promise<number> {
  const allArgs = beginCommand(process.argv.slice(2));
  const commandLine = allArgs.join(" ");
  if (["", "help", "--help", "-h"].includes(commandLine)) return printText(generalHelp());
  if (["version", "--version"].includes(commandLine)) return printText(`openshift-masters ${packageVersion()}\n`);
  // As with pulumi, options may come before the command.
  const at = new PulumiArgs(allArgs).verbIndex;
  const [verb = "", args] = [allArgs[at], allArgs.toSpliced(at, 1)];
  const [topic = ""] = args;
  if (verb === "help" && isOwnCommand(topic)) return printText(helpOf(topic));
  if (verb === "completion") return printText((await import("./completion.ts")).completionScript(args));
  if (!isOwnCommand(verb)) return (await import("./pulumi.ts")).pulumiCommand(allArgs);
  if (wantsHelp(allArgs)) return printText(helpOf(verb));
  const run = await commands[verb]();
  return withErrorPage(verb, () => {
    refuseInlineKey(args);
    if (!["demo", "doctor", "plan", "recover", "backup", "report", "record"].includes(verb)) requireRealHosts(verb);
    return run(args);
  });
}

/** Checks the arguments before they are parsed, because many errors quote an argument. */
function refuseInlineKey(args: readonly string[]): void {
  const at = args.findIndex(isPrivateKeyText);
  if (at === -1) return;
  const [option] = /^--[a-z-]+(?==)/.exec(args[at] ?? "") ?? /^--[a-z-]+$/.exec(args[at - 1] ?? "") ?? [];
  throw new Refusal("usage", {
    summary: `${option === undefined ? "An argument" : `The value of ${option}`} looks like a private key, not a path.`,
    fix: keyFileAdvice,
  });
}

await main(() => withErrorPage(undefined, runCommandLine));
