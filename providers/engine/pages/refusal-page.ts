/** The page of a refused change, shown instead of its plan. */
import { type Refusal, acknowledgeLine, manualLineOf, missingRisks, refusalTexts } from "../../formats/text/refusal.ts";
import { pluralize } from "./layout.ts";

/** The most reasons that are shown; with many hosts one cause may give hundreds. Any with a risk is shown too. */
const mostReasons = 12;

/**
 * @param reasons in the order in which they have to be mended
 * @param acknowledged risks that the configuration accepts already
 */
export function refusalPage(reasons: readonly Refusal[], acknowledged: readonly string[] = []): string {
  // the line to paste must be complete, and must not accept what the page does not show
  const shown = reasons.filter(({ risks }, at) => at < mostReasons || risks.length > 0);
  const hidden = reasons.length - shown.length;
  const more = hidden > 0 ? [`  … and ${pluralize(hidden, "more reason")}`] : [];
  const [only = ""] = refusalTexts(shown);
  const page =
    reasons.length === 1
      ? [`refused, nothing was touched: ${only}`]
      : [
          `refused, nothing was touched: ${reasons.length} reasons, to be mended in this order`,
          ...refusalTexts(shown).map((reason, at) => `  ${at + 1}. ${reason}`),
          ...more,
        ];
  const manual = new Set(shown.map(manualLineOf));
  return [...page, ...acceptanceLines(missingRisks(shown), acknowledged), "", ...manual].join("\n");
}

/** The line to paste, once for all risks of the page. */
function acceptanceLines(missing: readonly string[], acknowledged: readonly string[]): string[] {
  if (missing.length === 0) return [];
  const gone = missing.flatMap((risk) => (risk.startsWith("host-gone:") ? [risk.slice("host-gone:".length)] : []));
  return [
    "",
    ...gone.map(
      (name) =>
        `\`host-gone:${name}\` is for a machine that is off for good: nothing is switched off there, and if a master still runs, its API goes on answering as before.`,
    ),
    ...(missing.includes("below-three-masters") ? ["If you did not mean to go below three, put the line back."] : []),
    `To accept ${missing.length === 1 ? "this risk" : "these risks"}, make this the only \`acknowledge\` line of Pulumi.<stack>.yaml (docs/risks.md):`,
    "",
    acknowledgeLine(acknowledged, missing),
  ];
}
