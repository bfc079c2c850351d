/** The ledger is this program's record of each host in the Pulumi state. See CONTRIBUTING.md#the-ledger. */
import type { z } from "zod";
import { filterKeys, mapValues, ownValue } from "../../formats/collections.ts";
import type { HostAddresses } from "../../formats/facts.ts";
import { type OperationKind, type ledgerSchema, ledgerVersion } from "./schema.ts";

export type Ledger = z.infer<typeof ledgerSchema>;
export type HostRecord = Ledger["hosts"][string];
export type Identity = NonNullable<HostRecord["identity"]>;
export type NodeBinding = NonNullable<HostRecord["node"]>;

type OperationsByRole = NonNullable<HostRecord["operations"]>;
export type OperationRole = keyof OperationsByRole;
export type Operation<R extends OperationRole = OperationRole> = NonNullable<OperationsByRole[R]>;
export type Operations<R extends OperationRole = OperationRole> = Readonly<Record<string, Operation<R>>>;
export type OperationOf<K extends OperationKind> = Extract<Operation, { kind: K }>;
export type Retirement = OperationOf<"retirement">;
export type Removal = OperationOf<"retirement" | "member removal" | "node retirement">;
export type ReturnOperation = OperationOf<"return" | "reversal" | "replacement" | "addition">;
export type Deviations = NonNullable<Retirement["deviations"]>;

export const emptyLedger: Ledger = { version: ledgerVersion, hosts: {} };
export const operationRoles = ["master", "etcd", "node"] as const satisfies readonly OperationRole[];
export const masterRoles = operationRoles;

const kindTraits: Readonly<Record<OperationKind, { roles: Operation["roles"]; is: "removal" | "return" | "join" }>> = {
  retirement: { roles: masterRoles, is: "removal" },
  "member removal": { roles: ["etcd"], is: "removal" },
  "node retirement": { roles: ["node"], is: "removal" },
  return: { roles: masterRoles, is: "return" },
  reversal: { roles: masterRoles, is: "return" },
  replacement: { roles: masterRoles, is: "return" },
  addition: { roles: masterRoles, is: "return" },
  adoption: { roles: masterRoles, is: "join" },
  rejoin: { roles: ["etcd"], is: "join" },
};

/** Returns the fields that every operation begins with. */
export const newOperation = <K extends OperationKind>(kind: K, id: string, address: string) =>
  ({ kind, id, address, roles: kindTraits[kind].roles, state: "open" }) as const;

export const isRemoval = (operation: Operation | undefined): operation is Removal =>
  operation !== undefined && kindTraits[operation.kind].is === "removal";

export const isReturn = (operation: Operation | undefined): operation is ReturnOperation =>
  operation !== undefined && kindTraits[operation.kind].is === "return";

export const isUnfinished = (operation: Operation | undefined): boolean =>
  operation?.state === "open" || operation?.state === "waiting";

/** True if the host itself needs no more steps, but the files of hosts that a run skipped may still need editing. */
export const isHostFinished = (operation: Operation): boolean => operation.followUp === true;

/** True if the operation has begun, and its host still needs steps as far as the ledger shows. */
export const isUnderWay = (operation: Operation): boolean => operation.state === "open" && !isHostFinished(operation);

/** True for an addition whose master may not be complete yet, and for the retirement that calls it off. */
export const isOfNewMaster = (operation: Operation | undefined): boolean =>
  operation?.kind === "addition"
    ? isUnfinished(operation) && !isHostFinished(operation)
    : operation?.kind === "retirement" && operation.wasNew === true;

/** True if the operation is from a state format that did not record its end, its Node's name or who had processed it. */
export const isSparselyRecorded = (operation: Operation): boolean => operation.inherited === true;

/** True if the operation may have finished already, so someone may have stopped a service on purpose since then. */
export const mayHaveFinished = (operation: Operation): boolean =>
  isSparselyRecorded(operation) || isHostFinished(operation);

/** True if the operation only updates the host lists on other hosts, and runs nothing on the host itself. */
export const editsOnlyLists = (operation: Operation): boolean => "listsOnly" in operation && !!operation.listsOnly;

/** Makes a member removal or a return one that `editsOnlyLists`. */
export const onlyListEdits = { listsOnly: true } as const;
export const withHostSteps = { listsOnly: undefined } as const;

export const fieldByHost = <K extends keyof HostRecord>(
  { hosts }: Ledger,
  key: K,
): Record<string, NonNullable<HostRecord[K]>> => mapValues(hosts, (record) => record[key] ?? undefined);

export const operationsOn = <R extends OperationRole>({ hosts }: Ledger, role: R): Operations<R> =>
  mapValues(hosts, ({ operations }) => operations?.[role] ?? undefined);

export const removalsOn = <R extends OperationRole>(ledger: Ledger, role: R): Record<string, Operation<R> & Removal> =>
  mapValues(operationsOn(ledger, role), (operation) => (isRemoval(operation) ? operation : undefined));

/** Finds the host's retirement as a master, node or etcd host. Undefined if there is none, or it is `superseded`. */
export function retirementIn({ operations = {} }: HostRecord): Removal | undefined {
  const removal = [operations.master, operations.node, operations.etcd].find(isRemoval);
  return removal?.state === "superseded" ? undefined : removal;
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
export type OperationUpdate = Partial<Omit<Retirement, "kind"> & Pick<ReturnOperation, "listsOnly">>;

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
