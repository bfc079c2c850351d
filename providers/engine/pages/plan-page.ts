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

/** Renders the plan summary in at most 40 lines of 80 columns. */
export function renderPlan(plan: Plan, footer?: string): string {
  const { title, warnings, standing, parts, seconds, goingBack, accepted } = outlineOf(plan);
  const { notes, left, degraded = [] } = plan;
  if (parts.length === 0)
    return [
      ...wrapWithIndent(`${title}: ${standing}.`),
      ...degradedLines(degraded),
      ...labelledItems("manual steps", left.slice(0, 4), 4),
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
  const optionalItems = (maxLines: number): string[] => [
    ...labelledItems("risks", accepted.length === 0 ? [] : [`acknowledged: ${accepted.join(", ")}`], maxLines),
    ...labelledItems("manual steps", left, maxLines),
    ...labelledItems("notes", notes, maxLines),
  ];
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
  const spareLineCount = spareLinesAfter(table);
  // Shorten each optional item (such as a note) until the whole plan fits on one screen.
  const optionalLines =
    [Infinity, 4, 3, 2].map(optionalItems).find((lines) => lines.length <= spareLineCount) ?? optionalItems(1);
  const fittingLines =
    optionalLines.length > spareLineCount
      ? [...optionalLines.slice(0, Math.max(0, spareLineCount - 1)), "                  …"]
      : optionalLines;
  const itemLines = [...requiredItems, ...fittingLines];
  return [
    ...header,
    ...table,
    ...(itemLines.length === 0 ? [] : ["", ...itemLines]),
    ...(footer === undefined ? [] : ["", `    ${footer}`]),
  ].join("\n");
}
