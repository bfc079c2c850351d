/** Renders the `--help` text of each command, and the error with which a command fails. */
import { renderError } from "../providers/engine/pages/error-page.ts";
import { wrapHanging, wrapText } from "../providers/engine/pages/layout.ts";
import { groupBy } from "../providers/formats/collections.ts";
import { ExplainedError } from "../providers/formats/text/explained-error.ts";
import { cliCommand, commandStart, manualLink } from "../providers/formats/text/own-command.ts";
import { Refusal } from "../providers/formats/text/refusal.ts";
import { terminalColumns } from "../providers/remote/machine/terminal.ts";
import { type CommandName, type HelpTable, helpByName, isOwnCommand } from "./help-texts.ts";

const noStack = "The stack or project does not exist, or no stack was chosen.";
const helpColumns = 80;

export const allOptionsFlag = "--all-options";
const pulumiOptionsHelp = { [`--help ${allOptionsFlag}`]: "Show Pulumi's own help. Its other options work too." };

/** These flags select the format of the output, so they exclude each other. */
export const formats = ["html", "markdown", "json", "schema"] as const;

/** A key in the table of options. `name` has no dashes, and is empty for an argument. `value` is empty for a flag. */
type Term = Readonly<Record<"key" | "text" | "short" | "name" | "value", string>>;

export function termsOf(command: CommandName): Record<"options" | "operands", Term[]> {
  const terms = Object.keys(helpByName[command].options).map((key) => {
    const [, short = "", text = "", name = "", value = ""] = /^(?:-(\w), )?(-*([\w-]*) ?(.*))$/.exec(key) ?? [];
    return { key, text, short, name, value };
  });
  return {
    options: terms.filter(({ text }) => text.startsWith("-")),
    operands: terms.filter(({ text }) => !text.startsWith("-")),
  };
}

/** Follows `start` with the command's arguments and options. Lines break only between them. */
export function synopsisOf(command: CommandName, start: string, omitted: HelpTable = {}): string {
  const { options, operands } = termsOf(command);
  const shown = options.filter(({ key }) => !(key in omitted));
  const groups = groupBy(shown, ({ name }) => (formats.some((format) => format === name) ? "format" : name));
  const lines = [start];
  for (const [name, terms] of [["subcommand", operands] as const, ...groups]) {
    const choices = terms.map(({ text }) => text).join("\n| ");
    if (choices === "") continue;
    for (const part of (helpByName[command].required?.includes(name) ? choices : `[${choices}]`).split("\n"))
      lines.push(`${lines.at(-1)} ${part}`.length > helpColumns - 4 ? part : `${lines.pop()} ${part}`);
  }
  return lines.join("\n    ");
}

export const usageOf = (name: CommandName): string =>
  `Usage:\n  ${synopsisOf(name, isOwnCommand(name) ? commandStart(name) : `${commandStart("pulumi")} ${name}`)}`;

function exampleOf(name: CommandName): string {
  const args = helpByName[name].example.split(" ");
  return isOwnCommand(name) ? cliCommand(name, ...args) : cliCommand("pulumi", ...name.split(" "), ...args);
}

/** Renders a heading and two columns, of which the second is wrapped. */
function renderTable(heading: string, table: HelpTable): string {
  const indent = Math.max(...Object.keys(table).map((term) => term.length)) + 4;
  const rows = Object.entries(table).flatMap(([term, text]) =>
    wrapHanging(text, `  ${term}`.padEnd(indent), " ".repeat(indent), helpColumns),
  );
  return [`${heading}:`, ...rows].join("\n");
}

/** A long example is continued with backslashes, so that it can still be pasted. Within quotes, it could not. */
const renderExample = (command: string): string =>
  `Example:\n  ${wrapText(command, command.includes("'") ? Infinity : 60).join(" \\\n    ")}`;

export function helpOf(name: CommandName): string {
  const { what, description, options, outputs, exitStatus, manual } = helpByName[name];
  const parts = [
    ...[`${what}.`, ...description].map((paragraph) => wrapText(paragraph, helpColumns).join("\n")),
    usageOf(name),
    renderTable("Options", isOwnCommand(name) ? options : { ...options, ...pulumiOptionsHelp }),
    outputs && renderTable("Outputs", outputs),
    exitStatus && renderTable("Exit status", { ...exitStatus, 2: noStack }),
    renderExample(exampleOf(name)),
    manualLink(manual),
  ];
  return `${parts.filter((part) => part !== undefined).join("\n\n")}\n`;
}

export const generalHelp = (): string =>
  `Retire, move, restore and replace the masters of an OpenShift Container Platform
3.11 cluster by editing the stack configuration.

Usage:
  ${commandStart("<command>")} [options]

${renderTable("Commands", Object.fromEntries(Object.entries(helpByName).map(([name, { what }]) => [name, what])))}

Any other command is passed to Pulumi. To see a command's options, add --help.
To see each remote command as it runs, add --show-commands.
To enable completion in bash or zsh, run:
  source <(${commandStart("completion")})

Exit status:
  0  The command succeeded.
  1  The command was refused or failed.
  2  ${noStack}
  Commands that are passed to Pulumi return Pulumi's exit status.

${renderExample(cliCommand("pulumi", "preview"))}

${manualLink("README.md")}
`;

/** This has an exit status of its own, so that a monitor can tell a mistyped stack from a finding. */
export const isUnknownStack = (error: unknown): boolean => error instanceof Refusal && error.code === "stack-unknown";

/** Runs a command, and prints an expected error with a link to the manual. A usage error links to the command's page. */
export async function withErrorPage(name: CommandName | undefined, run: () => Promise<number>): Promise<number> {
  try {
    return await run();
  } catch (error) {
    const failures: unknown[] = error instanceof AggregateError ? error.errors : [error];
    if (!failures.some((each) => each instanceof ExplainedError)) throw error;
    const isUsageError = error instanceof Refusal && error.code === "usage";
    const location = isUsageError && name !== undefined ? helpByName[name].manual : undefined;
    process.stderr.write(`${renderError(error, terminalColumns(), location)}\n`);
    return failures.some(isUnknownStack) ? 2 : 1;
  }
}

/** The first word of each command that has a help text. */
export const commandVerbs = (): string[] => [
  ...new Set(Object.keys(helpByName).map((name) => name.replace(/ .*/, ""))),
];

/** Returns a command's options and subcommands, such as `--json` and `show`. */
export function wordsOfCommand(verb: string): string[] {
  const words = Object.entries(helpByName).flatMap(([name, { options }]) => {
    const [first, ...subcommands] = name.split(" ");
    const terms = Object.keys(options).flatMap((term) => term.match(/^[a-z][a-z-]*|--[a-z-]+/g) ?? []);
    return first === verb ? [...subcommands, ...terms] : [];
  });
  return [...new Set([...words, "--help", "--show-commands"])];
}
