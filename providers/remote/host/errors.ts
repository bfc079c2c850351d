import { ExplainedError, type Explanation } from "../../formats/text/explained-error.ts";
import { escapeAsOneLine, escapeControls, lastLines } from "../../formats/text/quote.ts";

/**
 * What is known about the host after a failure: nothing was done (`not-done`), the command ran and returned an error
 * (`failed`), or the command was interrupted and may have done all, some or none of its work (`unknown`).
 */
export type FailureOutcome = "not-done" | "failed" | "unknown";

/** A step damaged its host and could damage other hosts too. The run stops instead of skipping the failed host. */
export class FatalHostError extends ExplainedError {
  override readonly name = "Harm";
}

export interface RemoteFailure {
  readonly host: string;
  /** The action that was attempted, in its -ing form: `reading haproxy.cfg`. */
  readonly what: string;
  readonly outcome: FailureOutcome;
  /** See `RemoteError`. By default, it is that of the cause, or else true if the command ran to its end. */
  readonly hostAnswered?: boolean;
  /** The observed failure: `exit 2`, `the connection was lost`. */
  readonly seen: string;
  /** Replaces the standard sentence about the outcome. */
  readonly details?: string;
  /** What the user can do about it, in full sentences. */
  readonly remedy?: string | undefined;
  readonly command?: string | undefined;
  /** The exit code, or null if none was received. */
  readonly exit?: number | null;
  /** The command's output. Only its last lines are shown. */
  readonly output?: string | undefined;
  /** How long the command ran, in milliseconds. */
  readonly took?: number | undefined;
  readonly cause?: unknown;
  readonly secrets?: readonly string[] | undefined;
}

/** A failure on a host or on the connection to it. Secrets are redacted, so the message is safe to show. */
export class RemoteError extends ExplainedError {
  override readonly name = "RemoteError";
  readonly host: string;
  readonly what: string;
  readonly outcome: FailureOutcome;
  /**
   * True if the host itself (not a bastion) accepted the login, so it is alive whatever failed afterwards. False if no
   * login was accepted, or if the connection was lost or no longer responds.
   */
  readonly hostAnswered: boolean;
  readonly command: string | undefined;
  readonly exit: number | null;
  readonly lastLines: readonly string[];
  /** How long the command ran, in milliseconds. Undefined if it was never sent. */
  readonly took: number | undefined;

  constructor(failure: RemoteFailure) {
    const clean = (text: string) => redact(text, failure.secrets ?? []);
    const outputTail = lastLines(clean(failure.output ?? ""), 8)
      // A probe's response is one line of base64, and may hold secrets.
      .filter((line) => line !== "" && !/^[A-Za-z0-9+/=]{65,}…?$/.test(line))
      .map((line) => escapeControls(line));
    super(explainFailure(failure, clean, outputTail), { cause: failure.cause });
    this.host = failure.host;
    this.what = clean(failure.what);
    this.outcome = failure.outcome;
    this.command = failure.command === undefined ? undefined : clean(failure.command);
    this.exit = failure.exit ?? null;
    const hasFinished = this.outcome === "failed" || this.exit !== null;
    this.hostAnswered =
      failure.hostAnswered ?? (failure.cause instanceof RemoteError ? failure.cause.hostAnswered : hasFinished);
    this.lastLines = outputTail;
    this.took = failure.took;
  }
}

/** Builds the error for a command that ran to its end, but gave a wrong result. */
export const failedOn = (
  { name }: { readonly name: string },
  what: string,
  seen: string,
  more?: Partial<RemoteFailure>,
): RemoteError => new RemoteError({ host: name, what, outcome: "failed", seen, ...more });

/** Returns the errors with the outcome `unknown`, including those inside an AggregateError. */
export function unknownOutcomeErrors(error: unknown): readonly RemoteError[] {
  if (error instanceof AggregateError) return error.errors.flatMap(unknownOutcomeErrors);
  return error instanceof RemoteError && error.outcome === "unknown" ? [error] : [];
}

const outcomeMessages: Record<FailureOutcome, string> = {
  "not-done": "The command was not run.",
  failed: "",
  unknown: "The command may have run completely, partly or not at all.",
};

function explainFailure(
  failure: RemoteFailure,
  clean: (text: string) => string,
  output: readonly string[],
): Explanation {
  const { what, host, seen, took, outcome, remedy = "" } = failure;
  const elapsedText = took === undefined ? "" : ` after ${formatSeconds(took)}`;
  const safe = (text: string): string => escapeControls(clean(text));
  const action = safe(what).replace(/^[a-z](?=[a-z-]*ing\b)/, (letter) => letter.toUpperCase());
  return {
    summary: `${action} ${safe(`on ${host} failed${elapsedText}: ${seen}`)}`,
    details: escapeAsOneLine(clean(failure.details ?? outcomeMessages[outcome])),
    output,
    fix: escapeAsOneLine(clean(remedy)),
  };
}

function formatSeconds(ms: number): string {
  return `${ms < 9950 ? (ms / 1000).toFixed(1) : (ms / 1000).toFixed(0)} s`;
}

/** Removes secrets and PEM private keys. Secrets under 3 characters are kept, as they occur in many words. */
export function redact(text: string, secrets: readonly string[]): string {
  const sortedSecrets = secrets.filter((s) => s.length >= 3).sort((a, b) => b.length - a.length);
  return sortedSecrets
    .reduce((clean, secret) => clean.replaceAll(secret, "[secret]"), text)
    .replace(/-----BEGIN ([A-Z ]*PRIVATE KEY)-----[^]*?(-----END \1-----|$)/g, "[private key]");
}

/** Returns the code of a file or network error, such as `ENOENT`, or else its message. */
export function errorCode(cause: unknown): string {
  if (!(cause instanceof Error)) return String(cause);
  return "code" in cause && typeof cause.code === "string" ? cause.code : cause.message;
}

/** The connection could not be opened. Each command that was waiting for it converts this to a RemoteError. */
export class NoConnection extends Error {
  override readonly name = "NoConnection";
  readonly remedy: string | undefined;

  constructor(message: string, remedy?: string, cause?: unknown) {
    super(message, cause === undefined ? {} : { cause });
    this.remedy = remedy;
  }
}

/** The host's key differs from its key in known_hosts, or is revoked. */
export class HostKeyMismatch extends NoConnection {}
