import assert from "node:assert/strict";
import { globSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { backupProblemsOf, checkBackupSets, listBackupSets } from "../../providers/backup/collect-status.ts";
import { backupSetTime } from "../../providers/backup/sets.ts";
import { OffSiteProject } from "./off-site/project.ts";
import { damageFile, saveDrillIn, setOfDay } from "./stored-files.ts";

test("the check names a missing, old, damaged or unbootable backup, and a host without one", async () => {
  const project = new OffSiteProject({});
  const problemsOn = async (day: number): Promise<string> =>
    backupProblemsOf(
      await checkBackupSets(project.context, {
        now: backupSetTime(setOfDay(day)),
        maxAgeSeconds: 26 * 3600,
        quick: false,
      }),
    ).join(" ");
  project.store(setOfDay(900));
  assert.equal(await problemsOn(1), "There is no usable backup set on this machine.");
  project.store(setOfDay(1));
  assert.equal(await problemsOn(2), "");
  assert.equal(await problemsOn(3), "The last usable backup on this machine is 48 h old, and the limit is 26 h.");
  project.store(setOfDay(3), ["m1"]);
  assert.equal(await problemsOn(3), "There is no archive of m0 from the last 26 h on this machine.");
  const set = project.store(setOfDay(4));
  const at = new Date().toISOString();
  await saveDrillIn(project.context, { at, set, result: "failed", says: "" });
  await saveDrillIn(project.context, { at, set: setOfDay(3), result: "passed", says: "" });
  assert.equal(await problemsOn(4), `Backup set ${set} failed its drill.`);
  damageFile(`${project.archive}/m0/m0-${set}.tar.gz`);
  assert.equal(await problemsOn(4), `Backup set ${set} is damaged on this machine.`);
  const { sets } = await listBackupSets(project.context, backupSetTime(set));
  assert.deepEqual(
    sets.map(({ drill }) => drill?.result),
    ["failed", "passed", undefined, undefined],
  );
  for (const file of globSync(`${project.archive}/_drills-*.json`)) writeFileSync(file, '{"sets":1}');
  assert.match(await problemsOn(4), /_drills-\w+\.json, was damaged/);
});
