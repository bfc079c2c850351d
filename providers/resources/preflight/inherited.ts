/**
 * Handles returns, rejoins and adoptions from an old state without a ledger. Such a state looks the same after a killed
 * run and after a finished run, and an administrator may since have taken the host out of service on purpose.
 */
import type { DecisionFacts, DecisionInput } from "../../engine/ledger/decision.ts";
import { type Ledger, isUnfinished, listOperations, updateOperations } from "../../engine/ledger/ledger.ts";
import { Refusal } from "../../formats/text/refusal.ts";

const resumeRisk = (name: string): string => `resume:${name}`;

/** Resumes an operation as a new one if the last run's transcript or the administrator confirms the interruption. */
export const resumeInherited = (ledger: Ledger, facts: DecisionFacts, newId: DecisionInput["newId"]): Ledger =>
  updateOperations(ledger, ({ name, role, operation }) => {
    if (operation.inherited !== true || operation.direction !== "in" || !isUnfinished(operation)) return undefined;
    // The transcript only applies to the run that stored the state `open`. Later, it may come from any other run.
    const isInterrupted = facts.wasInterrupted && operation.state === "open";
    const isConfirmed = isInterrupted || facts.survey.settings.acknowledge.includes(resumeRisk(name));
    return isConfirmed ? { id: newId(role, name), inherited: undefined, followUp: undefined } : undefined;
  });

/** Returns a refusal for each inherited operation that would start a service and is waiting for an acknowledgement. */
export const unclearOperations = (ledger: Ledger): Refusal[] =>
  listOperations(ledger).flatMap(({ name, role, operation: { inherited, followUp, direction, state } }) => {
    if (inherited !== true || followUp === true || direction !== "in" || state !== "waiting") return [];
    const text = `an earlier release began to ${role === "etcd" ? `join ${name} to etcd` : `restore ${name}`}, and did not record whether it finished. The host is not fully in service, and nothing is started there. If that run was interrupted, acknowledge \`${resumeRisk(name)}\``;
    return new Refusal("operation-unclear", text, { about: name, risks: [resumeRisk(name)] });
  });
