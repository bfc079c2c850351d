/** Renders refusals and failures: a summary, the details, the fix, and where the manual has more. */
import {
  type Explanation,
  explanationsOf,
  isListItem,
  isVerbatim,
  linesOfParagraphs,
  quotedOutput,
} from "../../formats/text/explained-error.ts";
import { manualLink } from "../../formats/text/own-command.ts";
import { type ManualLocation, manualLocationByCode } from "../../formats/text/refusal-codes.ts";
import { Refusal, acknowledgeLine, missingRisks } from "../../formats/text/refusal.ts";
import { pluralize, wrapHanging } from "./layout.ts";

/** Pulumi indents what it prints for us by this many columns. */
export const pulumiIndent = 4;

/** How many refusals are shown, because one cause may produce hundreds. Those with a risk to accept are always shown. */
const maxReasons = 12;

/** Wraps prose and list items, and sets verbatim text apart with empty lines. */
export function renderParagraphs(lines: readonly string[], columns: number): string[] {
  return lines.flatMap((line, at) => {
    const previous = lines[at - 1];
    const gap = previous !== undefined && isVerbatim(previous) !== isVerbatim(line) ? [""] : [];
    if (isVerbatim(line)) return [...gap, line];
    return [...gap, ...wrapHanging(line, "", isListItem(line) ? "  " : "", columns)];
  });
}

const joinBlocks = (blocks: readonly (readonly string[])[]): string =>
  blocks
    .filter((lines) => lines.length > 0)
    .map((lines) => lines.join("\n"))
    .join("\n\n");

interface ErrorLayout {
  readonly columns: number;
  /** What precedes the summary. The default is `Error`. */
  readonly label?: string;
  /** The last lines, which point to the manual. They are not wrapped. */
  readonly reference?: readonly string[];
}

export function renderExplanation(
  { summary, details, output, fix }: Explanation,
  { columns, label = "Error", reference = [] }: ErrorLayout,
): string {
  const [headline = "", ...restOfSummary] = linesOfParagraphs(summary);
  const body = [[...restOfSummary, ...linesOfParagraphs(details), ...quotedOutput(output)], linesOfParagraphs(fix)];
  return joinBlocks([
    wrapHanging(`${label}: ${headline}`, "", "  ", columns),
    ...body.map((lines) => renderParagraphs(lines, columns - 2).map((line) => (line === "" ? "" : `  ${line}`))),
    reference.map((line) => `  ${line}`),
  ]);
}

const codeReference = ({ code }: Refusal, location = manualLocationByCode[code]): string[] => [
  `Error code: ${code}`,
  manualLink(location),
];

/** Renders any error. @param location replaces the page of the manual to which a refusal's code points */
export function renderError(error: unknown, columns: number, location?: ManualLocation): string {
  const reference = error instanceof Refusal ? codeReference(error, location) : [];
  return explanationsOf(error)
    .map((explanation) => renderExplanation(explanation, { columns, reference }))
    .join("\n\n");
}

export interface RefusalPageOptions {
  readonly columns: number;
  /** The risks that the configuration already acknowledges. */
  readonly acceptedRisks?: readonly string[];
  readonly stack?: string | undefined;
  readonly hasRunSteps?: boolean;
}

/** Renders what is shown instead of the plan. The refusals must be in the order in which to fix them. */
export function renderRefusals(reasons: readonly Refusal[], options: RefusalPageOptions): string {
  const { columns } = options;
  // Show every refusal that has a risk, because the suggested `acknowledge` line accepts all of these risks.
  const shownReasons = reasons.filter(({ risks }, index) => index < maxReasons || risks.length > 0);
  const hiddenCount = reasons.length - shownReasons.length;
  const errors = shownReasons.map((reason, index) => {
    const label = reasons.length === 1 ? "Error" : `Error ${index + 1} of ${reasons.length}`;
    return [renderExplanation(reason.explanation, { columns, label, reference: codeReference(reason) })];
  });
  return joinBlocks([
    [
      options.hasRunSteps
        ? "The run stopped. Some of its steps were done."
        : "The change was refused. Nothing was changed.",
      ...(reasons.length === 1 ? [] : [`Fix these ${reasons.length} errors in this order.`]),
    ],
    ...errors,
    hiddenCount > 0 ? [`Not shown: ${pluralize(hiddenCount, "more error")}.`] : [],
    renderParagraphs(acceptanceLines(shownReasons, options), columns),
  ]);
}

/** Explains how to accept the risks, with one `acknowledge` line to paste for all of them. */
function acceptanceLines(
  reasons: readonly Refusal[],
  { acceptedRisks = [], stack = "<stack>" }: RefusalPageOptions,
): string[] {
  const [risksToAccept, staleRisks] = [missingRisks(reasons), reasons.flatMap((reason) => reason.staleRisks)];
  if (risksToAccept.length === 0) return [];
  return [
    ...(risksToAccept.some((risk) => risk.startsWith("host-gone:"))
      ? [
          "Use `host-gone` only for a machine that is permanently powered off. Nothing is stopped on that host, so if it is a master that still runs, its API server keeps serving requests.",
        ]
      : []),
    `To accept ${risksToAccept.length === 1 ? "this risk" : "these risks"}, put this line under \`config:\` in Pulumi.${stack}.yaml, replacing any existing \`acknowledge\` line:`,
    acknowledgeLine(acceptedRisks, staleRisks, risksToAccept),
    manualLink("docs/reference/configuration.md#risks"),
  ];
}

/** Renders a failed update. @param aftermath paragraphs about the steps that were running, and about the cluster now */
export const renderFailure = (error: unknown, aftermath: readonly string[], columns: number): string =>
  joinBlocks([
    ["The run stopped."],
    [renderError(error, columns)],
    renderParagraphs(linesOfParagraphs(aftermath), columns),
  ]);
