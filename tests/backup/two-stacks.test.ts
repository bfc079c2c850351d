import assert from "node:assert/strict";
import { readdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { archivesOfHost, Catalogue } from "../../providers/backup/store/catalogue.ts";
import { keepSets } from "../../providers/backup/store/marks.ts";
import { hasSnapshotBetween } from "../../providers/backup/store/own-backups.ts";
import { writeProject } from "../commands/cli.ts";
import { samples } from "../support/samples.ts";
import { folderOfStack, saveDrillIn, setOfDay, storeBackup } from "./stored-files.ts";
import { assertStacksKeepApart } from "./two-stacks.ts";

for (const hasEqualNames of [true, false])
  test(`two stacks with ${hasEqualNames ? "equal" : "different"} host names share a folder`, () =>
    assertStacksKeepApart({ nights: samples(30), hasEqualNames }));

/** Our set is from day 1, and the other cluster's from day 2. Both have a host m0. */
function sharedFolder() {
  const archive = writeProject({});
  const store = (day: number, name: string, address: string) =>
    (["master", "etcd-config", "etcd-snapshot"] as const).map(
      (kind) => storeBackup({ archive, keys: [name, `${name}'s CA`], address }, kind, "m0", setOfDay(day)).archive,
    );
  const [ours] = [store(1, "prod", "192.0.2.1"), store(2, "staging", "198.51.100.1")];
  return { folder: folderOfStack(archive), ours };
}

test("another cluster's set neither restores a host, nor spares a resumed run its snapshot", async () => {
  const { folder, ours } = sharedFolder();
  assert.deepEqual((await archivesOfHost(folder, "m0")).sort(), ours.slice(0, 2).sort());
  const hasSnapshotSince = (day: number) => hasSnapshotBetween(folder, Date.UTC(2026, 0, day), Infinity);
  assert.deepEqual([await hasSnapshotSince(1), await hasSnapshotSince(2)], [true, false]);
});

test("another cluster's recovery is not ours, and a drill of its set is not recorded", async () => {
  const { folder } = sharedFolder();
  for (const day of [1, 2]) await keepSets(folder.archive, setOfDay(day + 5), [setOfDay(day + 5), setOfDay(day)]);
  await saveDrillIn(folder, { at: new Date().toISOString(), set: setOfDay(2), result: "failed", says: "" });
  const catalogue = await Catalogue.open(folder);
  assert.deepEqual(
    [[...(await catalogue.recoveries()).keys()], catalogue.drills],
    [[setOfDay(6)], { last: {}, bySet: {} }],
  );
});

test("our last passed drill is found in a shared _drills.json, although the other stack has overwritten it", async () => {
  const { folder } = sharedFolder();
  const resultOn = (day: number) => ({ at: `2026-01-0${day}T03:00:00.000Z`, result: "passed" });
  const sets = { [setOfDay(1)]: resultOn(1), [setOfDay(2)]: resultOn(2) };
  const passed = { ...resultOn(2), set: setOfDay(2), says: "it boots" };
  writeFileSync(join(folder.archive, "_drills.json"), JSON.stringify({ format: 1, passed, sets }));
  await saveDrillIn(folder, { at: new Date().toISOString(), set: "", result: "not tried", says: "" });
  assert.deepEqual(await (await Catalogue.open(folder)).keptSets(), [setOfDay(1)]);
});

test("a stack without a set of its own does not write to the shared _drills.json", async () => {
  const { archive } = sharedFolder().folder;
  await saveDrillIn({ archive }, { at: new Date().toISOString(), set: "", result: "not tried", says: "" });
  assert.doesNotMatch(readdirSync(archive).join(), /_drills/);
});

test("an unreadable folder hides only its own host's archives", async () => {
  const { folder } = sharedFolder();
  symlinkSync("loop", join(folder.archive, "loop"));
  assert.equal((await archivesOfHost(folder, "m0")).length, 2);
  for (const work of [() => archivesOfHost(folder, "loop"), () => Catalogue.open(folder)])
    await assert.rejects(work, /Could not read the backup folder/);
});
