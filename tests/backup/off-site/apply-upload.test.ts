/** What an upload deletes. The remote is a fake. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, test, type TestContext } from "node:test";
import { generateIdentity, identityToRecipient } from "age-encryption";
import { uploadBackups } from "../../../providers/backup/off-site/apply-upload.ts";
import { OffSiteStore } from "../../../providers/backup/off-site/collect.ts";
import { ownerMarker, type RemoteObject } from "../../../providers/backup/off-site/objects.ts";
import { signingKeyFrom } from "../../../providers/backup/off-site/signatures.ts";
import { keepSets } from "../../../providers/backup/store/marks.ts";
import { checkSettings } from "../../../providers/formats/check-settings.ts";
import { Refusal } from "../../../providers/formats/text/refusal.ts";
import { saveDrillIn, setOfDay } from "../stored-files.ts";
import { setsIn, signingKey, uploadOn } from "./listing.ts";

const recipient = await identityToRecipient(await generateIdentity());
const location = "a:b/id";
const nightly: Record<number, RemoteObject[]> = { 1: uploadOn(1), 2: uploadOn(2), 3: uploadOn(3) };

type Prepare = (archive: string) => Promise<void> | void;
const passedDrillOn =
  (day: number): Prepare =>
  (archive) =>
    saveDrillIn({ archive }, { at: "2026-01-03T03:00:00.000Z", set: setOfDay(day), result: "passed", says: "" });
const damagedDrillList: Prepare = (archive) => writeFileSync(join(archive, "_drills.json"), "{");
const recoveryFromFirstDay: Prepare = (archive) => keepSets(archive, setOfDay(2), [setOfDay(1)]);

interface Situation {
  /** What differs from one upload on each of the days 1, 2 and 3. */
  readonly uploads?: Record<number, RemoteObject[]>;
  /** The objects of an earlier project. */
  readonly former?: RemoteObject[];
  readonly backup?: object;
  readonly prepare?: Prepare;
  /** What every call of rclone throws. */
  readonly error?: Error;
}

async function uploadOnDay3(t: TestContext, { uploads, former = [], backup, prepare, error }: Situation) {
  const archive = mkdtempSync(join(tmpdir(), "upload-"));
  t.after(() => rmSync(archive, { recursive: true }));
  const encrypt = join(archive, "key.pub");
  writeFileSync(encrypt, recipient);
  await prepare?.(archive);
  const objects = Object.values({ ...nightly, ...uploads })
    .flat()
    .reverse();
  const sets = setsIn(objects, former);
  const calls: [command: string, paths?: string[]][] = [];
  const rclone = (args: string[], { stdin }: { stdin?: string }) => {
    if (args[0] === "rcat") return Promise.resolve("");
    calls.push(stdin === undefined ? [args.join(" ")] : [args.join(" "), stdin.split("\n").slice(0, -1)]);
    return error ? Promise.reject(error) : Promise.resolve("");
  };
  const [succeed, setNamed] = [() => Promise.resolve(), (name: string) => sets.find((set) => set.name === name)];
  const store = {
    location,
    objects,
    sets,
    projectSets: setsIn(objects),
    setNamed,
    rclone,
    list: succeed,
    trust: succeed,
  };
  const settings = checkSettings({
    masters: { m0: { address: "192.0.2.1" } },
    inventory: {},
    backup: { remote: "a:b", remoteKeep: 1, encrypt, ...backup },
  });
  const warnings: string[] = [];
  const [log, warn] = [() => undefined, (text: string) => warnings.push(text)];
  // If a test mocks a method twice, its own cleanup leaves the first mock in place.
  const open = t.mock.method(OffSiteStore, "open", () => Promise.resolve(store));
  const context = { archive, settings, current: setOfDay(3), signingKey, log, warn };
  const result = await uploadBackups(context).finally(() => open.mock.restore());
  return { deleted: result?.deleted, calls, warnings };
}

describe("with remoteKeep: 1 on day 3", () => {
  const [drill, keepTwo, otherCa] = [{ drill: true }, { remoteKeep: 2 }, { ca: "b".repeat(16) }];
  const unfinished = (day: number, options = {}) => uploadOn(day, options).slice(0, -1);
  const onMaster = (digest: string) => ({
    labels: [ownerMarker("c".repeat(16), { route: digest, masters: [digest] })],
  });
  const cases: Record<string, [Situation, deleted: number[], warning?: RegExp]> = {
    "the last set that passed a drill stays": [{ prepare: passedDrillOn(1) }, [2]],
    "a recovery's source stays": [{ prepare: recoveryFromFirstDay }, [2]],
    "nothing is deleted while it is unknown which set passed a drill": [{ prepare: damagedDrillList }, []],
    "with `backup.drill`, an older set's drill deletes nothing": [{ backup: drill, prepare: passedDrillOn(2) }, []],
    "with `backup.drill`, the new set's drill deletes the older sets": [
      { backup: drill, prepare: passedDrillOn(3) },
      [1, 2],
    ],
    "nothing is deleted without the setting": [{ backup: { remoteKeep: undefined } }, []],
    "nothing is deleted if the new set is not there": [{ uploads: { 3: unfinished(3) } }, []],
    "another cluster's set stays": [{ uploads: { 1: uploadOn(1, otherCa) } }, [2], /sets of another cluster/],
    "another cluster's set does not count": [
      { uploads: { 2: uploadOn(2, otherCa) }, backup: keepTwo },
      [],
      /sets of another cluster/,
    ],
    "a set whose owner is unclear stays": [
      { uploads: { 0: uploadOn(0, otherCa), 1: uploadOn(1, { ca: "none" }) } },
      [2],
      /It is unclear which cluster/,
    ],
    "a set whose owner is unclear does not count": [
      { uploads: { 0: uploadOn(0, otherCa), 2: uploadOn(2, { ca: "none" }) }, backup: keepTwo },
      [],
      /It is unclear which cluster/,
    ],
    "a clone's set stays, although it has this cluster's CA": [
      { uploads: { 1: uploadOn(1, onMaster("11111111")), 2: [], 3: uploadOn(3, onMaster("33333333")) } },
      [],
      /It is unclear which cluster/,
    ],
    "an earlier project's set stays": [{ uploads: { 1: [] }, former: uploadOn(1) }, [2]],
    "an earlier project's set does not count": [{ uploads: { 2: [] }, former: uploadOn(2), backup: keepTwo }, []],
    "an unsigned set expires": [{ uploads: { 1: uploadOn(1, { key: signingKeyFrom("2".repeat(64)) }) } }, [1, 2]],
    "an unfinished upload expires, but not a newer one": [{ uploads: { 1: unfinished(1), 4: unfinished(4) } }, [1, 2]],
    "an unfinished upload stays unless it has this cluster's CA": [
      { uploads: { 1: unfinished(1, otherCa), 2: unfinished(2, { ca: "none" }) } },
      [],
    ],
  };
  for (const [title, [situation, days, warning = /^$/]] of Object.entries(cases))
    test(title, async (t) => {
      const { deleted, calls, warnings } = await uploadOnDay3(t, situation);
      const touched = new Set(calls.flatMap(([, paths = []]) => paths.map((path) => path.split("/")[0])));
      const expected = days.map((day) => setOfDay(day));
      assert.deepEqual([deleted, [...touched]], [expected, expected]);
      assert.match(warnings.join(), warning);
    });

  test("the oldest set goes first, and its markers before its files", async (t) => {
    const deletionOf = (day: number) => {
      const paths = uploadOn(day).map(({ path }) => path);
      return [
        [`delete --files-from-raw - ${location}`, paths.slice(-2).sort()],
        [`delete --files-from-raw - ${location}`, paths.slice(0, -2).sort()],
        [`rmdirs ${location}/${setOfDay(day)}`],
      ];
    };
    assert.deepEqual((await uploadOnDay3(t, {})).calls, [1, 2].flatMap(deletionOf));
  });

  test("rclone is never told to delete an empty list", async (t) => {
    const { calls } = await uploadOnDay3(t, { uploads: { 1: uploadOn(1).slice(0, 1), 2: [] } });
    assert.deepEqual(
      calls.map(([, paths]) => paths?.length),
      [1, undefined],
    );
  });

  test("a bucket that forbids deletion ends it with a warning, but a bug is not hidden", async (t) => {
    const error = new Refusal("off-site-failed", { summary: "Access denied." });
    const { deleted, calls, warnings } = await uploadOnDay3(t, { error });
    assert.deepEqual([deleted, calls.length], [[], 1]);
    assert.match(warnings.join(), /Access denied[^]*remove `backup\.remoteKeep`/);
    await assert.rejects(uploadOnDay3(t, { error: new TypeError("bug") }), TypeError);
  });
});
