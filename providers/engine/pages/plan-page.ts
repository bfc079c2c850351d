/** Renders the whole plan on one screen. A preview shows it last, just above Pulumi's confirmation prompt. */
import { formatDuration } from "../../formats/text/duration.ts";
import { cliCommand } from "../../formats/text/own-command.ts";
import { doneSoFar } from "./document.ts";
import { labelledItems, pageColumns, truncateLines, wrapHanging, wrapSegments, wrapText } from "./layout.ts";
import { type Plan, dependentsInChange, goneMasterWarnings, outlineOf } from "./outline.ts";
import { degradedLines, dependentLines } from "./summary-page.ts";

const numberWidth = 4;
const actionWidth = 14;
const timeWidth = 8;
/** 40 lines, without the footer and the empty lines. */
const maxBodyLines = 37;

const wrapWithIndent = (text: string): string[] => wrapHanging(text, "", "  ", pageColumns + 1);

/**
 * Renders the plan summary in 80 columns. The rows of steps are shortened to fit 40 lines. Nothing below them is, because
 * any note may be about a danger.
 */
export function renderPlan(plan: Plan, footer?: string): string {
  const { title, warnings, standing, parts, seconds, goingBack, accepted } = outlineOf(plan);
  const { notes, left, degraded = [] } = plan;
  const tasks = [...labelledItems("manual steps", left), ...labelledItems("notes", notes)];
  if (parts.length === 0)
    return [...wrapWithIndent(`${title}: ${standing}.`), ...degradedLines(degraded), ...tasks].join("\n");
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
  const itemLines = [
    ...labelledItems("warning", goneMasterWarnings(plan)),
    ...degradedLines(degraded),
    ...dependentLines(dependentsInChange(plan.change), cliCommand("plan", "--json")),
    ...labelledItems("capacity", plan.room ?? []),
    ...labelledItems("risks", accepted.length === 0 ? [] : [`acknowledged: ${accepted.join(", ")}`]),
    ...tasks,
  ];
  const header = [
    ...wrapWithIndent(title),
    ...doneSoFar(plan).flatMap(wrapWithIndent),
    ...warnings.flatMap((warning) => ["", ...wrapWithIndent(`Warning: ${warning}`)]),
    "",
    ...[standing, `takes about ${formatDuration(seconds, "estimate")}${goingBack === "" ? "" : ` · ${goingBack}`}`]
      .flatMap((text) => wrapSegments(text, pageColumns - 4))
      .map((line) => `    ${line}`),
    "",
  ];
  const rows = renderRows(2);
  const fits = header.length + rows.length + itemLines.length <= maxBodyLines;
  const table = fits ? rows : renderRows(1);
  return [
    ...header,
    ...table,
    ...(itemLines.length === 0 ? [] : ["", ...itemLines]),
    ...(footer === undefined ? [] : ["", `    ${footer}`]),
  ].join("\n");
}
