/** The stored format of the ledger. Parsing gives each operation a `kind`, and `toStoredLedger` takes it away again. */
import { z } from "zod";
import { hostEgressSchema } from "../../cluster/api/egress.ts";
import { labelsAndTaintsSchema } from "../../cluster/api/node-labels.ts";
import { mapValues } from "../../formats/collections.ts";
import { machineSchema, wellFormedMachine } from "../../formats/machines.ts";
import { loginFields } from "../../formats/settings.ts";

/** The version of the state format. `migrate.ts` converts formats 1 and 2, and the schemas here accept 3 and 4. */
export const ledgerVersion = 5;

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

/** Set if the operation only updates the host lists on other hosts, and runs nothing on the host itself. */
const listsOnly = z.literal(true).optional();

const removalFields = {
  /** Descriptions of what depends on the host. They are stored because some cannot be found after the drain. */
  dependents: z.array(z.string()).readonly().optional(),
  /** Where the host's configuration keeps credentials. It is stored because that configuration may be destroyed first. */
  credentialPaths: z
    .object({ files: pathsSchema, folders: pathsSchema, isEtcdUnknown: z.literal(true).optional() })
    .optional(),
  /** The host's addresses at which another machine was seen. They are stored because it may be off in the next run. */
  reusedAddresses: z.array(z.string()).readonly().optional(),
  /** Set once the host's entries have been deleted from every /etc/hosts file that this program may edit. */
  hostsCleaned: z.literal(true).optional(),
};

const retirementFields = {
  ...removalFields,
  ...originalFields,
  /** When the retirement began. Undefined in states that early releases wrote. */
  left: timeSchema.optional(),
  /** Where the API wrote its audit logs. It is stored because the configuration may be destroyed first. */
  auditLogs: pathsSchema.optional(),
  hadMember: z.literal(true).optional(),
  /** Set if the retirement calls off the master's addition. Declaring the master again continues that. */
  wasNew: z.literal(true).optional(),
  /** If the master is retired while its lost machine is being replaced, the id of the old machine's etcd member. */
  lostMember: z.string().optional(),
};

export const returnFields = {
  /**
   * When the master's retirement began, or `0` if unknown. If there was no retirement, a number that is unique to this
   * operation. The value is written to an annotation of the Node once the master is restored.
   */
  left: timeSchema,
  /** The only machine on which the master may be restored. Its id is empty if it was never read. */
  machine: storedMachineSchema,
  ...originalFields,
  /** The id of the etcd member whose data was lost with the old machine, if etcd still listed that member. */
  lostMember: z.string().optional(),
  listsOnly,
};

/** The stored fields that show an operation's kind, together with the role under which it is stored. */
const kindTags = {
  retirement: { direction: "out" },
  "member removal": { direction: "out" },
  "node retirement": { direction: "out" },
  /** Restores a master whose retirement had removed its etcd member (or its Node, if it had no member). */
  return: { direction: "in", source: "disk", wasOut: true },
  /** Puts a half-retired master back into service. */
  reversal: { direction: "in", source: "disk", wasOut: false },
  /** Restores a master from its backup, on an empty machine. */
  replacement: { direction: "in", source: "archive", wasOut: true },
  /** Builds a new master on an empty machine, from the files of another master. */
  addition: { direction: "in", source: "sibling" },
  /** Adds a master that openshift-ansible has installed to the lists and pools that lack it. */
  adoption: { direction: "in", source: "scale-up" },
  rejoin: { direction: "in", source: "disk" },
} as const;

export type OperationKind = keyof typeof kindTags;

// eslint-disable-next-line @typescript-eslint/no-unnecessary-type-parameters -- the inferred result has the literal type K
const kindSchema = <K extends OperationKind, F extends z.ZodRawShape>(kind: K, fields: F) =>
  z
    .looseObject(mapValues<string | boolean, z.ZodLiteral>(kindTags[kind], (tag) => z.literal(tag)))
    .transform((stored): unknown => ({ ...stored, kind }))
    .pipe(z.object({ kind: z.literal(kind), ...operationFields }).extend(fields));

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
      master: z
        .union([
          kindSchema("retirement", retirementFields),
          kindSchema("return", returnFields),
          kindSchema("reversal", returnFields),
          kindSchema("replacement", returnFields),
          kindSchema("addition", returnFields),
          kindSchema("adoption", {}),
        ])
        .optional(),
      etcd: z
        .union([kindSchema("member removal", { ...removalFields, listsOnly }), kindSchema("rejoin", {})])
        .optional(),
      node: kindSchema("node retirement", { ...removalFields, deviations: originalFields.deviations }).optional(),
    })
    .optional(),
});

/** The last plan that was applied with an approval. It lets an interrupted run be continued under that approval. */
export const approvalSchema = z.object({
  plan: z.string(),
  /** The hashes of the plan's hosts, risks, steps and resulting files. */
  parts: z.array(z.string()).readonly(),
  /** The ids of the operations that the ledger had when the approved run began. */
  operations: z.array(z.string()).readonly().optional(),
});

export const ledgerSchema = z.object({
  approval: approvalSchema.optional(),
  version: z.literal([3, 4, ledgerVersion]).transform((): typeof ledgerVersion => ledgerVersion),
  hosts: z.record(z.string(), hostRecordSchema),
});

export const toStoredLedger = ({ version, hosts, approval }: z.infer<typeof ledgerSchema>): object => ({
  version,
  ...(approval && { approval }),
  hosts: mapValues(hosts, ({ operations, ...record }) => ({
    ...record,
    ...(operations && {
      operations: mapValues(operations, (operation) => {
        if (operation === undefined) return undefined;
        const { kind, ...fields } = operation;
        return { ...fields, ...kindTags[kind] };
      }),
    }),
  })),
});
