/** Turns the findings that block a change into refusals. A symptom that outlives its cause is refused in the next run. */
import type { PreflightResult } from "../engine/model/check-result.ts";
import { type Finding, explains, rootOf } from "../engine/model/health/findings.ts";
import { linesOfParagraphs } from "../formats/text/explained-error.ts";
import type { RefusalCode } from "../formats/text/refusal-codes.ts";
import { Refusal } from "../formats/text/refusal.ts";
import type { Advice } from "./broken-hosts.ts";

interface Blocking {
  readonly code: RefusalCode;
  readonly about?: string;
  /** Why the change needs what has failed. */
  readonly rule?: string;
  /** The ways to continue without a repair. */
  readonly ways?: readonly Partial<Advice>[];
}

/** Refuses with the code of what blocks the change, and the explanation of its cause on that host. */
export function refusalOf(finding: Finding, { code, about = finding.host, rule = "", ways = [] }: Blocking): Refusal {
  const shown = rootOf(finding).host === finding.host ? rootOf(finding) : finding;
  const { summary, details, fix } = shown.explanation;
  const symptom = shown === finding ? [] : [finding.explanation.summary, finding.explanation.details];
  const options = linesOfParagraphs(ways.map(({ text = "" }) => text));
  const remedies = [...(finding.remedies ?? []), ...ways.flatMap((way) => way.remedies ?? [])];
  const risks = ways.flatMap((way) => way.risks ?? []);
  const lines = [details, ...symptom, rule].flatMap((paragraphs) => linesOfParagraphs(paragraphs));
  const explanation = { summary, details: lines, fix: [...linesOfParagraphs(fix), ...options] };
  return new Refusal(code, explanation, { about, host: finding.host, risks, remedies });
}

type Refusals = Pick<PreflightResult, "refusals" | "transient">;

/** Keeps one refusal for each cause, a lost quorum first. A transient refusal may be a symptom, and explains nothing. */
export function refusalsOfCauses({ refusals, transient }: Refusals, findings: readonly Finding[]): Refusals {
  const shown = new Map<Finding, Refusal>();
  const isNew = (refusal: Refusal): boolean => {
    if (refusals.some((cause) => explains(cause, refusal))) return false;
    const root = rootOf(
      findings.findLast(({ code, host }) => code === refusal.code && host === refusal.host) ?? refusal,
    );
    const first = shown.get(root) ?? refusal;
    shown.set(root, first);
    return first.code === refusal.code;
  };
  const rank = ({ code }: Refusal): number => (code === "etcd-down" ? 0 : 1);
  return {
    refusals: refusals.filter(isNew).toSorted((a, b) => rank(a) - rank(b)),
    transient: transient.filter(isNew),
  };
}
