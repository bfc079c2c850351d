/** The ledger is this program's record of each host in the Pulumi state. See docs/reference/state.md. */
import { z } from "zod";
import { hostEgressSchema } from "../../cluster/api/egress.ts";
import { labelsAndTaintsSchema } from "../../cluster/api/node-labels.ts";
import { filterKeys, mapValues, ownValue } from "../../formats/collections.ts";
import type { HostAddresses } from "../../formats/facts.ts";
import { machineSchema, wellFormedMachine } from "../../formats/machines.ts";
import { loginFields } from "../../formats/settings.ts";

/** The version of the state format. `migrate.ts` converts formats 1 and 2, and the schemas here accept format 3. */
export const ledgerVersion = 4;

const hexIdSchema = z.string().regex(/^[0-9a-f]{1,64}$/);
/** A time in seconds since the epoch. */
export const timeSchema = z.string().regex(/^\d{1,12}$/);
export const rolesSchema = z.array(z.enum(["master", "etcd", "node"])).readonly();

/** Up to format 3, only a machine's id was stored. The next `up` adds the other facts. */
const storedMachineSchema = z.preprocess(
  (stored) => (typeof stored === "string" ? { machineId: stored } : stored),
  machineSchema,
);

export const identitySchema = z.object({
  machine: storedMachineSchema.refine((machine) => wellFormedMachine(machine) !== undefined).optional(),
  /** The id of the host's etcd member. */
  member: hexIdSchema.optional(),
  /** The creation time of the host's Node. */
  node: timeSchema.optional(),
});

export const nodeBindingSchema = z.object({
  address: z.string(),
  /** The name of the host's Node. Undefined if the host never had a Node. */
  node: z.string().optional(),
  /** The creation time of the Node, in seconds since the epoch. */
  created: z.number().optional(),
  /** The Node's names and addresses that no other Node has. */
  others: z.array(z.string()).optional(),
  /** The machine that the kubelet reported. */
  machine: storedMachineSchema.optional(),
  logIn: z.object(loginFields).optional(),
});

export const namesSchema = z.object({
  node: z.string().optional(),
  others: z.array(z.string()).readonly().default([]),
  apiPort: z.number().optional(),
});

export const logInSchema = z.object(loginFields);

const operationFields = {
  id: z.string().regex(/^[\w-]{1,64}$/),
  address: z.string(),
  roles: rolesSchema,
  /**
   * - `open`: this run works on the operation
   * - `waiting`: the operation is unfinished, but nothing can be done for it now
   * - `done`: the cluster needs no more changes, but each resource still has to process the operation once
   * - `ended`: a run has recorded the operation as finished in a file on the masters
   * - `superseded`: another host has the name or address now, or an operation on the whole master replaces this one
   */
  state: z.enum(["open", "waiting", "done", "ended", "superseded"]),
  /** Set if the operation was migrated from an old state format, which does not show whether it finished. */
  inherited: z.literal(true).optional(),
  /** Set if the host itself needs no more steps, but the files of hosts that a run skipped may still need editing. */
  followUp: z.literal(true).optional(),
  /** Set if the operation only updates the host lists on other hosts, and runs nothing on the host itself. */
  listsOnly: z.literal(true).optional(),
  /** Set if somebody else had stopped the host's etcd member before the operation began. */
  wasEtcdOff: z.literal(true).optional(),
};

/** How a host differed from a freshly installed one. The retirement did not cause this, so its undo keeps it. */
const deviationsSchema = z.object({
  cordoned: z.literal(true).optional(),
  /** Set if the controllers' manifest was not in the static pod folder. */
  controllersOff: z.literal(true).optional(),
  /** Set if the node service was running, but not enabled. */
  nodeServiceDisabled: z.literal(true).optional(),
  /** Each list on a `host` that lacked the host `name`. `list` is a file's path, `pools` or `[etcd]`. */
  gaps: z
    .array(z.object({ list: z.string(), host: z.string(), name: z.string() }))
    .readonly()
    .optional(),
});

/** The host as it was when its retirement began. The retirement passes these fields on to its undo. */
const originalFields = {
  /** The labels and taints of the master's Node. */
  marks: labelsAndTaintsSchema.optional(),
  /** The egress settings of the master's HostSubnet, if it had any. */
  egress: hostEgressSchema.optional(),
  deviations: deviationsSchema.optional(),
};

const pathsSchema = z.array(z.string().startsWith("/")).readonly();

const removalSchema = z.object({
  ...operationFields,
  direction: z.literal("out"),
  /** When a master's retirement began. Undefined in states that early releases wrote. */
  left: timeSchema.optional(),
  ...originalFields,
  /** Descriptions of what depends on the host. They are stored because some cannot be found after the drain. */
  dependents: z.array(z.string()).readonly().optional(),
  /** Where the host's configuration keeps credentials. It is stored because that configuration may be destroyed first. */
  credentialPaths: z
    .object({ files: pathsSchema, folders: pathsSchema, isEtcdUnknown: z.literal(true).optional() })
    .optional(),
  /** Where a master's API wrote its audit logs. It is stored for the same reason. */
  auditLogs: pathsSchema.optional(),
  /** The host's addresses at which another machine was seen. They are stored because it may be off in the next run. */
  reusedAddresses: z.array(z.string()).readonly().optional(),
  /** Set once the host's entries have been deleted from every /etc/hosts file that this program may edit. */
  hostsCleaned: z.literal(true).optional(),
  hadMember: z.literal(true).optional(),
  /** If the master is retired while its lost machine is being replaced, the id of the old machine's etcd member. */
  lostMember: z.string().optional(),
});

export const returnSchema = z.object({
  /**
   * When the master's retirement began, or `0` if unknown. If the machine was lost without a retirement, a number that
   * is unique to this return. The value is written to an annotation of the Node once the master is restored.
   */
  left: timeSchema,
  /** True if the retirement had removed the master's etcd member (or its Node, if it had no member). */
  wasOut: z.boolean(),
  /** The only machine on which the master may be restored. Its id is empty if it was never read. */
  machine: storedMachineSchema,
  ...originalFields,
  /** The id of the etcd member whose data was lost with the old machine, if etcd still listed that member. */
  lostMember: z.string().optional(),
});

const joinFields = { ...operationFields, direction: z.literal("in") };
const masterReturnSchema = z.object({ ...joinFields, source: z.enum(["disk", "archive"]), ...returnSchema.shape });
const adoptionSchema = z.object({ ...joinFields, source: z.literal("scale-up") });
const rejoinSchema = z.object({ ...joinFields, source: z.literal("disk") });

const hostRecordSchema = z.object({
  /** The host's address in the settings `masters` and `etcd.hosts` at the last `up`. For a node, see `node`. */
  lines: z.object({ master: z.string().optional(), etcd: z.string().optional() }).optional(),
  /** The host's address in `loadBalancers`, if it was also declared in `masters` or `nodes`. */
  sharedBalancer: z.string().optional(),
  /** The ids that show whether a master, an etcd host or a load balancer is still the same machine. */
  identity: identitySchema.optional(),
  /** The Node and the machine that the host's entry in `nodes` refers to. */
  node: nodeBindingSchema.optional(),
  /** The host's aliases and SSH settings. They cannot be looked up once the host is gone or no longer declared. */
  names: namesSchema.optional(),
  logIn: logInSchema.optional(),
  /** The host's latest operation (such as a retirement) for each role. `master` covers the etcd member and Node too. */
  operations: z
    .object({
      master: z.union([removalSchema, masterReturnSchema, adoptionSchema]).optional(),
      etcd: z.union([removalSchema, rejoinSchema]).optional(),
      node: removalSchema.optional(),
    })
    .optional(),
});

export const ledgerSchema = z.object({
  version: z.literal([3, ledgerVersion]).transform((): typeof ledgerVersion => ledgerVersion),
  hosts: z.record(z.string(), hostRecordSchema),
});

export type Identity = z.infer<typeof identitySchema>;
export type NodeBinding = z.infer<typeof nodeBindingSchema>;
export type Deviations = z.infer<typeof deviationsSchema>;
export type Removal = z.infer<typeof removalSchema>;
export type ReturnOperation = z.infer<typeof masterReturnSchema>;
export type HostRecord = z.infer<typeof hostRecordSchema>;
export type Ledger = z.infer<typeof ledgerSchema>;

type OperationsByRole = NonNullable<HostRecord["operations"]>;
export type OperationRole = keyof OperationsByRole;
export type Operation<R extends OperationRole = OperationRole> = NonNullable<OperationsByRole[R]>;
export type Operations<R extends OperationRole = OperationRole> = Readonly<Record<string, Operation<R>>>;

export const emptyLedger: Ledger = { version: ledgerVersion, hosts: {} };
export const operationRoles = ["master", "etcd", "node"] as const satisfies readonly OperationRole[];
export const masterRoles = operationRoles;

export const isUnfinished = (operation: Operation | undefined): boolean =>
  operation?.state === "open" || operation?.state === "waiting";

export const isReturn = (operation: Operation | undefined): operation is ReturnOperation =>
  operation?.direction === "in" && "wasOut" in operation;

/** True if the operation may have finished already, so someone may have stopped a service on purpose since then. */
export const mustNotStartServices = ({ inherited, followUp }: Operation): boolean =>
  inherited === true || followUp === true;

export const fieldByHost = <K extends keyof HostRecord>(
  { hosts }: Ledger,
  key: K,
): Record<string, NonNullable<HostRecord[K]>> => mapValues(hosts, (record) => record[key] ?? undefined);

export const operationsOn = <R extends OperationRole>({ hosts }: Ledger, role: R): Operations<R> =>
  mapValues(hosts, ({ operations }) => operations?.[role] ?? undefined);

export const removalsOn = ({ hosts }: Ledger, role: OperationRole): Record<string, Removal> =>
  mapValues(hosts, ({ operations }) => (operations?.[role]?.direction === "out" ? operations[role] : undefined));

/** Finds the host's retirement as a master, node or etcd host. Undefined if there is none, or it is `superseded`. */
export function retirementIn({ operations = {} }: HostRecord): { role: OperationRole; removal: Removal } | undefined {
  const role = (["master", "node", "etcd"] as const).find((candidate) => operations[candidate]?.direction === "out");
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

/** Returns the hosts that were declared in `masters` or in `etcd.hosts` at the last `up`. */
export const declaredHostsIn = ({ hosts }: Ledger, listKey: "master" | "etcd"): HostAddresses =>
  mapValues(hosts, ({ lines }) => lines?.[listKey]);

const omitEmpty = <T extends object>(fields: T): T =>
  filterKeys(
    fields as Record<string, unknown>,
    (_key, value) => typeof value === "string" || Object.keys(value ?? {}).length > 0,
  ) as T;

/** Replaces one field in all host records. Hosts without a value lose the field, and empty records are removed. */
export function withField<K extends keyof HostRecord>(
  ledger: Ledger,
  key: K,
  values: Readonly<Record<string, HostRecord[K]>>,
): Ledger {
  const hosts = mapValues({ ...ledger.hosts, ...values }, (_record, name): HostRecord =>
    omitEmpty({ ...ownValue(ledger.hosts, name), [key]: ownValue(values, name) }),
  );
  return { ...ledger, hosts: omitEmpty(hosts) };
}

/** Replaces every host's operation for one role. Hosts that are not in `operations` are left without one. */
export const withOperations = <R extends OperationRole>(ledger: Ledger, role: R, operations: Operations<R>): Ledger =>
  withField(
    ledger,
    "operations",
    mapValues({ ...ledger.hosts, ...operations }, (_record, name) =>
      omitEmpty({ ...ownValue(ledger.hosts, name)?.operations, [role]: ownValue(operations, name) }),
    ),
  );

/** New values for the fields of an operation. An undefined value removes the field. */
export type OperationUpdate = Partial<
  Pick<Operation, keyof typeof operationFields> &
    Pick<Removal, "dependents" | "reusedAddresses" | "credentialPaths" | "auditLogs" | "deviations" | "hostsCleaned">
>;

export function updateOperations(
  ledger: Ledger,
  update: (entry: ListedOperation) => OperationUpdate | undefined,
): Ledger {
  const hosts = mapValues(ledger.hosts, (record, name): HostRecord => {
    if (record.operations === undefined) return record;
    const operations = mapValues(record.operations, (operation, role) =>
      operation
        ? omitUndefined<object>({ ...operation, ...update({ name, role: role as OperationRole, operation }) })
        : undefined,
    );
    return { ...record, operations };
  });
  return { ...ledger, hosts };
}

export const omitUndefined = <T extends object>(fields: { readonly [K in keyof T]: T[K] | undefined }): T =>
  filterKeys({ ...fields }, (_key, value) => value !== undefined) as T;

export const withDeclaredHosts = (ledger: Ledger, masters: HostAddresses, etcdHosts: HostAddresses): Ledger =>
  withField(
    ledger,
    "lines",
    mapValues({ ...masters, ...etcdHosts }, (_address, name) =>
      omitEmpty({ master: ownValue(masters, name), etcd: ownValue(etcdHosts, name) }),
    ),
  );
