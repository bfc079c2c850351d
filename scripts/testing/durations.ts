/** Stores how long each test file took on this machine. Starting the longest first keeps all processors busy. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { formatDuration } from "../../providers/formats/text/duration.ts";
import { cacheFolder } from "../../tools/requirements.ts";

const durationsFile = join(cacheFolder(), "test-times.json");

/** Returns the durations in milliseconds, keyed by path. */
function readDurations(): Record<string, number> {
  try {
    return JSON.parse(readFileSync(durationsFile, "utf8")) as Record<string, number>;
  } catch {
    return {};
  }
}

export function saveDurations(durations: ReadonlyMap<string, number>): void {
  mkdirSync(cacheFolder(), { recursive: true });
  writeFileSync(durationsFile, JSON.stringify({ ...readDurations(), ...Object.fromEntries(durations) }, null, 1));
}

/** Files that have never run here come first. */
export function longestFirst(files: readonly string[]): string[] {
  const durations = readDurations();
  const durationOf = (path: string) => durations[path] ?? Number.MAX_SAFE_INTEGER;
  return files.toSorted((a, b) => durationOf(b) - durationOf(a));
}

export const formatSlowest = (durations: ReadonlyMap<string, number>): string =>
  [...durations]
    .toSorted(([, a], [, b]) => b - a)
    .slice(0, 5)
    .map(([path, ms]) => `${path} ${formatDuration(ms / 1000)}`)
    .join(", ");
