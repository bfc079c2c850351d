/**
 * Who leaves, over several `up`s of an imaginary site: machines, names and addresses of masters that left are used
 * again.
 */
import assert from "node:assert/strict";
import { beforeEach, describe, it } from "node:test";
import { resourceChain } from "../../../../providers/chain.ts";
import type { ResourceKind } from "../../../../providers/lifecycle/resource-definition.ts";
import { type SiteMachine, Site, siteBalancers, siteNodes, siteWith } from "./site.ts";
import { type Configuration, type StackRun, Stack } from "./stack.ts";

const [m3, at3] = ["master-3.example.com", "192.168.55.63"];

let site: Site;
let siteMasters: SiteMachine[];
let stack: Stack;
const configuredMasters = (count: number, more: Partial<Configuration> = {}): Configuration => ({
  masters: Site.hosts(siteMasters.slice(0, count)),
  nodes: siteNodes,
  loadBalancers: siteBalancers,
  ...more,
});
/** Nothing refused, and nobody struck who was not to leave. */
const quiet = ({ refusals, harm, steps }: StackRun): void => {
  assert.deepEqual([refusals, harm, steps.map(({ title }) => title)], [[], [], []]);
};
const toldRefusals = ({ refusals, harm }: StackRun): string => {
  assert.deepEqual(harm, []);
  return refusals.join("\n");
};

let adopted: Stack | undefined;
beforeEach(async () => {
  ({ site, masters: siteMasters } = siteWith(4));
  if (adopted === undefined) {
    adopted = new Stack(site);
    quiet(await adopted.up(configuredMasters(4)));
  }
  stack = adopted.copy(site);
});

/** The line of master-3 is deleted, and it leaves. */
async function retireFourth(): Promise<SiteMachine> {
  const { refusals, harm } = await stack.up(configuredMasters(3));
  assert.deepEqual([refusals, harm], [[], []]);
  const machine = siteMasters[3] ?? assert.fail();
  assert.equal(machine.role, "retired");
  return machine;
}

describe("an interrupted retirement goes on", () => {
  for (const { type } of (resourceChain as readonly ResourceKind[]).slice(1))
    for (const how of ["killed", "failed"] as const)
      it(`${how} while ${type} was at work`, async () => {
        const stopped = await stack.up(configuredMasters(3), { at: type, how });
        assert.deepEqual([stopped.refusals, stopped.harm], [[], []]);
        await retireFourth();
        quiet(await stack.up(configuredMasters(3)));
      });
  for (const { type } of (resourceChain as readonly ResourceKind[]).slice(1))
    it(`begun by an earlier release, and killed while ${type} was at work`, async () => {
      await stack.up(configuredMasters(3), { at: type, how: "killed" });
      stack = stack.asReleased();
      await retireFourth();
      quiet(await stack.up(configuredMasters(3)));
    });
});

describe("a node that did not answer is mended when it does", () => {
  const node = (): SiteMachine => site.at.get("192.168.55.31") ?? assert.fail();
  beforeEach(async () => {
    node().silent = true;
    await retireFourth();
    quiet(await stack.up(configuredMasters(3)));
    quiet(await stack.up(configuredMasters(3)));
    node().silent = false;
  });
  it("however many runs there were since", async () => {
    const { refusals, harm, steps } = await stack.up(configuredMasters(3));
    assert.deepEqual([refusals, harm, new Set(steps.map(({ host }) => host))], [[], [], new Set([node().name])]);
    quiet(await stack.up(configuredMasters(3)));
  });
  it("but not where its file may mean who came after the master: that is told", async () => {
    site.add("node", m3, at3);
    const ran = await stack.up(configuredMasters(3));
    quiet(ran);
    assert.match(
      ran.notes.join("\n"),
      /^master-3\S+ .* its place now belongs to the Node master-3.*; files of hosts that stay still have it/m,
    );
  });
});

describe("a master that left is not struck again, whatever stands there now", () => {
  const elsewhere = "192.168.55.70";
  const reused: [what: string, again: (old: SiteMachine) => Partial<Configuration> | undefined][] = [
    [
      "its machine is a node, declared",
      (old) => {
        site.add("node", m3, at3, old.id);
        return { nodes: { ...siteNodes, [m3]: at3 } };
      },
    ],
    ["its machine is a node, not declared", (old) => void site.add("node", m3, at3, old.id)],
    ["installed anew, it is a node of another name", () => void site.add("node", "infra-3.example.com", at3)],
    [
      "its machine is a load balancer, declared",
      (old) => {
        site.add("balancer", m3, at3, old.id);
        return { loadBalancers: { ...siteBalancers, [m3]: at3 } };
      },
    ],
    ["its machine is a load balancer, not declared", (old) => void site.add("balancer", m3, at3, old.id)],
    [
      "a new master has its address",
      (old) => {
        siteMasters[3] = site.add("master", "master-9.example.com", at3, old.id);
        return { masters: Site.hosts(siteMasters) };
      },
    ],
    [
      "a new master has its name",
      () => {
        siteMasters[3] = site.add("master", m3, elsewhere);
        return { masters: Site.hosts(siteMasters) };
      },
    ],
    [
      "another machine is there, which lets nobody in",
      () => void (site.add("node", "infra-3.example.com", at3).silent = true),
    ],
  ];
  for (const [what, again] of reused)
    for (const between of [0, 1])
      it(`${what}, ${between === 0 ? "at once" : "after another up"}`, async () => {
        const old = await retireFourth();
        for (let n = 0; n < between; n += 1) quiet(await stack.up(configuredMasters(3)));
        const now = configuredMasters(3, again(old) ?? {});
        quiet(await stack.up(now));
        quiet(await stack.up(now));
      });

  it("it is a master again, and nobody has declared it: refused, with its line, and no risk lets it go", async () => {
    const old = await retireFourth();
    siteMasters[3] = site.add("master", m3, at3, old.id);
    for (const acknowledge of [[], [`machine-changed:${m3}`, `member-changed:${m3}`, `host-gone:${m3}`]])
      assert.match(
        toldRefusals(await stack.up(configuredMasters(3, { acknowledge }))),
        /^refused, nothing was touched: master-3\S+ \(192\.168\.55\.63\) left, and is a master of the cluster again, in etcd.*: declare it, as `master-3\.example\.com: \{ address: 192\.168\.55\.63 \}` below openshift-masters:masters\n\nMore under /,
      );
    quiet(await stack.up(configuredMasters(4)));
    await retireFourth();
  });
});

it("a new state finished what a lost one began, and the host is a master again at once: that is another one", async () => {
  await stack.up(configuredMasters(3), { at: "EtcdMembership", how: "killed" });
  stack = new Stack(site);
  const old = await retireFourth();
  // its machine is the same, and its member was gone before this state saw it
  siteMasters[3] = site.add("master", m3, at3, old.id);
  assert.match(toldRefusals(await stack.up(configuredMasters(3))), /left, and is a master of the cluster again/);
});

describe("a line that goes is not always a master that leaves", () => {
  it("it has a new name: refused, with the old one", async () => {
    const others = configuredMasters(3).masters;
    assert.match(
      toldRefusals(await stack.up(configuredMasters(4, { masters: { ...others, "master-3": at3 } }))),
      /: master-3 is master-3\.example\.com under a new name: .*: put `master-3\.example\.com: \{ address: 192\.168\.55\.63 \}` back .* in place of master-3\n\nMore under /,
    );
  });
  for (const role of ["nodes", "loadBalancers", "etcd"] as const)
    it(`it moves to ${role}, and works as a master: refused`, async () => {
      const { [role]: declared = {} } = configuredMasters(3);
      assert.match(
        toldRefusals(await stack.up(configuredMasters(3, { [role]: { ...declared, [m3]: at3 } }))),
        /: master-3\.example\.com is declared below openshift-masters:[\w.]+ now and still works as a master\. .* put it back below openshift-masters:masters\./,
      );
    });
  it("another machine took its place since the last `up`: refused, whatever is acknowledged, until that one is known", async () => {
    siteMasters[3] = site.add("master", m3, at3);
    const acknowledge = [`machine-changed:${m3}`, `member-changed:${m3}`];
    for (const risks of [[], acknowledge])
      assert.match(
        toldRefusals(await stack.up(configuredMasters(3, { acknowledge: risks }))),
        /: master-3\S+ \(192\.168\.55\.63\) was a master of the last `pulumi up`, and what works there now is another: its machine id is/,
      );
    quiet(await stack.up(configuredMasters(4, { acknowledge })));
    await retireFourth();
  });
  it("it is dead, and another machine answers at its address: that one is not touched, the rest is done", async () => {
    site.dies(siteMasters[3] ?? assert.fail());
    site.add("retired", "new-3.example.com", at3);
    const refusal = toldRefusals(await stack.up(configuredMasters(3, { acknowledge: [`machine-changed:${m3}`] })));
    assert.match(
      refusal,
      /: master-3\S+ leaves and cannot be reached \(at 192\.168\.55\.63 answers another machine: .*acknowledge `host-gone:/,
    );
    const { refusals, harm, steps } = await stack.up(configuredMasters(3, { acknowledge: [`host-gone:${m3}`] }));
    assert.deepEqual([refusals, harm, steps.filter(({ host }) => host === m3)], [[], [], []]);
    assert.ok(steps.some((step) => step.do === "remove-member") && steps.some((step) => step.do === "delete-node"));
    quiet(await stack.up(configuredMasters(3)));
  });
  it("a state from before it left is put back: nothing is to be done, and nobody who works is retired with it", async () => {
    const old = stack.copy();
    await retireFourth();
    assert.match(
      toldRefusals(await old.copy().up(configuredMasters(2, { acknowledge: ["below-three-masters", "even-members"] }))),
      /: this state is older than the cluster: master-3\S+, which it lists, left without it\. .* put `master-2\S+: \{ address: 192\.168\.55\.62 \}` back/,
    );
    quiet(await old.up(configuredMasters(3)));
  });
});
