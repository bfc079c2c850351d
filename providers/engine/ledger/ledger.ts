/** One record per host: how it is declared, who it is, and its operations. The state stores it; docs/state.md explains it. */
import { z } from "zod";
import { hostEgressSchema } from "../../cluster/api/egress.ts";
import { nodeMarksSchema } from "../../cluster/api/node-labels.ts";
import { filterKeys, mapValues, ownValue } from "../../formats/collections.ts";
import type { HostAddresses } from "../../formats/facts.ts";
import { logInFields } from "../../formats/settings.ts";

/** Formats 1 and 2 had no ledger: see `migrate.ts`. */
export const ledgerVersion = 3;

const hexId = z.string().regex(/^[0-9a-f]{1,64}$/);
/** Seconds since the epoch. */
export const timeSchema = z.string().regex(/^\d{1,12}$/);
export const rolesSchema = z.array(z.enum(["master", "etcd", "node"])).readonly();

export const identitySchema = z.object({
  /** From /etc/machine-id. */
  machine: hexId.optional(),
  /** The id of its etcd member. */
  member: hexId.optional(),
  /** When its Node was created. */
  node: timeSchema.optional(),
});

export const nodeBindingSchema = z.object({
  address: z.string(),
  /** The name of its Node; absent if it never had one. */
  node: z.string().optional(),
  /** When that Node was created, in seconds since the epoch. */
  created: z.number().optional(),
  /** The names and addresses of that Node which no other Node has. */
  others: z.array(z.string()).optional(),
  /** The machine id that its kubelet reported. */
  machine: z.string().optional(),
  logIn: z.object(logInFields).optional(),
});

export const namesSchema = z.object({
  node: z.string().optional(),
  others: z.array(z.string()).readonly().default([]),
  apiPort: z.number().optional(),
});

export const logInSchema = z.object(logInFields);

const operationFields = {
  id: z.string().regex(/^[\w-]{1,64}$/),
  address: z.string(),
  /** The roles that the host loses or gains. */
  roles: rolesSchema,
  /**
   * - `open`: this run works on it
   * - `waiting`: it is unfinished, but nothing can be done for it now
   * - `done`: the cluster shows nothing left to do; a resource that has not had its turn yet still takes it
   * - `ended`: a run has recorded its end on the masters
   * - `superseded`: another host has the name or the address now, or an operation on the whole master covers it
   */
  state: z.enum(["open", "waiting", "done", "ended", "superseded"]),
  /** It comes from a state without a ledger, which cannot tell an interrupted run from a finished one. */
  inherited: z.literal(true).optional(),
  /** The host's own part is finished. Only hosts that were left behind may still need an edit. */
  followUp: z.literal(true).optional(),
  /** Only the lists on other hosts are edited. */
  listsOnly: z.literal(true).optional(),
};

const outSchema = z.object({
  ...operationFields,
  direction: z.literal("out"),
  /** When a master's retirement began; the first releases kept no time. */
  left: timeSchema.optional(),
  /** The labels and taints of the master's Node at that time. */
  marks: nodeMarksSchema.optional(),
  /** Of the master's HostSubnet, if it had any. */
  egress: hostEgressSchema.optional(),
  /** What depends on the host, as sentences. The cluster stops showing some of it once the host is drained. */
  dependents: z.array(z.string()).readonly().optional(),
  /** Its entries were deleted from /etc/hosts, as far as that was allowed. */
  hostsCleaned: z.literal(true).optional(),
  hadMember: z.literal(true).optional(),
  /** The retirement gives up a replacement, which may not have removed this member of the lost machine yet. */
  lostMember: z.string().optional(),
});

/** What a master's return has to remember. */
export const returnSchema = z.object({
  /**
   * When its retirement began; `0` if that is unknown. For a master that lost its machine and was never retired, a
   * number that none of its returns had before. The last step on the host writes it into an annotation of the Node.
   */
  left: timeSchema,
  /** It had left etcd, or without a member the Nodes. Otherwise a half-finished retirement is reversed. */
  wasOut: z.boolean(),
  /** Empty if that was never read. */
  machine: z.string(),
  /** Of its Node, as the retirement found it. */
  marks: nodeMarksSchema.optional(),
  /** Of its HostSubnet, as the retirement found it. */
  egress: hostEgressSchema.optional(),
  /** The member whose data was lost with the old machine, if etcd still listed it. */
  lostMember: z.string().optional(),
});

const inFields = { ...operationFields, direction: z.literal("in") };
const masterReturnSchema = z.object({ ...inFields, source: z.enum(["disk", "archive"]), ...returnSchema.shape });
const adoptionSchema = z.object({ ...inFields, source: z.literal("scale-up") });
const rejoinSchema = z.object({ ...inFields, source: z.literal("disk") });

const hostRecordSchema = z.object({
  /** The lists that had its line at the last `up`, each with the address there. Nodes have `node` instead. */
  lines: z.object({ master: z.string().optional(), etcd: z.string().optional() }).optional(),
  /** Its address in `loadBalancers`, if it had that line together with one in `masters` or `nodes`. */
  sharedBalancer: z.string().optional(),
  /** Of a master, an etcd host or a load balancer. */
  identity: identitySchema.optional(),
  /** The Node and the machine that its line in `nodes` is bound to. */
  node: nodeBindingSchema.optional(),
  /** Its other names, and its own SSH settings. They cannot be looked up once the host or its line is gone. */
  names: namesSchema.optional(),
  logIn: logInSchema.optional(),
  /** The latest operation on each role. A master's operation covers its member and its Node too. */
  operations: z
    .object({
      master: z.union([outSchema, masterReturnSchema, adoptionSchema]).optional(),
      etcd: z.union([outSchema, rejoinSchema]).optional(),
      node: outSchema.optional(),
    })
    .optional(),
});

export const ledgerSchema = z.object({
  version: z.literal(ledgerVersion),
  hosts: z.record(z.string(), hostRecordSchema),
});

export type Identity = z.infer<typeof identitySchema>;
export type NodeBinding = z.infer<typeof nodeBindingSchema>;
export type Removal = z.infer<typeof outSchema>;
export type ReturnOperation = z.infer<typeof masterReturnSchema>;
export type HostRecord = z.infer<typeof hostRecordSchema>;
export type Ledger = z.infer<typeof ledgerSchema>;

type OperationsByRole = NonNullable<HostRecord["operations"]>;
export type OperationRole = keyof OperationsByRole;
export type Operation<R extends OperationRole = OperationRole> = NonNullable<OperationsByRole[R]>;
/** By host name. */
export type Operations<R extends OperationRole = OperationRole> = Readonly<Record<string, Operation<R>>>;

export const emptyLedger: Ledger = { version: ledgerVersion, hosts: {} };
export const operationRoles = ["master", "etcd", "node"] as const satisfies readonly OperationRole[];
export const masterRoles = operationRoles;

export const isUnfinished = (operation: Operation | undefined): boolean =>
  operation?.state === "open" || operation?.state === "waiting";

export const isReturn = (operation: Operation | undefined): operation is ReturnOperation =>
  operation?.direction === "in" && "wasOut" in operation;

/** A run may have finished the host's own part, and an administrator may have changed the host since. */
export const forbidsStarts = ({ inherited, followUp }: Operation): boolean => inherited === true || followUp === true;

/** One field of every record that has it. */
export const fieldOf = <K extends keyof HostRecord>(
  { hosts }: Ledger,
  key: K,
): Record<string, NonNullable<HostRecord[K]>> => mapValues(hosts, (record) => record[key] ?? undefined);

export const operationsOn = <R extends OperationRole>({ hosts }: Ledger, role: R): Operations<R> =>
  mapValues(hosts, ({ operations }) => operations?.[role] ?? undefined);

export const removalsOn = ({ hosts }: Ledger, role: OperationRole): Record<string, Removal> =>
  mapValues(hosts, ({ operations }) => (operations?.[role]?.direction === "out" ? operations[role] : undefined));

/** The operation by which a host left: that on its greatest role. Undefined if another host has taken its place. */
export function retirementIn({ operations = {} }: HostRecord): { role: OperationRole; removal: Removal } | undefined {
  const role = (["master", "node", "etcd"] as const).find((each) => operations[each]?.direction === "out");
  const removal = role && operations[role];
  return role && removal?.direction === "out" && removal.state !== "superseded" ? { role, removal } : undefined;
}

export interface ListedOperation {
  readonly name: string;
  readonly role: OperationRole;
  readonly operation: Operation;
}

export const listOperations = (ledger: Ledger): ListedOperation[] =>
  operationRoles.flatMap((role) =>
    Object.entries(operationsOn(ledger, role)).map(([name, operation]) => ({ name, role, operation })),
  );

/** The hosts that had a line in this list at the last `up`. */
export const linesIn = ({ hosts }: Ledger, list: "master" | "etcd"): HostAddresses =>
  mapValues(hosts, ({ lines }) => lines?.[list]);

const withoutEmpty = <T extends object>(fields: T): T =>
  filterKeys(
    fields as Record<string, unknown>,
    (_key, value) => typeof value === "string" || Object.keys(value ?? {}).length > 0,
  ) as T;

/** Replaces one field in all records: a host without a value loses it. A record that has nothing left is removed. */
export function withField<K extends keyof HostRecord>(
  ledger: Ledger,
  key: K,
  values: Readonly<Record<string, HostRecord[K]>>,
): Ledger {
  const hosts = mapValues({ ...ledger.hosts, ...values }, (_record, name): HostRecord =>
    withoutEmpty({ ...ownValue(ledger.hosts, name), [key]: ownValue(values, name) }),
  );
  return { ...ledger, hosts: withoutEmpty(hosts) };
}

/** Replaces the operations on one role: a host without one loses it. */
export const withOperations = <R extends OperationRole>(ledger: Ledger, role: R, operations: Operations<R>): Ledger =>
  withField(
    ledger,
    "operations",
    mapValues({ ...ledger.hosts, ...operations }, (_record, name) =>
      withoutEmpty({ ...ownValue(ledger.hosts, name)?.operations, [role]: ownValue(operations, name) }),
    ),
  );

/** New values for the fields that all operations have, or for those of a removal; undefined removes one. */
export type OperationUpdate = Partial<
  Pick<Operation, keyof typeof operationFields> & Pick<Removal, "dependents" | "hostsCleaned">
>;

export function updateOperations(
  ledger: Ledger,
  update: (listed: ListedOperation) => OperationUpdate | undefined,
): Ledger {
  const hosts = mapValues(ledger.hosts, (record, name): HostRecord => {
    if (record.operations === undefined) return record;
    const operations = mapValues(record.operations, (operation, role) =>
      operation
        ? withoutUndefined({ ...operation, ...update({ name, role: role as OperationRole, operation }) })
        : undefined,
    );
    return { ...record, operations };
  });
  return { ...ledger, hosts };
}

const withoutUndefined = (fields: object): object => filterKeys({ ...fields }, (_key, value) => value !== undefined);

/** Records the lines of this `up`. */
export const withDeclaredLines = (ledger: Ledger, masters: HostAddresses, etcdHosts: HostAddresses): Ledger =>
  withField(
    ledger,
    "lines",
    mapValues({ ...masters, ...etcdHosts }, (_address, name) =>
      withoutEmpty({ master: ownValue(masters, name), etcd: ownValue(etcdHosts, name) }),
    ),
  );
