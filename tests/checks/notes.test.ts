/** Tests the preview's notes about hosts that are gone, and about the controllers' lease. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { checkControllersLease, checkGoneHosts } from "../../providers/checks/notes.ts";
import { leavingHostNames } from "../../providers/engine/model/change-hosts.ts";
import type { Change, World } from "../../providers/engine/model/world.ts";
import { preflightTexts as judge } from "../support/preflight.ts";
import {
  archivedCaOf,
  caFactsAt,
  changeWithout,
  healthyWorld,
  master,
  mastersOf,
  poweredOff,
  removalPlanOf,
  unreachable,
  withCluster,
} from "../support/world.ts";

const [serialPath, etcdPath] = ["/etc/origin/master/ca.serial.txt", "/etc/etcd/ca/serial"];
const notesOf = (check: typeof checkGoneHosts, world: World, change: Change, before = mastersOf(4)): string[] => [
  ...(check(world, change, before, [], []).notes ?? []),
];

describe("the note about a host that is gone", () => {
  const acknowledged = (n: number) => removalPlanOf(4, [n], [`host-gone:${master(n)}`]).change;
  const without = (n: number) => poweredOff(healthyWorld(4, [master(n)]), master(n));

  it("lists the skipped steps and the cause", () => {
    assert.deepEqual(notesOf(checkGoneHosts, without(3), acknowledged(3)), [
      "master-3.example.com is gone (Timed out while waiting for handshake), so it is not backed up, drained or stopped.",
    ]);
  });
  it("shows the archive from which the CAs are taken, once", () => {
    const archive = archivedCaOf([caFactsAt(serialPath, "1F"), caFactsAt(etcdPath, "0A")]);
    const world = { ...without(0), archives: { [master(0)]: [archive] } };
    assert.deepEqual(notesOf(checkGoneHosts, world, acknowledged(0)).slice(1), [
      "The backup of 2026-11-20 10:00 UTC provides ca.serial.txt and etcd's CA: /srv/backups/2026-11-20.tar.gz",
    ]);
  });
  it("appears once for each host", () => {
    const { change } = removalPlanOf(
      5,
      [3, 4],
      [3, 4].map((n) => `host-gone:${master(n)}`),
    );
    const world = unreachable(unreachable(healthyWorld(5, leavingHostNames(change)), master(3)), master(4));
    assert.deepEqual(
      notesOf(checkGoneHosts, world, change).map((note) => /(\S+) is gone/.exec(note)?.[1]),
      [master(3), master(4)],
    );
  });
  it("mentions the skipped renaming of etcd's data if `etcd.purge` is set", () => {
    const change = acknowledged(3);
    const purging = { ...change, settings: { ...change.settings, etcd: { hosts: {}, purge: true } } };
    assert.match(notesOf(checkGoneHosts, without(3), purging)[0] ?? "", /its etcd data is not renamed/);
  });
  it("does not appear if host-gone is not acknowledged, or if the host is reachable", () => {
    assert.deepEqual(notesOf(checkGoneHosts, without(3), removalPlanOf(4, [3]).change), []);
    assert.deepEqual(notesOf(checkGoneHosts, healthyWorld(4, [master(3)]), acknowledged(3)), []);
  });
  it("is part of Preflight's result, and causes no refusal", () => {
    const { refusals, transient, notes } = judge(without(3), acknowledged(3), mastersOf(4));
    assert.deepEqual([refusals, transient], [[], []]);
    assert.equal(notes.filter((note) => note.includes(`${master(3)} is gone`)).length, 1);
  });
});

describe("the note about the controllers' lease", () => {
  const { world, change } = removalPlanOf(4, [3]);
  const heldBy = (holder: string, of = world, scheduler = holder) => {
    const controllers = { "openshift-master-controllers": holder, "kube-scheduler": scheduler };
    return notesOf(checkControllersLease, withCluster(of, { controllers: holder === "" ? {} : controllers }), change);
  };

  it("shows that the holder stays", () =>
    assert.deepEqual(heldBy(master(1)), [
      "The controllers' leader lease is held by master-1.example.com, which is not being retired.",
    ]));
  it("handles two leases with different holders, whether both stay or one leaves", () => {
    assert.match(
      heldBy(master(1), world, master(0))[0] ?? "",
      /by master-1\S+ and master-0\S+, which are not being retired\.$/,
    );
    assert.match(
      heldBy(master(1), world, master(3))[0] ?? "",
      /^master-3\S+ holds the controllers' leader lease\. After stopping/,
    );
  });
  for (const called of [master(3), "master-3"])
    it(`shows that the holder leaves if the lease has the name ${called}`, () =>
      assert.deepEqual(heldBy(called), [
        "master-3.example.com holds the controllers' leader lease. After stopping its controllers, the run waits until another master takes the lease.",
      ]));
  it("does not match a holder whose name is only a prefix of the leaving master's", () =>
    assert.match(heldBy("master")[0] ?? "", /by master, which is not being retired\.$/));
  it("shows that the lease must expire if its holder is unreachable", () =>
    assert.match(
      heldBy(master(3), unreachable(world, master(3)))[0] ?? "",
      /is unreachable\. Another master will take the lease when it expires\.$/,
    ));
  it("shows that the holder is unknown if none is recorded or the cluster cannot be queried", () => {
    assert.match(
      heldBy("")[0] ?? "",
      /^Could not find out which master holds the controllers' leader lease\. .* No object in the cluster names a leader\.$/,
    );
    const silent: World = { ...world, cluster: { unreachable: "connection\x1b refused" } };
    assert.match(
      notesOf(checkControllersLease, silent, change)[0] ?? "",
      /^Could not find out which master holds .* lease\. .* connection\\x1b refused\.$/,
    );
  });
  it("does not appear if no host leaves", () =>
    assert.deepEqual(notesOf(checkControllersLease, world, changeWithout(4, [])), []));
});
