/** Stores the results of each cluster's latest backup drills in the backup folder. */
import { existsSync } from "node:fs";
import { rm } from "node:fs/promises";
import { basename, join } from "node:path";
import { z } from "zod";
import { cliCommand } from "../../formats/text/own-command.ts";
import { locked } from "../../remote/machine/process-lock.mjs";
import type { Judgement } from "../owner.ts";
import { manifestPath, readManifest, writeManifest } from "../store/local-archive.ts";
import { type DrillSummary, type SetDrill, drillSummarySchema, setDrillSchema } from "./report.ts";

export const lastDrillsSchema = z.object({
  passed: drillSummarySchema.optional().describe("The last drill that passed"),
  failed: drillSummarySchema.optional().describe("The last drill that failed, if none has passed since"),
  notTried: drillSummarySchema.optional().describe("The last drill, if it could not run"),
  damaged: z.string().optional().describe("Why the results of earlier drills are unknown. Cleared when a drill passes"),
});
export type LastDrills = z.infer<typeof lastDrillsSchema>;

const maxRememberedSets = 1000;

const drillsFileSchema = lastDrillsSchema.extend({ sets: z.record(z.string(), setDrillSchema).optional() });

export interface DrillRecords {
  readonly last: LastDrills;
  readonly bySet: Readonly<Record<string, SetDrill>>;
}

/** The path lacks the extension, which `readManifest` and `writeManifest` add. Earlier releases had no owners. */
const drillsPath = (archive: string, owner?: string): string => join(archive, owner ? `_drills-${owner}` : "_drills");

const resultOf = (drill: DrillSummary | undefined): Record<string, SetDrill> =>
  drill === undefined || drill.result === "not tried" ? {} : { [drill.set]: { at: drill.at, result: drill.result } };

async function readDrillsFile(path: string): Promise<DrillRecords> {
  if (!existsSync(manifestPath(path))) return { last: {}, bySet: {} };
  const { data } = drillsFileSchema.safeParse(await readManifest(path));
  const { sets, ...last } = data ?? {
    damaged: `The list of drill results, ${manifestPath(path)}, was damaged or unreadable. Run \`${cliCommand("drill")}\` to test-boot a backup. A drill that passes writes a new list. If you cannot run a drill, delete ${basename(manifestPath(path))} to let old backups be deleted again. This includes the last tested backup.`,
  };
  // The oldest files have only the last pass and the last failure.
  return { last, bySet: sets ?? { ...resultOf(data?.passed), ...resultOf(data?.failed) } };
}

/**
 * Reads the owner's file, or else the one that all clusters once shared. A clone shares even the owner's, so the last
 * results are picked by their sets.
 */
export async function readDrillRecords(archive: string, { ownKeys, ownership }: Judgement): Promise<DrillRecords> {
  const owner = ownKeys.find((key) => existsSync(manifestPath(drillsPath(archive, key))));
  const { last, bySet } = await readDrillsFile(drillsPath(archive, owner));
  if ([...ownership.values()].every((verdict) => verdict === "own")) return { last, bySet };
  const results = Object.entries(bySet).flatMap(([set, drill]) =>
    ownership.has(set) ? { ...drill, set, says: `it ${drill.result}` } : [],
  );
  const drills = [...results, last.passed ?? [], last.failed ?? [], last.notTried ?? []]
    .flat()
    .filter(({ set }) => (ownership.get(set) ?? (owner && "own")) === "own");
  const known = drills.sort((a, b) => a.at.localeCompare(b.at)).reduce(addDrillResult, {});
  return { last: { ...known, ...(last.damaged !== undefined && { damaged: last.damaged }) }, bySet };
}

/** Milliseconds to wait for another backup drill that is saving its result. */
const lockTimeoutMs = 30_000;

export async function saveDrillRecord(archive: string, judgement: Judgement, drill: DrillSummary): Promise<void> {
  const path = drillsPath(archive, judgement.ownKeys[0]);
  const update = async (): Promise<void> => {
    const { last, bySet } = await readDrillRecords(archive, judgement);
    const sets = Object.fromEntries(Object.entries({ ...bySet, ...resultOf(drill) }).slice(-maxRememberedSets));
    await writeManifest(path, { format: 1, ...addDrillResult(last, drill), sets }, () => Promise.resolve());
    // The owner's ID changes with its key.
    for (const key of judgement.ownKeys.slice(1)) await rm(manifestPath(drillsPath(archive, key)), { force: true });
  };
  await locked(`${drillsPath(archive)}.lock`, update, undefined, AbortSignal.timeout(lockTimeoutMs));
}

function addDrillResult(before: LastDrills, drill: DrillSummary): LastDrills {
  if (drill.result === "passed") return { passed: drill };
  return drill.result === "failed" ? { ...before, failed: drill, notTried: undefined } : { ...before, notTried: drill };
}
