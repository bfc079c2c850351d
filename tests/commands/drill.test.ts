/** The words of `drill`, its page, and nightly backups in the record. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { diagnosisText } from "../../commands/documents/diagnosis-page.ts";
import { drillHtml, drillText } from "../../commands/documents/drill-page.ts";
import { drillOptions } from "../../commands/drill.ts";
import { evidenceOf } from "../../commands/evidence.ts";
import { type BootedSet, type DrillReport, drillSummaryOf } from "../../providers/backup-drill/report.ts";
import { readRecord } from "../../providers/remote/record/read.ts";

const booted: BootedSet = {
  ...{ master: "master-0", member: "etcd-1", seconds: 21.3, revision: "812", takenAt: "2026-01-01T02:00:00.000Z" },
  ...{ memory: 2 ** 29, versions: ["openshift v3.11.0"], programsFrom: "master-0, copied 2025-12-01" },
  objects: [
    { kind: "Nodes", backup: 4, today: 3 },
    { kind: "pods", backup: 70, today: 70 },
    { kind: "users", backup: 0, today: 0 },
  ],
  certificates: [{ host: "master-0", path: "/etc/origin/master/master.server.crt", ends: "2026-01-16T12:00:00.000Z" }],
  lacks: {
    packages: ["origin-3.11.0-1.el7", "zlib-1.2"],
    images: ["<img src=x>\x1b[2J"],
    absent: [],
    leftOut: [],
    others: [],
  },
};
const common = {
  format: 1 as const,
  made: "2026-01-04T03:00:00.000Z",
  set: "20260101-020000-abcdef",
  passedOver: [],
  files: [],
};
const passed: DrillReport = { ...common, result: "passed", booted };
const failed: DrillReport = { ...common, result: "failed", cause: "a.db is damaged" };

test("wrong words end with the usage", () => {
  for (const words of [["a", "b"], ["--html", "--json"], ["--yes"]])
    assert.throws(() => drillOptions(words), /\nusage: .*drill/);
});

test("the page tells age, differences and what ends soon; a host's words stay text", () => {
  const text = drillText(passed);
  assert.match(
    text,
    /^The backup 20260101-020000-abcdef boots: ready after 21 s\n\n +revision +812, of 2026-01-01 02:00 UTC, 3 days ago\n/,
  );
  assert.match(
    text,
    /Nodes +4 +3 \(−1\)\n +pods +70 +the same\n\n +certificates +until 2026-01-16 \(12 days left\): master\.server\n/,
  );
  assert.match(text, /2 packages .* among them\s+origin-3\.11\.0-1\.el7\n/);
  assert.doesNotMatch(text, /\x1b/);
  assert.match(drillHtml(passed), /&lt;img src=x&gt;/);
  for (const page of [drillText, drillHtml]) assert.match(page(failed), /does NOT boot[^]*a\.db is damaged/);
});

test("the doctor tells the last drill that passed, and a failure since", () => {
  const doctor = (drills: object): string =>
    diagnosisText({
      format: 1,
      made: "2026-01-06T04:00:00.000Z",
      standing: "",
      hosts: [],
      masters: [],
      drills,
    }).replaceAll(/\s+/g, " ");
  assert.match(doctor({}), /A backup was last booted: - never here/);
  assert.match(
    doctor({ passed: drillSummaryOf(passed), failed: drillSummaryOf(failed) }),
    /- FAILED .* is damaged - 2026-01-04 03:00 UTC, 2 days ago, .* ready after 21\.3 s, at revision 812, with 4 Nodes, 70 pods/,
  );
});

test("a nightly backup between two attempts at a retirement does not part them", () => {
  const run = (id: string, result: string, begin: object): string[] =>
    [
      { state: "begin", stays: [], ...begin },
      { state: "end", result },
    ].map((line) => JSON.stringify({ at: common.made, run: id, kind: "run", ...line }));
  const lines = [
    ...run("a", "failed", { leaves: ["m"] }),
    ...run("b", "done", { leaves: [], only: "backup" }),
    ...run("c", "done", { leaves: ["m"] }),
  ];
  const { runs } = readRecord(lines);
  const evidence = evidenceOf(
    { lines, runs, archive: "/nonexistent", journals: undefined },
    runs[2] ?? assert.fail(),
    () => false,
  );
  assert.deepEqual(
    evidence.runs.map((attempt) => attempt.run),
    ["a", "c"],
  );
});
