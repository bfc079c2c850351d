import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { backupCommandOptions } from "../../../commands/backup.ts";
import { withRemoteId } from "../../../commands/backup/remote-id.ts";
import { isUsableOffSite, type RemoteObject } from "../../../providers/backup/off-site/objects.ts";
import { offSiteExpiry } from "../../../providers/backup/off-site/retention.ts";
import { signingKeyFrom } from "../../../providers/backup/off-site/signatures.ts";
import { checkSettings } from "../../../providers/formats/check-settings.ts";
import { setOfDay } from "../stored-files.ts";
import { ownCa, setsIn, uploadOn } from "./listing.ts";

const key = signingKeyFrom("2".repeat(64));

describe("a listing", () => {
  test("has a set only after its marker, and shows any missing or resized object", () => {
    const upload = uploadOn(1);
    assert.deepEqual(setsIn(upload.slice(0, -1)), []);
    assert.deepEqual(
      setsIn(upload).map((set) => [set.revision, set.files.length, isUsableOffSite(set)]),
      [["7", 3, true]],
    );
    for (const [index, object] of upload.slice(0, -2).entries())
      for (const changed of [upload.toSpliced(index, 1), upload.with(index, { ...object, bytes: 8 })]) {
        assert.equal(setsIn(changed)[0]?.isDamaged, true);
        assert.equal(setsIn(changed, uploadOn(1, { id: "11111111" }))[0]?.isDamaged, false);
      }
  });

  test("is signed only with the cluster's key, and only while every hash and label is the same", () => {
    const upload = uploadOn(1);
    const isSigned = (objects: RemoteObject[]) => setsIn(objects)[0]?.isSigned;
    const withMarker = (name: string) => [
      ...upload,
      { path: `${setOfDay(1)}/00000000-${ownCa}/${name}.age`, bytes: 1 },
    ];
    const edited = (from: RegExp, to: string) =>
      upload.map(({ path, bytes }) => ({ path: path.replace(from, to), bytes }));
    for (const name of ["drilled-1", "failed-1", `kept-${setOfDay(2)}`, `signed-${"0".repeat(128)}`])
      assert.equal(isSigned(withMarker(name)), true, name);
    for (const objects of [
      uploadOn(1, { key }),
      withMarker(`owner-${ownCa}`),
      withMarker("cluster-1"),
      edited(/-r7/, "-r8"),
      edited(/[0-9a-f]{8}_/, "00000000_"),
      edited(/20260101/g, "20260102"),
    ])
      assert.equal(isSigned(objects), false);
  });

  test("takes nothing from a forged upload under the name of a signed set", () => {
    const owner = { path: `${setOfDay(1)}/11111111-${ownCa}/owner-${"b".repeat(16)}.age`, bytes: 1 };
    const forged = [...uploadOn(1, { key, id: "11111111", masters: ["m0", "m1"] }), owner];
    assert.deepEqual(setsIn(forged, uploadOn(1)), setsIn(uploadOn(1)));
    const [mixed] = setsIn(forged, uploadOn(1, { snapshot: false }));
    assert.deepEqual(
      [mixed?.isSigned, mixed?.files.map(({ isSigned }) => isSigned)],
      [false, [true, true, false, false]],
    );
  });

  test("never leads outside the backup folder", () => {
    for (const host of ["..", "../m0", "_keep"])
      assert.deepEqual(
        setsIn(uploadOn(1).map(({ path, bytes }) => ({ path: path.replaceAll("m0", host), bytes }))),
        [],
      );
  });
});

describe("with remoteKeep: 2 on day 9", () => {
  const key = signingKeyFrom("2".repeat(64));
  const marked = (day: number, marker: string, upload = uploadOn(day)) => [
    ...upload,
    { path: `${setOfDay(day)}/00000000-${ownCa}/${marker}.age`, bytes: 1 },
  ];
  const both = { masters: ["m0", "m1"] };
  const resized = (upload: RemoteObject[]) => upload.map((object) => ({ ...object, bytes: 8 }));
  const withKey = { labels: ["keys-01234567.age"] };
  const cases: Record<string, [uploads: Record<number, RemoteObject[]>, kept: number[]]> = {
    "the newest two sets stay": [{}, [8, 9]],
    "incomplete, damaged and unfinished sets do not count": [
      { 8: uploadOn(8, { snapshot: false }), 7: uploadOn(7).slice(1), 6: uploadOn(6).slice(0, -1) },
      [5, 7, 8, 9],
    ],
    "unsigned sets do not count, but expire": [{ 2: uploadOn(2, { key }), 8: uploadOn(8, { key }) }, [7, 8, 9]],
    "an incomplete night deletes nothing": [{ 9: uploadOn(9, { snapshot: false }) }, [1, 2, 3, 4, 5, 6, 7, 8, 9]],
    "a host keeps its last archive": [{ 1: uploadOn(1, both), 2: uploadOn(2, both) }, [2, 8, 9]],
    "and its last one from when it was in service": [
      { 1: uploadOn(1, both), 2: uploadOn(2, both), 3: uploadOn(3, { ...both, inactive: "m1" }) },
      [2, 3, 8, 9],
    ],
    "the last drilled set stays": [
      { 2: marked(2, "drilled-20"), 4: marked(4, "drilled-10"), 5: marked(5, "failed-30") },
      [2, 8, 9],
    ],
    "a forged set replaces neither a host's last archive nor the last drilled set": [
      { 1: uploadOn(1, both), 2: marked(2, "drilled-1"), 4: marked(4, "drilled-2", uploadOn(4, { ...both, key })) },
      [1, 2, 4, 8, 9],
    ],
    "a damaged set replaces neither a host's last archive nor the last drilled set": [
      { 1: uploadOn(1, both), 2: marked(2, "drilled-1"), 4: marked(4, "drilled-2", resized(uploadOn(4, both))) },
      [1, 2, 4, 8, 9],
    ],
    "a key's last set stays, and so does a later one that is damaged or forged": [
      {
        1: uploadOn(1, withKey),
        2: uploadOn(2, withKey),
        3: resized(uploadOn(3, withKey)),
        4: uploadOn(4, { ...withKey, key }),
      },
      [2, 3, 4, 8, 9],
    ],
    "a recovery's set stays": [{ 3: marked(3, `kept-${setOfDay(4)}`) }, [3, 8, 9]],
    "sets from the future neither count nor expire": [{ 900: uploadOn(900) }, [8, 9, 900]],
    "nor do they replace a host's last archive": [{ 1: uploadOn(1, both), 900: uploadOn(900, both) }, [1, 8, 9, 900]],
  };
  for (const [title, [uploads, kept]] of Object.entries(cases))
    test(title, () => {
      const nights = Object.fromEntries([1, 2, 3, 4, 5, 6, 7, 8, 9].map((day) => [day, uploadOn(day)]));
      const sets = setsIn(...Object.values<RemoteObject[]>({ ...nights, ...uploads }));
      // The order of the sets must not matter.
      const isExpired = offSiteExpiry([...sets.slice(2), ...sets.slice(0, 2)], {
        keep: 2,
        current: setOfDay(9),
        keptSets: [],
      });
      assert.deepEqual(
        sets.flatMap(({ name }) => (isExpired(name) ? [] : name)).sort(),
        kept.map((day) => setOfDay(day)),
      );
    });

  test("many backups on that day leave the first sets of two days, and an unsigned one between them", () => {
    const burst = ["100000", "110000", "120000"].map((time) => uploadOn(9, { time }));
    const sets = setsIn(uploadOn(1), uploadOn(2), uploadOn(3, { key }), uploadOn(9), ...burst);
    const isExpired = offSiteExpiry(sets, { keep: 2, current: sets[0]?.name ?? "", keptSets: [] });
    assert.deepEqual(
      sets.flatMap(({ name }) => (isExpired(name) ? name.slice(4, 15) : [])),
      ["0109-100000", "0101-021500"],
    );
  });
});

test("the ID is added to a stack file in its own style", () => {
  for (const expected of [
    "config:\n  openshift-masters:backup:\n    «remoteId: id\n    »remote: a:b # note\n",
    "config:\r  backup:\r    «remoteId: id\r    »remote: a:b\r",
    "\ufeffconfig:\r\n  backup:\r\n     keep: 1\r\n     «remoteId: id\r\n     »remote: a:b",
    "config:\n  openshift-masters:backup: { «remoteId: id, »remote: 'a:b' }\n",
    '{"config": {"openshift-masters:backup": {«"remoteId": "id", »"remote": "a:b"}}}',
  ])
    assert.equal(withRemoteId(expected.replace(/«.*»/s, ""), "id"), expected.replaceAll(/[«»]/g, ""));
  assert.equal(withRemoteId("config:\n  openshift-masters:backup: '{}'\n", "id"), undefined);
});

test("a remote needs encryption, and must not carry credentials", () => {
  const check = (backup: object) => () =>
    checkSettings({ masters: { m0: { address: "192.0.2.1" } }, inventory: {}, backup });
  assert.throws(check({ remote: "a:b" }), /backup\.encrypt: this key is required when backup\.remote is set/);
  for (const remote of [
    ":s3,secret_access_key=CANARY:b",
    "a,pass=CANARY:b",
    "s3://u:CANARY@b",
    "/mnt/CANARY",
    "--x:CANARY",
  ])
    assert.throws(check({ remote, encrypt: "k" }), {
      message: /^(?![^]*CANARY)[^]*expected the name of an rclone remote/,
    });
});

test("an option of another subcommand takes no backup", () => {
  for (const args of ["--max-age 26h", "lst", "list x", "fetch", "check --max-age 26", "list --host a=b"])
    assert.throws(() => backupCommandOptions(args.split(" ")), { code: "usage" });
});
