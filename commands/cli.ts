#!/usr/bin/env node
/** `openshift-masters <command>` in the folder of a project: its own commands, and those of pulumi for all else. */
import { readFileSync } from "node:fs";
import { Refusal } from "../providers/text/refusal.ts";
import { main } from "../tools/say.ts";

type SubcommandRun = (words: readonly string[]) => Promise<number>;

interface Subcommand {
  readonly what: string;
  /** Loaded when it is wanted: a preview needs none of the others. */
  load(): Promise<SubcommandRun>;
}

const commands: Readonly<Record<string, Subcommand>> = {
  init: {
    what: "write a project for the cluster of an Ansible inventory",
    load: async () => (await import("./init.ts")).initCommand,
  },
  migrate: {
    what: "let the stack of a checkout go on from this package",
    load: async () => (await import("./migrate.ts")).migrateCommand,
  },
  doctor: {
    what: "could a master be retired now? looks, and touches nothing",
    load: async () => (await import("./doctor.ts")).doctorCommand,
  },
  plan: {
    what: "the preview as a document, to be approved: --html, --markdown, --json",
    load: async () => (await import("./plan.ts")).planCommand,
  },
  record: {
    what: "the runs that changed something, and their steps",
    load: async () => (await import("./record.ts")).showRecordCommand,
  },
  backup: {
    what: "take a fresh set of backups, and change nothing else",
    load: async () => (await import("./backup.ts")).backupCommand,
  },
  drill: {
    what: "boot the newest set on this machine, closed off: --html, --json",
    load: async () => (await import("./drill.ts")).drillCommand,
  },
  restore: {
    what: "put a master's files back from a backup",
    load: async () => (await import("./restore.ts")).restoreCommand,
  },
  lock: {
    what: "show who works on the masters, or clear what a dead run left",
    load: async () => (await import("./lock.ts")).lockCommand,
  },
};
/** The commands of pulumi that the help lists. */
const everydayPulumi = {
  preview: "what a change of the configuration would do on every host",
  up: "do it",
  refresh: "compare the state with the hosts",
  "stack history": "who did what, and when",
};

const help = (): string => {
  const rows = [...Object.entries(everydayPulumi), ...Object.entries(commands).map(([name, { what }]) => [name, what])];
  return `Retire an OpenShift Container Platform 3.11 master by deleting one line of configuration.

usage: openshift-masters <command> [options]

${rows.map(([name = "", what = ""]) => `  ${name.padEnd(15)}${what}`).join("\n")}

Every other command is pulumi's. \`openshift-masters <command> --help\` tells its options.
Exit status: 0 when it is done, 1 when it was refused or has failed; pulumi's own otherwise.
`;
};

/** For bash: \`source <(openshift-masters completion)\`; zsh takes it after \`bashcompinit\`. */
const completion = (): string =>
  `complete -W "${[...Object.keys(everydayPulumi).filter((name) => !name.includes(" ")), "stack", "config", ...Object.keys(commands), "completion", "help", "version"].join(" ")}" openshift-masters\n`;

function version(): string {
  const text = readFileSync(new URL("../../package.json", import.meta.url), "utf8");
  return `openshift-masters ${(JSON.parse(text) as { version: string }).version}\n`;
}

const texts: Readonly<Record<string, () => string>> = {
  "": help,
  help,
  "--help": help,
  "-h": help,
  version,
  "--version": version,
  completion,
};

await main(async () => {
  const [verb = "", ...words] = process.argv.slice(2);
  const text = words.length === 0 ? texts[verb] : undefined;
  if (text !== undefined) {
    process.stdout.write(text());
    return 0;
  }
  const subcommand = Object.hasOwn(commands, verb) ? commands[verb] : undefined;
  if (subcommand === undefined) return (await import("./pulumi.ts")).pulumiCommand([verb, ...words]);
  const run = await subcommand.load();
  if (!words.includes("--help") && !words.includes("-h")) return run(words);
  try {
    // their refusals of a wrong word end with the usage
    await run(["--help"]);
  } catch (error) {
    if (!(error instanceof Refusal)) throw error;
    process.stdout.write(`${error.message.slice(error.message.indexOf("usage:"))}\n`);
  }
  return 0;
});
