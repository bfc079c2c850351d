/** The first two state formats do not show whether a return or a rejoin has finished. Only a confirmed one resumes. */
import { manualPathInProject } from "../../formats/text/own-command.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import type { DecisionFacts, DecisionInput } from "./decision.ts";
import { type Ledger, type Operation, isRemoval, isUnfinished, listOperations, updateOperations } from "./ledger.ts";

export const isUnconfirmed = (operation: Operation): boolean =>
  operation.inherited === true && !isRemoval(operation) && isUnfinished(operation);

const resumeRiskName = (name: string): string => `resume:${name}`;

/**
 * Resumes a master's return or etcd join that an older version of this program left unfinished, under a new id. Either
 * the last run's log or the administrator must confirm that the run was interrupted.
 */
export const resumeLegacyOperations = (ledger: Ledger, facts: DecisionFacts, newId: DecisionInput["newId"]): Ledger =>
  updateOperations(ledger, ({ name, role, operation }) => {
    if (!isUnconfirmed(operation)) return undefined;
    // The last run's log is only trusted while the operation is `open`. Later, it may be the log of another run.
    const isInterrupted = facts.wasInterrupted && operation.state === "open";
    const isConfirmed = isInterrupted || facts.provisionalChange.settings.acknowledge.includes(resumeRiskName(name));
    return isConfirmed ? { id: newId(role, name), inherited: undefined, followUp: undefined } : undefined;
  });

/** Refuses each return or etcd join that an older version of this program began, until the user acknowledges it. */
export const refuseUnconfirmedOperations = (ledger: Ledger): Refusal[] =>
  listOperations(ledger).flatMap(({ name, role, operation }) => {
    if (!isUnconfirmed(operation) || operation.followUp || operation.state !== "waiting") return [];
    const action = role === "etcd" ? `add ${name} to etcd` : `restore ${name}`;
    const explanation = {
      summary: `An earlier attempt to ${action} may not have finished.`,
      details: `An older version of this program did not record the result. ${name} is not fully in service now. Either the attempt was interrupted, or someone stopped services on ${name} later.`,
      fix: [
        `To finish the attempt and start the services on ${name}, acknowledge \`${resumeRiskName(name)}\`.`,
        `If someone stopped services on ${name} on purpose, see ${manualPathInProject("docs/stopped-run.md#operations-from-an-older-state")}.`,
      ],
    };
    return new Refusal("operation-unclear", explanation, { about: name, risks: [resumeRiskName(name)] });
  });
