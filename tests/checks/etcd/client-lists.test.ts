/** Tests what Preflight says about the lists of etcd members that no run edits. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { checkEtcdLists } from "../../../providers/checks/etcd/client-lists.ts";
import { leftoverFindings } from "../../../providers/checks/leftovers/findings.ts";
import { withAdopted, withMembersMarkedDown, withRejoining } from "../../../providers/engine/model/change-edits.ts";
import type { Change, World } from "../../../providers/engine/model/world.ts";
import { addMaster, addNode, site } from "../../../simulator/model/install.ts";
import { adoptedStack } from "../../harness/prepared-stacks.ts";
import { oneLineOf, quickUp } from "../../simulation/support.ts";
import { changeWithout, healthyWorld, master, masterAddress, memberIdOf, withEtcd } from "../../support/world.ts";

const catalog = { kind: "DaemonSet", namespace: "kube-service-catalog", name: "apiserver", key: "args" };
const calico = { kind: "ConfigMap", namespace: "kube-system", name: "calico-config", key: "etcd_endpoints" };
const risk = "etcd-list:kube-service-catalog.apiserver";
const byName = (...masters: number[]): string[] => masters.map((n) => `https://${master(n)}:2379`);
const byAddress = (...masters: number[]): string[] => masters.map((n) => `https://${masterAddress(n)}:2379`);

const healthy = healthyWorld(4, [master(3)]);
const withList = (urls: readonly string[], world = healthy, object = catalog): World => ({
  ...world,
  leftovers: {
    hosts: {},
    cluster: { named: [{ ...object, leaving: master(3) }], etcdLists: [{ ...object, urls }], unknown: [] },
  },
});
const check = (world: World, change: Change) => checkEtcdLists(world, change, undefined, [], []);

const retirement = changeWithout(4, [3]);
const adoption = withAdopted(changeWithout(4, []), [master(3)]);
const move = withAdopted(retirement, [master(2)]);
const afterRemoval = withEtcd(healthy, ({ members }) => ({
  members: members.filter(({ id }) => id !== memberIdOf(3)),
}));

describe("a list of etcd members", () => {
  const cases: readonly (readonly [string, World, Change, "refused" | "manual step" | "nothing", string[]?])[] = [
    ["has only the leaving member", withList(byName(3)), retirement, "refused", byName(0, 1, 2)],
    ["has only its address", withList(byAddress(3)), retirement, "refused", byAddress(0, 1, 2)],
    ["also has a former member", withList(["https://old:2379", ...byName(3)]), retirement, "refused", byName(0, 1, 2)],
    [
      "also has a member that is down",
      withList(byName(1, 3)),
      withMembersMarkedDown(retirement, [master(1)]),
      "refused",
      byName(0, 2),
    ],
    ["has only the member that moves", withList(byName(3)), move, "refused", byName(0, 1)],
    ["may be emptied", withList(byName(3)), changeWithout(4, [3], [risk]), "manual step", byName(0, 1, 2)],
    [
      "has only a member that was already removed",
      withList(byName(3), afterRemoval),
      retirement,
      "manual step",
      byName(0, 1, 2),
    ],
    ["keeps one member", withList(byName(0, 3)), retirement, "manual step", byName(1, 2)],
    ["keeps two members", withList(byName(0, 1, 3)), retirement, "nothing"],
    ["has one member, which remains", withList(byName(0)), retirement, "nothing"],
    ["belongs to another etcd", withList(["https://calico-etcd:6666"]), move, "nothing"],
    ["lacks an adopted member", withList(byAddress(0, 1)), adoption, "manual step", byAddress(3)],
    [
      "lacks a rejoining member",
      withList(byName(0, 1)),
      withRejoining(changeWithout(4, []), [master(3)]),
      "manual step",
      byName(3),
    ],
    ["lacks the new member of a move", withList(byName(0, 1, 3)), move, "manual step", byName(2)],
    ["has the adopted member", withList(byName(0, 3)), adoption, "nothing"],
  ];
  for (const [title, world, change, outcome, urls] of cases)
    it(`${title}: ${outcome}`, () => {
      const { refusals = [], left = [] } = check(world, change);
      assert.deepEqual(
        refusals.map(({ risks }) => risks),
        outcome === "refused" ? [[risk]] : [],
      );
      assert.equal(left.length, outcome === "manual step" ? 1 : 0);
      const text = oneLineOf([...refusals.map(({ message }) => message), ...left].join());
      const advice = /`oc edit daemonset apiserver -n kube-service-catalog` and add (\S+) to --etcd-servers/.exec(text);
      assert.equal(advice?.[1], urls?.join());
    });

  it("is reported as not checked if it could not be read", () => {
    const world = { ...healthy, leftovers: { hosts: {}, cluster: { unreachable: "oc timed out" } } };
    assert.match(check(world, adoption).notes?.join() ?? "", /^Not checked: .*Calico.*oc timed out/);
    assert.deepEqual(check(world, retirement).refusals, []);
  });

  it("has advice for the leaving host's URL that names the missing members", () => {
    const adviceFor = (urls: string[]) =>
      JSON.stringify(leftoverFindings(withList(urls, healthy, calico), retirement, []));
    assert.match(
      adviceFor(byName(0, 1, 3)),
      /replace the retired host's URL with https:\/\/master-2\.example\.com:2379 in etcd_endpoints/,
    );
    assert.match(adviceFor(byName(0, 1, 2, 3)), /remove the retired host's URL from etcd_endpoints/);
  });
});

describe("a whole run names the URL to add", () => {
  const urlsOf = (...masters: number[]): string[] => masters.map((n) => `https://${site.master(n).name}:2379`);
  const advice =
    /kube-system\/calico-config will lack an etcd member\. .* add https:\/\/master-3\.example\.com:2379 to/;

  it("after a scale-up, also for the flannel of an undeclared node", async () => {
    const stack = await adoptedStack({ masters: 3 });
    const { name, address } = addMaster(stack.cluster, site.master(3));
    addNode(stack.cluster, site.node(7));
    stack.cluster.etcdLists = [{ ...calico, urls: urlsOf(0, 1, 2) }];
    const plan = oneLineOf((await stack.putLine(name, { address }).mustUp()).plan);
    assert.match(plan, advice);
    assert.match(plan, /flannel on 1 node \(node-7\.example\.com\) will not get https:\S+:2379 as an etcd endpoint/);
  });

  it("[slow] when a master returns", async () => {
    const [stack, { name, address }] = [await adoptedStack(), site.master(3)];
    await quickUp(stack.deleteLine(name));
    stack.cluster.etcdLists = [{ ...calico, urls: urlsOf(0, 1, 2) }];
    assert.match(oneLineOf((await stack.putLine(name, { address }).mustUp()).plan), advice);
  });
});
