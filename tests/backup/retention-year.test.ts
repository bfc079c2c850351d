/** A year of backups in real folders on this machine, with bursts, gaps, damage and keys that vanish. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { test } from "node:test";
import { probeBackupStatus } from "../../providers/backup/collect-status.ts";
import type { BackupKind } from "../../providers/formats/backup-names.ts";
import { groupBy } from "../../providers/formats/collections.ts";
import type { RemoteHost } from "../../providers/remote/host/host.ts";
import { fc } from "../support/fast-check.ts";
import { isFullRun } from "../support/samples.ts";
import { BackupSite, type TakenFile } from "./backup-site.ts";
import { damageFile, setOfDay } from "./stored-files.ts";

const sometimes = <T>(oneIn: number, rare: fc.Arbitrary<T>): fc.Arbitrary<T | undefined> =>
  fc.oneof({ weight: oneIn - 1, arbitrary: fc.constant(undefined) }, { weight: 1, arbitrary: rare });

const keyPaths = ["/etc/etcd/ca/ca.key", "/srv/encryption"];

const anyDay = fc.record({
  /** The number of days without a backup before this one. */
  gap: sometimes(12, fc.integer({ min: 1, max: 12 })),
  extraRuns: sometimes(20, fc.integer({ min: 1, max: 9 })),
  missing: sometimes(10, fc.constantFrom<BackupKind>("etcd-snapshot", "master")),
  /** Selects a file that rots, counted from the newest. The lowest numbers are this day's. */
  rots: sometimes(7, fc.integer({ min: 1, max: 25 })),
  key: sometimes(15, fc.tuple(fc.constantFrom(...keyPaths), fc.constantFrom("vanishes", "vanishes", "is replaced"))),
});

const emptyHost = (name: string): RemoteHost =>
  ({ name, ask: () => Promise.resolve({ stdout: "", stderr: "" }) }) as unknown as RemoteHost;

const isComplete = (files: readonly TakenFile[]): boolean =>
  ["master", "etcd-config", "etcd-snapshot"].every((kind) => files.some((file) => file.kind === kind));

test("[slow] over a year, retention keeps every daily set and every key, finds damage, and stays bounded", async () => {
  const seen = { removals: 0, dailySets: 0, lostKeys: 0, foundDamage: 0, damagedNewest: 0 };
  const year = fc.array(anyDay, { minLength: 365, maxLength: 365 });
  const property = fc.asyncProperty(fc.integer({ min: 2, max: 7 }), year, async (keep, days) => {
    const site = new BackupSite(keep);
    const onMaster = (site.keyFiles["m0"] = Object.fromEntries(keyPaths.map((path) => [path, path])));
    const keysOf = new Map<TakenFile, string[]>();
    const runsSinceDamage = new Map<TakenFile, number>();
    const isKnownDamaged = (file: TakenFile) => site.isKnownDamaged(file);
    const intactKeys = (files: readonly TakenFile[]) =>
      new Set(files.flatMap((file) => (file.damaged ? [] : (keysOf.get(file) ?? []))));
    let stored: TakenFile[] = [];

    async function run(set: string, missing: BackupKind | undefined, rots: number | undefined): Promise<void> {
      await site.take(set, { hosts: ["m0"], missing });
      const taken = site.files.splice(0);
      for (const file of taken) if (file.kind === "master") keysOf.set(file, Object.values(onMaster).filter(Boolean));
      const before = [...stored, ...taken];
      const rotten = rots === undefined ? undefined : before.at(-rots);
      if (rotten !== undefined) damageFile(Object.assign(rotten, { damaged: true }).archive);
      await site.prune(set, emptyHost);
      stored = before.filter(({ archive }) => existsSync(archive));
      seen.removals += before.length - stored.length;
      if (!isComplete(taken) || taken.some(({ damaged }) => damaged)) {
        seen.damagedNewest += Number(isComplete(taken));
        assert.deepEqual(stored, before, `${set} is not verified`);
        return;
      }
      assert.deepEqual(intactKeys(stored), intactKeys(before), `${set} lost a key`);
      const counted = [...groupBy(before, (file) => file.set).values()].filter(
        (files) => isComplete(files) && !files.some(isKnownDamaged),
      );
      const daily = [...groupBy(counted, ([file]) => file.set.slice(0, 8)).values()]
        .slice(-keep)
        .map(([first]) => first);
      seen.dailySets += daily.filter((files) => !counted.slice(-keep).includes(files)).length;
      for (const file of [...daily, ...counted.slice(-keep)].flat())
        assert.ok(stored.includes(file), `${set} deleted ${file.archive}`);
      // Each run checks two older sets, so a file's turn comes before all sets have had theirs.
      const setCount = new Set(before.map((file) => file.set)).size;
      for (const file of stored.filter(({ damaged }) => damaged)) {
        const runs = (runsSinceDamage.get(file) ?? 0) + 1;
        runsSinceDamage.set(file, runs);
        assert.ok(isKnownDamaged(file) || runs <= setCount, `${file.archive} was not checked in ${runs} runs`);
        seen.foundDamage += Number(isKnownDamaged(file));
      }
    }

    let day = 0;
    for (const [index, { gap = 0, extraRuns = 0, missing, rots, key: change }] of days.entries()) {
      if ((day += 1 + gap) > 365) break;
      const key = intactKeys(stored).size > 0 ? change : undefined;
      if (key !== undefined) onMaster[key[0]] = key[1] === "vanishes" ? "" : `key ${index}`;
      await run(setOfDay(day), missing, rots);
      for (let at = 0; at < extraRuns; at++)
        await run(setOfDay(day).replace("021500", `100${at}00`), undefined, undefined);
      if (key === undefined || missing === "master") continue;
      const { lostKeys = [] } = await probeBackupStatus(site.folder, []);
      const reported = keyPaths.filter((path) => lostKeys.some((text) => text.includes(path)));
      assert.deepEqual(
        reported,
        keyPaths.filter((path) => onMaster[path] === ""),
      );
      seen.lostKeys += reported.length;
    }
    for (let at = 0; at < keep; at++) await run(setOfDay(400 + at), undefined, undefined);
    const old = stored.filter(({ set }) => set < setOfDay(400));
    assert.ok(
      old.every((file) => keysOf.has(file)),
      "only archives with keys outlive `keep` days",
    );
    assert.ok(old.filter(({ damaged }) => !damaged).length <= intactKeys(old).size, "one archive is kept for each key");
  });
  await fc.assert(property, { seed: 20_270_105, numRuns: isFullRun ? 5 : 1, endOnFailure: true, unbiased: true });
  for (const [what, count] of Object.entries(seen)) assert.ok(count > 0, `${what}: only ${count}`);
});
