/** Tests backup sets in a real folder: which set is booted, and which backup replaces a lost file. */
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, test } from "node:test";
import { sshDriver } from "../../providers/actions/apply-over-ssh.ts";
import { drillBackups } from "../../providers/backup/drill/apply-drill.ts";
import { openDrillFile, verifyDrillFile } from "../../providers/backup/drill/collect-set.ts";
import { chooseBackupSet, laterSetName, backupSetTime } from "../../providers/backup/sets.ts";
import { Catalogue } from "../../providers/backup/store/catalogue.ts";
import { lastCompleteBackups } from "../../providers/backup/store/own-backups.ts";
import { storedBackups } from "../../providers/backup/store/stored-sets.ts";
import type { BackupKind } from "../../providers/formats/backup-names.ts";
import { etcdSnapshot } from "../../providers/resources/etcd-snapshot/resource.ts";
import { masterBackup } from "../../providers/resources/master-backup/resource.ts";
import { damageFile, folderOfStack, saveDrillIn, setOfDay, storeBackup } from "./stored-files.ts";

let folder = "";
beforeEach(() => (folder = mkdtempSync(join(tmpdir(), "sets-"))));
afterEach(() => rmSync(folder, { recursive: true }));

const taken = (kind: BackupKind, host: string, day: number) =>
  storeBackup({ archive: folder }, kind, host, setOfDay(day));
const now = backupSetTime(setOfDay(10));
const takeWhole = (day: number) =>
  (["master", "etcd-config", "etcd-snapshot"] as const).map((kind) => taken(kind, "m0", day));
const catalogue = (archive = folder) => Catalogue.open(folderOfStack(archive), { now });
const lastDrills = async () => (await catalogue()).drills.last;
const chosen = async (named?: string) => {
  const { set, passedOver } = chooseBackupSet((await catalogue()).sets(), "here", named);
  return [set.name, ...passedOver];
};

test("chooses the newest complete set, and reports a newer incomplete one", async () => {
  await assert.rejects(chosen(), /There is no complete backup set in here\. Run `npm run backup` to create one/);
  const [first] = [...takeWhole(1), ...takeWhole(2)];
  writeFileSync(`${taken("master", "m0", 3).archive.replace("m0-", "etcd-config-m0-")}.part`, "");
  assert.deepEqual(await chosen(), [setOfDay(2), `${setOfDay(3)} has no etcd snapshot and no archive of /etc/etcd`]);
  for (const name of [setOfDay(1), first?.archive]) assert.deepEqual(await chosen(name), [setOfDay(1)]);
  storeBackup({ archive: folder }, "master", "m0", setOfDay(4, "000004"));
  await assert.rejects(chosen("021500-000004"), /Backup set 20260104-021500-000004 has no etcd snapshot/);
  await assert.rejects(
    chosen(setOfDay(3)),
    /no complete backup set named "20260103-\S+" in here\. .* has no etcd snapshot.*\. Choose one of these backup sets: 20260102-\S+, 20260101-/,
  );
  await assert.rejects(chosen(""), /no complete backup set named ""/);
});

test("chooses a set dated in the future only if there is no other", async () => {
  takeWhole(400);
  assert.deepEqual(await chosen(), [setOfDay(400)]);
  takeWhole(2);
  assert.deepEqual(await chosen(), [setOfDay(2), `${setOfDay(400)} is dated in the future`]);
});

async function drill(log: () => void = () => undefined) {
  const warn = (text: string) => assert.fail(text);
  const sources = { archive: folder, catalogue: await catalogue(), hosts: { master: [], etcd: [] } };
  return (await drillBackups({ ...sources, decryption: {}, log, warn })).report;
}

test('reports "not tried" if the set is deleted during its drill', async () => {
  const files = takeWhole(1);
  const { result, cause = "" } = await drill(() => files.forEach(({ archive }) => rmSync(archive)));
  assert.equal(result, "not tried");
  assert.match(cause, /was deleted during the drill/);
  takeWhole(2);
  assert.deepEqual(Object.keys(await lastDrills()), ["notTried"]);
});

test("reads the stored format of the last drills", async () => {
  const stored = `{"passed":{"at":"2026-01-01T00:00:00.000Z","set":"${setOfDay(1)}","result":"passed","says":"it boots"}}`;
  writeFileSync(join(folder, "_drills.json"), stored);
  assert.deepEqual(await lastDrills(), JSON.parse(stored));
});

test("treats a size that is one byte off as damage, both for the stored file and for its decrypted content", async () => {
  const { archive, bytes } = taken("master", "m0", 1);
  const [listed = assert.fail()] = await storedBackups(folder);
  const proved = await verifyDrillFile(listed);
  assert.equal(Buffer.concat(await (await openDrillFile(proved, {})).toArray()).length, bytes);
  for (const wrong of [bytes - 1, bytes + 1])
    await assert.rejects(
      (await openDrillFile({ ...proved, bytes: wrong }, {})).toArray(),
      /is damaged\. The size of its content differs/,
    );
  writeFileSync(`${archive}.json`, readFileSync(`${archive}.json`, "utf8").replace(`:${bytes},`, `:${bytes + 1},`));
  await assert.rejects(
    verifyDrillFile(listed),
    new RegExp(`Its size is ${bytes} bytes, but its manifest lists ${bytes + 1}`),
  );
});

test("keeps both results of two simultaneous drills, and reports a damaged results file until a drill passes", async () => {
  const summary = { at: "2026-01-01T00:00:00.000Z", set: setOfDay(1), says: "" };
  const [passed, failed] = [
    { ...summary, result: "passed" },
    { ...summary, set: setOfDay(2), result: "failed" },
  ] as const;
  await Promise.all([saveDrillIn({ archive: folder }, passed), saveDrillIn({ archive: folder }, failed)]);
  // Either may be saved first, and a pass clears the last failure.
  const { last, bySet } = (await catalogue()).drills;
  assert.deepEqual([last.passed, bySet[passed.set]?.result, bySet[failed.set]?.result], [passed, "passed", "failed"]);
  writeFileSync(join(folder, "_drills.json"), '{"passed":');
  await saveDrillIn({ archive: folder }, failed);
  assert.match((await lastDrills()).damaged ?? "", /_drills\.json, was damaged/);
  await saveDrillIn({ archive: folder }, passed);
  assert.deepEqual(await lastDrills(), { passed });
});

test("a missing manifest or an invalid archive fails the drill before any program is needed", async () => {
  const [master] = takeWhole(1);
  assert.match(
    (await drill()).cause ?? "",
    /m0-\S+\.tar\.gz is damaged\. It is not a complete tar archive: incorrect header check/,
  );
  writeFileSync(`${master?.archive ?? ""}.json`, "{");
  const { result, cause = "", made } = await drill();
  assert.match(cause, /Could not verify the backup file \S+\. Its manifest, \S+, is missing or unreadable/);
  assert.deepEqual(await lastDrills(), { failed: { at: made, set: setOfDay(1), result, says: cause } });
});

const [{ probes }, { settings }] = [sshDriver, folderOfStack("")];

test("only a later, verified archive of the same host can replace a lost archive", async () => {
  taken("master", "m0", 1);
  const outputs = { backups: { m0: taken("master", "m0", 2) } };
  const [later, altered] = [taken("master", "m0", 3), taken("master", "m0", 4)];
  writeFileSync(altered.archive, "x".repeat(altered.bytes));
  taken("master", "m1", 5);
  taken("etcd-config", "m0", 5);
  assert.deepEqual(await masterBackup.superseded(outputs, probes, settings), outputs);
  rmSync(outputs.backups.m0.archive);
  assert.deepEqual(await masterBackup.superseded(outputs, probes, settings), { backups: { m0: later } });
  rmSync(later.archive);
  assert.match(
    (await masterBackup.lost(await masterBackup.superseded(outputs, probes, settings), probes)).join(),
    /20260102-\S+\.tar\.gz is missing/,
  );
});

test("a later snapshot from any member can replace a lost snapshot", async () => {
  const outputs = { snapshot: { ...taken("etcd-snapshot", "m0", 1), v2: null }, configs: {} };
  const later = taken("etcd-snapshot", "m1", 2);
  taken("etcd-config", "m0", 2);
  storeBackup({ archive: folder, keys: ["other", "cluster"] }, "etcd-config", "staging", setOfDay(3));
  taken("etcd-snapshot", "staging", 3);
  rmSync(outputs.snapshot.archive);
  assert.deepEqual(await etcdSnapshot.superseded(outputs, probes, settings), { snapshot: later, configs: {} });
});

test("a master's last backup is the newest complete set that has a verified archive of that master", async () => {
  const ages = async (archive = folder) =>
    lastCompleteBackups((await catalogue(archive)).localSets(), ["m0", "m1", "m2", "m3"]);
  const rename = ({ archive }: { archive: string }, ending: string): void => {
    for (const tail of ["", ".json"]) renameSync(archive + tail, archive.replace(/\.tar\.gz$/, ending) + tail);
  };
  for (const day of [1, 2, 3, 400]) takeWhole(day);
  rename(taken("master", "m1", 1), ".tar");
  rename(taken("master", "m1", 2), ".tar.gz.part");
  damageFile(taken("master", "m1", 3).archive);
  rename(taken("master", "m2", 2), ".tar.age");
  rmSync(`${taken("master", "m3", 3).archive}.json`);
  for (const host of ["m0", "m3"]) taken("master", host, 4);
  damageFile(takeWhole(5)[2]?.archive ?? "");
  const timeOf = (day: number): number => Date.UTC(2026, 0, day, 2, 15);
  assert.deepEqual(await ages(), { m0: timeOf(3), m1: timeOf(1), m2: timeOf(2) });
  assert.deepEqual(await ages(join(folder, "not-there")), {});
});

test("a run's later backup sorts after its set, even within the same second or after the clock went back", () => {
  const set = "20260101-235959-a1b2c3";
  for (const offset of [-60_000, 0, 999])
    assert.equal(laterSetName(set, backupSetTime(set) + offset), "20260102-000000-a1b2c3");
  assert.equal(laterSetName(set, backupSetTime(set) + 62_000), "20260102-000101-a1b2c3");
});
