/** Tests that the simulator follows the remedies of refusals, and reports those that it cannot follow. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { Refusal, type RefusalOptions } from "../../providers/formats/text/refusal.ts";
import { smallClusterRisks } from "../../simulator/config.ts";
import { followAdvice } from "../harness/invariants/advice.ts";
import { setPower, terminate } from "../../simulator/model/install.ts";
import { adoptedStack } from "../harness/prepared-stacks.ts";
import type { Stack } from "../harness/stack.ts";
import { masterName } from "./support.ts";

const [host, other] = [masterName(2), masterName(3)];
const newStack = () =>
  adoptedStack({ masters: 5, nodes: 2 }, { retireNodes: true, acknowledge: [...smallClusterRisks] });

async function follow(stack: Stack, change: (stack: Stack) => unknown, reasons?: readonly Refusal[]) {
  const accepted = structuredClone(stack.config);
  change(stack);
  stack.cluster.settle();
  const unfollowed: string[] = [];
  const outcome = await followAdvice(stack, accepted, reasons ?? (await stack.preflight()).reasons, unfollowed);
  return { result: "moves" in outcome ? outcome.moves.map(({ label }) => label).join("; ") : outcome, unfollowed };
}

const changes: Readonly<Record<string, (stack: Stack) => unknown>> = {
  "repair master-2": (stack) => setPower(stack.deleteLine(other).cluster, stack.cluster.machine(host), false),
  "acknowledge host-gone:master-2": (stack) => (stack.deleteLine(host).cluster.machine(host).ssh = false),
  "undo-edit master-2": (stack) => stack.deleteLine(host).putLine(host, {}, "nodes"),
};

for (const [remedy, change] of Object.entries(changes))
  void it(`[slow] resolves a refusal with "${remedy}"`, async () =>
    assert.deepEqual(await follow(await newStack(), change), { result: remedy, unfollowed: [] }));

it("declares a master at the address that the remedy gives", async () => {
  const stack = await newStack();
  const { result } = await follow(stack, () => stack.restoreState().deleteLine(host));
  assert.equal(result, `declare master-2 masters ${stack.cluster.machine(host).address}`);
});

it("[slow] reports a remedy that has no effect, and takes another", async () => {
  const { result, unfollowed } = await follow(await newStack(), (stack) =>
    terminate(stack.deleteLine(other).cluster, stack.cluster.machine(host)),
  );
  assert.equal(result, "delete-entry master-2; acknowledge host-gone:master-2");
  assert.deepEqual(unfollowed, ["host-unreachable: repair", "leaving-unreachable: repair"]);
});

const refusalWith = (options: RefusalOptions): Refusal[] => [
  new Refusal("host-unreachable", { summary: `${host} is unreachable.`, fix: "Delete its entry." }, options),
];

it("ignores the words of a refusal", async () =>
  assert.deepEqual(await follow(await newStack(), () => undefined, refusalWith({})), {
    result: { undecided: true },
    unfollowed: ["host-unreachable: no data"],
  }));

it("follows both parts of a remedy", async () => {
  const reasons = refusalWith({
    remedies: [{ do: "repair-etcd", hosts: [host], and: { do: "leave-etcd", hosts: [other] } }],
  });
  const { result } = await follow(
    await newStack(),
    ({ cluster }) => (cluster.machine(host).etcdFault = "unhealthy"),
    reasons,
  );
  assert.equal(result, "repair-etcd master-2, leave-etcd master-3");
});

it("gives no verdict on a command", async () => {
  const reasons = refusalWith({ remedies: [{ do: "run", host, command: "true" }] });
  assert.deepEqual(await follow(await newStack(), () => undefined, reasons), {
    result: { undecided: true },
    unfollowed: ["host-unreachable: run"],
  });
});
