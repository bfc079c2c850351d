/** Tests the history message of an `up`, using states from the simulated cluster. */
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import { historyMessage } from "../../commands/history-message.ts";
import { keepSets } from "../../providers/backup/store/marks.ts";
import { newMachineRisk } from "../../simulator/config.ts";
import { failAt, killAt } from "../harness/interruption.ts";
import { addMaster, reinstall, site } from "../../simulator/model/install.ts";
import { shortName } from "../../simulator/model/texts.ts";
import { adoptedStack } from "../harness/prepared-stacks.ts";
import { asFormat2 } from "../harness/released-state.ts";
import type { Stack } from "../harness/stack.ts";
import { etcdName, masterName, nodeName, quickUp } from "../simulation/support.ts";

const [m2, m3, node0, node1] = [masterName(2), masterName(3), nodeName(0), nodeName(1)];

const exported = ({ state }: Stack): unknown => ({
  resources: Object.entries(state.resources).map(([label, { inputs }]) => ({
    type: `pulumi-nodejs:dynamic/openshift:${label}`,
    inputs,
  })),
});

/** Computes the message from the output that `pulumi config --json` and `pulumi stack export` would give. */
async function messageOfStack(
  stack: Stack,
  deployment = exported(stack),
  history: object[] | Promise<never> = [],
): Promise<string> {
  const config = Object.entries(stack.config).map(([key, value]: [string, unknown]): [string, object] => [
    `openshift-masters:${key}`,
    { value: JSON.stringify(value), ...(typeof value === "object" && { objectValue: value }) },
  ]);
  const answers = { stack: { deployment }, config: { ...Object.fromEntries(config), "other:key": { secret: true } } };
  return shortName(
    await historyMessage(
      (verb, what) => Promise.resolve(what === "history" ? history : answers[verb as keyof typeof answers]),
      [],
    ),
  );
}

const adopted = (): Promise<Stack> => adoptedStack({ nodes: 2 }, { retireNodes: true });
const idle = "keep the masters as they are";

it("[slow] lists each operation, repeats it after an interruption, and omits it once it has finished", async () => {
  const stack = await adopted();
  const operations: [edit: () => unknown, message: string][] = [
    [() => stack.putLine(m3, { etcd: false }), "remove master-3 from etcd"],
    [() => stack.putLine(m3), "rejoin master-3 to etcd"],
    [() => stack.deleteLine(m3), "retire master-3"],
    [() => stack.putLine(m3), "restore master-3"],
    [
      () => stack.acknowledge(newMachineRisk(reinstall(stack.cluster, site.master(2)))),
      "replace master-2 with a new machine, from its backup",
    ],
    [() => stack.deleteLine(node1), "retire node node-1"],
    [() => stack.putLine(addMaster(stack.cluster, site.master(4)).name), "adopt master-4"],
  ];
  for (const [edit, message] of operations) {
    edit();
    assert.equal(await messageOfStack(stack), message);
    await quickUp(stack, killAt("prove-cluster"));
    assert.equal(await messageOfStack(stack), message);
    await quickUp(stack);
    assert.equal(await messageOfStack(stack), idle, `after: ${message}`);
  }
});

it("lists several operations, and shows a reversed operation only as its reversal", async () => {
  const stack = (await adopted()).deleteLine(m3).deleteLine(node0).deleteLine(node1);
  assert.equal(await messageOfStack(stack), "retire master-3; retire nodes node-0, node-1");
  await quickUp(stack.putLine(node0).putLine(node1), failAt("drain"));
  assert.equal(await messageOfStack(stack.putLine(m3)), "restore master-3");
});

it("does not retire a node whose line is renamed or moved, or without `retireNodes`", async () => {
  const { address } = site.node(1);
  for (const edit of [
    (stack: Stack) => stack.putLine("other.example.com", { address }, "nodes"),
    (stack: Stack) => stack.putLine(node1, { address }, "etcd"),
    (stack: Stack) => stack.putLine("lb-9.example.com", { address }, "loadBalancers"),
    (stack: Stack) => stack.configure({ retireNodes: false }),
  ])
    assert.equal(await messageOfStack(edit((await adopted()).deleteLine(node1))), idle);
});

it("lists an etcd host, including one that was also a node", async () => {
  const stack = await adoptedStack({ members: [0, 1, 2].map(site.etcd) }, { retireNodes: true });
  await quickUp(stack.putLine(etcdName(2), {}, "nodes"));
  assert.equal(await messageOfStack(stack.copy().deleteLine(etcdName(2), "nodes")), "retire node etcd-2");
  assert.equal(await messageOfStack(stack.deleteLine(etcdName(2), "etcd")), "retire etcd-2");
});

it("is derived from an empty state, and from those of earlier releases", async () => {
  const stack = await adopted();
  assert.equal(await messageOfStack(stack, {}), "adopt 4 masters");
  assert.equal(await messageOfStack(stack.restoreState(asFormat2(stack.state)).deleteLine(m2)), "retire master-2");
  for (const name of ["released-3785390.json", "released-ede7d90.json"]) {
    const text = readFileSync(join(import.meta.dirname, "../fixtures/states", name), "utf8");
    const { checkpoint } = JSON.parse(text) as { checkpoint: { latest: unknown } };
    assert.match(await messageOfStack(stack, checkpoint.latest), /retire master-2$/, name);
  }
});

it("names a recovery until an up has succeeded after it", async (context) => {
  const archive = mkdtempSync(join(tmpdir(), "history-"));
  context.after(() => rmSync(archive, { recursive: true }));
  await keepSets(archive, "20261123-101500-abc123", []);
  const stack = (await adopted()).configure({ backup: { archive } });
  const after = (result: string, hour: number) =>
    messageOfStack(stack, undefined, [{ kind: "update", result, startTime: `2026-11-23T${hour}:00:00.000Z` }]);
  const named = `after the etcd recovery 20261123-101500-abc123: ${idle}`;
  assert.deepEqual(
    [await after("succeeded", 10), await after("failed", 11), await after("succeeded", 11)],
    [named, named, idle],
  );
  const unreadable = Promise.reject(new Error("the backend does not answer"));
  await assert.rejects(unreadable);
  assert.equal(await messageOfStack(stack, undefined, unreadable), named);
});
