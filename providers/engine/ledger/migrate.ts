/** Converts a stored state of format 1 (commit 3785390) or format 2 (commit b761816e) to the current format. */
import { z } from "zod";
import { labelsAndTaintsSchema } from "../../cluster/api/node-labels.ts";
import { filterKeys, mapValues } from "../../formats/collections.ts";
import { machineOf } from "../../formats/machines.ts";
import { sha256Hex } from "../../formats/text/sha256.ts";
import {
  type Identity,
  type Ledger,
  type Operation,
  type Operations,
  emptyLedger,
  newOperation,
  omitUndefined,
  withDeclaredHosts,
  withField,
  withOperations,
} from "./ledger.ts";
import {
  type OperationKind,
  identitySchema,
  logInSchema,
  namesSchema,
  nodeBindingSchema,
  returnFields,
  rolesSchema,
  timeSchema,
} from "./schema.ts";

const mapSchema = <T extends z.ZodType>(valueSchema: T) => z.record(z.string(), valueSchema).default({});
const nameListSchema = z.array(z.string()).default([]);
const oldReturnSchema = z.object({
  ...returnFields,
  wasOut: z.boolean(),
  address: z.string(),
  roles: rolesSchema,
  anew: z.literal(true).optional(),
});

/** The keys of the older state formats. Only Preflight stored `known`, `knownNodes` and the `begun…` keys. */
export const legacyKeysSchema = z.object({
  known: mapSchema(identitySchema.extend({ left: timeSchema.optional(), marks: labelsAndTaintsSchema.optional() })),
  called: mapSchema(namesSchema),
  logIns: mapSchema(logInSchema),
  retired: mapSchema(z.string()),
  begun: z.record(z.string(), z.string()).optional(),
  membersOut: mapSchema(z.object({ address: z.string(), roles: rolesSchema })),
  joining: nameListSchema,
  begunMembers: nameListSchema,
  adopting: nameListSchema,
  begunAdoptions: nameListSchema,
  begunReturns: mapSchema(oldReturnSchema),
  lastReturn: mapSchema(timeSchema),
  knownNodes: mapSchema(nodeBindingSchema),
  nodesOut: mapSchema(nodeBindingSchema),
});

type LegacyKeys = z.infer<typeof legacyKeysSchema>;

/** The properties in which any state format keeps the ledger, including temporary ones. An update replaces them all. */
export const ledgerKeys: readonly string[] = [
  ...["ledger", ...Object.keys(legacyKeysSchema.shape)],
  ...["leaving", "unfinished", "leavingMembers", "returning", "leavingNodes"],
];

export interface DeclaredAddresses {
  readonly masters: Readonly<Record<string, string>>;
  readonly etcdHosts: Readonly<Record<string, string>>;
}

/** Every resource computes the same id for an old operation, so migrating causes no update. */
const migrated = <K extends OperationKind>(
  kind: K,
  address: string,
  isOpen: boolean,
  ...idParts: readonly (string | number | undefined)[]
) =>
  ({
    ...newOperation(kind, `inherited-${sha256Hex(idParts.join(" ")).slice(0, 16)}`, address),
    state: isOpen ? "open" : "done",
    inherited: true,
  }) as const;

function masterOperations(keys: LegacyKeys, { masters }: DeclaredAddresses): Operations<"master"> {
  // A state without `begun` does not show which retirements have finished, so all of them count as unfinished.
  const unfinishedMasters = keys.begun ?? keys.retired;
  const retirements = mapValues(keys.retired, (address, name): Operation<"master"> => {
    const { left, marks } = keys.known[name] ?? {};
    const stored = { ...(left !== undefined && { left }), ...(marks && { marks }) };
    return { ...migrated("retirement", address, name in unfinishedMasters, "retire", name), ...stored };
  });
  const joins = mapValues(masters, (address, name): Operation<"master"> | undefined => {
    if ([...keys.adopting, ...keys.begunAdoptions].includes(name))
      return migrated("adoption", address, keys.begunAdoptions.includes(name), "adopt", name);
    const [begun, left] = [keys.begunReturns[name], keys.begunReturns[name]?.left ?? keys.lastReturn[name]];
    if (left === undefined) return undefined;
    const { anew, wasOut, ...stored } = begun ?? { anew: undefined, left, wasOut: true, machine: machineOf("") };
    const kind = anew ? "replacement" : wasOut ? "return" : "reversal";
    return { ...migrated(kind, address, begun !== undefined, "return", name, left), ...stored };
  });
  return { ...joins, ...retirements };
}

function memberOperations(keys: LegacyKeys, { masters }: DeclaredAddresses): Operations<"etcd"> {
  const hasBegun = (name: string): boolean => keys.begunMembers.includes(name);
  const rejoins = mapValues(
    filterKeys(masters, (name) => hasBegun(name) || keys.joining.includes(name)),
    (address, name) => migrated("rejoin", address, hasBegun(name), "rejoin", name),
  );
  const removals = mapValues(keys.membersOut, ({ address, roles }, name): Operation<"etcd"> => ({
    ...migrated("member removal", address, hasBegun(name), "remove member", name, ...roles),
    roles,
  }));
  return { ...rejoins, ...removals };
}

const nodeOperations = ({ nodesOut }: LegacyKeys): Operations<"node"> =>
  mapValues(nodesOut, ({ address, created }, name) =>
    migrated("node retirement", address, false, "retire node", name, created),
  );

export function migrateToLedger(keys: LegacyKeys, addresses: DeclaredAddresses): Ledger {
  // If a machine was being replaced, the stored etcd member id may belong to the old machine, so drop the id.
  const identities = mapValues(keys.known, ({ machine, member, node }, name) =>
    omitUndefined<Identity>({ machine, member: keys.begunReturns[name]?.anew === true ? undefined : member, node }),
  );
  let ledger = withDeclaredHosts(emptyLedger, addresses.masters, addresses.etcdHosts);
  ledger = withField(ledger, "identity", identities);
  ledger = withField(ledger, "node", { ...keys.nodesOut, ...keys.knownNodes });
  ledger = withField(ledger, "names", keys.called);
  ledger = withField(ledger, "logIn", keys.logIns);
  ledger = withOperations(ledger, "master", masterOperations(keys, addresses));
  ledger = withOperations(ledger, "etcd", memberOperations(keys, addresses));
  return withOperations(ledger, "node", nodeOperations(keys));
}
