/** Records where the hosts that are being retired keep their credentials and audit logs, before anything is destroyed. */
import { configuredContentOf, hasUnparsableConfig } from "../cluster/archive/configured-content.ts";
import { findCredentialPaths } from "../cluster/credentials/configured.ts";
import { type Ledger, isRemoval, updateOperations } from "../engine/ledger/ledger.ts";
import type { World } from "../engine/model/world.ts";
import { ifReachable } from "../formats/facts.ts";

/** Adds the paths in a master's configuration. If nothing is known of that, those of the other masters are assumed. */
export function auditLogPathsOf(name: string, hosts: World["hosts"], earlier: readonly string[] = []): string[] {
  const own = ifReachable(hosts[name]);
  const isKnown = earlier.length > 0 || (own?.files.masterConfig !== undefined && !hasUnparsableConfig(own));
  const sources = isKnown ? [own] : Object.values(hosts).map((facts) => ifReachable(facts));
  return [...new Set([...earlier, ...sources.flatMap((facts) => configuredContentOf(facts).auditLogs)])];
}

export const withCredentialPaths = (ledger: Ledger, { hosts }: World): Ledger =>
  updateOperations(ledger, ({ name, operation }) => {
    if (!isRemoval(operation) || operation.state !== "open") return undefined;
    const auditLogs = operation.kind === "retirement" ? auditLogPathsOf(name, hosts, operation.auditLogs) : [];
    return {
      credentialPaths: findCredentialPaths(ifReachable(hosts[name]), operation.credentialPaths),
      ...(auditLogs.length > 0 && { auditLogs }),
    };
  });
