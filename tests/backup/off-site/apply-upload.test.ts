/** What this machine knows of drills and recoveries limits what an upload deletes. The remote is a fake. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, test } from "node:test";
import { generateIdentity, identityToRecipient } from "age-encryption";
import { uploadBackups } from "../../../providers/backup/off-site/apply-upload.ts";
import { OffSiteStore } from "../../../providers/backup/off-site/collect.ts";
import { keepSets } from "../../../providers/backup/store/kept-sets.ts";
import { checkSettings } from "../../../providers/formats/check-settings.ts";
import { saveDrillIn, setOfDay } from "../stored-files.ts";
import { setsIn, signingKey, uploadOn } from "./listing.ts";

const recipient = await identityToRecipient(await generateIdentity());
const objects = [1, 2, 3].flatMap((day) => uploadOn(day));
const sets = setsIn(objects);
const setNamed = (name: string) => sets.find((set) => set.name === name);
const store = { location: "a:b/id", objects, sets, projectSets: sets, setNamed };

type Prepare = (archive: string) => Promise<void> | void;
const nothing: Prepare = () => undefined;
const passedDrillOn =
  (day: number): Prepare =>
  (archive) =>
    saveDrillIn({ archive }, { at: "2026-01-03T03:00:00.000Z", set: setOfDay(day), result: "passed", says: "" });
const damagedDrillList: Prepare = (archive) => writeFileSync(join(archive, "_drills.json"), "{");
const recoveryFromFirstDay: Prepare = (archive) => keepSets(archive, setOfDay(2), [setOfDay(1)]);

describe("with remoteKeep: 1 on day 3", () => {
  const cases: Record<string, [drill: boolean, Prepare, deleted: number[]]> = {
    "the older sets are deleted": [false, nothing, [1, 2]],
    "the last set that passed a drill stays": [false, passedDrillOn(1), [2]],
    "a recovery's source stays": [false, recoveryFromFirstDay, [2]],
    "nothing is deleted while it is unknown which set passed a drill": [false, damagedDrillList, []],
    "with `backup.drill`, an older set's drill deletes nothing": [true, passedDrillOn(2), []],
    "with `backup.drill`, the new set's drill deletes the older sets": [true, passedDrillOn(3), [1, 2]],
  };
  for (const [title, [drill, prepare, deleted]] of Object.entries(cases))
    test(title, async (t) => {
      const archive = mkdtempSync(join(tmpdir(), "upload-"));
      t.after(() => rmSync(archive, { recursive: true }));
      const encrypt = join(archive, "key.pub");
      writeFileSync(encrypt, recipient);
      await prepare(archive);
      const succeed = () => Promise.resolve("");
      t.mock.method(OffSiteStore, "open", () =>
        Promise.resolve({ ...store, rclone: succeed, list: succeed, trust: succeed }),
      );
      const backup = { remote: "a:b", remoteKeep: 1, encrypt, drill };
      const settings = checkSettings({ masters: { m0: { address: "192.0.2.1" } }, inventory: {}, backup });
      const [log, warn] = [() => undefined, (text: string) => assert.fail(text)];
      const result = await uploadBackups({ archive, settings, current: setOfDay(3), signingKey, log, warn });
      assert.deepEqual(
        result?.deleted,
        deleted.map((day) => setOfDay(day)),
      );
    });
});
