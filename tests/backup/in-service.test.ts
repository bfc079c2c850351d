/** Tests which hosts the `backup` command skips, and what `backup.drill` adds to a plan. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { hostsInService, planBackups } from "../../providers/backup/plan.ts";
import type { World } from "../../providers/engine/model/world.ts";
import { ifReachable } from "../../providers/formats/facts.ts";
import { planSnapshot } from "../../providers/resources/etcd-snapshot/plan.ts";
import { changeWithout, healthyWorld, master, unreachable, withEtcd, withMaster } from "../support/world.ts";

const inService = (world: World) => hostsInService(world, changeWithout(4, []));

test("reports an unreachable master and a retired master, and plans backups for all others", () => {
  const retired = withMaster(healthyWorld(4), master(2), { pods: [], listeners: [], etcd: undefined });
  const world = unreachable(retired, master(0));
  const { change, missed } = inService(world);
  assert.deepEqual(
    missed.map((line) => line.split(" ")[0]),
    [master(0), master(2)],
  );
  const hosts = [...planBackups(world, change), ...planSnapshot(world, change)].map(({ host }) => host);
  assert.deepEqual(hosts, [1, 3, 1, 3, 3].map(master));
  assert.deepEqual(inService(healthyWorld(4)).missed, []);
});

test("refuses etcd members that belong to two different clusters", () => {
  const world = healthyWorld(4);
  const status = ifReachable(world.hosts[master(3)])?.etcd?.status ?? assert.fail();
  assert.throws(
    () => inService(withEtcd(world, { status: { ...status, clusterId: "1" } }, master(3))),
    /master-0\S+ and master-3\S+ belong to different etcd clusters/,
  );
});

test("the drill runs after the snapshot, boots a remaining master, and waits for the leaving master's archive too", () => {
  const [world, change] = [healthyWorld(4, [master(0)]), changeWithout(4, [0])];
  assert.equal(planSnapshot(world, change).at(-1)?.do, "snapshot");
  const { settings } = change;
  const last = planSnapshot(world, {
    ...change,
    settings: { ...settings, backup: { ...settings.backup, drill: true } },
  }).at(-1);
  assert.ok(last?.do === "drill" && last.beside === undefined);
  assert.deepEqual([last.master, last.after], [master(1), planBackups(world, change)]);
});
