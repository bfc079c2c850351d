/** Generates the manual's command reference from the texts of `--help`. */
import { relative } from "node:path";
import { type CommandHelp, type HelpTable, helpByName } from "../../commands/help-texts.ts";

export const commandReferencePath = "docs/reference/commands.md";

/** Escapes what Markdown would take for HTML or for the end of a table cell. Code spans need no escape for `<`. */
const escapeMarkdown = (text: string): string =>
  text.replace(/`[^`]*`|[<*]/g, (match) => (match.length === 1 ? `\\${match}` : match)).replaceAll("|", "\\|");

function renderMarkdownTable(columns: readonly [string, string], table: HelpTable): string {
  const rows = Object.entries(table).map(([term, text]) => [`\`${term}\``, text].map(escapeMarkdown));
  return [columns, ["---", "---"], ...rows].map((cells) => `| ${cells.join(" | ")} |`).join("\n");
}

function renderCommand(name: string, help: CommandHelp): string[] {
  const { what, description, usage, options, exitStatus, example, manual } = help;
  const codeBlock = (args: string): string => `\`\`\`\nnpx openshift-masters ${name} ${args}\n\`\`\``;
  return [
    `## ${name}`,
    ...[`${what}.`, ...description].map(escapeMarkdown),
    codeBlock(usage),
    renderMarkdownTable(["Option", "Description"], options),
    ...(exitStatus === undefined ? [] : [renderMarkdownTable(["Exit status", "Meaning"], exitStatus)]),
    "Example:",
    codeBlock(example),
    `See [${manual.replace(/^docs\/|\.md.*/g, "")}](${relative("docs/reference", manual)}).`,
  ];
}

export function commandReference(): string {
  const summaries = Object.entries(helpByName).map(
    ([name, { what }]) => `- [\`${name}\`](#${name.replace(" ", "-")}): ${what}.`,
  );
  const blocks = [
    "<!-- `npm run docs` generates this page from commands/help-texts.ts. -->",
    "# Command reference",
    "Run every command in the project's folder. `--help` prints the same text as this page.",
    summaries.join("\n"),
    "Any other command, such as `config` or `login`, is passed to Pulumi and returns Pulumi's exit status. Our own commands return 0 if they succeed, and 1 if they are refused or fail.",
    "To enable completion in bash or zsh, run `source <(npx openshift-masters completion)`.",
    ...Object.entries(helpByName).flatMap(([name, help]) => renderCommand(name, help)),
  ];
  return `${blocks.join("\n\n")}\n`;
}
