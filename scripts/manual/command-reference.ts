/** Generates the manual's command reference from the texts of `--help`. */
import { relative } from "node:path";
import {
  type CommandHelp,
  type CommandName,
  type HelpTable,
  helpByName,
  isOwnCommand,
  stackHelp,
} from "../../commands/help-texts.ts";
import { synopsisOf } from "../../commands/help.ts";
import { filterKeys } from "../../providers/formats/collections.ts";
import { schemaPathOf, schemasByCommand } from "./schemas/paths.ts";

export const commandReferencePath = "docs/reference/commands.md";

/** Escapes what Markdown would take for HTML or for the end of a table cell. Code spans need no escape for `<`. */
const escapeMarkdown = (text: string): string =>
  text.replace(/`[^`]*`|[<*]/g, (match) => (match.length === 1 ? `\\${match}` : match)).replaceAll("|", "\\|");

function renderMarkdownTable(columns: readonly [string, string], table: HelpTable): string {
  const rows = Object.entries(table).map(([term, text]) => [`\`${term}\``, text].map(escapeMarkdown));
  return [columns, ["---", "---"], ...rows].map((cells) => `| ${cells.join(" | ")} |`).join("\n");
}

const renderOptions = (options: HelpTable): string => renderMarkdownTable(["Option", "Description"], options);
const linkedSummary = ({ what, manual }: CommandHelp): string => `[${what}](${relative("docs/reference", manual)}).`;
const hasStackOptions = ({ options }: CommandHelp): boolean =>
  Object.keys(stackHelp()).every((term) => term in options);

function linkSchemas(name: CommandName): string[] {
  const links = Object.entries(schemasByCommand[name] ?? {}).map(
    ([commandLine, schema]) => `[\`${commandLine}\`](${relative("docs/reference", schemaPathOf(schema))})`,
  );
  return links.length === 0 ? [] : [`JSON Schema: ${links.join(", ")}.`];
}

const everyOption = Object.values(helpByName).flatMap(({ options }) => Object.entries(options));
/** These mean the same for every command that has them. */
const commonOptions = Object.fromEntries(
  ["--html", "--json", "--output <file>", "-C, --cwd <folder>"].map((name) => [
    name,
    everyOption.find(([option]) => option === name)?.[1] ?? "",
  ]),
);

function renderCommand(name: CommandName): string[] {
  const help = helpByName[name];
  const { description, options, exitStatus = {} } = help;
  const sharedOptions = hasStackOptions(help) ? stackHelp() : {};
  const isOwn = (option: string, text: string): boolean => !(option in sharedOptions) && commonOptions[option] !== text;
  const statuses = Object.entries(exitStatus).map(([status, meaning]) => `- Exit status ${status}: ${meaning}`);
  return [
    `## ${name}`,
    ...[linkedSummary(help), ...description].map(escapeMarkdown),
    `\`\`\`\n${synopsisOf(name, `npx openshift-masters ${name}`, sharedOptions)}\n\`\`\``,
    renderOptions(filterKeys(options, isOwn)),
    ...linkSchemas(name),
    ...(statuses.length === 0 ? [] : [escapeMarkdown(statuses.join("\n"))]),
  ];
}

export function commandReference(): string {
  const commands = Object.entries(helpByName);
  const pulumiCommands = commands.filter(([name]) => !isOwnCommand(name));
  const withStackOptions = commands.filter(([, help]) => hasStackOptions(help)).map(([name]) => `\`${name}\``);
  const blocks = [
    "<!-- `npm run docs` generates this page from commands/help-texts.ts. -->",
    "# Command reference",
    "The tool's own commands exit with 0 if they succeed, and with 1 if they are refused or fail. To enable completion in bash or zsh, run `source <(npx openshift-masters completion)`.",
    "Several commands have these options:",
    renderOptions(commonOptions),
    "## Pulumi's commands",
    "These commands, and any others such as `config` or `login`, are passed to Pulumi and return its exit status.",
    renderMarkdownTable(
      ["Command", "Description"],
      Object.fromEntries(pulumiCommands.map(([name, help]) => [name, linkedSummary(help)])),
    ),
    ...linkSchemas("stack output"),
    "`up` has these options in addition to Pulumi's:",
    renderOptions(filterKeys(helpByName.up.options, (option) => /^--(?:approved|table)/.test(option))),
    "## Stack selection",
    `The commands ${withStackOptions.join(", ")} share these options. They read the stack's file and the defaults in \`Pulumi.yaml\`, but not Pulumi ESC environments. They ignore \`stack select\`, because a cron job would otherwise use whichever stack somebody selected last. If the stack or the project does not exist, or the choice is ambiguous, they exit with 2.`,
    renderOptions({
      ...filterKeys(
        stackHelp("Print only the result. `backup` and `drill` print only what needs attention."),
        (option) => !(option in commonOptions),
      ),
      "-s, --stack <name>": "The stack to use. Defaults to PULUMI_STACK, or else to the project's only stack.",
    }),
    ...Object.keys(helpByName).filter(isOwnCommand).flatMap(renderCommand),
  ];
  return `${blocks.join("\n\n")}\n`;
}
