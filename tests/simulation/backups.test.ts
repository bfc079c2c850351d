/** Tests that the archives on this machine contain what a later restore needs. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Step } from "../../providers/engine/model/step.ts";
import { newMachineRisk } from "../../simulator/config.ts";
import { changesCluster } from "../harness/describe.ts";
import { failAt, killAt } from "../harness/interruption.ts";
import type { Archive } from "../../simulator/model/cluster.ts";
import { reinstall, serialPaths, setPower, site } from "../../simulator/model/install.ts";
import { adoptedStack } from "../harness/prepared-stacks.ts";
import type { Run, Stack, UpOptions } from "../harness/stack.ts";
import { assertNoUpdate, etcdName, kindsInOrder, masterName, oneLineOf, quickUp } from "./support.ts";

const [m0, m1, m3] = [masterName(0), masterName(1), masterName(3)];

/** Returns a host's archives, newest first. */
const archivesOf = ({ cluster }: Stack, host: string, kind: Archive["kind"] = "master"): Archive[] =>
  cluster.archives
    .filter((archive) => archive.host === host && archive.kind === kind)
    .toSorted((a, b) => (a.set < b.set ? 1 : -1));
const hasEtcdCa = (archive: Archive | undefined): boolean =>
  archive?.content.pki.authority.some(({ path }) => path === serialPaths.etcd) === true;
const isHolderBackup = (step: Step): boolean => step.do === "backup" && step.afterHandOver === true;
const backedUpHolders = ({ steps }: Run): string[] => steps.filter(isHolderBackup).map(({ host }) => host);
const keeping = (stack: Stack, keep: number): Stack => stack.configure({ backup: { ...stack.config.backup, keep } });

describe("the new holder of the CAs is backed up after the hand-over", () => {
  it("[slow] before the retirement continues, and without overwriting another backup of the same run", async () => {
    const stack = await adoptedStack();
    const run = await stack.deleteLine(m0).mustUp();
    assert.match(oneLineOf(run.plan), /; back up master-1 again/);
    assert.deepEqual(backedUpHolders(run), [m1]);
    assert.deepEqual(kindsInOrder(run.steps).slice(0, 4), ["backup", "snapshot", "hand-over", "backup"]);
    const [later, ofSet] = archivesOf(stack, m1);
    assert.deepEqual([later, ofSet].map(hasEtcdCa), [true, false]);
    assert.equal(ofSet?.set, archivesOf(stack, m0)[0]?.set);
    await assertNoUpdate(stack);
  });

  it("[slow] an etcd host gets an archive of /etc/etcd", async () => {
    const stack = await adoptedStack({ members: [0, 1, 2, 3].map(site.etcd) });
    assert.deepEqual(backedUpHolders(await stack.deleteLine(etcdName(0)).mustUp()), [etcdName(1)]);
    assert.ok(hasEtcdCa(archivesOf(stack, etcdName(1), "etcd-config")[0]));
  });

  it("[slow] no host is backed up twice if the leaving master holds no CA", async () => {
    assert.deepEqual(backedUpHolders(await (await adoptedStack()).deleteLine(m3).mustUp()), []);
  });

  for (const stop of [
    killAt(isHolderBackup),
    failAt(isHolderBackup),
    { how: "lose-answer", at: isHolderBackup } as const,
  ])
    it(`[slow] the next up takes that backup if the run stopped just before it (${stop.how})`, async () => {
      const stack = await adoptedStack();
      await quickUp(stack.deleteLine(m0), stop);
      assert.deepEqual(backedUpHolders(await stack.mustUp()), [m1]);
      assert.ok(hasEtcdCa(archivesOf(stack, m1)[0]));
      await assertNoUpdate(stack);
    });

  it("[slow] that backup is not taken again if the run was killed just after it", async () => {
    const stack = await adoptedStack();
    await quickUp(stack.deleteLine(m0), killAt(isHolderBackup, "after"));
    assert.deepEqual(backedUpHolders(await stack.mustUp()), []);
  });

  it("[slow] the extra archive does not push out a complete backup set, and expires like the others", async () => {
    const stack = keeping(await adoptedStack(), 2);
    await quickUp(stack.deleteLine(m0));
    const [, ofSet] = archivesOf(stack, m1);
    assert.ok(archivesOf(stack.waitDays(1).nightlyBackup(), m1).some(({ set }) => set === ofSet?.set));
    assert.deepEqual(archivesOf(stack.waitDays(1).nightlyBackup(), m1).map(hasEtcdCa), [true, true]);
    await assertNoUpdate(stack);
  });
});

describe("a return is abandoned, with `backup.keep: 1`", () => {
  async function returnBegun(credentials: "keep" | "destroy"): Promise<Stack> {
    const stack = keeping(await adoptedStack(), 1).configure({ credentials });
    await quickUp(stack.deleteLine(m3));
    await quickUp(stack.putLine(m3), failAt(changesCluster));
    return stack;
  }
  const pathsOf = ({ cluster }: Stack): string[] =>
    cluster.archives.flatMap(({ kind, host, archive }) => (host === m3 && kind !== "etcd-snapshot" ? archive : []));

  it("[slow] a master without its credentials is not backed up, and can still be restored", async () => {
    const stack = await returnBegun("destroy");
    const before = pathsOf(stack);
    await stack.deleteLine(m3).mustUp();
    assert.deepEqual(pathsOf(stack), before);
    await stack.putLine(m3).mustUp();
  });

  it("[slow] a master that is out of service and has files is backed up, and keeps its older archives", async () => {
    const stack = await returnBegun("keep");
    const before = pathsOf(stack);
    await stack.deleteLine(m3).mustUp();
    assert.deepEqual(pathsOf(stack).slice(2), before);
  });
});

describe("[slow] a lost archive that cannot be taken again is reported once", () => {
  const departures: Record<string, (stack: Stack) => Stack> = {
    "a retired master": (stack) => stack.deleteLine(m3),
    "a master with `etcd: false`": (stack) => stack.putLine(m3, { etcd: false }),
  };
  for (const [who, leave] of Object.entries(departures))
    it(who, async () => {
      const stack = leave(await adoptedStack());
      await quickUp(stack);
      stack.cluster.archives = [];
      const { plan } = await stack.mustUp();
      assert.match(oneLineOf(plan), /is missing\. The host is retired and cannot be backed up again/);
      const next = await stack.mustUp();
      assert.deepEqual(next.updated, []);
      assert.doesNotMatch(oneLineOf(next.plan), /is missing/);
    });

  it("the record of a retired master is kept as long as its archive exists", async () => {
    const stack = await adoptedStack();
    await quickUp(stack.deleteLine(m3));
    stack.cluster.archives = stack.cluster.archives.filter(({ host }) => host === m3);
    await quickUp(stack);
    assert.ok(m3 in (stack.state.resources["MasterBackup"]?.outputs["backups"] as object));
    await assertNoUpdate(stack);
  });
});

it("[slow] takes a dead first master's CAs from its archive, although another machine answers at its address", async () => {
  const stack = await adoptedStack();
  const first = site.master(0);
  const { authority } = stack.cluster.machine(first.name).pki;
  reinstall(stack.cluster, first);
  const { steps } = await stack.deleteLine(first.name).acknowledge(`host-gone:${first.name}`).mustUp();
  assert.ok(steps.every((step) => step.do !== "hand-over" || "archive" in step.from));
  assert.deepEqual(stack.cluster.machine(site.master(1).name).pki.authority, authority);
});

it("[slow] takes the current serial numbers from a host that was saved after its entry was deleted", async () => {
  const stack = await adoptedStack();
  const machine = stack.cluster.machine(m0);
  machine.pki = { ...machine.pki, authority: machine.pki.authority.map((ca) => ({ ...ca, serial: "7FFF" })) };
  setPower(stack.deleteLine(m0).saveHost(m0).cluster, machine, false);
  await stack.acknowledge(`host-gone:${m0}`).mustUp();
  assert.deepEqual(
    stack.cluster.machine(m1).pki.authority.map(({ serial }) => serial),
    ["7FFF", "7FFF"],
  );
});

const snapshotHosts = ({ steps }: Run): string[] => steps.flatMap((step) => (step.do === "snapshot" ? step.host : []));

describe("a full backup folder", () => {
  const fullOn = (...names: string[]): UpOptions => ({
    probes: (simulated) => ({
      master: async (host, folder) => ({
        ...(await simulated.master(host, folder)),
        ...(names.includes(host.name) && { freeForBackup: 0 }),
      }),
    }),
  });

  it("[slow] on every remaining member refuses a retirement until one has space, but not an idle up", async () => {
    const stack = await adoptedStack();
    const everywhere = fullOn(m0, m1, masterName(2), m3);
    await stack.mustUp(everywhere);
    assert.deepEqual(
      (await stack.deleteLine(m3).up(everywhere)).reasons.map(({ code }) => code),
      ["disk-space"],
    );
    const run = await stack.mustUp(fullOn(m0, m1, m3));
    assert.deepEqual(snapshotHosts(run), [masterName(2)]);
    for (const page of [run.plan, run.summary]) assert.match(oneLineOf(page), /master-3\S* has no second copy/);
  });

  it("[slow] that is only below its reserve blocks nothing, and the snapshot goes to a member that can keep it", async () => {
    const lowOn = (...names: string[]): UpOptions => ({
      probes: (simulated) => ({
        master: async (host, folder) => ({
          ...(await simulated.master(host, folder)),
          ...(names.includes(host.name) && { totalForBackup: 2 ** 40 }),
        }),
      }),
    });
    const stack = await adoptedStack();
    const run = await stack.deleteLine(m3).mustUp(lowOn(m0, m1, masterName(2), m3));
    for (const page of [run.plan, run.summary])
      assert.match(oneLineOf(page), /master-3\S* has no second copy on that host: \S+ would have less than 15%/);
    assert.deepEqual(snapshotHosts(await stack.putLine(m3).mustUp(lowOn(m0, masterName(2)))), [m1]);
  });
});

describe("a resumed run", () => {
  const changes: [Step["do"], (stack: Stack) => Stack | Promise<Stack>][] = [
    ["remove-member", (stack) => stack.deleteLine(m3)],
    ["join-member", (stack) => quickUp(stack.deleteLine(m3)).then(() => stack.putLine(m3))],
    ["remove-lost-member", (stack) => stack.acknowledge(newMachineRisk(reinstall(stack.cluster, site.master(3))))],
  ];
  for (const [step, request] of changes)
    it(`[slow] takes a new snapshot before ${step}`, async () => {
      const stack = await request(await adoptedStack());
      await quickUp(stack, failAt(step));
      const run = await stack.waitDays(0.05).mustUp();
      assert.deepEqual(
        run.steps.map((each) => each.do).filter((kind) => kind === "snapshot" || kind === step),
        ["snapshot", step],
      );
      await assertNoUpdate(stack);
    });

  it("[slow] relies on a recent nightly snapshot, but its plan allows for the hour to pass", async () => {
    const stack = await adoptedStack();
    await quickUp(stack.deleteLine(m3), failAt("drain"));
    const run = await stack.waitDays(120).nightlyBackup().mustUp();
    assert.match(oneLineOf(run.plan), /back up etcd.*over an hour old/);
    assert.deepEqual(snapshotHosts(run), []);
  });

  it("[slow] takes no snapshot once the member is removed", async () => {
    const stack = await adoptedStack();
    await quickUp(stack.deleteLine(m3), killAt("remove-member", "after"));
    assert.deepEqual(snapshotHosts(await stack.waitDays(120).mustUp()), []);
  });
});
