/** Renders the whole plan on one screen. A preview shows it last, just above Pulumi's confirmation prompt. */
import { formatDuration } from "../../formats/text/duration.ts";
import { cliCommand } from "../../formats/text/own-command.ts";
import { labelledItems, pageColumns, truncateItems, truncateLines, wrapSegments, wrapText } from "./layout.ts";
import { type Plan, dependentsInChange, goneMasterWarnings, outlineOf } from "./outline.ts";
import { degradedLines } from "./summary-page.ts";

const numberWidth = 4;
const actionWidth = 14;
const timeWidth = 8;

const wrapWithIndent = (text: string): string[] =>
  wrapText(text, pageColumns - 1).map((line, index) => (index === 0 ? line : `  ${line}`));

/** Even on a full page, this many notes are shown. */
const minNotes = 4;

function shortenNotes(notes: readonly string[], spareLines: number): string[] {
  const firstNotes = truncateItems(
    notes,
    Math.max(minNotes, spareLines - 1),
    `see \`${cliCommand("plan", "--json")}\``,
  );
  return (
    [Infinity, 4, 3, 2]
      .map((limit) => labelledItems("notes", notes, limit))
      .find(({ length }) => length <= spareLines) ?? labelledItems("notes", firstNotes, 1)
  );
}

/** Renders the plan summary in 80 columns. Notes are shortened to fit 40 lines; risks and manual steps never are. */
export function renderPlan(plan: Plan, footer?: string): string {
  const { title, warnings, standing, parts, seconds, goingBack, accepted } = outlineOf(plan);
  const { notes, left, degraded = [] } = plan;
  if (parts.length === 0)
    return [
      ...wrapWithIndent(`${title}: ${standing}.`),
      ...degradedLines(degraded),
      ...labelledItems("manual steps", left),
      ...labelledItems("notes", notes.slice(0, 4), 4),
    ].join("\n");
  const renderRows = (maxLines: number): string[] =>
    parts.flatMap(({ brief, seconds }, index) => {
      const width = pageColumns - numberWidth - actionWidth - timeWidth;
      const targetLines = truncateLines(wrapText(brief.on, width), maxLines, width);
      return targetLines.map((text, lineIndex) =>
        lineIndex === 0
          ? `${String(index + 1).padStart(3)} ${brief.what.slice(0, actionWidth - 1).padEnd(actionWidth)}${text.padEnd(width)}${formatDuration(seconds, "estimate").padStart(timeWidth)}`
          : `${" ".repeat(numberWidth + actionWidth)}${text}`,
      );
    });
  const requiredItems = [
    ...labelledItems("warning", goneMasterWarnings(plan)),
    ...degradedLines(degraded),
    ...labelledItems(
      "dependents",
      truncateItems(dependentsInChange(plan.change), 2, `see \`${cliCommand("plan", "--json")}\``),
      3,
    ),
    ...labelledItems("capacity", plan.room ?? [], 4),
  ];
  const tasks = [
    ...labelledItems("risks", accepted.length === 0 ? [] : [`acknowledged: ${accepted.join(", ")}`]),
    ...labelledItems("manual steps", left),
  ];
  const header = [
    ...wrapWithIndent(title),
    ...warnings.flatMap((warning) => ["", ...wrapWithIndent(`Warning: ${warning}`)]),
    "",
    ...[standing, `takes about ${formatDuration(seconds, "estimate")}${goingBack === "" ? "" : ` · ${goingBack}`}`]
      .flatMap((text) => wrapSegments(text, pageColumns - 4))
      .map((line) => `    ${line}`),
    "",
  ];
  const spareLinesAfter = (lines: readonly string[]): number =>
    35 - header.length - lines.length - requiredItems.length;
  const table = spareLinesAfter(renderRows(2)) < -1 ? renderRows(1) : renderRows(2);
  const itemLines = [...requiredItems, ...tasks, ...shortenNotes(notes, spareLinesAfter([...table, ...tasks]))];
  return [
    ...header,
    ...table,
    ...(itemLines.length === 0 ? [] : ["", ...itemLines]),
    ...(footer === undefined ? [] : ["", `    ${footer}`]),
  ].join("\n");
}
