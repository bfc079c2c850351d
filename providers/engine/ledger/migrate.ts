/** Derives a ledger from the keys of state format 1 (commit 3785390) and format 2 (commit b761816e). */
import { z } from "zod";
import { nodeMarksSchema } from "../../cluster/api/node-labels.ts";
import { filterKeys, mapValues } from "../../formats/collections.ts";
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
  withDeclaredLines,
  withField,
  withOperations,
} from "./ledger.ts";

const byName = <T extends z.ZodType>(value: T) => z.record(z.string(), value).default({});
const names = z.array(z.string()).default([]);
const returning = returnSchema.extend({ address: z.string(), roles: rolesSchema, anew: z.literal(true).optional() });

/** The keys of the older state formats. Only Preflight stored `known`, `knownNodes` and the `begun…` keys. */
export const olderKeysSchema = z.object({
  known: byName(identitySchema.extend({ left: timeSchema.optional(), marks: nodeMarksSchema.optional() })),
  called: byName(namesSchema),
  logIns: byName(logInSchema),
  retired: byName(z.string()),
  begun: z.record(z.string(), z.string()).optional(),
  membersOut: byName(z.object({ address: z.string(), roles: rolesSchema })),
  joining: names,
  begunMembers: names,
  adopting: names,
  begunAdoptions: names,
  begunReturns: byName(returning),
  lastReturn: byName(timeSchema),
  knownNodes: byName(nodeBindingSchema),
  nodesOut: byName(nodeBindingSchema),
});

type OlderKeys = z.infer<typeof olderKeysSchema>;

/** All keys of the older state formats, including those that only described one run. An update removes them. */
export const olderKeys: readonly string[] = [
  ...Object.keys(olderKeysSchema.shape),
  ...["leaving", "unfinished", "leavingMembers", "returning", "leavingNodes"],
];

export interface DeclaredLines {
  readonly masters: Readonly<Record<string, string>>;
  readonly etcdHosts: Readonly<Record<string, string>>;
}

/** Every resource derives the same id for the same operation, so the migration alone causes no update. */
const inheritedFields = (isUnfinished: boolean, ...idParts: readonly (string | number | undefined)[]) =>
  ({
    id: `inherited-${sha256Hex(idParts.join(" ")).slice(0, 16)}`,
    state: isUnfinished ? "open" : "done",
    inherited: true,
  }) as const;

function masterOperations(keys: OlderKeys, { masters }: DeclaredLines): Operations<"master"> {
  // The first releases list all retired masters, and do not record which retirements are unfinished.
  const begun = keys.begun ?? keys.retired;
  const retirements = mapValues(keys.retired, (address, name): Operation<"master"> => {
    const { left, marks } = keys.known[name] ?? {};
    const stored = { ...(left !== undefined && { left }), ...(marks && { marks }) };
    return {
      ...inheritedFields(name in begun, "retire", name),
      address,
      roles: masterRoles,
      direction: "out",
      ...stored,
    };
  });
  const arrivals = mapValues(masters, (address, name): Operation<"master"> | undefined => {
    const arrival = { address, roles: masterRoles, direction: "in" } as const;
    if ([...keys.adopting, ...keys.begunAdoptions].includes(name))
      return { ...inheritedFields(keys.begunAdoptions.includes(name), "adopt", name), ...arrival, source: "scale-up" };
    const left = keys.begunReturns[name]?.left ?? keys.lastReturn[name];
    if (left === undefined) return undefined;
    const { anew, ...stored } = keys.begunReturns[name] ?? { anew: undefined, left, wasOut: true, machine: "" };
    const source = anew === true ? "archive" : "disk";
    return { ...inheritedFields(name in keys.begunReturns, "return", name, left), ...arrival, source, ...stored };
  });
  return { ...arrivals, ...retirements };
}

function memberOperations(keys: OlderKeys, { masters }: DeclaredLines): Operations<"etcd"> {
  const isBegun = (name: string): boolean => keys.begunMembers.includes(name);
  const rejoins = mapValues(
    filterKeys(masters, (name) => isBegun(name) || keys.joining.includes(name)),
    (address, name): Operation<"etcd"> => ({
      ...inheritedFields(isBegun(name), "rejoin", name),
      ...{ address, roles: ["etcd"], direction: "in", source: "disk" },
    }),
  );
  const removals = mapValues(keys.membersOut, (host, name): Operation<"etcd"> => ({
    ...inheritedFields(isBegun(name), "remove member", name, ...host.roles),
    ...host,
    direction: "out",
  }));
  return { ...rejoins, ...removals };
}

const nodeOperations = ({ nodesOut }: OlderKeys): Operations<"node"> =>
  mapValues(nodesOut, ({ address, created }, name): Operation<"node"> => ({
    ...inheritedFields(false, "retire node", name, created),
    ...{ address, roles: ["node"], direction: "out" },
  }));

export function migrateToLedger(keys: OlderKeys, lines: DeclaredLines): Ledger {
  // An etcd member id that was stored while a machine was being replaced may be the old machine's, so drop it.
  const identities = mapValues(keys.known, ({ machine, member, node }, name) =>
    omitUndefined<Identity>({ machine, member: keys.begunReturns[name]?.anew === true ? undefined : member, node }),
  );
  let ledger = withDeclaredLines(emptyLedger, lines.masters, lines.etcdHosts);
  ledger = withField(ledger, "identity", identities);
  ledger = withField(ledger, "node", { ...keys.nodesOut, ...keys.knownNodes });
  ledger = withField(ledger, "names", keys.called);
  ledger = withField(ledger, "logIn", keys.logIns);
  ledger = withOperations(ledger, "master", masterOperations(keys, lines));
  ledger = withOperations(ledger, "etcd", memberOperations(keys, lines));
  return withOperations(ledger, "node", nodeOperations(keys));
}
