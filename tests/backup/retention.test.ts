import assert from "node:assert/strict";
import {
  appendFileSync,
  existsSync,
  globSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { basename, join } from "node:path";
import { describe, test } from "node:test";
import { applyPrune } from "../../providers/backup/apply-prune.ts";
import { probeBackupStatus } from "../../providers/backup/collect-status.ts";
import { pruneStep } from "../../providers/backup/retention.ts";
import { keepSets, keptSetsPath, setUnsignedMark } from "../../providers/backup/store/marks.ts";
import { isIntactLocally } from "../../providers/backup/store/stored-sets.ts";
import type { StepContext } from "../../providers/engine/lifecycle/session.ts";
import { withStaying } from "../../providers/engine/model/change-edits.ts";
import { scheduleOf } from "../../providers/engine/model/schedule.ts";
import type { BackupKind } from "../../providers/formats/backup-names.ts";
import { asMasters } from "../../providers/formats/roles.ts";
import { etcdSnapshot } from "../../providers/resources/etcd-snapshot/resource.ts";
import { masterBackup } from "../../providers/resources/master-backup/resource.ts";
import { fc } from "../support/fast-check.ts";
import { samples } from "../support/samples.ts";
import { removalPlanOf } from "../support/world.ts";
import { BackupSite, onBothSides, type TakenFile } from "./backup-site.ts";
import { damageFile, setOfDay, storeBackup } from "./stored-files.ts";

test("both resources prune last, after their other steps and the drill have finished", () => {
  const { world, change } = removalPlanOf(4, [3]);
  const settings = { ...change.settings, backup: { ...change.settings.backup, drill: true } };
  const stages = [masterBackup, etcdSnapshot].map(({ plan }) =>
    scheduleOf(plan(world, { ...change, settings }), 1).map(({ chains }) => chains.flat().at(-1)?.do),
  );
  assert.deepEqual(stages, [
    ["backup", "prune"],
    ["snapshot", "drill", "prune"],
  ]);
});

test("the step follows the settings, and spares a host that is out of service", async () => {
  const site = new BackupSite(9);
  await site.store([1, 2, 3]);
  const { change } = removalPlanOf(4, [3]);
  const settings = { ...change.settings, backup: { ...change.settings.backup, directory: site.directory, keep: 2 } };
  const context = {
    change: withStaying({ ...change, settings }, asMasters({ m0: "192.0.2.1", m1: "192.0.2.2" })),
    session: { ...site.folder, set: setOfDay(3), host: (name: string) => site.host(name) },
    log: () => undefined,
  };
  await applyPrune(context as unknown as StepContext, pruneStep(settings.backup, ["m1"]));
  assert.deepEqual([site.days("master", "m0"), site.days("master", "m1")], [onBothSides(2, 3), onBothSides(1, 2, 3)]);
});

test("a recovery's source is kept until it is released, and a member's data is never deleted", async () => {
  const site = new BackupSite(1);
  await site.store([1]);
  const data = storeBackup(site.where, "etcd-data", "m0", setOfDay(2));
  await keepSets(site.archive, setOfDay(2), [setOfDay(1)]);
  await site.store([3]);
  await site.night(4);
  assert.deepEqual(site.days("etcd-snapshot"), onBothSides(1, 4));
  renameSync(keptSetsPath(site.archive, setOfDay(2)), keptSetsPath(site.archive, "released"));
  await site.night(5);
  assert.deepEqual([site.days("etcd-snapshot"), existsSync(data.archive)], [onBothSides(5), true]);
});

test("successful backups keep `keep` sets, and delete old manifests along with their archives", async () => {
  const site = new BackupSite(2);
  site.usesShell = true;
  await site.store([1, 2]);
  await site.night(3);
  await site.night(4);
  for (const kind of ["master", "etcd-config", "etcd-snapshot", "etcd-v2"] as const)
    assert.deepEqual(site.days(kind, "m0"), onBothSides(3, 4), kind);
  assert.equal(readdirSync(join(site.archive, "m1")).length, 2 * 2 * 2);
  assert.deepEqual(site.warnings, []);
});

test("runs without a snapshot delete nothing, and their files do not cause complete sets to expire later", async () => {
  const site = new BackupSite(2);
  await site.store([1, 2]);
  await site.store([3, 4], { missing: "etcd-snapshot" });
  await site.night(5, { missing: "etcd-snapshot" });
  assert.deepEqual(site.days("master", "m0"), onBothSides(1, 2, 3, 4, 5));
  await site.night(6);
  assert.deepEqual(site.days("master", "m0"), onBothSides(2, 5, 6));
  await site.night(7);
  for (const kind of ["master", "etcd-v2"] as const) assert.deepEqual(site.days(kind, "m0"), onBothSides(6, 7));
});

test("with `backup.drill`, nothing is deleted if the new set does not boot", async () => {
  const site = new BackupSite(1, true);
  await site.store([1], { boots: true });
  await site.night(2, { boots: false });
  await site.night(3);
  assert.deepEqual(site.days("etcd-snapshot"), onBothSides(1, 2, 3));
  await site.night(4, { boots: true });
  assert.deepEqual(site.days("etcd-snapshot"), onBothSides(4));
});

test("the last set that booted is kept in full, no matter how many later drills fail", async () => {
  const site = new BackupSite(1);
  await site.store([1], { boots: true });
  await site.store([2], { boots: false });
  await site.night(3, { boots: false });
  await site.night(4, { boots: false });
  for (const kind of ["master", "etcd-config", "etcd-snapshot", "etcd-v2"] as const)
    assert.deepEqual(site.days(kind, "m0"), onBothSides(1, 4), kind);
});

test("while it is unknown which set booted last, nothing is removed", async () => {
  const site = new BackupSite(1);
  await site.store([1], { boots: true });
  for (const file of globSync(join(site.archive, "_drills-*.json"))) writeFileSync(file, "{");
  await site.night(2, { boots: false });
  assert.deepEqual(site.days("master", "m0"), onBothSides(1, 2));
  assert.match(
    site.warnings.join(),
    /not deleted, to protect the last backup that passed a drill .* list of drill results, \S+_drills-\w+\.json, was damaged/,
  );
  await site.night(3, { boots: true });
  assert.deepEqual(site.days("master", "m0"), onBothSides(3));
});

test("sets dated in the future are reported, and are neither counted nor deleted", async () => {
  const site = new BackupSite(2);
  await site.store([400, 401, 1, 2]);
  await site.night(3);
  assert.deepEqual(site.days("master", "m0"), onBothSides(400, 401, 2, 3));
  assert.match(site.warnings.at(-1) ?? "", new RegExp(`dated in the future: ${setOfDay(401)}, ${setOfDay(400)}\\.`));
  // Their age is unknown, so they are hashed first.
  assert.deepEqual(
    readdirSync(join(site.archive, "_checks")).sort(),
    [3, 400, 401].map((day) => setOfDay(day)),
  );
});

test("a damaged archive does not count, even if its size is correct", async () => {
  const site = new BackupSite(2);
  await site.store([1, 2]);
  damageFile(site.file("master", "m0", 2).archive);
  await site.night(3);
  assert.deepEqual(site.days("master", "m0"), onBothSides(1, 2, 3));
  assert.match(site.warnings.join(), new RegExp(`do not match their \\.json manifests.*/m0-${setOfDay(2)}`));
  await site.night(4);
  assert.deepEqual(site.days("master", "m0"), onBothSides(3, 4));
});

test("a truncated archive does not count, even if it is not due for a check", async () => {
  const site = new BackupSite(4);
  await site.store([1, 2, 3, 4], { hosts: ["m0"] });
  writeFileSync(site.file("master", "m0", 4).archive, "half");
  await site.night(5, { hosts: ["m0"] });
  assert.deepEqual(site.days("master", "m0").here, [1, 2, 3, 4, 5]);
});

test("a set with one damaged file does not replace an older set that is intact", async () => {
  const site = new BackupSite(2);
  await site.store([1, 2]);
  damageFile(site.file("etcd-config", "m1", 2).archive);
  await site.night(3);
  for (const kind of ["master", "etcd-snapshot"] as const)
    assert.deepEqual(site.days(kind, "m0"), onBothSides(1, 2, 3), kind);
});

test("a truncated copy on a host does not count as a backup on that host", async () => {
  const site = new BackupSite(3);
  await site.store([1]);
  await site.store([2, 3], { missing: "etcd-snapshot" });
  writeFileSync(site.file("master", "m0", 3).path, "half");
  await site.store([4, 5], { missing: "etcd-snapshot" });
  await site.night(6);
  assert.deepEqual(site.days("master", "m1"), onBothSides(1, 4, 5, 6));
  writeFileSync(site.file("master", "m0", 5).path, "half");
  await site.night(7);
  assert.deepEqual(site.days("master", "m0"), { here: [1, 5, 6, 7], there: [1, 4, 5, 6, 7] });
});

test("an unreachable host keeps its archives, and snapshots count per set regardless of the member", async () => {
  const site = new BackupSite(3);
  await site.store([1, 2, 3], { member: "m1" });
  site.keep = 2;
  await site.store([4, 5], { hosts: ["m0"] });
  await site.night(6, { hosts: ["m0"] });
  assert.deepEqual(site.days("master", "m1"), onBothSides(1, 2, 3));
  assert.deepEqual(site.days("master", "m0"), onBothSides(5, 6));
  assert.deepEqual(site.days("etcd-snapshot"), { here: [5, 6], there: [1, 2, 3, 5, 6] });
  await site.night(7);
  assert.deepEqual(site.days("etcd-snapshot"), onBothSides(6, 7));
  assert.deepEqual(site.days("master", "m1"), onBothSides(3, 7));
});

test("another cluster's sets are left alone, also on hosts of the same name that share their folder", async () => {
  const site = new BackupSite(1);
  await site.store([1]);
  site.keys = ["other accounts", "other etcd"];
  await site.store([2]);
  await site.night(3);
  assert.deepEqual([site.days("etcd-snapshot"), site.warnings], [onBothSides(1, 3), []]);
});

test("a snapshot that shows neither a key nor a known etcd cluster is kept on both sides, and reported", async () => {
  const site = new BackupSite(1);
  const snapshots = ["c0", "c1"].map((clusterId) =>
    storeBackup({ ...site.where, clusterId }, "etcd-snapshot", "m0", setOfDay(1, `0000${clusterId}`)),
  );
  await site.night(2);
  assert.deepEqual(
    snapshots.map(({ archive, path }) => [existsSync(archive), existsSync(path)]),
    [
      [true, true],
      [false, false],
    ],
  );
  assert.match(site.warnings.join(), new RegExp(`^It is unclear which cluster .*: ${setOfDay(1, "0000c0")}\\. Delete`));
});

test("a set that was fetched without a signature neither counts nor expires, on either side", async () => {
  const site = new BackupSite(2);
  await site.store([1, 2, 3, 4]);
  for (const { set, archive } of site.files)
    if ([setOfDay(1), setOfDay(4)].includes(set)) await setUnsignedMark(site.archive, archive);
  await site.night(5);
  assert.deepEqual(site.days("master", "m0"), onBothSides(1, 3, 4, 5));
});

test("old snapshots still expire after new hosts, a restore, a renewed CA and a new key", async () => {
  const site = new BackupSite(1);
  await site.store([1]);
  await site.store([2], { hosts: ["m2"] });
  site.clusterId = "c2";
  await site.store([3], { hosts: ["m2"] });
  site.keys = ["accounts", "renewed"];
  await site.store([4], { hosts: ["m2"] });
  site.keys = ["rotated", "renewed"];
  await site.night(5, { hosts: ["m2"] });
  assert.deepEqual([site.days("etcd-snapshot").here, site.days("master", "m0").here, site.warnings], [[5], [1], []]);
});

for (const [fault, cause] of [
  ["broken", "no connection"],
  ["readOnly", "Read-only file system"],
] as const)
  test(`a host that fails during pruning is reported, and the others are pruned: ${cause}`, async () => {
    const site = new BackupSite(1);
    site[fault].add("m0");
    await site.store([1], { member: "m1" });
    await site.night(2, { member: "m1" });
    assert.deepEqual(site.days("master", "m0"), { here: [2], there: [1, 2] });
    assert.deepEqual(site.days("master", "m1"), onBothSides(2));
    assert.match(
      site.warnings.join(),
      new RegExp(`^Old backups on m0 were not deleted\\. .*again\\. Cause: ${cause}$`),
    );
  });

test("the hosts are pruned even if the local copies are moved elsewhere every day", async () => {
  const site = new BackupSite(2);
  for (const day of [1, 2, 3, 4]) {
    rmSync(site.archive, { recursive: true });
    await site.night(day);
  }
  assert.deepEqual(site.days("master", "m0"), { here: [4], there: [3, 4] });
});

test("an empty file on a host does not count, even if this machine has no copy to compare it with", async () => {
  const site = new BackupSite(2);
  await site.store([1, 2]);
  writeFileSync(site.file("master", "m0", 2).path, "");
  rmSync(site.archive, { recursive: true });
  await site.night(3);
  assert.deepEqual(site.days("master", "m0").there, [1, 2, 3]);
});

test("a file with another name, without a manifest, or of another size is neither counted nor removed", async () => {
  const site = new BackupSite(2);
  await site.store([1, 2]);
  const names = ["m0-20251124.tar.gz", `other-m0-${setOfDay(0)}.tar.gz`, `m0-${setOfDay(0, "00000g")}.tar.gz`];
  const foreign = [
    ...[site.archive, site.directory].flatMap((folder) => names.map((name) => join(folder, "m0", name))),
    ...[setOfDay(0), setOfDay(3, "000000")].map((set) => join(site.archive, "m0", `m0-${set}.tar.gz`)),
    join(site.directory, "m0", `m0-${setOfDay(0)}.tar.gz.age`),
  ];
  for (const path of foreign) writeFileSync(path, "x");
  appendFileSync(site.file("master", "m0", 1).archive, "altered");
  await site.night(3);
  assert.deepEqual(site.days("master", "m0"), { here: [1, 2, 3], there: [2, 3] });
  assert.deepEqual(foreign.filter(existsSync), foreign);
});

/** Takes more sets on that day, one a minute from 10:00, and prunes. */
async function burst(site: BackupSite, day: number, count: number): Promise<string[]> {
  const sets = Array.from({ length: count }, (_, at) => setOfDay(day).replace("021500", `100${at}00`));
  for (const set of sets) await site.take(set, {});
  await site.prune(sets.at(-1) ?? "");
  return sets;
}

const setsLeft = ({ files }: BackupSite, side: "archive" | "path", host = "m0"): string[] => [
  ...new Set(files.filter((file) => file.host === host && existsSync(file[side])).map(({ set }) => set)),
];

test("many backups on one day leave the first set of each of the last `keep` days that have one", async () => {
  const site = new BackupSite(3);
  await site.store([1, 2, 5, 9]);
  const newest = (await burst(site, 9, 4)).slice(1);
  for (const side of ["archive", "path"] as const)
    assert.deepEqual(setsLeft(site, side), [setOfDay(2), setOfDay(5), setOfDay(9), ...newest]);
  assert.deepEqual(site.days("etcd-snapshot").here.slice(0, 3), [2, 5, 9]);
});

test("many backups on one day leave the host's copy of a nightly file that is damaged here", async () => {
  const site = new BackupSite(2);
  await site.store([1, 2]);
  damageFile(site.file("etcd-snapshot", "m0", 2).archive);
  await site.night(3);
  await burst(site, 3, 2);
  assert.deepEqual(site.days("etcd-snapshot").there.slice(0, 2), [1, 2]);
});

describe("a host without room", () => {
  test("loses its oldest copies until the next set fits, and this machine keeps them", async () => {
    const site = new BackupSite(3);
    await site.store([1, 2, 3]);
    site.room = 12;
    const sets = await burst(site, 3, 2);
    assert.deepEqual(setsLeft(site, "path"), sets);
    assert.deepEqual(setsLeft(site, "path", "m1"), [...setsLeft(site, "archive").slice(1)]);
    assert.equal(setsLeft(site, "archive").length, 5);
  });

  test("needs room for a snapshot only if it is a member of etcd, and counts what has expired", async () => {
    const site = new BackupSite(3);
    await site.store([1, 2, 3, 4]);
    const paths = [1, 2, 3, 4].map(
      (day) => storeBackup({ ...site.where, bytes: 2048 }, "master", "m2", setOfDay(day)).path,
    );
    site.room = 7;
    await site.prune(setOfDay(4));
    assert.deepEqual(paths.map(existsSync), [false, false, true, true]);
    assert.deepEqual(site.days("master", "m1").there, [4]);
  });

  test("keeps this run's set, a drilled set, and what is damaged here", async () => {
    const site = new BackupSite(4);
    await site.store([1], { boots: true });
    await site.store([2, 3]);
    damageFile(site.file("master", "m0", 2).archive);
    site.room = 0;
    await site.night(4);
    assert.deepEqual(
      [site.days("master", "m0").there, site.days("etcd-snapshot").there],
      [
        [1, 2, 4],
        [1, 4],
      ],
    );
  });

  test("keeps the newest `keep` sets if this machine has lost its copies", async () => {
    const site = new BackupSite(2);
    await site.store([1, 2]);
    const [last] = await burst(site, 2, 1);
    rmSync(site.archive, { recursive: true });
    site.room = 0;
    await site.night(3);
    assert.deepEqual(setsLeft(site, "path"), [last, setOfDay(3)]);
  });
});

describe("a key that vanishes", () => {
  const etcdCa = "/etc/etcd/ca/ca.key";
  const lostKeys = async (site: BackupSite) => (await probeBackupStatus(site.folder, [])).lostKeys ?? [];

  for (const path of [etcdCa, "/srv/aes"])
    test(`keeps its last archive, and is reported until that is moved away: ${path}`, async () => {
      const site = new BackupSite(1);
      site.keyFiles["m1"] = { "/etc/origin/master/ca.key": "key" };
      site.keyFiles["m0"] = { [path]: "key" };
      await site.store([1]);
      await site.night(2);
      assert.deepEqual([await lostKeys(site), site.warnings], [[], []]);
      site.keyFiles["m0"] = { [path]: "" };
      await site.store([3]);
      await site.night(4);
      assert.deepEqual([site.days("master", "m0"), site.days("master", "m1")], [onBothSides(2, 4), onBothSides(4)]);
      const { archive } = site.file("master", "m0", 2);
      const [message = ""] = await lostKeys(site);
      assert.match(
        message,
        new RegExp(`${path} has vanished from m0.* --host m0 --from ${archive} .*: ${archive}\\.$`),
      );
      assert.deepEqual(site.warnings, [message]);
      for (const file of [archive, `${archive}.json`]) rmSync(file);
      assert.deepEqual(await lostKeys(site), []);
    });

  test("is not lost if it has moved to another host, or if its host is down", async () => {
    const site = new BackupSite(1);
    site.keyFiles["m0"] = { [etcdCa]: "key" };
    await site.store([1]);
    await site.night(2, { hosts: ["m1"] });
    Object.assign(site.keyFiles, { m0: {}, m1: { [`/etc/origin/master${etcdCa}`]: "key" } });
    await site.night(3);
    assert.deepEqual([site.days("master", "m0"), await lostKeys(site), site.warnings], [onBothSides(3), [], []]);
  });

  test("is lost although the archive of the retired first master has it", async () => {
    const site = new BackupSite(1);
    site.keyFiles["m0"] = site.keyFiles["m1"] = { [etcdCa]: "key" };
    await site.store([1]);
    await site.store([2], { hosts: ["m1"] });
    site.keyFiles["m1"] = {};
    await site.night(3, { hosts: ["m1"] });
    assert.match((await lostKeys(site)).join(), /has vanished from m1/);
  });

  test("because it was replaced keeps its last archive, without a report", async () => {
    const site = new BackupSite(1);
    for (const [day, key] of ["old", "new", "new"].entries()) {
      site.keyFiles["m0"] = { [etcdCa]: key };
      await site.night(day + 1);
    }
    assert.deepEqual([site.days("master", "m0"), await lostKeys(site)], [onBothSides(1, 3), []]);
  });

  test("keeps an older archive too, if the last one is damaged and not due for a check", async () => {
    const site = new BackupSite(6);
    site.keyFiles["m0"] = { [etcdCa]: "key" };
    // An archive from the future has the key too, but replaces none.
    await site.store([400, 1, 2, 3, 4, 5, 6]);
    damageFile(site.file("master", "m0", 6).archive);
    site.keyFiles["m0"] = {};
    await site.take(setOfDay(7), {});
    site.keep = 1;
    await keepSets(site.archive, setOfDay(3), [setOfDay(1), setOfDay(2)]);
    await site.prune(setOfDay(7));
    assert.deepEqual(site.days("master", "m0"), onBothSides(400, 1, 2, 5, 6, 7));
  });
});

describe("hashing", () => {
  const bytesRead = (): number => Number(/rchar: (\d+)/.exec(readFileSync("/proc/self/io", "utf8"))?.[1]);

  test("reads three sets a night, however many are kept, and gets to each of them", async () => {
    const site = new BackupSite(30);
    const bytes = 2 ** 20;
    const days = Array.from({ length: 12 }, (_, at) => at + 1);
    const snapshots = days.map((day) =>
      storeBackup({ archive: site.archive, clusterId: "c1", bytes }, "etcd-snapshot", "m0", setOfDay(day)),
    );
    for (const { archive } of snapshots) damageFile(archive);
    for (const day of days.slice(0, 6)) {
      const before = bytesRead();
      await site.night(20 + day, { hosts: ["m0"] });
      assert.equal(Math.floor((bytesRead() - before) / bytes), 2);
    }
    assert.match(site.warnings.at(-1) ?? "", /are damaged .* and 9 more/);
  });

  test("covers two older sets besides the new one, and leaves no marks of deleted sets", async () => {
    const site = new BackupSite(3);
    const marks = () => readdirSync(join(site.archive, "_checks")).sort();
    await site.store([1], { hosts: ["m0"] });
    await site.night(2, { hosts: ["m0"] });
    assert.deepEqual(marks(), [setOfDay(1), setOfDay(2)]);
    const files = [1, 2].map((day) => site.file("master", "m0", day));
    for (const { archive } of files) damageFile(archive);
    await site.night(3, { hosts: ["m0"] });
    assert.deepEqual(
      files.map((file) => site.isKnownDamaged(file)),
      [true, true],
    );
    site.keep = 1;
    await site.night(4, { hosts: ["m0"] });
    assert.deepEqual([marks(), readdirSync(join(site.archive, "m0")).length], [[setOfDay(4)], 4 * 2]);
  });

  test("gets to a set whose last check has a date in the future", async () => {
    const site = new BackupSite(9);
    await site.store([1, 2]);
    await site.night(3);
    await site.night(4);
    const [file, later] = [site.file("etcd-snapshot", "m0", 2), new Date(Date.now() + 1e10)];
    utimesSync(join(site.archive, "_checks", file.set), later, later);
    damageFile(file.archive);
    await site.night(5);
    assert.ok(site.isKnownDamaged(file));
  });

  test("by any command makes a damaged file stop counting, until it is found intact", async () => {
    const site = new BackupSite(5);
    await site.store([1, 2, 3, 4]);
    await site.night(5);
    const file = site.file("etcd-snapshot", "m0", 5);
    const content = readFileSync(file.archive);
    damageFile(file.archive);
    assert.equal(await isIntactLocally({ files: [file] }), false);
    await site.night(6);
    assert.deepEqual(site.days("etcd-snapshot").here, [1, 2, 3, 4, 5, 6]);
    writeFileSync(file.archive, content);
    assert.equal(await isIntactLocally({ files: [file] }), true);
    await site.night(7);
    assert.deepEqual(site.days("etcd-snapshot").here, [3, 4, 5, 6, 7]);
  });

  test("that finds any file of the new set damaged deletes nothing", async () => {
    const site = new BackupSite(1);
    for (const day of [1, 2, 3]) await site.take(setOfDay(day), {});
    damageFile(site.file("master", "m1", 3).archive);
    await site.prune(setOfDay(3));
    assert.deepEqual(site.days("etcd-snapshot"), onBothSides(1, 2, 3));
  });
});

const rarely = <T>(...values: T[]): fc.Arbitrary<T | undefined> =>
  fc.oneof({ weight: 3, arbitrary: fc.constant(undefined) }, { weight: 1, arbitrary: fc.constantFrom(...values) });

const anyNight = fc.record({
  hosts: fc.constantFrom<string[]>(["m0", "m1"], ["m1", "m0"], ["m0"], ["m1"]),
  missing: rarely<BackupKind>("etcd-snapshot", "master", "etcd-config"),
  boots: fc.constantFrom(true, true, false, undefined),
  /** The number of days by which the clock is wrong. */
  clockError: rarely(-500, -2, 2, 500),
  /** Selects one of the newest files to corrupt before the backup. */
  rots: rarely(1, 2, 3, 4, 5, 6, 9),
});

test("random sequences of failures, damage and wrong clocks never delete the last restorable set", async () => {
  const nights = fc.array(anyNight, { minLength: 6, maxLength: 14 });
  let removals = 0;
  const property = fc.asyncProperty(fc.integer({ min: 1, max: 3 }), fc.boolean(), nights, async (keep, drill, all) => {
    const site = new BackupSite(keep, drill);
    const intact = (): TakenFile[] => site.files.filter((file) => !file.damaged && existsSync(file.archive));
    let booted = "";
    for (const [day, { clockError = 0, rots, ...night }] of all.entries()) {
      const corrupted = rots === undefined ? undefined : intact().at(-rots);
      if (corrupted !== undefined) damageFile(Object.assign(corrupted, { damaged: true }).archive);
      const current = setOfDay(day + clockError, day.toString(16).padStart(6, "0"));
      await site.take(current, night);
      if (night.boots === true && night.missing === undefined) booted = current;
      const before = site.files.flatMap((file) =>
        [file.archive, file.path].filter(existsSync).map((at) => ({ file, at })),
      );
      const local = site.files.filter(({ archive }) => existsSync(archive));
      await site.prune(current);

      const removed = before.filter(({ at }) => !existsSync(at));
      removals += removed.length;
      if (night.missing !== undefined || (drill && night.boots !== true)) assert.deepEqual(removed, []);
      // A run hashes only some of the older sets, so a damaged file counts until its turn comes.
      const known = local.map((file) => ({ ...file, damaged: site.isKnownDamaged(file) }));
      const counted = restorableSets(known).filter((set) => set <= current);
      const kept = [current, booted, restorableSets(local).at(-1), ...counted.slice(-keep)];
      for (const { file, at } of removed) {
        assert.ok(!kept.includes(file.set), `${at} belongs to a set that must stay`);
        const isEtcdData = file.kind === "etcd-snapshot" || file.kind === "etcd-v2";
        assert.ok(isEtcdData || night.hosts.includes(file.host), `${at} is of a silent host`);
        const replaces = ({ kind, host }: TakenFile): boolean =>
          isEtcdData ? kind === "etcd-snapshot" : kind === file.kind && host === file.host;
        const sameSide =
          at === file.archive
            ? known.filter(({ archive, damaged }) => !damaged && existsSync(archive))
            : site.files.filter(({ path }) => existsSync(path));
        const newer = sameSide.filter((other) => replaces(other) && other.set > file.set && other.set <= current);
        assert.ok(newer.length >= keep, `${basename(at)} has only ${newer.length} newer files that count`);
      }
    }
    // Once the failures stop, old backups do not accumulate.
    const good = Array.from({ length: keep }, (_, n) => 600 + n);
    for (const day of good) await site.night(day, { boots: true });
    for (const kind of ["master", "etcd-config", "etcd-snapshot", "etcd-v2"] as const)
      assert.deepEqual(site.days(kind, "m0"), onBothSides(...good));
  });
  await fc.assert(property, { seed: 20_261_227, numRuns: samples(12) });
  assert.ok(removals > samples(100), `only ${removals} files were removed`);
});

/** Returns the sets oldest first. */
function restorableSets(files: readonly TakenFile[]): string[] {
  return [...new Set(files.map(({ set }) => set))].sort().filter((name) => {
    const own = files.filter(({ set }) => set === name);
    const has = (wanted: string): boolean => own.some(({ kind }) => kind === wanted);
    return ["master", "etcd-config", "etcd-snapshot"].every(has) && !own.some(({ damaged }) => damaged);
  });
}
