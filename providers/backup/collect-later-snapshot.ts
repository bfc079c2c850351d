/** A later snapshot on this machine, in place of a recorded one that is lost. */
import { basename, dirname } from "node:path";
import { z } from "zod";
import type { StoredSnapshot } from "../engine/lifecycle/probes.ts";
import type { Rehearsal, SnapshotRecord } from "./snapshot-record.ts";
import { storedFileSchema, successorOfLost } from "./store/stored-sets.ts";

const snapshotManifest = storedFileSchema.extend({
  revision: z.string(),
  keys: z.number(),
  liveKeys: z.number(),
  rehearsal: z.custom<Rehearsal>((value) => typeof value === "object" && value !== null),
  v2: storedFileSchema.omit({ takenAt: true }).extend({ archive: z.string() }).nullable(),
});

export async function orLaterSnapshot(record: StoredSnapshot): Promise<StoredSnapshot | SnapshotRecord> {
  const later = await successorOfLost(record, "etcd-snapshot", snapshotManifest, record.v2 ? [record.v2] : []);
  return later === undefined ? record : { ...later, member: basename(dirname(later.archive)) };
}
