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
  identitySchema,
  logInSchema,
  masterRoles,
  namesSchema,
  nodeBindingSchema,
  omitUndefined,
  returnSchema,
  rolesSchema,
  timeSchema,
  withDeclaredHosts,
  withField,
  withOperations,
} from "./ledger.ts";

const mapSchema = <T extends z.ZodType>(valueSchema: T) => z.record(z.string(), valueSchema).default({});
const nameListSchema = z.array(z.string()).default([]);
const oldReturnSchema = returnSchema.extend({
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

/** All keys of the older state formats, including temporary ones. An update deletes them from the state. */
export const legacyKeys: readonly string[] = [
  ...Object.keys(legacyKeysSchema.shape),
  ...["leaving", "unfinished", "leavingMembers", "returning", "leavingNodes"],
];

export interface DeclaredAddresses {
  readonly masters: Readonly<Record<string, string>>;
  readonly etcdHosts: Readonly<Record<string, string>>;
}

/** Builds an old operation's id and state. Every resource computes the same id, so migrating causes no update. */
const migratedFields = (isUnfinished: boolean, ...idParts: readonly (string | number | undefined)[]) =>
  ({
    id: `inherited-${sha256Hex(idParts.join(" ")).slice(0, 16)}`,
    state: isUnfinished ? "open" : "done",
    inherited: true,
  }) as const;

function masterOperations(keys: LegacyKeys, { masters }: DeclaredAddresses): Operations<"master"> {
  // A state without `begun` does not show which retirements have finished, so all of them count as unfinished.
  const unfinishedMasters = keys.begun ?? keys.retired;
  const retirements = mapValues(keys.retired, (address, name): Operation<"master"> => {
    const { left, marks } = keys.known[name] ?? {};
    const stored = { ...(left !== undefined && { left }), ...(marks && { marks }) };
    return {
      ...migratedFields(name in unfinishedMasters, "retire", name),
      address,
      roles: masterRoles,
      direction: "out",
      ...stored,
    };
  });
  const joins = mapValues(masters, (address, name): Operation<"master"> | undefined => {
    const joinFields = { address, roles: masterRoles, direction: "in" } as const;
    if ([...keys.adopting, ...keys.begunAdoptions].includes(name))
      return {
        ...migratedFields(keys.begunAdoptions.includes(name), "adopt", name),
        ...joinFields,
        source: "scale-up",
      };
    const left = keys.begunReturns[name]?.left ?? keys.lastReturn[name];
    if (left === undefined) return undefined;
    const { anew, ...stored } = keys.begunReturns[name] ?? {
      anew: undefined,
      left,
      wasOut: true,
      machine: machineOf(""),
    };
    const source = anew === true ? "archive" : "disk";
    return { ...migratedFields(name in keys.begunReturns, "return", name, left), ...joinFields, source, ...stored };
  });
  return { ...joins, ...retirements };
}

function memberOperations(keys: LegacyKeys, { masters }: DeclaredAddresses): Operations<"etcd"> {
  const hasBegun = (name: string): boolean => keys.begunMembers.includes(name);
  const rejoins = mapValues(
    filterKeys(masters, (name) => hasBegun(name) || keys.joining.includes(name)),
    (address, name): Operation<"etcd"> => ({
      ...migratedFields(hasBegun(name), "rejoin", name),
      ...{ address, roles: ["etcd"], direction: "in", source: "disk" },
    }),
  );
  const removals = mapValues(keys.membersOut, (host, name): Operation<"etcd"> => ({
    ...migratedFields(hasBegun(name), "remove member", name, ...host.roles),
    ...host,
    direction: "out",
  }));
  return { ...rejoins, ...removals };
}

const nodeOperations = ({ nodesOut }: LegacyKeys): Operations<"node"> =>
  mapValues(nodesOut, ({ address, created }, name): Operation<"node"> => ({
    ...migratedFields(false, "retire node", name, created),
    ...{ address, roles: ["node"], direction: "out" },
  }));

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
