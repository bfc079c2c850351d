/** A cluster retires more than one master in its life: the second time only the second one is spoken of. */
import assert from "node:assert/strict";
import { beforeEach, describe, it } from "node:test";
import { asMasters } from "../../../../providers/openshift/host/roles.ts";
import { leftUndone } from "../../../../providers/pages/outline.ts";
import { changeWithout } from "../../../change/world.ts";
import { type SiteMachine, Site, siteBalancers, siteNodes, siteWith } from "./site.ts";
import { type Configuration, type StackRun, Stack } from "./stack.ts";

const [first, second] = ["master-0.example.com", "master-4.example.com"];

let site: Site;
let mastersOfYears: SiteMachine[];
let stack: Stack;
const configuredRange = (from: number, to: number): Configuration => ({
  masters: Site.hosts(mastersOfYears.slice(from, to)),
  nodes: siteNodes,
  loadBalancers: siteBalancers,
  acknowledge: ["even-members"],
});
/** Whom the steps of a run speak of. */
const spokenOf = ({ steps, harmless }: StackRun, name: string): string[] =>
  [...steps, ...harmless].flatMap(({ host, title }) =>
    `${host}: ${title}`.includes(name) ? [`${host}: ${title}`] : [],
  );

beforeEach(async () => {
  ({ site, masters: mastersOfYears } = siteWith(5));
  stack = new Stack(site);
  await stack.up(configuredRange(0, 5));
});

describe("the second retirement", () => {
  for (const between of [0, 1])
    it(`names nobody who left before, ${between === 0 ? "at once" : "after another up"}`, async () => {
      assert.ok(spokenOf(await stack.up(configuredRange(1, 5)), first).length > 20);
      if (between === 1) assert.deepEqual((await stack.up(configuredRange(1, 5))).steps, []);
      const ran = await stack.up(configuredRange(1, 4));
      assert.deepEqual([ran.refusals, ran.harm, spokenOf(ran, first)], [[], [], []]);
      assert.ok(spokenOf(ran, second).length > 20);
      assert.equal(ran.harmless.filter((step) => step.do === "backup" && step.what === "master").length, 4);
    });

  it("makes up for what the first one left undone, and for nothing else of it", async () => {
    const node = site.at.get("192.168.55.31") ?? assert.fail();
    node.silent = true;
    await stack.up(configuredRange(1, 5));
    node.silent = false;
    const ran = await stack.up(configuredRange(1, 4));
    assert.deepEqual([ran.refusals, ran.harm], [[], []]);
    assert.deepEqual(spokenOf(ran, first), [
      `${node.name}: /etc/sysconfig/flanneld: take ${second}, ${first} out of the etcd endpoints`,
    ]);
    const change = { ...changeWithout(4, []), leaves: asMasters(Site.hosts(mastersOfYears)) };
    const parts = [{ type: "", steps: ran.steps }];
    assert.deepEqual(leftUndone({ change, before: Site.hosts(mastersOfYears.slice(1)), parts }), [
      `${first} left earlier and is still named on node-0: that is taken out too`,
    ]);
  });
});
