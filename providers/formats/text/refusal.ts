import { manualLine } from "./own-command.ts";
import { type RefusalCode, manualPlaceByCode } from "./refusal-codes.ts";

/** What is known of a refusal besides its code and its text. */
export interface RefusalFacts {
  /** The host, member, pool or line that tells it from other refusals of the same code. */
  readonly about?: string;
  /** Names that `openshift-masters:acknowledge` would need to let it pass. */
  readonly risks?: readonly string[];
  readonly cause?: unknown;
}

/**
 * Policy says no, and nothing was touched. The message is one sentence for the administrator: what was attempted,
 * where (host, file, line, key), what was seen, what to do.
 */
export class Refusal extends Error {
  override readonly name = "Refusal";
  readonly code: RefusalCode;
  readonly about: string;
  readonly risks: readonly string[];

  constructor(code: RefusalCode, text: string, { about = "", risks = [], cause }: RefusalFacts = {}) {
    super(text, cause === undefined ? undefined : { cause });
    this.code = code;
    this.about = about;
    this.risks = risks;
  }

  /** Several reasons as one refusal, with the risks of all. */
  static ofAll(code: RefusalCode, reasons: readonly Refusal[], beginning = ""): Refusal {
    const risks = reasons.flatMap((reason) => reason.risks);
    return new Refusal(code, beginning + refusalTexts(reasons).join("; "), { risks });
  }

  /** The same refusal with its place in front, a host or a file, which is a part of what it is about. */
  at(place: string): Refusal {
    const about = this.about === "" ? place : `${place}: ${this.about}`;
    return new Refusal(this.code, `${place}: ${this.message}`, { about, risks: this.risks });
  }

  /** Two refusals are the same by code and subject, whatever their words. */
  isSameAs(other: Refusal): boolean {
    return this.code === other.code && this.about === other.about;
  }
}

/** A plan lacks facts because a host could not be asked. Preflight reports that host by a refusal of its own. */
export class FactsUnavailable extends Refusal {
  constructor(text: string, facts?: RefusalFacts) {
    super("unanswered", text, facts);
  }
}

/** Where the manual explains a refusal: its last line on the screen. */
export const manualLineOf = ({ code }: Refusal): string => manualLine(manualPlaceByCode[code]);

export const refusalTexts = (refusals: readonly Refusal[]): string[] => refusals.map(({ message }) => message);

/** Each refusal once, in the order in which they come first. */
export const dedupeRefusals = (refusals: readonly Refusal[]): Refusal[] =>
  refusals.filter((refusal, at) => !refusals.slice(0, at).some((earlier) => earlier.isSameAs(refusal)));

/** What the work returns; undefined when it throws a Refusal. */
export function undefinedIfRefused<T>(work: () => T): T | undefined {
  try {
    return work();
  } catch (error) {
    if (error instanceof Refusal) return undefined;
    throw error;
  }
}

/** Runs the work, and puts the place in front of a Refusal that it throws. */
export function withRefusalContext<T>(place: string, work: () => T): T {
  try {
    return work();
  } catch (error) {
    if (error instanceof Refusal) throw error.at(place);
    throw error;
  }
}

/** What an error says, whatever was thrown. */
export const messageOf = (error: unknown): string => (error instanceof Error ? error.message : String(error));

/** Names that `openshift-masters:acknowledge` lacks, each once, in the order in which the refusals ask for them. */
export const missingRisks = (refusals: readonly Refusal[]): string[] => [
  ...new Set(refusals.flatMap(({ risks }) => risks)),
];

/** The whole value, as it stands in `Pulumi.<stack>.yaml` below `config:`, with what is acknowledged there already. */
export const acknowledgeLine = (acknowledged: readonly string[], missing: readonly string[]): string =>
  `  openshift-masters:acknowledge: [${[...new Set([...acknowledged, ...missing])].join(", ")}]`;
