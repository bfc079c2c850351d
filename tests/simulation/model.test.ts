/** Tests that the simulated cluster rejects what a real one rejects, and that the product cannot bypass its driver. */
import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { masterPaths } from "../../providers/cluster/paths.ts";
import { checkSettings } from "../../providers/formats/check-settings.ts";
import { programRoot } from "../../providers/formats/text/own-command.ts";
import { configFor } from "../../simulator/config.ts";
import { simulatedDriver } from "../../simulator/driver/driver.ts";
import { Interrupter } from "../harness/interruption.ts";
import type { Cluster } from "../../simulator/model/cluster.ts";
import { installCluster, removeMemberOf, setPower, site } from "../../simulator/model/install.ts";
import { type Machine, isStarted, peerUrlOf } from "../../simulator/model/machine.ts";
import { adoptedStack } from "../harness/prepared-stacks.ts";
import { assertNoUpdate, masterName, quickUp } from "./support.ts";

describe("etcd", () => {
  /** The third of three masters has lost its data, and is configured to join. */
  function withEmptyData(): { cluster: Cluster; machine: Machine } {
    const cluster = installCluster({ masters: 3 });
    const machine = cluster.machine(masterName(2));
    machine.etcdData = undefined;
    cluster.edit(machine, masterPaths.etcdConf, (text) => text.replace("STATE=new", "STATE=existing"));
    cluster.restart(machine, "etcd.yaml");
    return { cluster, machine };
  }

  it("does not start without data under its old member id, but does start as a newly added member", () => {
    const { cluster, machine } = withEmptyData();
    assert.equal(isStarted(machine, "etcd.yaml"), false);
    const old = cluster.members[2]?.id ?? "";
    cluster.removeMember(old);
    cluster.addMember([peerUrlOf(machine)]);
    assert.equal(cluster.voters.length, 3);
    assert.notEqual(machine.etcdData?.member, old);
  });

  it("does not join with a wrong list of initial members, and the added member counts against the quorum", () => {
    const { cluster, machine } = withEmptyData();
    cluster.edit(machine, masterPaths.etcdConf, (text) => text.replace(/(?<=INITIAL_CLUSTER=)[^,]*,/, ""));
    cluster.removeMember(cluster.members[2]?.id ?? "");
    cluster.addMember([peerUrlOf(machine)]);
    assert.deepEqual([cluster.members.length, cluster.voters.length], [3, 2]);
    setPower(cluster, cluster.machine(masterName(1)), false);
    assert.deepEqual([cluster.hasQuorum, cluster.servingMasters], [false, []]);
  });

  it("exits when its member is removed, and does not start again on that data", () => {
    const cluster = installCluster();
    const machine = cluster.machine(masterName(0));
    removeMemberOf(cluster, machine);
    cluster.addMember([peerUrlOf(machine)]);
    assert.equal(isStarted(machine, "etcd.yaml"), false);
    assert.equal(cluster.leader, cluster.machine(masterName(1)).etcdData?.member);
  });
});

it("a static pod neither stops nor starts without its kubelet", () => {
  const cluster = installCluster();
  const machine = cluster.machine(masterName(3));
  cluster.stopService(machine, "origin-node");
  assert.deepEqual([cluster.serves(machine), cluster.isReady(cluster.node(machine.name))], [true, false]);
  cluster.setManifest(machine, "apiserver.yaml", "disabled");
  assert.equal(cluster.serves(machine), true);
  machine.running["apiserver.yaml"] = undefined;
  cluster.setManifest(machine, "apiserver.yaml", "enabled");
  assert.equal(cluster.serves(machine), false);
});

it("a pod that has been failing starts late, even if its manifest was away, unless the kubelet is new", () => {
  const secondsToStart = (failingSeconds: number, restartsKubelet = false): number => {
    const cluster = installCluster();
    const machine = cluster.machine(masterName(3));
    for (const n of [0, 1]) cluster.setManifest(cluster.machine(masterName(n)), "etcd.yaml", "disabled");
    cluster.tick(failingSeconds);
    cluster.setManifest(machine, "etcd.yaml", "disabled");
    if (restartsKubelet) cluster.startService(machine, "origin-node");
    const { now } = cluster;
    cluster.setManifest(machine, "etcd.yaml", "enabled");
    return cluster.now - now;
  };
  assert.deepEqual(
    [secondsToStart(0), secondsToStart(40), secondsToStart(600), secondsToStart(600, true)],
    [1, 41, 301, 1],
  );
});

it("a running API does not read its configuration again", () => {
  const cluster = installCluster();
  const machine = cluster.machine(masterName(3));
  cluster.edit(machine, masterPaths.masterConfig, (text) => text.replaceAll("https://master", "https://gone"));
  cluster.settle();
  assert.equal(cluster.serves(machine), true);
  cluster.restart(machine, "apiserver.yaml");
  assert.equal(cluster.serves(machine), false);
});

it("[slow] after a lost response, the result is read back from the cluster and the run continues", async () => {
  const stack = (await adoptedStack()).deleteLine(masterName(3));
  const run = await quickUp(stack, { how: "lose-answer", at: "remove-member", phase: "after" });
  assert.equal(run.succeeded, true);
  assert.equal(run.actions.filter((action) => action.startsWith("remove-member")).length, 1);
  await assertNoUpdate(stack);
});

it("a simulated host does not run shell scripts", () => {
  const cluster = installCluster();
  const driver = simulatedDriver(cluster, new Interrupter(undefined, () => undefined));
  const host = driver.connect(checkSettings({ ...configFor(cluster) }).ssh, () => undefined).host(site.master(0));
  assert.throws(() => host.ask("true", { what: "trying", deadline: 1 }), /a simulated host runs no scripts \(trying\)/);
});

it("only the demo and the choice of a driver load the simulator, and the help its list of faults", () => {
  const sources = globSync(["index.ts", "{providers,components,commands}/**/*.ts"], { cwd: programRoot });
  assert.ok(sources.length > 100);
  assert.deepEqual(
    sources.filter((path) => readFileSync(join(programRoot, path), "utf8").includes("simulator/")).toSorted(),
    ["commands/demo.ts", "commands/help-texts.ts", "commands/project.ts", "providers/runtime.ts"],
  );
});
