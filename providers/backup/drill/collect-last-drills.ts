/** Stores the results of the latest backup drills in the backup folder. `doctor` and backup pruning read them. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { z } from "zod";
import { cliCommand } from "../../formats/text/own-command.ts";
import { locked } from "../../remote/machine/process-lock.mjs";
import { manifestPath, readManifest, writeManifest } from "../store/local-archive.ts";
import { type DrillSummary, drillSummarySchema } from "./report.ts";

export const lastDrillsSchema = z.object({
  passed: drillSummarySchema.optional().describe("The last drill that passed"),
  failed: drillSummarySchema.optional().describe("The last drill that failed, if none has passed since"),
  notTried: drillSummarySchema.optional().describe("The last drill, if it could not run"),
  damaged: z.string().optional().describe("Why the results of earlier drills are unknown. Cleared when a drill passes"),
});
export type LastDrills = z.infer<typeof lastDrillsSchema>;

const setDrillSchema = z.object({ at: z.iso.datetime(), result: z.enum(["passed", "failed"]) });
export type SetDrill = z.infer<typeof setDrillSchema>;
const maxRememberedSets = 1000;

const drillsFileSchema = lastDrillsSchema.extend({ sets: z.record(z.string(), setDrillSchema).optional() });

/** The path of `_drills.json` without the extension, which `readManifest` and `writeManifest` add. */
const drillsPath = (archive: string): string => join(archive, "_drills");

export async function lastDrillsIn(archive: string): Promise<LastDrills> {
  const path = manifestPath(drillsPath(archive));
  if (!existsSync(path)) return {};
  const { data } = drillsFileSchema.pipe(lastDrillsSchema).safeParse(await readManifest(drillsPath(archive)));
  return (
    data ?? {
      damaged: `The list of drill results, ${path}, was damaged or unreadable. Run \`${cliCommand("drill")}\` to test-boot a backup. A drill that passes writes a new list. If you cannot run a drill, delete _drills.json to let old backups be deleted again. This includes the last tested backup.`,
    }
  );
}

/** Returns each set's last drill. Files from earlier releases have only the last pass and the last failure. */
export async function drillsBySet(archive: string): Promise<Record<string, SetDrill>> {
  const { sets, passed, failed } = drillsFileSchema.safeParse(await readManifest(drillsPath(archive))).data ?? {};
  return sets ?? { ...resultOf(passed), ...resultOf(failed) };
}

const resultOf = (drill: DrillSummary | undefined): Record<string, SetDrill> =>
  drill === undefined || drill.result === "not tried" ? {} : { [drill.set]: { at: drill.at, result: drill.result } };

/** Milliseconds to wait for another backup drill that is saving its result. */
const lockTimeoutMs = 30_000;

export async function saveDrillResult(archive: string, drill: DrillSummary): Promise<void> {
  const update = async (): Promise<void> => {
    const drills = addDrillResult(await lastDrillsIn(archive), drill);
    const results = Object.entries({ ...(await drillsBySet(archive)), ...resultOf(drill) });
    const sets = Object.fromEntries(results.slice(-maxRememberedSets));
    await writeManifest(drillsPath(archive), { format: 1, ...drills, sets }, () => Promise.resolve());
  };
  await locked(`${drillsPath(archive)}.lock`, update, undefined, AbortSignal.timeout(lockTimeoutMs));
}

function addDrillResult(before: LastDrills, drill: DrillSummary): LastDrills {
  if (drill.result === "passed") return { passed: drill };
  return drill.result === "failed" ? { ...before, failed: drill, notTried: undefined } : { ...before, notTried: drill };
}
