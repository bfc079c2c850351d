/**
 * Depends on a host's machine, and refuses to be deleted until the host is retired. Pulumi deletes no resource before
 * those that depend on it. The guard's id is the machine's id. It changes nothing on any host.
 */
import { observeRetiredHosts } from "../../checks/follow-up/collect.ts";
import { type DynamicProvider, refusalPage } from "../../engine/lifecycle/provider.ts";
import type { Session } from "../../engine/lifecycle/session.ts";
import { renderError } from "../../engine/pages/error-page.ts";
import { filterKeys } from "../../formats/collections.ts";
import { declaredHosts } from "../../formats/settings.ts";
import { escapeControls } from "../../formats/text/quote.ts";
import type { Refusal } from "../../formats/text/refusal.ts";
import { isReleased } from "./collect.ts";
import { refuseOtherMachine, refuseUndeclaredHost, refuseUnlessUnused, refuseWithoutRetirement } from "./refusals.ts";

export const machineGuardType = "MachineGuard";

export async function findReasonToKeep(session: Session, host: string): Promise<Refusal | undefined> {
  if (isReleased(host)) return undefined;
  const { ledger } = session.sharedFacts.decision ?? {};
  const refusal = refuseWithoutRetirement(host, session.settings, ledger);
  if (refusal !== undefined || ledger === undefined) return refusal;
  session.forget();
  return refuseUnlessUnused(host, await observeRetiredHosts(session, ledger, [host]));
}

/** Pulumi's provider server prints an error with its stack, and the engine then prints the message again. */
function errorForPulumi({ pages }: Session, refusal: Refusal): Error {
  const page = escapeControls(renderError(refusal, pages.log.columns), true);
  return Object.assign(new Error(`\n${page}`), { stack: "", toString: () => "A guard has kept a machine" });
}

export const machineGuardProvider = (session: () => Session): DynamicProvider => ({
  check: (olds, news) => {
    const inputs = filterKeys(news, (key) => key !== "__preview");
    const host = String(inputs["host"]);
    // An existing guard may outlive its host's entry.
    if (olds["host"] === host || Object.hasOwn(declaredHosts(session().settings), host))
      return Promise.resolve({ inputs });
    const reason = refusalPage({ session: session(), news: inputs }, [refuseUndeclaredHost(host)]);
    return Promise.resolve({ inputs, failures: [{ property: "", reason }] });
  },
  // Unlike `check`, this is also called before Pulumi deletes a machine in order to replace it. Unlike `delete`, it is
  // called in a preview, and its error stops a run with --continue-on-error.
  diff: (_id, olds, news) => {
    const host = String(olds["host"]);
    if (olds["machine"] === news["machine"]) return Promise.resolve({ changes: host !== news["host"] });
    return isReleased(host)
      ? Promise.resolve({ changes: true, replaces: ["machine"] })
      : Promise.reject(errorForPulumi(session(), refuseOtherMachine(host)));
  },
  create: (inputs) => Promise.resolve({ id: String(inputs["machine"]), outs: inputs }),
  update: (_id, _olds, news) => Promise.resolve({ outs: news }),
  delete: async (_id, { host }) => {
    const refusal = await findReasonToKeep(session(), String(host));
    if (refusal !== undefined) throw errorForPulumi(session(), refusal);
  },
});
