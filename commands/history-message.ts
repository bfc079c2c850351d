/** Builds the message of an `up` for `pulumi stack history`, by comparing the configuration with the stored ledger. */
import { resolve } from "node:path";
import { z } from "zod";
import { backupSetTime } from "../providers/backup/sets.ts";
import { Catalogue } from "../providers/backup/store/catalogue.ts";
import { type Ledger, isUnfinished, listOperations } from "../providers/engine/ledger/ledger.ts";
import { type RequestedKind, requestsOf } from "../providers/engine/ledger/requests.ts";
import { pluralize } from "../providers/engine/pages/layout.ts";
import { checkSettings } from "../providers/formats/check-settings.ts";
import { groupBy } from "../providers/formats/collections.ts";
import type { Settings } from "../providers/formats/settings.ts";
import { expandHome } from "../providers/remote/machine/home.ts";
import { operationsText, nameOperations } from "../providers/remote/record/operations.ts";
import { preflight } from "../providers/resources/preflight/resource.ts";
import { retirementReport } from "../providers/resources/retirement-report/resource.ts";
import { projectFolder } from "./project.ts";
import { ledgerInState } from "./stack-state.ts";

/** Runs a pulumi command and returns its parsed JSON output. */
export type PulumiQuery = (...args: readonly string[]) => Promise<unknown>;

const configSchema = z.record(
  z.string(),
  z.object({ value: z.string().optional(), objectValue: z.unknown().optional() }),
);

/**
 * @param config the arguments that select the configuration file
 * @throws Error if the state or the configuration cannot be read
 */
export async function historyMessage(query: PulumiQuery, config: readonly string[]): Promise<string> {
  const [state, configured] = await Promise.all([query("stack", "export"), query("config", "--json", ...config)]);
  const [first, last] = [preflight, retirementReport].map((kind) => ledgerInState(state, kind));
  const recovery = await unrecordedRecovery(query, configured).catch(() => undefined);
  return (
    (recovery ? `after the etcd recovery ${recovery}: ` : "") +
    describeRequests(first, last, parseHostSettings(configured))
  );
}

const historySchema = z.array(z.object({ kind: z.string(), result: z.string(), startTime: z.string() }));

/** Returns the id of this cluster's last `recover` on this machine, unless an `up` is known to have succeeded since. */
async function unrecordedRecovery(query: PulumiQuery, configured: unknown): Promise<string | undefined> {
  const settings = parseHostSettings(configured, "backup");
  const archive = resolve(projectFolder(), expandHome(settings.backup.archive));
  const id = [...(await (await Catalogue.open({ archive, settings })).recoveries()).keys()].at(-1);
  if (id === undefined) return undefined;
  const isRecorded = historySchema
    .parse(await query("stack", "history", "--json", "--page-size", "100").catch(() => []))
    .some(
      ({ kind, result, startTime }) =>
        kind === "update" && result === "succeeded" && Date.parse(startTime) > backupSetTime(id),
    );
  return isRecorded ? undefined : id;
}

/** Reads only the keys that determine the hosts. Other keys may be secrets, which pulumi does not print. */
function parseHostSettings(configured: unknown, ...moreKeys: readonly string[]): Settings {
  const all = configSchema.parse(configured);
  const lists = ["masters", "nodes", "etcd", "acknowledge", ...moreKeys].map((key) => [
    key,
    all[`openshift-masters:${key}`]?.objectValue,
  ]);
  const balancers = z
    .record(z.string(), z.object({ address: z.string().optional() }))
    .safeParse(all["openshift-masters:loadBalancers"]?.objectValue);
  return checkSettings({
    ...(Object.fromEntries(lists) as object),
    loadBalancers: Object.fromEntries(Object.entries(balancers.data ?? {}).filter(([, { address }]) => address)),
    retireNodes: all["openshift-masters:retireNodes"]?.value === "true",
    inventory: {},
  });
}

/**
 * @param first the ledger of Preflight, which is the first resource
 * @param last the ledger of the last resource, which has only the operations that a run has completed
 */
export function describeRequests(first: Ledger | undefined, last: Ledger | undefined, settings: Settings): string {
  const stays = Object.keys(settings.masters);
  if (first === undefined || last === undefined) return `adopt ${pluralize(stays.length, "master")}`;
  const requests = requestsOf(first, settings);
  const requested = new Set(Object.values(requests).flat());
  const finished = new Set(listOperations(last).map(({ operation }) => operation.id));
  const resumed = listOperations(first)
    .filter(
      ({ role, operation }) =>
        !finished.has(operation.id) && (isUnfinished(operation) || (role === "node" && operation.state === "done")),
    )
    .filter(({ name, role }) => !requested.has(name) && !(role === "node" && name in settings.nodes));
  const resumedByKind = groupBy(resumed, ({ operation: { kind } }) => (kind === "reversal" ? "return" : kind));
  const of = (kind: RequestedKind): string[] =>
    [...requests[kind], ...(resumedByKind.get(kind) ?? []).map(({ name }) => name)].toSorted();
  const removals = { leaves: of("retirement"), members: of("member removal"), nodes: of("node retirement") };
  const returns = { returns: of("return"), replaces: of("replacement"), joins: of("rejoin") };
  const hosts = { stays, ...removals, ...returns, adopts: of("adoption"), adds: of("addition") };
  return operationsText(nameOperations(hosts, 10)) || "keep the masters as they are";
}
