/** What the user asks of `recover`, and the record of it that each host keeps. */
import { z } from "zod";
import { isAddress, isHostName } from "./settings.ts";
import { tryOrUndefined } from "./text/explained-error.ts";
import { cliCommand } from "./text/own-command.ts";

const nameSchema = z.string().refine((name) => isHostName(name) || isAddress(name));
export const setNamePattern = /^\d{8}-\d{6}-[0-9a-f]{6}$/;
const setNameSchema = z.string().regex(setNamePattern);

const requestSchema = z.object({
  source: z.union([z.object({ member: nameSchema }), z.object({ set: setNameSchema })]),
  gone: z.array(nameSchema),
  leaveOut: z.array(nameSchema),
  rollBack: z.boolean(),
});

export type RecoveryRequest = z.infer<typeof requestSchema>;

const etcdIdSchema = z.string().regex(/^[0-9a-f]{1,16}$/);

export const positionSchema = z.object({
  revision: z.string().regex(/^\d{1,19}$/),
  /** A restore from a snapshot changes it, even a manual one. */
  clusterId: etcdIdSchema.optional(),
  /** The last recovery that the data has been through. */
  recovery: setNameSchema.optional(),
});

/** Where a copy of etcd's data is in the cluster's history. Revisions compare only if both other fields are equal. */
export type DataPosition = z.infer<typeof positionSchema>;

export const setHistorySchema = z.object({
  recovery: positionSchema.shape.recovery,
  /** The recoveries before that one. They order the sets when no host does. */
  earlierRecoveries: z.array(setNameSchema).optional().catch(undefined),
});

/** What a snapshot's manifest says about recoveries. */
export type SetHistory = z.infer<typeof setHistorySchema>;

const pastRecoverySchema = z.object({
  id: setNameSchema,
  /** The position of the source. */
  base: positionSchema.optional(),
  /** The ID of the recovered cluster. */
  clusterId: etcdIdSchema.optional(),
  /** The record's sequence number when it was seen. Undefined if only a backup set names the recovery. */
  sequence: z.int().optional(),
  /** `restored` means past its point of no return. */
  state: z.enum(["begun", "restored", "finished"]),
});

export type PastRecovery = z.infer<typeof pastRecoverySchema>;

const recordSchema = pastRecoverySchema.omit({ state: true }).extend({
  format: z.literal(1),
  /** Grows with every write, so that the newest record is known without comparing clocks. */
  sequence: z.int().min(1),
  /** The id of the plan that the user confirmed. */
  plan: z.string().max(20),
  request: requestSchema,
  /** `built`: the first member's new data is complete. `joining`: that member runs, and no other has its old data. */
  phase: z.enum(["begun", "built", "joining", "finished"]),
  /** The point of no return: the first member may have served clients, so the source is never read again. */
  isRestored: z.boolean(),
  /** The hosts of the new cluster's members, in the order in which they start. */
  members: z.array(nameSchema).min(1),
  /** The manifests of the API server and the controllers that each master had enabled. */
  pods: z.record(nameSchema, z.array(z.string().regex(/^\w+\.yaml$/))),
  /** The masters that this recovery sets up on empty machines. */
  rebuilt: z.array(nameSchema).default([]),
  /** The hosts that were cut off. `since` is in seconds since the epoch. `isSettled`: by an earlier, finished recovery. */
  lost: z.record(nameSchema, z.object({ address: nameSchema, since: z.number(), isSettled: z.boolean().optional() })),
  /** The last recovery that each host's data had been through before this one. Empty if none. */
  dataAfter: z.record(nameSchema, setNameSchema.or(z.literal(""))).optional(),
  /** The recoveries that are known to have come before this one, the oldest first. */
  earlier: z.array(pastRecoverySchema).optional(),
  /** Each host's member id when the recovery finished. */
  memberIds: z.record(nameSchema, etcdIdSchema),
});

export type RecoveryRecord = z.infer<typeof recordSchema>;

/** Returns undefined if the text is not a record of a known format. */
export const parseRecoveryRecord = (text: string): RecoveryRecord | undefined =>
  tryOrUndefined(() => recordSchema.parse(JSON.parse(text.trim())));

export const recoverCommandLine = (
  { source, gone, leaveOut, rollBack }: RecoveryRequest,
  ...more: readonly string[]
): string =>
  cliCommand(
    "recover",
    ...("set" in source ? ["--from", source.set] : ["--from-member", source.member]),
    ...gone.flatMap((name) => ["--gone", name]),
    ...leaveOut.flatMap((name) => ["--leave-out", name]),
    ...(rollBack ? ["--roll-back"] : []),
    ...more,
  );
