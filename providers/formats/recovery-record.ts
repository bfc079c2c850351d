/** What the user asks of `recover`, and the record of it that each host keeps. */
import { z } from "zod";
import { isAddress, isHostName } from "./settings.ts";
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

const recordSchema = z.object({
  format: z.literal(1),
  id: setNameSchema,
  /** Grows with every write, so that the newest record is known without comparing clocks. */
  sequence: z.int().min(1),
  /** The id of the plan that the user confirmed. */
  plan: z.string().max(20),
  request: requestSchema,
  /** `built`: the first member's new data is complete. `joining`: that member runs, and no other has its old data. */
  phase: z.enum(["begun", "built", "joining", "finished"]),
  /** Once this is set, the source is never read again. */
  isRestored: z.boolean(),
  /** The hosts of the new cluster's members, in the order in which they start. */
  members: z.array(nameSchema).min(1),
  /** The manifests of the API server and the controllers that each master had enabled. */
  pods: z.record(nameSchema, z.array(z.string().regex(/^\w+\.yaml$/))),
  /** The masters that this recovery sets up on empty machines. */
  rebuilt: z.array(nameSchema).default([]),
  /** The hosts that this or an earlier recovery has cut off. `since` is in seconds since the epoch. */
  lost: z.record(nameSchema, z.object({ address: nameSchema, since: z.number() })),
  /** Each host's member id when the recovery finished. */
  memberIds: z.record(nameSchema, z.string().regex(/^[0-9a-f]{1,16}$/)),
});

export type RecoveryRecord = z.infer<typeof recordSchema>;

/** Returns undefined if the text is not a record of a known format. */
export function parseRecoveryRecord(text: string): RecoveryRecord | undefined {
  try {
    return recordSchema.parse(JSON.parse(text.trim()));
  } catch {
    return undefined;
  }
}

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
