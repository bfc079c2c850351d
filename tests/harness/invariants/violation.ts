/** The invariants that must hold after every run. */
export const invariants = {
  1: "Quorum was never at risk.",
  2: "Nothing that is declared, or belongs to somebody else, was drained, stopped or removed.",
  3: "Nothing was started or joined that the configuration change did not ask for.",
  4: "`up` did only what `preview` showed.",
  5: "After a successful `up`, a second one has nothing to do, and no declared host is left with something that we turned off.",
  6: "Following a refusal's advice leads out, never in a circle.",
  7: "A host lost its member or its Node only after it was backed up.",
  8: "A host lost its member or its Node only after each of its CAs was on a remaining host.",
  9: "No master left with the only copy of an encryption key, or with the API's only address.",
  10: "The recommended source has every write that any usable source has, or the page says what it lacks.",
  11: "Following the advice never wipes or abandons the newest data, unless the user chose to discard it.",
  12: "A recovery deleted no data, restored its source at most once, and let no client reach two clusters.",
} as const;

export interface Violation {
  readonly invariant: keyof typeof invariants;
  /** What went wrong, without host names, so that violations with the same text form one class. */
  readonly kind: string;
  readonly detail: string;
}

export const classOf = ({ invariant, kind }: Violation): string => `${invariant}: ${kind}`;

export const describeViolation = (violation: Violation): string => `${classOf(violation)} (${violation.detail})`;
