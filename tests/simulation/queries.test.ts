/** Tests how often a run queries the hosts, and that a single query still finds the drift. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Probes } from "../../providers/engine/lifecycle/probes.ts";
import { mapValues } from "../../providers/formats/collections.ts";
import { editHaproxies, site } from "../../simulator/model/install.ts";
import { adoptedStack } from "../../simulator/prepared-stacks.ts";
import type { Stack } from "../../simulator/stack.ts";

const m3 = site.master(3).name;

/** Counts the calls of each probe. */
function counting(counts: Record<string, number>): (probes: Probes) => Partial<Probes> {
  return (probes) =>
    mapValues({ ...probes } as Record<string, (...all: unknown[]) => unknown>, (probe, name) => (...all: unknown[]) => {
      counts[name] = (counts[name] ?? 0) + 1;
      return probe(...all);
    });
}

const outputsOf = (stack: Stack, label: string): Record<string, unknown> => stack.state.resources[label]?.outputs ?? {};
const loseServerLine = ({ cluster }: Stack): void =>
  editHaproxies(cluster, (text) => text.replace(/.*master1 .*\n/, ""));

it("an idle up queries each host once", async () => {
  const [stack, counts] = [await adoptedStack(), {} as Record<string, number>];
  const run = await stack.mustUp({ skipPreview: true, probes: counting(counts) });
  assert.deepEqual([run.updated, counts["master"], counts["balancer"], counts["cluster"]], [[], 4, 2, 1]);
});

it("the plan of a retirement sends one command to each node", async () => {
  const [stack, counts] = [await adoptedStack({ nodes: 5 }), {} as Record<string, number>];
  const stop = { how: "kill", at: "backup" } as const;
  await stack.deleteLine(m3).mustUp({ skipPreview: true, stop, probes: counting(counts) });
  // The five separate searches are on the three masters and the two load balancers.
  assert.deepEqual([counts["searchNode"], counts["node"], counts["hostLeftovers"]], [5, undefined, 5]);
});

it("doctor runs each query once for all masters", async () => {
  const [stack, counts] = [await adoptedStack({ nodes: 5 }), {} as Record<string, number>];
  const { masters } = await stack.doctor(counting(counts));
  assert.deepEqual(new Set(masters.map(({ answer }) => answer)), new Set(["yes"]));
  const { master, searchNode, hostLeftovers, cluster, capacity, members, clusterLeftovers } = counts;
  assert.deepEqual([master, searchNode, hostLeftovers, cluster], [4, 5, 6, 1]);
  assert.deepEqual([capacity, members, clusterLeftovers], [1, 1, 1]);
});

describe("drift", () => {
  it("is shown and repaired by up, except with --refresh=false", async () => {
    const stack = await adoptedStack();
    loseServerLine(stack);
    assert.deepEqual((await stack.mustUp({ refresh: false })).steps, []);
    const run = await stack.mustUp();
    assert.match(run.plan, /restore missing server lines/);
    assert.deepEqual(run.actions, ["balance lb-0", "balance lb-1"]);
    assert.deepEqual((await stack.mustUp()).updated, []);
  });

  it("is found by an explicit refresh", async () => {
    const stack = await adoptedStack();
    loseServerLine(stack);
    await stack.refresh();
    assert.equal((await stack.mustUp({ refresh: false })).actions.length, 2);
  });
});

describe("an idle up updates the outputs", () => {
  const moveLeader = ({ cluster }: Stack): void => void (cluster.leader = cluster.members[1]?.id ?? "");

  it("of the resource whose facts have changed", async () => {
    const stack = await adoptedStack();
    moveLeader(stack);
    const run = await stack.mustUp();
    assert.deepEqual([run.updated, run.steps], [["EtcdMembership"], []]);
    assert.match(run.plan, /^Nothing to do/);
    assert.match(JSON.stringify(outputsOf(stack, "EtcdMembership")["etcd"]), /"leader":"master-1/);
  });

  it("after a return too", async () => {
    const stack = await adoptedStack();
    await stack.deleteLine(m3).mustUp();
    await stack.putLine(m3).mustUp();
    assert.deepEqual((await stack.mustUp()).updated, []);
    moveLeader(stack);
    assert.deepEqual((await stack.mustUp()).updated, ["MasterReturn"]);
    assert.match(JSON.stringify(outputsOf(stack, "MasterReturn")["afterwards"]), /"leader":"master-1/);
    await stack.deleteLine(m3).mustUp();
    assert.deepEqual(outputsOf(stack, "MasterReturn")["afterwards"], {});
  });
});
