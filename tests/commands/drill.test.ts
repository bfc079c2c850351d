/** Tests the options and the report of `drill`, and nightly backups in the record. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { diagnosisText } from "../../commands/doctor/page.ts";
import { drillHtml, drillProblems, drillText } from "../../commands/documents/drill-page.ts";
import { evidenceOf } from "../../commands/evidence.ts";
import { Catalogue } from "../../providers/backup/store/catalogue.ts";
import {
  type BootedBackupSet,
  type DrillReport,
  drillSchema,
  drillSummaryOf,
} from "../../providers/backup/drill/report.ts";
import { parseRecord } from "../../providers/remote/record/read.ts";
import { writeProject, runCli, stackText } from "./cli.ts";

const booted: BootedBackupSet = {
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

test("the page shows the backup's age, differences and expiring certificates, and escapes text from hosts", () => {
  const text = drillText(passed);
  assert.match(
    text,
    /^Backup set 20260101-020000-abcdef passed the test boot in 21 s\n\n +snapshot +etcd revision 812, taken 2026-01-01 02:00 UTC, 3 days\s+ago\n/,
  );
  assert.match(
    text,
    /Nodes +4 +3 \(−1\)\n +pods +70 +same\n\n +certificates +valid until 2026-01-16 \(12 days left\): master\.server\n/,
  );
  assert.match(text, /2 packages .*\s+including\s+origin-3\.11\.0-1\.el7\n/);
  assert.doesNotMatch(text, /\x1b/);
  assert.match(drillHtml(passed), /&lt;img src=x&gt;/);
  for (const page of [drillText, drillHtml]) assert.match(page(failed), /FAILED the test boot[^]*a\.db is damaged/);
});

test("[slow] a drill that cannot run replaces the previous page, and is reported in JSON and by doctor", async () => {
  const old = { "drill.html": drillHtml(passed), "backups/m0/notes": "" };
  const [empty, unclear] = [{}, { "Pulumi.staging.yaml": "" }].map((more) =>
    writeProject({ "Pulumi.prod.yaml": stackText(), ...old, ...more }),
  ) as [string, string];
  for (const [folder, cause, stack] of [
    [empty, /There is no complete backup set/, "Stack prod: "],
    [unclear, /The project has several stacks/, ""],
  ] as const) {
    const { status, stderr } = runCli(["drill", "-C", folder, "--quiet", "--html", "--output", "drill.html"]);
    const page = readFileSync(join(folder, "drill.html"), "utf8");
    const report = drillSchema.parse(JSON.parse(runCli(["drill", "-C", folder, "--json"]).stdout));
    assert.ok(page.includes(`<h1>${stack}The drill COULD NOT RUN</h1>`));
    assert.deepEqual([status, report.result], [folder === empty ? 1 : 2, "not tried"]);
    for (const text of [stderr, page, report.cause ?? ""]) assert.match(text, cause);
  }
  assert.equal((await Catalogue.open({ archive: join(empty, "backups") })).drills.last.notTried?.result, "not tried");
});

test("stderr gets failures and skipped newer sets, so that cron mails them", () => {
  assert.equal(drillProblems(passed), "");
  assert.match(drillProblems(failed), /FAILED the test boot/);
  assert.equal(
    drillProblems({ ...passed, passedOver: ["20260102-020000-abcdef has no etcd snapshot"] }),
    "Warning: The drill skipped newer backup sets, because they are not usable:\n  - 20260102-020000-abcdef has no etcd snapshot\n",
  );
});

test("doctor reports the last drill that passed, and any failure since", () => {
  const doctor = (drills: object): string =>
    diagnosisText({
      format: 1,
      made: "2026-01-06T04:00:00.000Z",
      standing: "",
      problems: [],
      pending: [],
      hosts: [],
      masters: [],
      differences: [],
      expiringCertificates: [],
      pendingCertificateRequests: [],
      unchecked: [],
      drills,
    }).replaceAll(/\s+/g, " ");
  assert.match(doctor({}), /Last drill \(test boot of a backup\): - No backup has been tested/);
  assert.match(
    doctor({ damaged: "_drills.json was damaged" }),
    /Last drill .*: - It is not known whether a drill has passed\. _drills\.json was damaged/,
  );
  const notTried = drillSummaryOf({ ...common, set: "", result: "not tried", cause: "no set" });
  assert.match(
    doctor({ notTried }),
    /Last drill .*: - COULD NOT RUN on 2026-01-04 03:00 UTC, 2 days ago\. Cause: no set - No backup has been tested/,
  );
  assert.doesNotMatch(doctor({ failed: drillSummaryOf(failed) }), /No backup has been tested/);
  assert.match(
    doctor({ passed: drillSummaryOf(passed), failed: drillSummaryOf(failed) }),
    /- FAILED .* is damaged - Passed on 2026-01-04 03:00 UTC, 2 days ago, backup set /,
  );
});

test("two attempts at a retirement stay together even with a nightly backup between them", () => {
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
  const { runs } = parseRecord(lines);
  const evidence = evidenceOf(
    { lines, runs, archive: "/nonexistent", journals: undefined },
    runs[2] ?? assert.fail(),
    () => false,
  );
  assert.deepEqual(
    evidence.runs.map((attempt) => attempt.run),
    ["a", "c"],
  );
  const nights = ["d", "e"].flatMap((id) => run(id, "failed", { leaves: [], only: "backup" }));
  const failing = parseRecord(nights).runs;
  const sources = { lines: nights, runs: failing, archive: "/nonexistent", journals: undefined };
  assert.equal(evidenceOf(sources, failing[1] ?? assert.fail(), () => false).runs.length, 1, "a backup stands alone");
});
