/** Tests writing and parsing the lines of the audit record. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { explanationText } from "../../../providers/formats/text/explained-error.ts";
import {
  type RecordEntry,
  formatJournalLine,
  maxJournalLineBytes,
  maskedCommand,
  maskedReason,
  formatRecordLine,
} from "../../../providers/remote/record/entries.ts";
import { parseRecord, describeRunEnd } from "../../../providers/remote/record/read.ts";
import { formatRunDetails, formatRunList } from "../../../providers/remote/record/show.ts";
import { fc } from "../../support/fast-check.ts";

const at = "2026-11-30T09:51:29.123Z";
const run = "095129-a1b2c3";
const begin: RecordEntry = {
  ...{ at, run, kind: "run", state: "begin", user: "root", sudo: "alice", from: "10.0.0.9", machine: "admin", pid: 7 },
  ...{ program: "570ef02c33c97bc371c9ca091ff668c03a40f1ae+changes", leaves: ["master-3"], stays: ["master-0"] },
};
const about = { resource: "FlannelNetwork", of: 4, does: "edit", host: "node-1", title: "edit flannel's file" };
const stepBegins = (step: number): RecordEntry => ({
  at,
  run,
  kind: "step",
  state: "begin",
  step,
  number: step,
  ...about,
});
const stepEnds = (step: number): RecordEntry => ({
  ...{ at, run, kind: "step", state: "end", step, number: step, ...about },
  ...{ result: "left behind", reason: "it is silent", seconds: 1.25 },
});
const command = (id: number, what: string, script = "true"): RecordEntry => ({
  ...{ at, run, kind: "command", state: "begin", id, step: 1, host: "node-1", what, command: script },
});
const commandEnds = (id: number, what: string): RecordEntry => ({
  ...{ at, run, kind: "command", state: "end", id, step: 1, host: "node-1", what },
  ...{ outcome: "failed", exit: 3, seconds: 0.5 },
});
const runEnds: RecordEntry = { at, run, kind: "run", state: "end", result: "failed", seconds: 60 };
const read = (...entries: RecordEntry[]) => parseRecord(entries.map(formatRecordLine));
const only = (...entries: RecordEntry[]) => read(...entries).runs[0] ?? assert.fail("there is no run");

describe("a line", () => {
  const texts = fc.string({ unit: "binary", maxLength: 3000 });
  it("is printable ASCII without newlines, and parses back to the same entry", () => {
    fc.assert(
      fc.property(texts, texts, (what, script) => {
        const entry = command(1, what, script);
        const line = formatRecordLine(entry);
        assert.match(line, /^[\x20-\x7e]*$/);
        assert.deepEqual(JSON.parse(line), entry);
      }),
    );
  });
  it("for a journal always fits in one logger message, and still identifies its entry", () => {
    fc.assert(
      fc.property(texts, texts, fc.array(fc.string({ minLength: 1, maxLength: 253 }), { maxLength: 40 }), (a, b, c) => {
        for (const entry of [command(1, a, b), { ...begin, leaves: c, stays: c, user: a }]) {
          const line = formatJournalLine(entry);
          assert.ok(line.length <= maxJournalLineBytes, `${line.length}`);
          assert.match(line, /^[\x20-\x7e]*$/);
          const { at: when, run: whose, kind, state } = JSON.parse(line) as RecordEntry;
          assert.deepEqual([when, whose, kind, state], [at, run, entry.kind, "begin"]);
        }
      }),
      { numRuns: 200 },
    );
  });
  it("is unchanged in a journal if it is short enough", () =>
    assert.equal(formatJournalLine(command(1, "x")), formatRecordLine(command(1, "x"))));
  it("for a long command keeps the command's start and end in a journal", () => {
    const kept = JSON.parse(formatJournalLine(command(1, "x", `first ${"-".repeat(3000)} last`))) as {
      command: string;
    };
    assert.match(kept.command, /^first -+\.\.\..*- last$/);
  });
});

describe("a recorded command", () => {
  it("has all likely secrets masked, even in a key block without an END line", () => {
    const script = [
      "stats auth admin:hunter2",
      "curl https://ops:hunter3@example.com/",
      "bindPassword: 'hunter4'",
      "-----BEGIN CERTIFICATE-----",
      "aHVudGVyNQ==",
      "-----END CERTIFICATE-----",
      "systemctl reload haproxy",
      "-----BEGIN RSA PRIVATE KEY-----",
      "aHVudGVyNg==",
    ].join("\n");
    const kept = maskedCommand(script);
    assert.doesNotMatch(kept, /hunter|aHVudGVy/);
    assert.match(kept, /^systemctl reload haproxy$/m);
  });
  it("is cut to 2,000 characters, from its start and its end", () => {
    const kept = maskedCommand(`first\n${"echo -\n".repeat(5000)}etcdctl member remove 29f8`);
    assert.match(kept, /^first\n[^]*\n… \d+ characters omitted …\n[^]*etcdctl member remove 29f8$/);
    assert.ok(kept.length < 2100);
  });
  it("a recorded reason is one line, without the host's output", () => {
    const summary = "x on y failed: exit code 1.";
    assert.equal(maskedReason(explanationText({ summary, output: ["LABCANARY"] })), summary);
    assert.equal(maskedReason("first\nsecond"), "first");
    assert.doesNotMatch(maskedReason("seen: password=LABCANARY"), /LABCANARY/);
  });
});

describe("parsing the record", () => {
  const table: [end: string, entries: RecordEntry[], isAlive: boolean][] = [
    ["failed", [begin, stepBegins(1), stepEnds(1), runEnds], false],
    ["killed in step 2/4 of FlannelNetwork on node-1", [begin, stepBegins(1), stepEnds(1), stepBegins(2)], false],
    [
      "killed in step 1/4 of FlannelNetwork on node-1 and in 1 other step",
      [begin, stepBegins(1), stepBegins(2)],
      false,
    ],
    ["killed between two steps", [begin, stepBegins(1), stepEnds(1)], false],
    ["still running in step 1/4 of FlannelNetwork on node-1", [begin, stepBegins(1)], true],
    ["failed, 3 lines missing", [begin, { at, run, kind: "gap", state: "end", missed: 3 }, runEnds], false],
  ];
  for (const [end, entries, isAlive] of table)
    it(end, () => assert.equal(describeRunEnd(only(...entries), isAlive), end));

  it("skips and counts partial and foreign lines, and skips unknown kinds from a later version", () => {
    const lines = [
      formatRecordLine(begin).slice(0, 40),
      "",
      "[]",
      '{"at":1}',
      formatRecordLine(begin),
      formatRecordLine({ ...begin, kind: "dream" } as never),
    ];
    const { runs, invalidLineCount } = parseRecord(lines);
    assert.deepEqual([runs.length, invalidLineCount], [1, 3]);
  });
  it("reconstructs a missing begin entry from its end entry, and rejects fields of the wrong type", () => {
    const run = only(stepEnds(1), commandEnds(2, "draining"));
    assert.match(
      [...formatRunDetails(run, false, true)].join("\n"),
      /postponed {2}1\.3 s[^]*failed \(exit 3\).*draining/,
    );
    for (const wrong of [{ seconds: "1" }, { title: {} }])
      assert.equal(parseRecord([formatRecordLine({ ...stepEnds(1), ...wrong } as never)]).invalidLineCount, 1);
  });
  it("finds the leaving hosts in a first line that was shortened for a journal", () => {
    const stays = Array.from({ length: 9 }, (_, n) => `master-${n}.${"x".repeat(100)}.example.com`);
    const { runs } = parseRecord([formatJournalLine({ ...begin, stays })]);
    assert.deepEqual(runs[0]?.begin?.leaves, ["master-3"]);
    assert.equal(runs[0].begin.stays.length, 1);
  });
  it("keeps concurrent runs separate", () => {
    const other = (entry: RecordEntry): RecordEntry => ({ ...entry, run: "other" });
    const { runs } = read(begin, other(begin), stepBegins(1), other(stepBegins(1)), other(stepEnds(1)));
    assert.deepEqual(
      runs.map((run) => [run.run, describeRunEnd(run, false)]),
      [
        [run, "killed in step 1/4 of FlannelNetwork on node-1"],
        ["other", "killed between two steps"],
      ],
    );
  });
  it("the list shows each run's operation, stack, user, machine and result", () =>
    assert.deepEqual(
      formatRunList([only(begin, stepBegins(1), command(2, "x"), runEnds)], () => false),
      [
        "095129-a1b2c3  2026-11-30 09:51:29 UTC  failed",
        "    retire master-3 (steps: 1, commands: 1)",
        "    stack not recorded, by alice as root@admin from 10.0.0.9",
      ],
    ));
  it("a run is shown step by step with its commands, without terminal control characters", () => {
    const run = only(
      begin,
      stepBegins(1),
      command(2, "editing\x1b[2J\u202e", "a\nb"),
      commandEnds(2, "editing"),
      stepEnds(1),
      runEnds,
    );
    const lines = [...formatRunDetails(run, false, true)];
    const text = lines.join("\n");
    for (const wanted of [
      /^09:51:29 {2}postponed {2}1\.3 s {2}FlannelNetwork 1\/4 {2}node-1: edit flannel's file$/m,
      /^ +it is silent$/m,
      /^ +failed \(exit 3\) {2}0\.5 s {2}node-1: editing\\x1b\[2J\\u202e$/m,
      /^ +\$ a\n +\$ b$/m,
    ])
      assert.match(text, wanted);
    assert.ok(lines.every((line) => !/[\0-\x1f\x7f-\x9f\u202e]/.test(line)));
    assert.doesNotMatch([...formatRunDetails(run, false, false)].join("\n"), /\$ a/);
  });
});
