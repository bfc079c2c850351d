/**
 * Converts the refusals in Preflight's results to their messages, for tests that compare text. It also asserts that
 * each refusal's code and risks agree with its message.
 */
import assert from "node:assert/strict";
import type { PreflightResult } from "../../providers/engine/model/check-result.ts";
import type { Change, KnownIdentities, World } from "../../providers/engine/model/world.ts";
import type { HostAddresses } from "../../providers/formats/facts.ts";
import { manualPath } from "../../providers/formats/text/own-command.ts";
import { Refusal, missingRisks, refusalTexts } from "../../providers/formats/text/refusal.ts";
import { resourceChain } from "../../providers/resources/chain.ts";
import { runPreflightChecks } from "../../providers/resources/preflight/run-checks.ts";

type WithMessages<Value> = Value extends readonly Refusal[] ? readonly string[] : Value;
export type ResultWithMessages<Told = PreflightResult> = { readonly [Key in keyof Told]: WithMessages<Told[Key]> };

/** Two refusals must count as the same exactly if their texts are equal. */
const isSameAs = Reflect.get(Refusal.prototype, "isSameAs");
function checkedIsSameAs(this: Refusal, other: Refusal): boolean {
  const isSame = isSameAs.call(this, other);
  const both = [this, other].map(({ code, about, message }) => `${code} (${about}): ${message}`).join("\n");
  assert.equal(
    isSame,
    this.message === other.message,
    `the same code and subject, or the same text, but not both:\n${both}`,
  );
  return isSame;
}

/** Returns the risks that a message asks the user to acknowledge. */
const risksIn = (text: string): Set<string> =>
  new Set([...text.matchAll(/\b[Aa]cknowledge `([^`\s]+)`/g)].map(([, risk = ""]) => risk));

/** Asserts that each refusal has the risks in its message, and that only equal messages share a code and subject. */
export function checkedRefusals(refusals: readonly Refusal[]): readonly Refusal[] {
  for (const [at, refusal] of refusals.entries()) {
    assert.deepEqual(missingRisks([refusal]), [...risksIn(refusal.message)], refusal.message);
    for (const other of refusals.slice(0, at)) checkedIsSameAs.call(other, refusal);
  }
  return refusals;
}

/** Converts the result of all checks, or of a single check. */
export function withRefusalMessages<Told extends Partial<PreflightResult>>(reported: Told): ResultWithMessages<Told> {
  const { refusals, transient } = reported;
  checkedRefusals([...(refusals ?? []), ...(transient ?? [])]);
  return {
    ...reported,
    ...(refusals && { refusals: refusalTexts(refusals) }),
    ...(transient && { transient: refusalTexts(transient) }),
  } as ResultWithMessages<Told>;
}

/** Preflight drops duplicates from its result, so their comparisons are checked while it runs. */
export function preflightTexts(
  world: World,
  change: Change,
  before: HostAddresses | undefined,
  ...lastUp: [KnownIdentities?, (readonly string[])?]
): ResultWithMessages {
  Refusal.prototype.isSameAs = checkedIsSameAs;
  try {
    return withRefusalMessages(runPreflightChecks(world, change, before, resourceChain, ...lastUp));
  } finally {
    // Other test files share this process.
    Refusal.prototype.isSameAs = isSameAs;
  }
}

/** Creates refusals with these messages and an arbitrary code. */
export const refusalsWithMessages = (...texts: readonly string[]): Refusal[] =>
  texts.map((text) => new Refusal("change-refused", { summary: text }, { about: text }));

/** Returns the end of a rendered refusal: its code, and the section of the manual that explains it. */
export const manualReference = (code = "change-refused", section = "other-errors"): string =>
  `\n\n  Error code: ${code}\n  See ${manualPath(`docs/reference/errors.md#${section}`)}`;

/** The first line of the page that is shown instead of the plan. */
export const refusedHeading = "The change was refused. Nothing was changed.";
