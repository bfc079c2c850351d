/**
 * Tests the verification of the record against its seals and the hosts' journals. The run uses a real sshd, with shims
 * for `journalctl` and `logger`.
 */
import assert from "node:assert/strict";
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { after, before, describe, it } from "node:test";
import { recordHtml } from "../../commands/documents/record-html.ts";
import { evidenceOf } from "../../commands/evidence.ts";
import { type JournalLines, readJournals, runsOnlyInJournals, verifyRecord } from "../../commands/recorded-lines.ts";
import { transcriptLines } from "../../commands/transcript-file.ts";
import { readSettings } from "../../providers/formats/check-settings.ts";
import type { Settings } from "../../providers/formats/settings.ts";
import { describeRunEnd } from "../../providers/remote/record/read.ts";
import { type Recorder, RecordingRun, startRecorder } from "../remote/record/recorder.ts";

const folder = mkdtempSync(join(tmpdir(), "recorded-"));
let recorder: Recorder;
let settings: Settings;
let lines: string[];
let journals: JournalLines;

before(async () => {
  recorder = await startRecorder();
  const shim = join(dirname(recorder.told), "journalctl");
  writeFileSync(shim, `#!/bin/sh\ncat ${recorder.told}\n`);
  chmodSync(shim, 0o755);
  const config: Record<string, unknown> = {
    ssh: recorder.sshd.settings(),
    masters: { "node-1": { address: "127.0.0.1" } },
    // Nothing listens at this address.
    nodes: { "node-2": { address: "127.0.0.2" } },
    inventory: { path: "./hosts" },
  };
  settings = readSettings((key) => (config[key] === undefined ? undefined : JSON.stringify(config[key])));
  const run = new RecordingRun(join(folder, "archive"), recorder.sshd.settings());
  await run.begin();
  const host = run.host("node-1");
  await run.step("node-1", "edit flannel's file", () => host.run("true", { what: "replacing x", deadline: 60 }));
  await run.step("node-1", "restart", () => host.run("exit 3", { what: "restarting x", deadline: 60, ok: "any" }));
  await run.connections.flushJournals();
  run.record.end();
  await run.connections.close();
  lines = [...(transcriptLines(run.path) ?? [])];
  journals = await readJournals(settings, "095129");
});
after(async () => {
  await recorder.stop();
  rmSync(folder, { recursive: true, force: true });
});

const verificationText = (all: readonly string[], asked?: JournalLines): string =>
  verifyRecord(all, asked).lines.join("\n");

const asOfFirstRelease = (all: readonly string[]): string[] =>
  all.map((line) =>
    line.replace(/"after":"\w+",/, "").replace(/"program":"[^"]*","version":"[^"]*"/, '"program":"version 0.1.0"'),
  );

describe("the record", () => {
  it("is intact and matches the journals, and a host that cannot be queried is reported", () => {
    assert.deepEqual(verifyRecord(lines), { good: true, sealed: true, lines: [] });
    assert.equal(verifyRecord(lines, journals).good, true);
    assert.match(
      verificationText(lines, journals),
      /^No differences were found: 7 lines in the journal of 1 host match the audit record\.\nThe journal of node-2 was not compared with the audit record\. Cause: .*REFUSED/,
    );
  });

  it("reports if the journals no longer have a run, or if only they have it", () => {
    assert.equal(
      verificationText(lines, { lines: { a: [] }, silent: {} }),
      "Nothing was compared, because no lines of this audit record were found in the hosts' journals.",
    );
    assert.match(
      verificationText([], journals),
      /^Audit lines were found in the journal of 1 host\. These lines are not in the audit record on this machine/,
    );
  });

  const alterations: [what: string, alter: (all: string[]) => string[]][] = [
    ["a result was changed", (all) => all.map((line) => line.replace('"exit":3', '"exit":0'))],
    ["all seals were removed", (all) => all.map((line) => line.replace(/"after":"\w+",/, ""))],
    ["a line was removed", (all) => all.filter((_, at) => at !== 3)],
    ["a line was duplicated", (all) => all.flatMap((line, at) => (at === 3 ? [line, line] : [line]))],
    ["two lines were swapped", ([a = "", b = "", c = "", ...rest]) => [a, c, b, ...rest]],
  ];
  for (const [what, alter] of alterations)
    it(`shows that ${what}`, () => {
      const proof = verifyRecord(alter(lines));
      assert.equal(proof.good, false);
      assert.match(
        proof.lines.join("\n"),
        /^ALTERED: .*\n {2}run 095129-a1b2c3: (?:the hash chain is broken between \d\d:\d\d:\d\d \(|the lines may have been edited, because their hashes are missing)/,
      );
    });

  it("is shown to be altered by the journals, even if all seals were removed too", () => {
    const without = asOfFirstRelease(lines).map((line) => line.replace('"exit":3', '"exit":0'));
    assert.equal(verifyRecord(without).good, true);
    assert.match(
      verificationText(without, journals),
      /DIFFERENT: the hosts' journals .*\n(?: {2}journal of node-1, run 095129-a1b2c3, .*\n)+/,
    );
  });

  it("is not reported as different if some lines could not be written", () => {
    const gap = lines.map((line, at) =>
      at === 3 ? '{"at":"2026-12-22T20:00:00.000Z","run":"095129-a1b2c3","kind":"gap","state":"end","missed":1}' : line,
    );
    assert.doesNotMatch(verificationText(gap, journals), /DIFFERENT/);
  });

  it("is not reported as altered for a version without seals, or for a killed run's truncated line", () => {
    assert.equal(verifyRecord(asOfFirstRelease(lines)).good, true);
    assert.equal(verifyRecord([...lines, lines[3]?.slice(0, 50) ?? "", ""]).good, true);
  });
});

it("can be read from the journals if it is lost, but without the result of each run", () => {
  const { runs, lines: found } = runsOnlyInJournals([], journals);
  const [run] = runs;
  assert.ok(run !== undefined && runs.length === 1);
  assert.deepEqual(
    [...run.steps.values()].map(({ begin, end }) => [begin.title, end?.result]),
    [
      ["edit flannel's file", "done"],
      ["restart", "done"],
    ],
  );
  assert.equal(run.begin?.pid, process.pid);
  assert.match(describeRunEnd(run, false), /^unknown/);
  assert.equal(found.length, 7);
  assert.deepEqual(runsOnlyInJournals([run], journals).runs, []);
  // The backups were lost together with the record.
  const page = recordHtml(
    evidenceOf({ lines: found, runs, archive: join(folder, "gone"), journals }, run, () => false),
  );
  assert.match(page, /unknown \(this run is in the hosts&#39; journals, but not in the local audit record\)/);
  assert.match(
    page,
    /Audit lines were found in the journal of 1 host\. These lines are not in the audit record on this machine/,
  );
  assert.doesNotMatch(page, /ALTERED|All checksums are valid/);
});
