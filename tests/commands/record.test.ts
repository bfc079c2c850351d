/** Tests what the `record` command finds, and what it prints when there is no record. */
import assert from "node:assert/strict";
import { appendFileSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { hostname, tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { recordOptions } from "../../commands/record.ts";
import { type RecordEntry, formatRecordLine } from "../../providers/remote/record/entries.ts";
import { runCli, stackText, writeProject } from "./cli.ts";
import { sealedRun } from "./sealed-run.ts";

const folder = mkdtempSync(join(tmpdir(), "record-tool-"));
after(() => rmSync(folder, { recursive: true, force: true }));
const archive = join(folder, "backups");
const runRecord = (...args: string[]) => runCli(["record", "--quiet", ...args]);
const beginEntry = (run: string, pid: number, machine: string): RecordEntry => ({
  ...{ at: new Date().toISOString(), run, kind: "run", state: "begin", user: "root", machine, pid },
  ...{ program: "version 0", leaves: [], stays: [] },
});
const write = (...entries: RecordEntry[]) => {
  mkdirSync(archive, { recursive: true });
  appendFileSync(join(archive, "transcript.jsonl"), entries.map((entry) => `${formatRecordLine(entry)}\n`).join(""));
};

test("handles an empty record and an invalid argument", () => {
  const { status, stdout } = runRecord("--cwd", writeProject({ "Pulumi.prod.yaml": stackText() }));
  assert.deepEqual([status, /^The audit record \(\S+\) is empty/.test(stdout)], [0, true]);
  assert.throws(() => recordOptions(["--what"]), { name: "Refusal", message: /Usage:\n {2}npm run record/ });
  assert.throws(() => recordOptions(["a", "b"]), { name: "Refusal", message: /Unexpected argument "b"/ });
});

test("shows a run as in progress if its process exists, and as killed if the pid is reused or on another machine", () => {
  write(
    beginEntry("alive", process.pid, hostname()),
    beginEntry("killed", 2 ** 22 + 1, hostname()),
    beginEntry("away", process.pid, "other"),
  );
  write({ ...beginEntry("reused", process.pid, hostname()), at: "2001-01-01T00:00:00.000Z" });
  const { stdout } = runRecord("--archive", archive);
  assert.match(stdout, /^alive .* still running$/m);
  for (const run of ["killed", "away", "reused"])
    assert.match(stdout, new RegExp(`^${run} .* killed between two steps$`, "m"));
});

test("uses the stack's archive folder, and does not need its passphrase", () => {
  const config = join(folder, "Pulumi.some.yaml");
  writeFileSync(
    config,
    `config:
  openshift-masters:ssh: { sshPassphrase: { secure: x }, privateKeyPath: /k }
  openshift-masters:masters: { m: { address: 10.0.0.1 } }
  openshift-masters:inventory: { path: ./hosts }
  openshift-masters:backup: { archive: ${archive} }
`,
  );
  const { status, stdout, stderr } = runRecord("--config-file", config, "aliv");
  assert.equal(status, 0, stderr);
  assert.match(stdout, /^run +alive$/m);
  const unknown = runRecord("--config-file", config, "nobody");
  assert.deepEqual(
    [unknown.status, ...unknown.stderr.split("\n\n").slice(0, 2)],
    [
      1,
      "Error: The audit record has no run nobody.",
      `  Run \`npm run record -- --stack some --config-file ${config}\` to list the recorded runs.`,
    ],
  );
});

test("[slow] lists fifty runs unless --all is given, and counts truncated lines", () => {
  write(...Array.from({ length: 60 }, (_, n) => beginEntry(`many-${n}`, 2 ** 22 + 1, hostname())));
  appendFileSync(join(archive, "transcript.jsonl"), '{"at"');
  const { stdout } = runRecord("--archive", archive);
  assert.deepEqual([stdout.match(/^many-/gm)?.length, /^Not shown: 14 earlier runs/m.test(stdout)], [50, true]);
  assert.match(stdout, /^The audit record has 1 invalid line\. Invalid lines are ignored/m);
  assert.equal(runRecord("--archive", archive, "--all").stdout.match(/^many-/gm)?.length, 60);
});

test("the list and a run's steps fit 80 columns, and no name is split", () => {
  const leaves = [1, 2, 3].map((n) => `openshift-master-${n}.example.com`);
  const archive = writeProject({ "transcript.jsonl": `${sealedRun("wide", 1, { leaves }).join("\n")}\n` });
  for (const more of [[], ["wide"]]) {
    const { stdout } = runCli(["record", "--archive", archive, ...more], { COLUMNS: "80" });
    assert.deepEqual([stdout.match(/^.{81,}$/gm), stdout.match(/openshift-\S+com/g)], [null, leaves]);
  }
});
