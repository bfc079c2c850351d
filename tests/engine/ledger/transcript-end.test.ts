/** Tests how an interrupted `up` is detected in the transcript. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync, mkdirSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, it } from "node:test";
import { loadStepEstimator } from "../../../providers/engine/lifecycle/step-durations.ts";
import { wasLastRunInterrupted } from "../../../providers/engine/lifecycle/transcript-end.ts";
import type { Step } from "../../../providers/engine/model/step.ts";
import { type EntryContent, type RunResult, formatRecordLine } from "../../../providers/remote/record/entries.ts";
import { adoptedStack } from "../../harness/prepared-stacks.ts";

process.env["PULUMI_STACK"] = "prod";
const root = mkdtempSync(join(tmpdir(), "transcript-end-"));
after(() => rmSync(root, { recursive: true, force: true }));

const begin = {
  kind: "run",
  state: "begin",
  user: "u",
  machine: "m",
  pid: 1,
  program: "p",
  leaves: [],
  stays: [],
} as const;
const backup = { ...begin, only: "backup" } as const;
const end = (result: RunResult): EntryContent => ({ kind: "run", state: "end", result, seconds: 1 });
const resource = (type: string, result: "done" | "failed"): EntryContent => ({
  kind: "resource",
  state: "end",
  resource: type,
  result,
});

const transcriptOf = (...runs: readonly (readonly EntryContent[])[]): string =>
  runs
    .flatMap((entries, n) => entries.map((entry) => ({ at: "2026-01-01T00:00:00.000Z", run: `00000${n}`, ...entry })))
    .map((entry) => `${formatRecordLine(entry)}\n`)
    .join("");

const restoreStep: EntryContent = {
  kind: "step",
  state: "begin",
  step: 1,
  resource: "restore",
  number: 1,
  of: 1,
  does: "restore",
  host: "m",
  title: "t",
};
const killed = [begin, resource("MasterBackup", "done")];
const finished = [begin, resource("RetirementReport", "done"), end("done")];
const filler = `${"x".repeat(1023)}\n`.repeat(3000);

const transcripts: readonly (readonly [what: string, text: string, isInterrupted: boolean])[] = [
  ["a killed run", transcriptOf(finished, killed), true],
  ["a failed run", transcriptOf([begin, resource("MasterReturn", "failed"), end("failed")]), true],
  ["a run that failed in its last resource", transcriptOf([begin, resource("RetirementReport", "failed")]), true],
  ["a run that Ctrl-C stopped", transcriptOf([...killed, end("interrupted")]), true],
  ["a killed run whose last line is cut off", `${transcriptOf(killed)}{"at":"2026-01-`, true],
  ["a nightly backup after a killed run", transcriptOf(killed, [backup, end("done")]), true],
  ["a killed run after megabytes of other lines", filler + transcriptOf(killed), true],
  ["a finished run after a killed one", transcriptOf(killed, finished), false],
  ["a run that had no work for the last resource", transcriptOf([...killed, end("done")]), false],
  ["a run that was killed after its last resource", transcriptOf(finished.slice(0, -1)), false],
  ["a killed backup after a finished run", transcriptOf(finished, [backup]), false],
  ["a failed `restore` after a finished run", transcriptOf(finished, [begin, restoreStep, end("failed")]), false],
  ["a `restore` that was killed before its step", transcriptOf(finished, [begin]), false],
  ["a killed run of another stack", transcriptOf(finished, [{ ...begin, stack: "other" }, ...killed.slice(1)]), false],
  ["a run without its first line", transcriptOf(killed.slice(1)), false],
  ["a killed run before the part that is read", transcriptOf(killed) + filler, false],
  ["an empty transcript", "", false],
];

for (const [what, text, isInterrupted] of transcripts)
  void it(`${what} ${isInterrupted ? "is" : "is not"} an interruption`, async () => {
    const archive = mkdtempSync(join(root, "archive-"));
    writeFileSync(join(archive, "transcript.jsonl"), text);
    assert.equal(await wasLastRunInterrupted(archive), isInterrupted);
  });

it("a missing transcript is not an interruption", async () => {
  assert.equal(await wasLastRunInterrupted(join(root, "missing")), false);
});

it("a transcript that opens but cannot be read is an error, not a transcript without runs", async (t) => {
  const archive = mkdtempSync(join(tmpdir(), "unreadable-"));
  t.after(() => rmSync(archive, { recursive: true }));
  mkdirSync(join(archive, "transcript.jsonl"));
  await assert.rejects(wasLastRunInterrupted(archive), /EISDIR/);
});

/** A link to itself cannot be opened, even by root. */
function archiveWithLinkLoop(): string {
  const archive = mkdtempSync(join(root, "loop-"));
  symlinkSync("transcript.jsonl", join(archive, "transcript.jsonl"));
  return archive;
}

it("a transcript that cannot be opened is an error too", () =>
  assert.rejects(wasLastRunInterrupted(archiveWithLinkLoop()), /Could not read the audit record.*ELOOP/s));

it("the estimates do without a transcript that cannot be read", async () => {
  const secondsOf = await loadStepEstimator(archiveWithLinkLoop());
  assert.equal(secondsOf({ do: "snapshot" } as Step), 6);
});

it("doctor lists a transcript that cannot be read as not checked", async () => {
  const stack = (await adoptedStack()).configure({ backup: { archive: archiveWithLinkLoop() } });
  assert.match(String((await stack.doctor()).notChecked), /^Could not check for an unfinished run\. .*ELOOP/);
});
