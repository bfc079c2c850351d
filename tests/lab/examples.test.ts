/**
 * Runs the example programs from the packed package, for what they do on real hosts. The lab's containers are the second
 * example's machines. `tests/examples/` tries every other way of running them, with the real engine on simulated hosts.
 */
import assert from "node:assert/strict";
import { existsSync, rmSync } from "node:fs";
import { before, test } from "node:test";
import { parse } from "yaml";
import { labHosts } from "../../lab/cluster.ts";
import { containerName, hostExists } from "../../lab/hosts.ts";
import { resetLab } from "../../lab/lab.ts";
import { stackConfig } from "../../lab/stack.ts";
import { addressesOf } from "../../providers/formats/roles.ts";
import type { Settings } from "../../providers/formats/settings.ts";
import { ExampleProject, type ExampleSite, machineScript } from "../examples/project.ts";
import { memberIdsOn } from "./stack.ts";

// Watches make every drain take its full time.
const labConfig = stackConfig(labHosts(4)).replaceAll("openshift-masters:", "").replaceAll("drain: 5", "drain: 2");
const { masters: masterEntries, ...settings } = (parse(labConfig) as { config: Settings }).config;

const labSite: ExampleSite = {
  masters: addressesOf(masterEntries),
  // Other stories restart the API servers.
  settings: { ...settings, restart: "later" },
  destroyCommand: `podman rm --force --time 0 --volumes "${containerName("${host%%.*}")}"`,
  connect: () => undefined,
  countMembers: async () => (await memberIdsOn("master-0")).length,
  isRunning: (host) => hostExists(host.replace(/\..*/, "")),
};

const runningMasters = (): Promise<boolean[]> =>
  Promise.all(Object.keys(labSite.masters).map((name) => labSite.isRunning(name)));

let snapshotProject: ExampleProject;
let machinesProject: ExampleProject;

async function installExamples(): Promise<void> {
  const withMasters = { ...labSite, settings: { ...labSite.settings, masters: masterEntries } };
  snapshotProject = await ExampleProject.create("snapshot", withMasters, 'echo "$1" >>upgrades.log');
  machinesProject = await ExampleProject.create("machines", labSite, machineScript(labSite));
}

before(() => Promise.all([resetLab({ masters: 4 }), installExamples()]));

const snapshotFile = async (): Promise<string> => (await snapshotProject.succeeds("stack output snapshotFile")).trim();

test("the upgrade follows a verified backup, and a lost snapshot is taken again", async () => {
  await snapshotProject.succeeds("config set version 3.11.1");
  assert.match(
    await snapshotProject.succeeds("up"),
    /EtcdSnapshot will take a backup: .*take an etcd snapshot.* EtcdSnapshot created and verified backup set/,
  );
  assert.equal(snapshotProject.read("upgrades.log"), "3.11.1\n");
  rmSync(await snapshotFile());
  await snapshotProject.succeeds("up --skip-preview");
  assert.ok(existsSync(await snapshotFile()));
});

test("snapshots before and after a ControlPlane get the lock, and the audit record has every run", async () => {
  snapshotProject.write(
    "index.ts",
    `import { ControlPlane, EtcdSnapshot } from "openshift-masters";
new EtcdSnapshot("before", {});
new ControlPlane("plane");
new EtcdSnapshot("after", {});`,
  );
  const output = await snapshotProject.succeeds("up --skip-preview --diff");
  assert.equal(output.match(/EtcdSnapshot created and verified/g)?.length, 2, output);
  assert.doesNotMatch(await snapshotProject.succeeds("record"), /interrupted|killed/);
  assert.match(await snapshotProject.succeeds("backup check"), /OK: /);
});

test("the machines are adopted, and survive `destroy` while they are part of the cluster", async () => {
  assert.match(await machinesProject.succeeds("up --skip-preview"), /4 masters adopted/);
  assert.match(
    await machinesProject.fails("destroy --skip-preview --continue-on-error"),
    /is still part of the cluster/,
  );
  assert.deepEqual(await runningMasters(), [true, true, true, true]);
});

test("one `up` retires a master, and then deletes its machine", async () => {
  machinesProject.write("index.ts", machinesProject.read("index.ts").replace(/^ +"master-3\..*\n/m, ""));
  assert.match(await machinesProject.succeeds("up --skip-preview"), /master-3\S+ is retired/);
  assert.deepEqual([await runningMasters(), await labSite.countMembers()], [[true, true, true, false], 3]);
  await machinesProject.succeeds("up --skip-preview --expect-no-changes");
});
