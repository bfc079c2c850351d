/**
 * Depends on a host's machine, and refuses to be deleted until the host is retired. Pulumi deletes no resource before
 * those that depend on it. The guard's id is the machine's id. It changes nothing on any host.
 */
import { observeRetiredHosts } from "../../checks/follow-up/collect.ts";
import { type DynamicProvider, refusalPage } from "../../engine/lifecycle/provider.ts";
import type { Session } from "../../engine/lifecycle/session.ts";
import type { Inputs } from "../../engine/model/inputs.ts";
import { renderError } from "../../engine/pages/error-page.ts";
import { declaredHosts } from "../../formats/settings.ts";
import { escapeControls } from "../../formats/text/quote.ts";
import type { Refusal } from "../../formats/text/refusal.ts";
import {
  isListedForRelease,
  refuseOtherMachine,
  refuseUndeclaredHost,
  refuseUnlessUnused,
  refuseWithoutRetirement,
  releaseVariable,
} from "./refusals.ts";

export const machineGuardType = "MachineGuard";

export const isReleased = (host: string): boolean => isListedForRelease(host, process.env[releaseVariable]);

export async function findReasonToKeep(session: Session, host: string): Promise<Refusal | undefined> {
  if (isReleased(host)) return undefined;
  const { ledger } = session.sharedFacts.decision ?? {};
  const refusal = refuseWithoutRetirement(host, session.settings, ledger);
  if (refusal !== undefined || ledger === undefined) return refusal;
  session.forget();
  return refuseUnlessUnused(host, await observeRetiredHosts(session, ledger, [host]));
}

const changedKeys = (olds: Inputs, news: Inputs): string[] =>
  ["host", "machine"].filter((key) => olds[key] !== news[key]);

function refuseInputs({ settings }: Session, olds: Inputs, news: Inputs): Refusal | undefined {
  const [oldHost, host] = [olds["host"], String(news["host"])];
  if (typeof oldHost !== "string")
    return Object.hasOwn(declaredHosts(settings), host) ? undefined : refuseUndeclaredHost(host);
  // A replacement is refused here and not only in `delete`, so that a preview refuses it before a new machine exists.
  return olds["machine"] === news["machine"] || isReleased(oldHost) ? undefined : refuseOtherMachine(oldHost);
}

export const machineGuardProvider = (session: () => Session): DynamicProvider => ({
  check: (olds, { __preview: _isPreview, ...inputs }) => {
    const refusal = refuseInputs(session(), olds, inputs);
    const reason = refusal && refusalPage({ session: session(), news: inputs }, [refusal]);
    return Promise.resolve({ inputs, ...(reason && { failures: [{ property: "", reason }] }) });
  },
  // Before Pulumi deletes a machine in order to replace it, it deletes the resources that would be replaced too.
  diff: (_id, olds, news) =>
    Promise.resolve({ changes: changedKeys(olds, news).length > 0, replaces: changedKeys(olds, news) }),
  create: (inputs) => Promise.resolve({ id: String(inputs["machine"]), outs: inputs }),
  delete: async (_id, { host }) => {
    const refusal = await findReasonToKeep(session(), String(host));
    if (refusal === undefined) return;
    const page = escapeControls(renderError(refusal, session().pages.log.columns), true);
    // Pulumi's provider server prints the error and its stack, and the engine then prints the message again.
    throw Object.assign(new Error(`\n${page}`), { stack: "", toString: () => "The machine was kept" });
  },
});
