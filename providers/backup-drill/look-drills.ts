/** The last drills of a folder of backups, kept in it for the doctor. */
import { join } from "node:path";
import { z } from "zod";
import { readManifest, writeManifest } from "../archive/remote/local-archive.ts";
import { type DrillSummary, drillSummarySchema } from "./report.ts";

export const lastDrillsSchema = z.object({
  passed: drillSummarySchema.optional().describe("The last drill that passed"),
  failed: drillSummarySchema.optional().describe("The last drill, if it failed"),
});
export type LastDrills = z.infer<typeof lastDrillsSchema>;

/** It is written and read as a manifest is: the file is `_drills.json`. */
const drillsIn = (archive: string): string => join(archive, "_drills");

/** None where the file is missing or cannot be read. */
export const lastDrillsIn = async (archive: string): Promise<LastDrills> =>
  lastDrillsSchema.safeParse(await readManifest(drillsIn(archive))).data ?? {};

export async function keepDrill(archive: string, drill: DrillSummary): Promise<void> {
  const { passed } = await lastDrillsIn(archive);
  const drills = drill.result === "passed" ? { passed: drill } : { passed, failed: drill };
  await writeManifest(drillsIn(archive), { format: 1, ...drills }, () => Promise.resolve());
}
