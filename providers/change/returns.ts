/** Retired masters that come back: what a state keeps of them, and how a change looks with them back. */
import { z } from "zod";
import { filterKeys, mapValues } from "../collections.ts";
import { nodeMarksSchema } from "../openshift/cluster/node-marks.ts";
import { withRole, withoutEtcdRole } from "../openshift/host/roles.ts";
import { withoutEmpty } from "./member-inputs.ts";
import { parseStored } from "./stored-values.ts";
import type { Change, ReturningMasters } from "./world.ts";

export interface Returns {
  /** Those that this run works on. */
  readonly returning: ReturningMasters;
  /** Those that the next run judges again; only Preflight keeps them. */
  readonly begunReturns: ReturningMasters;
  /** Of each master its last return. A turn-round leaves later resources' lists alone: this makes it an update. */
  readonly lastReturn: ReturningStamps;
}

type ReturningStamps = Readonly<Record<string, string>>;
type StoredInputs = Record<string, unknown>;

export const returnKeys = ["returning", "begunReturns", "lastReturn"] as const satisfies readonly (keyof Returns)[];

const returningSchema = z.record(
  z.string(),
  z.object({
    address: z.string(),
    roles: z.array(z.enum(["master", "etcd", "node"])),
    left: z.string().regex(/^\d{1,12}$/),
    wasOut: z.boolean(),
    machine: z.string(),
    marks: nodeMarksSchema.optional(),
    anew: z.literal(true).optional(),
    lostMember: z.string().optional(),
  }),
);
const stampsSchema = z.record(z.string(), z.string());

export const returnsInInputs = (inputs: StoredInputs): Returns => ({
  returning: parseStored(returningSchema, inputs["returning"]) ?? {},
  begunReturns: parseStored(returningSchema, inputs["begunReturns"]) ?? {},
  lastReturn: parseStored(stampsSchema, inputs["lastReturn"]) ?? {},
});

/** The inputs with these returns. An empty one is absent, so that it makes no difference to older states. */
export const withReturns = (inputs: StoredInputs, returns: Partial<Returns>): StoredInputs => ({
  ...filterKeys(inputs, (key) => !(returnKeys as readonly string[]).includes(key)),
  ...withoutEmpty({ ...returns }),
});

export const stampsOf = (returning: ReturningMasters): ReturningStamps => mapValues(returning, ({ left }) => left);

/** `on 2026-12-01`, or `earlier`. */
export const retiredWhen = (left = "0"): string =>
  left === "0" ? "earlier" : `on ${new Date(Number(left) * 1000).toISOString().slice(0, 10)}`;

/** The change once they are back. */
export function afterReturn({ returns = {}, ...change }: Change): Change {
  return { ...change, stays: { ...change.stays, ...mapValues(returns, ({ address, roles }) => ({ address, roles })) } };
}

/** The change in which they are masters that stay, and whose members are joined again. */
export function asJoining(change: Change): Change {
  const joins = Object.keys(withRole(change.returns ?? {}, "etcd"));
  const after = afterReturn(change);
  return { ...after, stays: withoutEtcdRole(after.stays, joins), joins };
}
