import { ExplainedError, type Explanation, verbatim } from "./explained-error.ts";
import type { RefusalCode } from "./refusal-codes.ts";

/** `undo-edit` puts an entry back as it was before the change. `repair` makes a host reachable and healthy. */
type HostAction =
  | "undo-edit"
  | "delete-entry"
  | "delete-balancer"
  | "leave-etcd"
  | "keep-etcd"
  | "repair"
  | "repair-etcd"
  | "save"
  | "remove-member"
  | "release-address"
  | "merge-keys"
  | "power-off";

/** One of the alternatives in a refusal's `fix`, up to the next run. `manual` is work that only the text describes. */
export type Remedy = { readonly and?: Remedy } & Readonly<
  | { do: "acknowledge"; risk: string }
  | { do: HostAction; hosts: readonly string[] }
  | { do: "declare"; host: string; list: "masters" | "nodes" | "etcd.hosts"; address?: string | undefined }
  | { do: "run"; host: string; command: string }
  | { do: "clear-state" | "restart-later" | "disarm" | "manual" }
>;

export interface RefusalOptions {
  /** The host, member, pool or line that distinguishes this refusal from others with the same code. */
  readonly about?: string;
  /** The host that the refusal is about, if `about` is not its name. */
  readonly host?: string;
  /** The risks that the user can add to `openshift-masters:acknowledge` to override the refusal. */
  readonly risks?: readonly string[];
  /** The remedies besides `risks`. A bare action applies to the host in `about`. */
  readonly remedies?: readonly (Remedy | HostAction)[];
  readonly cause?: unknown;
}

/** An error for an action that a safety rule forbids. The action was not started. */
export class Refusal extends ExplainedError {
  override readonly name = "Refusal";
  readonly code: RefusalCode;
  readonly about: string;
  readonly host: string;
  readonly risks: readonly string[];
  readonly remedies: readonly Remedy[];
  /** The acknowledged risks that the change does not need. The line to paste leaves them out. */
  readonly staleRisks: readonly string[] = [];

  constructor(code: RefusalCode, explanation: Explanation, options: RefusalOptions = {}) {
    const { about = "", host = about, risks = [], remedies = [], cause } = options;
    super(explanation, { cause });
    this.code = code;
    this.about = about;
    this.host = host;
    const others = remedies.map((remedy) => (typeof remedy === "string" ? { do: remedy, hosts: [about] } : remedy));
    this.remedies = [...risks.map((risk): Remedy => ({ do: "acknowledge", risk })), ...others];
    this.risks = this.remedies.flatMap((remedy) => (remedy.do === "acknowledge" ? remedy.risk : []));
  }

  /** Combines several refusals into one that lists them all, and has all of their remedies. */
  static ofAll(code: RefusalCode, reasons: readonly Refusal[], summary: string): Refusal {
    const remedies = reasons.flatMap((reason) => reason.remedies);
    return new Refusal(code, { summary, details: refusalTexts(reasons).map((text) => `- ${text}`) }, { remedies });
  }

  /** Returns a copy of this refusal with a location, such as a host or a file, prefixed to its summary and `about`. */
  at(location: string): Refusal {
    const about = this.about === "" ? location : `${location}: ${this.about}`;
    const summary = `${location}: ${this.explanation.summary}`;
    return new Refusal(this.code, { ...this.explanation, summary }, { about, remedies: this.remedies });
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

/** Runs `work`, and returns its result or the Refusal that it throws. Any other error is thrown on. */
export function orRefusal<T>(work: () => T): T | Refusal {
  try {
    return work();
  } catch (error) {
    if (error instanceof Refusal) return error;
    throw error;
  }
}

export function undefinedIfRefused<T>(work: () => T): T | undefined {
  const result = orRefusal(work);
  return result instanceof Refusal ? undefined : result;
}

/** Runs `work`, and prefixes the location to any Refusal that it throws. */
export function withRefusalContext<T>(location: string, work: () => T): T {
  const result = orRefusal(work);
  if (result instanceof Refusal) throw result.at(location);
  return result;
}

/** Returns the distinct risks that the user would have to acknowledge, in the order of the refusals. */
export const missingRisks = (refusals: readonly Refusal[]): string[] => [
  ...new Set(refusals.flatMap(({ risks }) => risks)),
];

export const withStaleRisks = (refusals: readonly Refusal[], staleRisks: readonly string[]): Refusal[] =>
  refusals.map((refusal) => Object.assign(refusal, { staleRisks }));

/** Formats the line to paste under `config:` in `Pulumi.<stack>.yaml`. A host's new id replaces its earlier one. */
export function acknowledgeLine(old: readonly string[], stale: readonly string[], added: readonly string[]): string {
  const subjectOf = (risk: string): string => risk.replace(/^(\w+-changed:[^:]+):.*/, "$1");
  const kept = old.filter((risk) => !stale.includes(risk) && !added.map(subjectOf).includes(subjectOf(risk)));
  return verbatim(`openshift-masters:acknowledge: [${[...new Set([...kept, ...added])].join(", ")}]`);
}
