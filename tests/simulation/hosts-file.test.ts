/** Tests `etcHosts: clean` in complete runs: what is deleted, what is kept, and what a return restores. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { hostsFilePath } from "../../providers/formats/hosts-file.ts";
import type { StackConfig } from "../../simulator/config.ts";
import { failAt, killAt } from "../harness/interruption.ts";
import { addNode, editHaproxies, installNode, site } from "../../simulator/model/install.ts";
import { textOf } from "../../simulator/model/machine.ts";
import { nfsVolume } from "../../simulator/model/workloads.ts";
import { adoptedStack } from "../harness/prepared-stacks.ts";
import type { Run, Stack } from "../harness/stack.ts";

const [m0, m2, m3] = [site.master(0).name, site.master(2).name, site.master(3).name];
const [n0, n1, lb0] = [site.node(0).name, site.node(1).name, site.balancer(0).name];
const entry = `192.168.55.21 ${m3} master-3\n`;

const newStack = (more: Partial<StackConfig> = {}): Promise<Stack> =>
  adoptedStack({ hostsFiles: true, nodes: 2 }, { etcHosts: "clean", retireNodes: true, ...more });

const hostsOn = ({ cluster }: Stack, name: string): string => textOf(cluster.machine(name), hostsFilePath);
const allFiles = (stack: Stack): string[] => stack.cluster.machines.map(({ name }) => hostsOn(stack, name));
/** Returns the other machines whose /etc/hosts has an entry for the retired host. */
const hostsWithEntry = (stack: Stack, retired = m3): string[] =>
  stack.cluster.machines.flatMap(({ name }) =>
    name !== retired && hostsOn(stack, name).includes(retired) ? name : [],
  );
const hostsEdits = ({ actions }: Run): string[] => actions.filter((action) => action.endsWith(" hosts"));
const append = (stack: Stack, host: string, text: string): void =>
  stack.cluster.edit(stack.cluster.machine(host), hostsFilePath, (before) => before + text);
const assertIdle = async (stack: Stack): Promise<void> => assert.deepEqual((await stack.mustUp()).steps, []);

describe("a retirement", () => {
  it("[slow] deletes the entries after the APIs have restarted, and the plan shows it", async () => {
    const stack = await newStack();
    const before = hostsOn(stack, m0);
    const run = await stack.deleteLine(m3).mustUp();
    assert.deepEqual(hostsWithEntry(stack), []);
    assert.equal(hostsOn(stack, m0), before.replace(entry, ""));
    assert.equal(hostsOn(stack, m3), before);
    assert.match(run.plan, /\/etc\/hosts +delete the entries for master-3 on 7 hosts/);
    assert.doesNotMatch(run.plan.replaceAll(/\s+/g, " "), /Fix the reference to \S+ in \/etc\/hosts/);
    const lastRestart = run.actions.findLastIndex((action) => action.startsWith("restart-master"));
    assert.ok(lastRestart < run.actions.indexOf("edit master-0 hosts"));
    await assertIdle(stack);
  });

  it("[slow] touches nothing without the setting, and cleans up once it is set", async () => {
    const stack = await newStack({ etcHosts: "keep" });
    assert.deepEqual(hostsEdits(await stack.deleteLine(m3).mustUp()), []);
    assert.equal("HostsFile" in stack.state.resources, false);
    const run = await stack.waitDays(90).configure({ etcHosts: "clean" }).mustUp();
    assert.match(run.plan, /Remove the remaining references to master-3\.example\.com$/m);
    assert.deepEqual(run.actions, hostsEdits(run));
    assert.deepEqual(hostsWithEntry(stack), []);
    await assertIdle(stack);
  });

  it("[slow] of nodes cleans up on the other nodes too, with one edit for each file", async () => {
    const stack = await newStack();
    const run = await stack.deleteLine(n1).deleteLine(m3).mustUp();
    assert.equal(hostsEdits(run).length, 6);
    assert.deepEqual([hostsWithEntry(stack, n1), hostsWithEntry(stack, m3)], [[m3], [n1]]);
  });

  it("[slow] is cleaned up only once: an entry added later is kept, even after the record on the masters has been rotated", async () => {
    const stack = await newStack();
    await stack.deleteLine(m3).mustUp();
    append(stack, m0, entry);
    await assertIdle(stack);
    for (const machine of stack.cluster.machines) machine.finished = [];
    assert.deepEqual(hostsEdits(await stack.mustUp()), []);
    assert.deepEqual(hostsWithEntry(stack), [m0]);
  });

  it("[slow] converges after a kill at any edit", async () => {
    for (const phase of ["before", "after"] as const) {
      const stack = await newStack();
      await stack.deleteLine(m3).mustUp({ stop: killAt((step) => step.do === "edit" && step.host === lb0, phase) });
      await stack.mustUp();
      assert.deepEqual(hostsWithEntry(stack), []);
      await assertIdle(stack);
    }
  });
});

describe("the cleanup waits", () => {
  it("[slow] while an API restart is pending", async () => {
    const stack = await newStack({ restart: "later" });
    const run = await stack.deleteLine(m3).mustUp();
    assert.deepEqual(hostsEdits(run), []);
    assert.match(
      run.notes.join(),
      /\/etc\/hosts entries for master-3 are not deleted yet, because the API servers may use these names until they restart/,
    );
    await assertIdle(stack);
    await stack.configure({ restart: "now" }).mustUp();
    assert.deepEqual(hostsWithEntry(stack), []);
  });

  it("[slow] for a node that is unreachable", async () => {
    const stack = await adoptedStack({ hostsFiles: true, nodes: 2, flannel: false }, { etcHosts: "clean" });
    stack.cluster.machine(n0).ssh = false;
    const run = await stack.deleteLine(m3).mustUp();
    assert.match(run.notes.join(), /Could not check whether \/etc\/hosts on node-0 still lists a retired host/);
    assert.deepEqual(hostsWithEntry(stack), [n0]);
    await assertIdle(stack);
    stack.cluster.machine(n0).ssh = true;
    assert.deepEqual((await stack.mustUp()).actions, ["edit node-0 hosts"]);
  });

  it("[slow] for a host whose edit fails, and the retirement still finishes", async () => {
    const stack = await newStack();
    const at = ({ host, title }: { host: string; title: string }) => host === n0 && title.startsWith(hostsFilePath);
    const run = await stack.deleteLine(m3).up({ stop: failAt(at) });
    assert.deepEqual([run.error, hostsWithEntry(stack)], ["", [n0]]);
    assert.ok(run.steps.some((step) => step.do === "report"));
    assert.deepEqual((await stack.mustUp()).actions, ["edit node-0 hosts"]);
    await assertIdle(stack);
  });

  it("[slow] while the retired host serves a volume", async () => {
    const stack = await newStack();
    stack.cluster.volumes.push(nfsVolume("registry", m3));
    const run = await stack.acknowledge(`lost-replicas:${m3}`).deleteLine(m3).mustUp();
    assert.match(
      run.notes.join(),
      /entries for master-3 are not deleted yet, because the retired host serves the NFS volume registry/,
    );
    assert.equal(hostsWithEntry(stack).length, 7);
    stack.cluster.volumes = [];
    await stack.mustUp();
    assert.deepEqual(hostsWithEntry(stack), []);
  });
});

describe("an entry is kept", () => {
  it("[slow] for a master that only leaves etcd, and for a node that keeps its member", async () => {
    const member = site.etcd(0);
    const members = [...[0, 1, 2, 3].map(site.master), member];
    const stack = await adoptedStack({ hostsFiles: true, members }, { etcHosts: "clean", retireNodes: true });
    installNode(stack.cluster, stack.cluster.machine(member.name));
    await stack.putLine(member.name, {}, "nodes").mustUp();
    const before = allFiles(stack);
    assert.ok((await stack.deleteLine(member.name, "nodes").mustUp()).actions.includes("delete-node etcd-0"));
    await stack.acknowledge("even-members").putLine(m3, { etcd: false }).mustUp();
    assert.deepEqual(allFiles(stack), before);
  });

  it("[slow] if a Node has taken the retired host's place", async () => {
    const stack = await newStack({ etcHosts: "keep" });
    await stack.deleteLine(m3).mustUp();
    addNode(stack.cluster, site.master(3));
    assert.deepEqual(hostsEdits(await stack.configure({ etcHosts: "clean" }).mustUp()), []);
  });

  it("[slow] if its line has another name, or the address of another host", async () => {
    const stack = await newStack();
    const lines = `192.168.55.21 ${m3} api.example.com\n192.168.55.5 ${m3}\n`;
    append(stack, m0, lines);
    const run = await stack.deleteLine(m3).mustUp();
    assert.ok(hostsOn(stack, m0).endsWith(lines) && !hostsOn(stack, m0).includes(entry));
    assert.match(
      run.plan.replaceAll(/\s+/g, " "),
      /manual steps Fix the reference to master-3.example.com in \/etc\/hosts \(line 10, 11\) on master-0.example.com/,
    );
  });

  it("[slow] in a file that a configuration management tool owns, and the plan says so", async () => {
    const stack = await newStack();
    append(stack, n0, "# Ansible managed\n");
    const run = await stack.deleteLine(m3).mustUp();
    assert.deepEqual(hostsWithEntry(stack), [n0]);
    assert.match(
      run.notes.join(),
      /\/etc\/hosts on node-0 still has entries for master-3 \(retired\)\. Delete the entries manually\. .* a comment in \/etc\/hosts says that Ansible manages the file/,
    );
    await assertIdle(stack);
  });

  it("[slow] on the bastion and on this machine, if SSH reaches the retired host by name", async () => {
    const stack = await newStack({ ssh: { bastion: { host: site.balancer(0).address, user: "ops" } } });
    Object.assign(stack.config.masters[m3] ?? {}, { sshAddress: m3 });
    await stack.mustUp();
    await stack.deleteLine(m3).mustUp({
      probes: (simulated) => ({
        hostsFile: async (host) => ({
          ...(await simulated.hostsFile(host)),
          ...(host.name === m0 && { isThisMachine: true }),
        }),
      }),
    });
    assert.deepEqual(hostsWithEntry(stack), [m0, lb0]);
  });

  it("[slow] on a load balancer whose configuration still uses the name", async () => {
    const stack = await newStack();
    editHaproxies(stack.cluster, (text) => `${text}\npeers all\n    peer old ${m3}:1024\n`);
    const run = await stack.deleteLine(m3).mustUp();
    assert.deepEqual(hostsWithEntry(stack), [lb0, site.balancer(1).name]);
    assert.match(
      run.notes.join(),
      /First remove the retired host's name from \S+haproxy\.cfg\. Then delete the \/etc\/hosts entries manually/,
    );
  });
});

describe("a return", () => {
  for (const etcHosts of ["clean", "keep"] as const)
    it(`[slow] first restores every file byte for byte, with etcHosts: ${etcHosts}`, async () => {
      const stack = await newStack();
      const before = allFiles(stack);
      await stack.deleteLine(m3).mustUp();
      const run = await stack.waitDays(30).configure({ etcHosts }).putLine(m3).mustUp();
      assert.deepEqual(run.actions.slice(0, 7), hostsEdits(run));
      assert.deepEqual(allFiles(stack), before);
      assert.match(run.plan, /\/etc\/hosts +restore the entries for master-3 on 7 hosts/);
      await assertIdle(stack);
      await stack.deleteLine(m3).configure({ etcHosts: "clean" }).mustUp();
      assert.deepEqual(hostsWithEntry(stack), []);
    });

  it("[slow] keeps later edits, including the deletion of another host's entry", async () => {
    const stack = await newStack({ acknowledge: ["below-three-masters", "even-members"] });
    const before = hostsOn(stack, m0);
    await stack.deleteLine(m3).mustUp();
    await stack.deleteLine(m2).mustUp();
    append(stack, m0, "10.0.0.1 new\n");
    await stack.putLine(m3).mustUp();
    assert.equal(hostsOn(stack, m0), `${before.replace(/.*master-2\n/, "")}10.0.0.1 new\n`);
  });

  it("[slow] reports where the entry could not be restored", async () => {
    const stack = await newStack();
    await stack.deleteLine(m3).mustUp();
    append(stack, n0, "# This file is managed by Puppet\n");
    const { plan } = await stack.putLine(m3).mustUp();
    assert.match(
      plan.replaceAll(/\s+/g, " "),
      /Add master-3.example.com \(192\.168\.55\.21\) back to \/etc\/hosts on node-0 manually/,
    );
    assert.ok(!hostsWithEntry(stack).includes(n0));
  });
});
