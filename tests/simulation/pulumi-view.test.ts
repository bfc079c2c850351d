/** What Pulumi's own commands show: the updated resources, the output `summary`, and a resumed plan. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { site } from "../../simulator/model/install.ts";
import { filterKeys, mapValues } from "../../providers/formats/collections.ts";
import { killAt, failAt } from "../harness/interruption.ts";
import { adoptedStack } from "../harness/prepared-stacks.ts";
import type { Stack } from "../harness/stack.ts";
import { assertNoUpdate, declareNewMaster, masterName, oneLineOf, powerOff, quickUp } from "./support.ts";

const [m0, m3, m4] = [masterName(0), masterName(3), masterName(4)];
const outputOf = (stack: Stack, label: string, name: string): unknown => stack.state.resources[label]?.outputs[name];
const lastChange = (stack: Stack) => (outputOf(stack, "RetirementReport", "summary") as { change: string }).change;

it("a resource without a part in a retirement is unchanged, and does its part in a later one", async () => {
  const stack = (await adoptedStack({ masters: 5 })).acknowledge("even-members").deleteLine(m4);
  const { updated } = await quickUp(stack);
  assert.ok(updated.includes("EtcdMembership"));
  for (const idle of ["CertificateAuthority", "MasterReturn"]) assert.ok(!updated.includes(idle), idle);
  await assertNoUpdate(stack);
  await powerOff(stack, m4).refresh();
  for (const [label, { outputs }] of Object.entries(stack.state.resources))
    assert.deepEqual(outputs["unreachable"], [], `${label} has queried the retired master`);
  const later = await quickUp(stack.deleteLine(m0));
  assert.ok(later.steps.some((step) => step.do === "hand-over"));
  assert.deepEqual(outputOf(stack, "CertificateAuthority", "certificateAuthorities"), {
    openshift: masterName(1),
    etcd: masterName(1),
  });
  await assertNoUpdate(stack);
});

it("a refresh keeps the old hosts for a resource that an unfinished retirement has not reached", async () => {
  const stack = (await adoptedStack({ masters: 4 })).deleteLine(m0);
  await quickUp(stack, failAt("snapshot"));
  await stack.refresh();
  assert.deepEqual(outputOf(stack, "CertificateAuthority", "certificateAuthorities"), { openshift: m0, etcd: m0 });
});

it("the summary is that of the last run with steps, also if that only took backups", async () => {
  const stack = (await adoptedStack({ masters: 4 })).deleteLine(m3);
  await quickUp(stack);
  await assertNoUpdate(stack);
  assert.equal(lastChange(stack), `${m3} is retired`);
  const { steps, plan } = await stack.configure({ backup: { ...stack.config.backup, stamp: "new" } }).mustUp();
  assert.ok(!steps.some((step) => step.do === "report"));
  assert.match(plan, /^Take new backups\n/);
  assert.equal(lastChange(stack), "Backups taken");
  await assertNoUpdate(stack);
});

it("[slow] a second retirement of a restored master is resumed after a kill, and its plan says what is done", async () => {
  const stack = (await adoptedStack({ masters: 4 })).deleteLine(m3);
  await quickUp(stack);
  await quickUp(stack.putLine(m3));
  const first = await stack.deleteLine(m3).mustUp({ stop: killAt("remove-member", "after") });
  assert.match(first.plan, /^Retire master-3/);
  const plan = oneLineOf((await stack.mustUp()).plan);
  assert.match(
    plan,
    /^Continue retiring master-3\S+ \S+ An earlier run began this change\. Already done: controllers stopped, removed from the pools, drained, API server stopped, etcd member removed\. masters/,
  );
  assert.match(plan, / etcd master-3: stop the etcd pod/);
  assert.equal(lastChange(stack), `${m3} is retired`);
});

it("a resumed restore says what is done", async () => {
  const stack = (await adoptedStack({ masters: 4 })).deleteLine(m3);
  await quickUp(stack);
  await quickUp(stack.putLine(m3), failAt("enable-manifest"));
  assert.match(oneLineOf((await stack.mustUp()).plan), /^Continue restoring .* Already done: etcd member added\. /);
});

it("the plan warns if a host that is acknowledged as gone is running", async () => {
  const stack = (await adoptedStack({ masters: 4 })).deleteLine(m3).acknowledge(`host-gone:${m3}`);
  const warning = /Warning: You acknowledged `host-gone:master-3\S+ but that host is running/;
  assert.doesNotMatch(oneLineOf((await powerOff(stack.copy(), m3).mustUp()).plan), warning);
  assert.match(oneLineOf((await stack.mustUp()).plan), warning);
});

describe("the diff", () => {
  const hostLines = (sign: string, { name, address }: { name: string; address: string }) => ({
    etcd: [`${sign} member ${name} (${address})`],
    pool: [`${sign} server ${name} (${address})`],
    inventory: [`${sign} host ${name} (master, etcd, node)`],
  });
  const [gone, back] = [hostLines("-", site.master(3)), hostLines("+", site.master(3))];

  /** Runs `up`, and returns what its preview shows for the three resources. Any other must have one short line. */
  async function shownBy(stack: Stack): Promise<Record<string, readonly string[] | undefined>> {
    const { diffs } = await stack.mustUp();
    for (const [label, lines] of Object.entries(diffs))
      if (!/^(?:Preflight|EtcdMembership|LoadBalancerPool|AnsibleInventory)/.test(label))
        assert.match(lines.join("\n"), /^\+ [^:\n]{1,20}: .{1,150}$/, label);
    const { EtcdMembership: etcd, "LoadBalancerPool lb-1.example.com": pool, AnsibleInventory: inventory } = diffs;
    return { etcd, pool, inventory };
  }

  it("has a retired master with `-`, and a restored one with `+`", async () => {
    const stack = await adoptedStack({ masters: 4 });
    assert.deepEqual(await shownBy(stack.deleteLine(m3)), gone);
    assert.deepEqual(await shownBy(stack.putLine(m3)), back);
  });

  it("[slow] has a new master with `+`, and both masters of a move", async () => {
    const stack = declareNewMaster(await adoptedStack({ masters: 3 }), 3);
    const old = hostLines("-", site.master(0));
    assert.deepEqual(await shownBy(stack.copy()), back);
    assert.deepEqual(
      await shownBy(stack.deleteLine(m0)),
      mapValues(old, (lines, key) => [...lines, ...back[key as keyof typeof back]]),
    );
  });

  it("[slow] has only the member and the roles of a master with `etcd: false`", async () => {
    const stack = await adoptedStack({ masters: 4 });
    const inventory = [...gone.inventory, `+ host ${m3} (master, node)`];
    assert.deepEqual(await shownBy(stack.putLine(m3, { etcd: false })), { ...gone, pool: undefined, inventory });
    assert.deepEqual((await shownBy(stack.putLine(m3)))["etcd"], back.etcd);
  });

  it("[slow] has a retired etcd host", async () => {
    const members = [0, 1, 2, 3].map(site.etcd);
    const { name, address } = site.etcd(3);
    assert.deepEqual(await shownBy((await adoptedStack({ masters: 3, members })).deleteLine(name)), {
      etcd: [`- member ${name} (${address})`],
      pool: undefined,
      inventory: [`- host ${name} (etcd)`],
    });
  });

  it("[slow] has a retired node", async () => {
    const { name } = site.node(1);
    const stack = await adoptedStack({ nodes: 4 }, { retireNodes: true });
    const inventory = [`- host ${name} (node)`];
    assert.deepEqual(await shownBy(stack.deleteLine(name)), { etcd: undefined, pool: undefined, inventory });
  });

  it("[slow] has only what is left of a resumed run", async () => {
    const stack = (await adoptedStack({ masters: 4 })).deleteLine(m3);
    await quickUp(stack, failAt("remove-member"));
    const { etcd, ...others } = await shownBy(stack);
    assert.match(String(etcd), /^\+ step etcd: remove member \w+ \(master-3\)$/);
    assert.deepEqual(others, { pool: undefined, inventory: gone.inventory });
  });

  it("[slow] names the removal in a line if the state of an earlier release lacks the declared hosts", async () => {
    const stack = await adoptedStack({ masters: 4 });
    const resources = mapValues(stack.state.resources, ({ inputs, outputs }) => ({
      inputs: filterKeys(inputs, (key) => !key.includes(" ")),
      outputs,
    }));
    stack.state = { ...stack.state, resources };
    const upgraded = stack.copy();
    assert.match(
      String((await shownBy(stack.deleteLine(m3)))["etcd"]),
      /\+ step etcd: remove member \w+ \(master-3\)$/,
    );
    await assertNoUpdate(upgraded);
    assert.deepEqual(await shownBy(upgraded.deleteLine(m3)), gone);
  });
});
