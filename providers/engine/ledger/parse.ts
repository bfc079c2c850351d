import type { z } from "zod";
import type { Explanation } from "../../formats/text/explained-error.ts";
import { pulumiCli } from "../../formats/text/own-command.ts";
import { escapeControls } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { type Ledger, type Removal, removalsOn } from "./ledger.ts";
import { type DeclaredAddresses, legacyKeysSchema, migrateToLedger } from "./migrate.ts";
import { ledgerSchema, ledgerVersion, toStoredLedger } from "./schema.ts";

function refuseState(code: "state-invalid" | "state-newer", explanation: Explanation & { fix: string }): Refusal {
  const startOver = `Or start with a new state: run \`${pulumiCli("destroy")}\`, and then \`${pulumiCli("up")}\`. Here, \`destroy\` only deletes the state and changes no host. With a new state, a master that was retired earlier can no longer be restored from its own disk.`;
  const fix = [explanation.fix, startOver];
  return new Refusal(code, { ...explanation, fix }, { remedies: [{ do: "manual" }, { do: "clear-state" }] });
}

function parseOrRefuse<T>(schema: z.ZodType<T>, value: unknown, pathPrefix: readonly string[]): T {
  const { data, error } = schema.safeParse(value);
  if (error === undefined) return data;
  const [{ path, message } = { path: [], message: "" }] = error.issues;
  const location = escapeControls([...pathPrefix, ...path.map(String)].join(".")).slice(0, 200);
  throw refuseState("state-invalid", {
    summary: "The Pulumi state of this stack is damaged.",
    details: `The state's field ${location} is invalid: ${escapeControls(message)}`,
    fix: `If you have an earlier export or backup of the state, import it with \`${pulumiCli("stack", "import")}\`.`,
  });
}

/**
 * @param properties a resource's stored inputs or outputs, in any state format
 * @param addresses the hosts that those properties declare, which are only needed for a migration
 * @throws Refusal if an entry is invalid, or a later release wrote the state
 */
export function parseLedger(properties: Readonly<Record<string, unknown>>, addresses: DeclaredAddresses): Ledger {
  const rawLedger = properties["ledger"] as { readonly version?: unknown } | null | undefined;
  if (rawLedger === undefined) return migrateToLedger(parseOrRefuse(legacyKeysSchema, properties, []), addresses);
  if (typeof rawLedger?.version === "number" && rawLedger.version > ledgerVersion)
    throw refuseState("state-newer", {
      summary: "The Pulumi state was written by a newer release of openshift-masters.",
      details: `The state has format ${rawLedger.version}, but this release can only read formats up to ${ledgerVersion}.`,
      fix: `Upgrade openshift-masters to a release that can read format ${rawLedger.version}, such as the latest one.`,
    });
  return parseOrRefuse(ledgerSchema, rawLedger, ["ledger"]);
}

/** Returns the masters and etcd hosts whose latest stored operation is a removal. @throws Refusal */
export function removedHostsIn(properties: object): Record<string, Removal> {
  const ledger = parseLedger({ ...properties }, { masters: {}, etcdHosts: {} });
  return { ...removalsOn(ledger, "etcd"), ...removalsOn(ledger, "master") };
}

/** Returns the input in which a resource stores its ledger. An empty ledger needs none. */
export const ledgerInput = (ledger: Ledger): Readonly<Record<string, unknown>> =>
  Object.keys(ledger.hosts).length === 0 ? {} : { ledger: toStoredLedger(ledger) };
