/**
 * Returns, rejoins and adoptions that come from a state without a ledger. Such a state looks the same after a killed
 * run and after a finished one, and since then an administrator may have taken the host out on purpose.
 */
import type { DecisionFacts, DecisionInput } from "../../engine/ledger/decision.ts";
import { type Ledger, isUnfinished, listOperations, updateOperations } from "../../engine/ledger/ledger.ts";
import { Refusal } from "../../formats/text/refusal.ts";

const resumeRisk = (name: string): string => `resume:${name}`;

/** An operation that the transcript or the administrator confirms as interrupted goes on like a new one. */
export const resumeInherited = (ledger: Ledger, facts: DecisionFacts, newId: DecisionInput["newId"]): Ledger =>
  updateOperations(ledger, ({ name, role, operation }) => {
    if (operation.inherited !== true || operation.direction !== "in" || !isUnfinished(operation)) return undefined;
    // the transcript is about the run that stored `open`; after that, it may be about any other
    const isInterrupted = facts.wasInterrupted && operation.state === "open";
    const isConfirmed = isInterrupted || facts.survey.settings.acknowledge.includes(resumeRisk(name));
    return isConfirmed ? { id: newId(role, name), inherited: undefined, followUp: undefined } : undefined;
  });

/** Those that would start something, and wait for an acknowledgement. */
export const unclearOperations = (ledger: Ledger): Refusal[] =>
  listOperations(ledger).flatMap(({ name, role, operation: { inherited, followUp, direction, state } }) => {
    if (inherited !== true || followUp === true || direction !== "in" || state !== "waiting") return [];
    const text = `an earlier release began to ${role === "etcd" ? `join ${name} to etcd` : `restore ${name}`}, and did not record whether it finished. The host is not fully in service, and nothing is started there. If that run was interrupted, acknowledge \`${resumeRisk(name)}\``;
    return new Refusal("operation-unclear", text, { about: name, risks: [resumeRisk(name)] });
  });
