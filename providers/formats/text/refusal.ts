import { ExplainedError, type Explanation, verbatim } from "./explained-error.ts";
import type { RefusalCode } from "./refusal-codes.ts";

export interface RefusalOptions {
  /** The host, member, pool or line that distinguishes this refusal from others with the same code. */
  readonly about?: string;
  /** The risks that the user can add to `openshift-masters:acknowledge` to override the refusal. */
  readonly risks?: readonly string[];
  readonly cause?: unknown;
}

/** An error for an action that a safety rule forbids. The action was not started. */
export class Refusal extends ExplainedError {
  override readonly name = "Refusal";
  readonly code: RefusalCode;
  readonly about: string;
  readonly risks: readonly string[];

  constructor(code: RefusalCode, explanation: Explanation, { about = "", risks = [], cause }: RefusalOptions = {}) {
    super(explanation, { cause });
    this.code = code;
    this.about = about;
    this.risks = risks;
  }

  /** Combines several refusals into one that lists them all, and has all of their risks. */
  static ofAll(code: RefusalCode, reasons: readonly Refusal[], summary: string): Refusal {
    const risks = reasons.flatMap((reason) => reason.risks);
    return new Refusal(code, { summary, details: refusalTexts(reasons).map((text) => `- ${text}`) }, { risks });
  }

  /** Returns a copy of this refusal with a location, such as a host or a file, prefixed to its summary and `about`. */
  at(location: string): Refusal {
    const about = this.about === "" ? location : `${location}: ${this.about}`;
    const summary = `${location}: ${this.explanation.summary}`;
    return new Refusal(this.code, { ...this.explanation, summary }, { about, risks: this.risks });
  }

  /** Checks whether two refusals have the same `code` and `about`. The wording of the message does not matter. */
  isSameAs(otherRefusal: Refusal): boolean {
    return this.code === otherRefusal.code && this.about === otherRefusal.about;
  }
}

/** Thrown when planning needs data from a host that could not be queried. Preflight reports that host separately. */
export class FactsUnavailable extends Refusal {
  constructor(explanation: Explanation, options?: RefusalOptions) {
    super("facts-unavailable", explanation, options);
  }
}

export const refusalTexts = (refusals: readonly Refusal[]): string[] => refusals.map(({ message }) => message);

export const dedupeRefusals = (refusals: readonly Refusal[]): Refusal[] =>
  refusals.filter((refusal, at) => !refusals.slice(0, at).some((earlier) => earlier.isSameAs(refusal)));

export function undefinedIfRefused<T>(work: () => T): T | undefined {
  try {
    return work();
  } catch (error) {
    if (error instanceof Refusal) return undefined;
    throw error;
  }
}

/** Runs `work`, and prefixes the location to any Refusal that it throws. */
export function withRefusalContext<T>(location: string, work: () => T): T {
  try {
    return work();
  } catch (error) {
    if (error instanceof Refusal) throw error.at(location);
    throw error;
  }
}

/** Returns the distinct risks that the user would have to acknowledge, in the order of the refusals. */
export const missingRisks = (refusals: readonly Refusal[]): string[] => [
  ...new Set(refusals.flatMap(({ risks }) => risks)),
];

/** Formats the line to paste under `config:` in `Pulumi.<stack>.yaml`, including the risks already acknowledged. */
export const acknowledgeLine = (acceptedRisks: readonly string[], newRisks: readonly string[]): string =>
  verbatim(`openshift-masters:acknowledge: [${[...new Set([...acceptedRisks, ...newRisks])].join(", ")}]`);
