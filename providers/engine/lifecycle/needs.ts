/** What a step needs in order to be safe. The engine checks it on fresh facts just before the step, for any driver. */
import type { PoolServer } from "../../cluster/haproxy/server-state.ts";
import { explanationText } from "../../formats/text/explained-error.ts";
import type { RefusalCode } from "../../formats/text/refusal-codes.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { requireEngineAlive } from "../../remote/machine/engine.ts";
import type { Step } from "../model/step.ts";
import type { ChangedFacts } from "./fact-cache.ts";
import { type StepContext, actionOf } from "./session.ts";
import { requireChangeAllowed } from "./step-context.ts";

interface Needs {
  "quorum after removal": { readonly host: string; readonly member: string };
  /** A stopped member still counts for the quorum, so the others must reach it alone. */
  "quorum while stopped": { readonly host: string; readonly member: string };
  "backup and CAs kept": { readonly host: string };
  "etcd ready for member": { readonly host: string };
  "other API servers ready": { readonly host: string };
  "other server in pools": { readonly balancer: string; readonly servers: readonly PoolServer[] };
  "other master in pools": { readonly balancer: string; readonly host: string };
}

export type Need<Name extends keyof Needs = keyof Needs> = { [N in Name]: { readonly is: N } & Needs[N] }[Name];

export interface NeedVerdict {
  /** Why the need is not met. Empty if it is. */
  readonly reasons: readonly Refusal[];
  /** How long to wait for the reasons to clear. By default, the step is refused at once. */
  readonly waitSeconds?: number;
}

interface NeedRule<Name extends keyof Needs> {
  /** The facts to read again. */
  readonly facts: ChangedFacts;
  readonly code: RefusalCode;
  readonly check: (context: StepContext, need: Need<Name>) => Promise<NeedVerdict>;
}

export type NeedRules = { readonly [Name in keyof Needs]: NeedRule<Name> };

export const backoffSeconds = (attempt: number): number => Math.min(2 ** attempt, 16);

/** Waits until all needs are met together. A step calls this again before each retry. @throws Refusal if they are not */
export async function awaitNeeds(context: StepContext, step: Step): Promise<void> {
  const { session } = context;
  const { needs, whenRefused } = actionOf(step, session.chain);
  const { clock } = session.driver;
  const startedAt = clock.now();
  for (let attempt = 0; ; attempt += 1) {
    const unmet = await firstUnmet(context, needs?.(step) ?? []);
    if (unmet === undefined) return requireChangeAllowed(context);
    const { code, reasons, waitSeconds = 0 } = unmet;
    const secondsLeft = waitSeconds - (clock.now() - startedAt) / 1000;
    const outcome = whenRefused?.(step) ?? `The step on ${step.host} was not started`;
    if (secondsLeft <= 0) throw Refusal.ofAll(code, reasons, `${outcome}, because a safety check failed.`);
    const problems = reasons.map(({ explanation }) => explanationText({ ...explanation, fix: undefined }));
    context.log(`waiting up to ${Math.ceil(secondsLeft)} s for this problem to clear: ${problems.join(" ")}`);
    await clock.sleep(Math.min(backoffSeconds(attempt), secondsLeft));
    session.interruption.throwIfCancelled();
    await requireEngineAlive();
  }
}

async function firstUnmet(context: StepContext, needs: readonly Need[]) {
  const ruleOf = ({ is }: Need) => context.session.chain.needRules[is] as NeedRule<keyof Needs>;
  for (const need of needs) context.session.forget(ruleOf(need).facts, "balancer" in need ? need.balancer : need.host);
  for (const need of needs) {
    const verdict = await ruleOf(need).check(context, need);
    if (verdict.reasons.length > 0) return { ...verdict, code: ruleOf(need).code };
  }
  return undefined;
}
