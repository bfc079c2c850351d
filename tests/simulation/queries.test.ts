/** Tests how often a run queries the hosts, and that a single query still finds the drift. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Probes } from "../../providers/engine/lifecycle/probes.ts";
import { mapValues } from "../../providers/formats/collections.ts";
import { isReachable } from "../../providers/formats/facts.ts";
import { deferred } from "../../providers/remote/ssh/deferred.ts";
import { editHaproxies, site } from "../../simulator/model/install.ts";
import { adoptedStack } from "../harness/prepared-stacks.ts";
import type { Stack } from "../harness/stack.ts";
import { masterName, powerOff } from "./support.ts";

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

it("[slow] the plan of a retirement sends one command to each node", async () => {
  const [stack, counts] = [await adoptedStack({ nodes: 5 }), {} as Record<string, number>];
  const stop = { how: "kill", at: "backup" } as const;
  await stack.deleteLine(m3).mustUp({ skipPreview: true, stop, probes: counting(counts) });
  // The five separate searches are on the three masters and the two load balancers.
  assert.deepEqual([counts["searchNode"], counts["node"], counts["hostLeftovers"]], [5, undefined, 5]);
});

it("[slow] a retirement queries the cluster again only after steps that change it", async () => {
  const [stack, counts] = [await adoptedStack(), {} as Record<string, number>];
  await stack.deleteLine(m3).mustUp({ skipPreview: true, probes: counting(counts) });
  const occasions = ["plan", "drain", "stopped API", "restarts", "deleted Node", "summary"];
  assert.equal(counts["cluster"], occasions.length);
});

it("[slow] doctor runs each query once for all masters", async () => {
  const [stack, counts] = [await adoptedStack({ nodes: 5 }), {} as Record<string, number>];
  const { masters } = await stack.doctor(counting(counts));
  assert.deepEqual(new Set(masters.map(({ answer }) => answer)), new Set(["yes"]));
  const { master, searchNode, hostLeftovers, cluster, capacity, members, clusterLeftovers } = counts;
  assert.deepEqual([master, searchNode, hostLeftovers, cluster], [4, 5, 6, 1]);
  assert.deepEqual([capacity, members, clusterLeftovers], [1, 1, 1]);
});

describe("in an outage", () => {
  const apiProbes = ["budgets", "storage", "egress", "sdn", "capacity", "clusterLeftovers", "secretCertificates"];
  const apiQueriesIn = (counts: Record<string, number>): string[] => apiProbes.filter((name) => name in counts);
  const withoutQuorum = async (): Promise<Stack> =>
    powerOff(powerOff(await adoptedStack({ masters: 3 }), masterName(0)), masterName(2)).deleteLine(masterName(2));

  it("[slow] without a quorum, doctor and a preview ask each host once, and never the API", async () => {
    const stack = await withoutQuorum();
    const [ofDoctor, ofPreview] = [{}, {}] as [Record<string, number>, Record<string, number>];
    assert.equal((await stack.doctor(counting(ofDoctor))).problems[0]?.code, "etcd-down");
    assert.match((await stack.up({ probes: counting(ofPreview) })).refusal, /etcd has lost its quorum/);
    for (const counts of [ofDoctor, ofPreview])
      assert.deepEqual([counts["master"], counts["cluster"], apiQueriesIn(counts)], [3, undefined, []]);
  });

  /** The API servers of 3.11 stay ready without etcd. A member that restarts without a quorum does not answer. */
  const withReadyApis =
    (isSilent: boolean) =>
    (probes: Probes): Partial<Probes> => ({
      master: async (...all) => {
        const facts = await probes.master(...all);
        if (!isReachable(facts)) return facts;
        return { ...facts, readiness: { ...facts.readiness, ready: true }, ...(isSilent && { etcd: undefined }) };
      },
    });

  for (const isSilent of [false, true])
    it(`[slow] a ready API server does not hide a lost quorum, if the member ${isSilent ? "is silent" : "has no leader"}`, async () => {
      const [stack, counts] = [await withoutQuorum(), {} as Record<string, number>];
      const probes = (all: Probes) => counting(counts)({ ...all, ...withReadyApis(isSilent)(all) });
      assert.match((await stack.doctor(probes)).problems[0]?.summary ?? "", /^etcd has lost its quorum: 1 of 3/);
      assert.deepEqual([counts["apiRead"], counts["cluster"]], [isSilent ? 1 : undefined, undefined]);
      assert.match((await stack.up({ probes })).refusal, /etcd has lost its quorum/);
    });

  it("a preview waits for no election while the leaving master's etcd pod is enabled", async () => {
    const stack = (await adoptedStack()).deleteLine(m3);
    for (const machine of stack.cluster.voters.slice(0, 3)) machine.etcdFault = "unhealthy";
    stack.cluster.settle();
    let count = 0;
    const run = await stack.up({
      probes: (probes) => ({
        master: async (...all) => {
          count += 1;
          const facts = await probes.master(...all);
          if (!isReachable(facts) || facts.nodeService === undefined) return facts;
          return { ...facts, etcdService: { ...facts.nodeService, unit: "etcd", active: false, enabled: false } };
        },
      }),
    });
    assert.deepEqual([run.reasons[0]?.code, count], ["etcd-down", 4]);
  });

  it("an API that reads from etcd shows that there is a quorum, although no member answers etcdctl", async () => {
    const { problems } = await (await adoptedStack()).doctor(withReadyApis(true));
    assert.ok(problems.length > 0);
    assert.doesNotMatch(JSON.stringify(problems), /lost its quorum|could not be checked/);
  });

  it("a query that was sent before the hosts answered is not awaited", async () => {
    const stack = await withoutQuorum();
    const clusterQuery = deferred<undefined>();
    const run = await stack.up({
      probes: (probes) => ({
        master: (...all) => clusterQuery.promise.then(() => probes.master(...all)),
        cluster: () => new Promise(() => clusterQuery.resolve(undefined)),
      }),
    });
    assert.match(run.refusal, /etcd has lost its quorum/);
  });

  it("[slow] the cluster is not queried through a master that is known to be off", async () => {
    const [stack, counts] = [powerOff(await adoptedStack(), masterName(0)), {} as Record<string, number>];
    await stack.doctor(counting(counts));
    assert.equal(counts["cluster"], 1);
  });

  it("[slow] once the Nodes could not be listed, the volumes are unknown without a query", async () => {
    const [stack, counts] = [await adoptedStack(), {} as Record<string, number>];
    const run = await stack.deleteLine(m3).up({
      probes: (probes) => ({
        ...counting(counts)(probes),
        cluster: () => Promise.resolve({ unreachable: "oc timed out after 20 s" }),
      }),
    });
    assert.deepEqual(apiQueriesIn(counts), []);
    assert.ok(
      run.reasons.some(({ code }) => code === "volume-query-failed"),
      run.refusal,
    );
  });
});

describe("drift", () => {
  it("[slow] is shown and repaired by up, except with --refresh=false", async () => {
    const stack = await adoptedStack();
    loseServerLine(stack);
    assert.deepEqual((await stack.mustUp({ refresh: false })).steps, []);
    const run = await stack.mustUp();
    assert.match(run.plan, /Repair drift: [^]*restore missing server lines/);
    assert.deepEqual(run.actions, ["balance lb-0", "balance lb-1"]);
    assert.deepEqual((await stack.mustUp()).updated, []);
  });

  it("[slow] is found by an explicit refresh", async () => {
    const stack = await adoptedStack();
    loseServerLine(stack);
    await stack.refresh();
    assert.equal((await stack.mustUp({ refresh: false })).actions.length, 2);
  });
});

describe("an idle up updates the outputs", () => {
  const moveLeader = ({ cluster }: Stack): void => void (cluster.leader = cluster.members[1]?.id ?? "");

  it("[slow] of the resource whose facts have changed", async () => {
    const stack = await adoptedStack();
    moveLeader(stack);
    const run = await stack.mustUp();
    assert.deepEqual([run.updated, run.steps], [["EtcdMembership"], []]);
    assert.match(run.plan, /^Nothing to do/);
    assert.match(JSON.stringify(outputsOf(stack, "EtcdMembership")["etcd"]), /"leader":"master-1/);
  });

  it("[slow] after a return too", async () => {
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
