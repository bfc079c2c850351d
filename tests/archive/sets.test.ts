/** Sets of backups in a real folder: which one is booted, and which one stands for a lost file. */
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, renameSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, test } from "node:test";
import { type BackupKind, backupPlace } from "../../providers/archive/names.ts";
import { newestMasterArchives, storedBackups } from "../../providers/archive/remote/stored-sets.ts";
import { backupSetsOf, chooseBackupSet } from "../../providers/archive/sets.ts";
import { drillBackups } from "../../providers/backup-drill/apply-drill.ts";
import { lastDrillsIn } from "../../providers/backup-drill/look-drills.ts";
import { etcdSnapshot } from "../../providers/etcd-snapshot/resource.ts";
import { masterBackup } from "../../providers/master-backup/resource.ts";
import { sha256Hex } from "../../providers/text/sha256.ts";

let folder = "";
beforeEach(() => (folder = mkdtempSync(join(tmpdir(), "sets-"))));
afterEach(() => rmSync(folder, { recursive: true }));

const setOfDay = (day: number): string => `2026010${day}-120000-abcde${day}`;

/** @returns its record, as a state has it */
function taken(kind: BackupKind, host: string, day: number) {
  const { file, path } = backupPlace(kind, host, {
    directory: "/backup",
    date: `2026010${day}`,
    run: setOfDay(day).slice(9),
  });
  const archive = join(folder, host, file);
  const common = {
    path,
    archive,
    sha256: sha256Hex(file),
    bytes: file.length,
    takenAt: `2026-01-0${day}T12:00:00.000Z`,
  };
  const own = { revision: String(day), keys: 1, liveKeys: 1, rehearsal: { rehearsed: false, why: "" }, v2: null };
  const record = kind === "etcd-snapshot" ? { ...common, ...own, member: host } : { ...common, files: 1 };
  mkdirSync(join(folder, host), { recursive: true });
  writeFileSync(archive, file);
  writeFileSync(`${archive}.json`, JSON.stringify({ format: 1, kind, host, ...record }));
  return record;
}
const takeWhole = (day: number) =>
  (["master", "etcd-config", "etcd-snapshot"] as const).map((kind) => taken(kind, "m0", day));
const chosen = async (named?: string) => {
  const { set, passedOver } = chooseBackupSet(backupSetsOf(await storedBackups(folder)), "here", named);
  return [set.name, ...passedOver];
};

test("the newest complete set is taken, and a newer one that is not is told", async () => {
  await assert.rejects(chosen(), /there is no complete set of backups in here: take one with/);
  const [first] = [...takeWhole(1), ...takeWhole(2)];
  writeFileSync(`${taken("master", "m0", 3).archive.replace("m0-", "etcd-config-m0-")}.part`, "");
  assert.deepEqual(await chosen(), [
    setOfDay(2),
    `${setOfDay(3)} has no snapshot of etcd, no archive of a member's /etc/etcd`,
  ]);
  for (const name of [setOfDay(1), "120000-abcde1", first?.archive])
    assert.deepEqual(await chosen(name), [setOfDay(1)]);
  await assert.rejects(
    chosen(setOfDay(3)),
    /no complete set "20260103-\S+" in here \(.* has no snapshot.*\): name one of 20260102-\S+, 20260101-/,
  );
  await assert.rejects(chosen(""), /no complete set ""/);
});

test("a file without its manifest, and one that is no archive, fail the drill before any program is needed", async () => {
  const [master] = takeWhole(1);
  const drill = () =>
    drillBackups({ archive: folder, hosts: { master: [], etcd: [] }, opening: {}, say: () => undefined });
  assert.match(
    (await drill()).cause ?? "",
    /m0-\S+\.tar\.gz is damaged: it is no whole archive \(incorrect header check\)/,
  );
  writeFileSync(`${master?.archive ?? ""}.json`, "{");
  const { result, cause = "", made } = await drill();
  assert.match(cause, /is damaged: its manifest \S+ is missing or cannot be read/);
  assert.deepEqual(await lastDrillsIn(folder), { failed: { at: made, set: setOfDay(1), result, says: cause } });
});

test("a later verified archive of the same host stands for a lost one, and nothing else does", async () => {
  taken("master", "m0", 1);
  const outputs = { backups: { m0: taken("master", "m0", 2) } };
  const [later, altered] = [taken("master", "m0", 3), taken("master", "m0", 4)];
  writeFileSync(altered.archive, "x".repeat(altered.bytes));
  taken("master", "m1", 5);
  taken("etcd-config", "m0", 5);
  assert.deepEqual(await masterBackup.superseded(outputs), outputs);
  rmSync(outputs.backups.m0.archive);
  assert.deepEqual(await masterBackup.superseded(outputs), { backups: { m0: later } });
  rmSync(later.archive);
  assert.match((await masterBackup.lost(await masterBackup.superseded(outputs))).join(), /abcde2\.tar\.gz is gone/);
});

test("a later snapshot of any member stands for a lost one", async () => {
  const outputs = { snapshot: taken("etcd-snapshot", "m0", 1), configs: {} };
  const later = taken("etcd-snapshot", "m1", 2);
  rmSync(outputs.snapshot.archive);
  assert.deepEqual(await etcdSnapshot.superseded(outputs), { snapshot: later, configs: {} });
});

test("a master's newest archive may be uncompressed or encrypted; a part and a snapshot do not count", async () => {
  const writtenOn = (day: number, kind: BackupKind, host: string, ending: string): void => {
    const { archive } = taken(kind, host, day);
    utimesSync(archive, day, day);
    renameSync(archive, archive.replace(/\.(?:tar\.gz|db)$/, ending));
  };
  writtenOn(1, "master", "m0", ".tar.gz");
  writtenOn(2, "master", "m0", ".tar");
  writtenOn(3, "master", "m0", ".tar.gz.part");
  writtenOn(4, "master", "m1", ".tar.age");
  writtenOn(5, "etcd-snapshot", "m2", ".db");
  assert.deepEqual(await newestMasterArchives(folder), { m0: 2000, m1: 4000 });
  assert.deepEqual(await newestMasterArchives(join(folder, "not-there")), {});
});
