/** Renders the whole plan on one screen. A preview shows it last, just above Pulumi's confirmation prompt. */
import { formatDuration } from "../../formats/text/duration.ts";
import { hasOperation } from "../model/change-hosts.ts";
import { labelledItems, pageColumns, truncateItems, truncateLines, wrapText } from "./layout.ts";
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
      `${title}: ${standing}.`,
      ...degradedLines(degraded),
      ...labelledItems("left to you", left.slice(0, 4), 4),
      ...labelledItems("to know", notes.slice(0, 4), 4),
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
    ...labelledItems("accepted", accepted.length === 0 ? [] : [accepted.join(", ")], maxLines),
    ...labelledItems("left to you", left, maxLines),
    ...labelledItems("to know", notes, maxLines),
  ];
  const requiredItems = [
    ...labelledItems("never", goneMasterWarnings(plan)),
    ...degradedLines(degraded),
    ...labelledItems("dependents", truncateItems(dependentsInChange(plan.change), 2, "`plan --json` has all"), 3),
    ...labelledItems("room", plan.room ?? [], 4),
  ];
  const header = [
    ...wrapWithIndent(title),
    ...warnings.flatMap((warning) => ["", ...wrapWithIndent(`Warning: ${warning}`)]),
    "",
    ...(hasOperation(plan.change, "nodeRemoval") ? wrapText(standing, pageColumns - 4) : [standing]).map(
      (line) => `    ${line}`,
    ),
    `    about ${formatDuration(seconds, "estimate")}${goingBack === "" ? "" : ` · ${goingBack}`}`,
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
