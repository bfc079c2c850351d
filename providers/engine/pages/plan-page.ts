/** Renders the whole plan on one screen. A preview shows it last, just above Pulumi's confirmation prompt. */
import { formatDuration } from "../../formats/text/duration.ts";
import { doneSoFar } from "./document.ts";
import { labelledItems, pageColumns, wrapHanging, wrapSegments, wrapText } from "./layout.ts";
import { type Plan, dependentsInChange, goneMasterWarnings, outlineOf } from "./outline.ts";
import { degradedLines } from "./summary-page.ts";

const numberWidth = 4;
const actionWidth = 14;
const timeWidth = 8;

const wrapWithIndent = (text: string): string[] => wrapHanging(text, "", "  ", pageColumns + 1);

/** Renders the plan summary in 80 columns. Nothing is shortened, because the user approves what this page says. */
export function renderPlan(plan: Plan, footer?: string): string {
  const { title, warnings, standing, parts, seconds, goingBack, accepted } = outlineOf(plan);
  const { notes, left, degraded = [] } = plan;
  const tasks = [...labelledItems("manual steps", left), ...labelledItems("notes", notes)];
  if (parts.length === 0)
    return [...wrapWithIndent(`${title}: ${standing}.`), ...degradedLines(degraded), ...tasks].join("\n");
  const width = pageColumns - numberWidth - actionWidth - timeWidth;
  const rows = parts.flatMap(({ brief, seconds }, index) =>
    wrapText(brief.on, width).map((text, lineIndex) =>
      lineIndex === 0
        ? `${String(index + 1).padStart(3)} ${brief.what.padEnd(actionWidth - 1)} ${text.padEnd(width)}${formatDuration(seconds, "estimate").padStart(timeWidth)}`
        : `${" ".repeat(numberWidth + actionWidth)}${text}`,
    ),
  );
  const itemLines = [
    ...labelledItems("warning", goneMasterWarnings(plan)),
    ...degradedLines(degraded),
    ...labelledItems("dependents", dependentsInChange(plan.change)),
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
  return [
    ...header,
    ...rows,
    ...(itemLines.length === 0 ? [] : ["", ...itemLines]),
    ...(footer === undefined ? [] : ["", `    ${footer}`]),
  ].join("\n");
}
