/** Renders a plan as Markdown, for a ticket or a merge request. */
import { type PlanDocument, formatUndoHint } from "../../providers/engine/pages/document.ts";
import { type MergedStep, mergeSameSteps } from "../../providers/engine/pages/steps.ts";
import { formatDuration } from "../../providers/formats/text/duration.ts";
import { disarm } from "../../providers/formats/text/invocation.ts";

/** Matches a command in backticks, or a word that GitHub or GitLab would turn into a link, a mention or an emoji. */
const codePattern = /(`[^`]+`|(?<![^\s`])[^\s`]*(?:[@#$]|:\/\/|www\.|gh-\d|[!%&~^]["\w]|:[\w+-]+:)[^\s`]*)/i;

/** Escapes Markdown and HTML syntax, and joins the text into one line. Nothing is live in a code span. */
const escapeMarkdown = (text: string): string =>
  text
    .replaceAll(/\s+/g, " ")
    .split(codePattern)
    .map((part, at, { length }) => {
      if (at % 2 === 1) return `\`${disarm(part.replaceAll("`", ""))}\``;
      // Two code spans must not touch.
      if (part === "" && at > 0 && at < length - 1) return " ";
      return part
        .replaceAll("&", "&amp;")
        .replaceAll("<", "&lt;")
        .replaceAll("`", "&#96;")
        .replaceAll(/[\\*_[\]|~]/g, String.raw`\$&`);
    })
    .join("")
    .replace(/^ ?(\d*)([>+.)/-])/, String.raw`$1\$2`);

/** A pipe ends a cell even within a code span. */
const tableCell = (text: string): string =>
  text
    .split("|")
    .map(escapeMarkdown)
    .join(String.raw`\|`);

/** Returns a code block whose fence is longer than any run of backticks in the text. */
function fenced(text: string, language: string, indent = ""): string {
  const longest = Math.max(2, ...[...text.matchAll(/`+/g)].map(([ticks]) => ticks.length));
  const fence = "`".repeat(longest + 1);
  return [`${fence}${language}`, ...text.split("\n"), fence].map((line) => `${indent}${line}\n`).join("");
}

const list = (title: string, items: readonly string[]): string =>
  items.length === 0 ? "" : `\n## ${title}\n\n${items.map((item) => `- ${escapeMarkdown(item)}\n`).join("")}`;

/** The files and commands are folded. @param command the command line that applies exactly this plan */
export function planMarkdown(plan: PlanDocument, command: string): string {
  const { title, warnings = [], standing, parts, seconds } = plan;
  const warned = warnings.map((warning) => `> **Warning:** ${escapeMarkdown(warning)}\n\n`).join("");
  const continues = plan.continues === undefined ? "" : `${escapeMarkdown(plan.continues)}\n\n`;
  const head = `# ${escapeMarkdown(title)}\n\n${continues}${warned}${escapeMarkdown(standing)}\n`;
  const about = `\nTakes about ${formatDuration(seconds, "estimate")}${formatUndoHint(plan)}. Plan \`${plan.plan}\`.\n`;
  const lists =
    list("Manual steps", plan.leftToYou) + list("Notes", plan.toKnow) + list("Accepted risks", plan.accepted);
  if (parts.length === 0) return `${head}${lists}`;
  const rows = parts.map(
    ({ what, on, seconds }, at) =>
      `| ${at + 1} | ${tableCell(what)} | ${tableCell(on)} | ${formatDuration(seconds, "estimate")} |\n`,
  );
  const details = parts.map(
    ({ what, steps, open }, at) =>
      `\n### ${at + 1} ${escapeMarkdown(what)}\n\n${[...open.map((item) => `- ${escapeMarkdown(item)}\n`), ...mergeSameSteps(steps).map(renderStep)].join("")}`,
  );
  return `${head}${about}
| # | what | where | time |
| --- | --- | --- | --- |
${rows.join("")}${lists}
<details><summary>Files and commands</summary>
${details.join("")}
</details>

To apply exactly this plan, run:

${fenced(command, "sh")}`;
}

function renderStep({ label, title, commands, notes, files }: MergedStep): string {
  const blocks = [
    ...notes.map((note) => `  ${escapeMarkdown(note)}\n`),
    ...(commands.length === 0 ? [] : [fenced(commands.join("\n"), "sh", "  ")]),
    ...files.map(({ diff }) => fenced(diff, "diff", "  ")),
  ];
  return `- **${escapeMarkdown(label)}**: ${escapeMarkdown(title)}\n${blocks.map((block) => `\n${block}`).join("")}`;
}
