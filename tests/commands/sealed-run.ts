/** Generates the record lines of a fake run, for the tests and the benchmark of `record`. */
import { auditLineHash } from "../../providers/remote/record/entries.ts";

/** Returns a run's sealed lines. `commands` is the number of commands, each 2,000 characters long. */
export function sealedRun(run: string, day: number, begin: object = {}, commands = 1): string[] {
  const at = new Date(Date.UTC(2026, 0, day, 2, 15)).toISOString();
  const step = { kind: "step", step: 1, resource: "R", number: 1, of: 1, does: "x", host: "m0", title: `day ${day}` };
  const command = (id: number) => ({ kind: "command", id, step: 1, host: "m0", what: "doing it" });
  const contents = [
    {
      kind: "run",
      state: "begin",
      user: "ops",
      machine: "vm",
      pid: 1,
      program: "version 0.12.0",
      leaves: [],
      ...begin,
    },
    { ...step, state: "begin" },
    ...Array.from({ length: commands }, (_, id) => [
      { ...command(id), state: "begin", command: "x".repeat(2000) },
      { ...command(id), state: "end", outcome: "done", exit: 0, seconds: 1 },
    ]).flat(),
    { ...step, state: "end", result: "done", seconds: 1 },
    { kind: "host", state: "booted", resource: "R", host: "m0", reason: "it boots" },
    { kind: "run", state: "end", result: "done", seconds: 2 },
  ];
  const lines: string[] = [];
  for (const content of contents) {
    const before = lines.at(-1);
    lines.push(JSON.stringify({ at, run, ...(before !== undefined && { after: auditLineHash(before) }), ...content }));
  }
  return lines;
}

/** A nightly backup of three masters writes about 79 KB. */
export const nightlyRun = (day: number): string[] =>
  sealedRun(`021500-${day.toString(16).padStart(6, "0")}`, day, { only: "backup" }, 35);
