import type { z } from "zod";
import { escapeControls } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { type Ledger, type Removal, ledgerSchema, ledgerVersion, removalsOn } from "./ledger.ts";
import { type DeclaredAddresses, migrateToLedger, legacyKeysSchema } from "./migrate.ts";

const startOverAdvice = "run `pulumi destroy`, which changes no host, and then `pulumi up`";

function parseOrRefuse<T>(schema: z.ZodType<T>, value: unknown, pathPrefix: readonly string[]): T {
  const { data, error } = schema.safeParse(value);
  if (error === undefined) return data;
  const [{ path, message } = { path: [], message: "" }] = error.issues;
  const location = escapeControls([...pathPrefix, ...path.map(String)].join(".")).slice(0, 200);
  throw new Refusal(
    "state-invalid",
    `the stack's state is damaged at ${location} (${escapeControls(message)}). Import an earlier state with \`pulumi stack import\`, or ${startOverAdvice}`,
  );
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
    throw new Refusal(
      "state-newer",
      `the stack's state has format ${rawLedger.version}, and this release reads formats up to ${ledgerVersion}. Install the release that wrote it, or ${startOverAdvice}`,
    );
  return parseOrRefuse(ledgerSchema, rawLedger, ["ledger"]);
}

/** Returns the masters and etcd hosts whose latest stored operation is a removal. @throws Refusal */
export function removedHostsIn(properties: object): Record<string, Removal> {
  const ledger = parseLedger({ ...properties }, { masters: {}, etcdHosts: {} });
  return { ...removalsOn(ledger, "etcd"), ...removalsOn(ledger, "master") };
}
