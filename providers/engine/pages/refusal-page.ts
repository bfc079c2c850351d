/** Renders the message that is shown instead of the plan when a change is refused. */
import { type Refusal, acknowledgeLine, manualLinkOf, missingRisks, refusalTexts } from "../../formats/text/refusal.ts";
import { pluralize } from "./layout.ts";

/** How many refusals are shown, because one cause may produce hundreds. Those with a risk to accept are always shown. */
const maxReasons = 12;

/** Lists the refusals, which must be in the order in which to fix them. `acceptedRisks` are those already accepted. */
export function renderRefusals(reasons: readonly Refusal[], acceptedRisks: readonly string[] = []): string {
  // Show every refusal that has a risk, because the suggested `acknowledge` line accepts all of these risks.
  const shownReasons = reasons.filter(({ risks }, index) => index < maxReasons || risks.length > 0);
  const hiddenCount = reasons.length - shownReasons.length;
  const overflowLine = hiddenCount > 0 ? [`  … and ${pluralize(hiddenCount, "more reason")}`] : [];
  const [firstReason = ""] = refusalTexts(shownReasons);
  const lines =
    reasons.length === 1
      ? [`refused, nothing was touched: ${firstReason}`]
      : [
          `refused, nothing was touched: ${reasons.length} reasons, to be mended in this order`,
          ...refusalTexts(shownReasons).map((reason, index) => `  ${index + 1}. ${reason}`),
          ...overflowLine,
        ];
  const docsHints = new Set(shownReasons.map(manualLinkOf));
  return [...lines, ...acceptanceLines(missingRisks(shownReasons), acceptedRisks), "", ...docsHints].join("\n");
}

/** Explains how to accept the risks, with one `acknowledge` line to paste for all of them. */
function acceptanceLines(risksToAccept: readonly string[], acceptedRisks: readonly string[]): string[] {
  if (risksToAccept.length === 0) return [];
  const goneHosts = risksToAccept.flatMap((risk) =>
    risk.startsWith("host-gone:") ? [risk.slice("host-gone:".length)] : [],
  );
  return [
    "",
    ...goneHosts.map(
      (name) =>
        `\`host-gone:${name}\` is for a machine that is off for good: nothing is switched off there, and if a master still runs, its API goes on answering as before.`,
    ),
    ...(risksToAccept.includes("below-three-masters")
      ? ["If you did not mean to go below three, put the line back."]
      : []),
    `To accept ${risksToAccept.length === 1 ? "this risk" : "these risks"}, make this the only \`acknowledge\` line of Pulumi.<stack>.yaml (docs/risks.md):`,
    "",
    acknowledgeLine(acceptedRisks, risksToAccept),
  ];
}
