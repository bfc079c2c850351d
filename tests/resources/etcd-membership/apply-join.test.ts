/** Tests adding a member on a fake etcd. */
import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it, mock } from "node:test";
import { planJoiningHosts } from "../../../providers/actions/etcd/plan-join.ts";
import { withRejoining } from "../../../providers/engine/model/change-edits.ts";
import { joinMember } from "../../../providers/resources/etcd-membership/apply-join.ts";
import { FakeEtcd } from "../../actions/etcd/fake-etcd.ts";
import { withFakeClock } from "../../support/fake-clock.ts";
import { changeWithout, master, masterAddress } from "../../support/world.ts";

beforeEach(() => mock.timers.enable({ apis: ["setTimeout", "Date"], now: Date.now() }));
afterEach(() => mock.timers.reset());

const host = master(3);
const change = withRejoining(changeWithout(4, []), [host]);
const adding = `adding ${host} to etcd with etcdctl`;
const [enable, add] = [`${host}: moving etcd.yaml back to /etc/origin/node/pods`, `${master(0)}: ${adding}`];

/** Plans the step for a stopped master that is not a member, calls `arrange`, and carries the step out. */
async function join(arrange: (etcd: FakeEtcd) => unknown): Promise<{ etcd: FakeEtcd; error: string }> {
  const etcd = new FakeEtcd("3.2.32", 4, change);
  [etcd.members, etcd.host(3).pod] = [[0, 1, 2], false];
  const step = planJoiningHosts(etcd.world, change).find((each) => each.do === "join-member") ?? assert.fail();
  arrange(etcd);
  return { etcd, error: (await withFakeClock(() => joinMember(etcd.context(), step)))?.message ?? "" };
}

/** Makes the first `member add` print this error. */
const failFirstAdd = (etcd: FakeEtcd, error: string, meanwhile?: () => unknown) =>
  (etcd.before = (what) => {
    if (what !== adding || etcd.told.length > 2) return undefined;
    meanwhile?.();
    return { code: 1, stdout: `Error: etcdserver: ${error}` };
  });

describe("a master that joins etcd", () => {
  const cases: Record<string, [arrange: (etcd: FakeEtcd) => unknown, commands: string[]]> = {
    "has its pod enabled before its member is added": [() => undefined, [enable, add, enable]],
    "is started without another query, which etcd may not answer until then": [
      (etcd) =>
        (etcd.after = (what) => {
          for (const n of [0, 1, 2]) etcd.host(n).ill = what === adding ? "no quorum" : "";
          return undefined;
        }),
      [enable, add, enable],
    ],
    "is only started if its member exists": [(etcd) => etcd.members.push(3), [enable]],
    "is not added twice if the response is lost": [
      (etcd) => (etcd.after = (what) => (what === adding ? etcd.lost(what) : undefined)),
      [enable, add, enable],
    ],
    "is not added again if someone else was faster": [
      (etcd) => failFirstAdd(etcd, "Peer URLs already exists", () => etcd.members.push(3)),
      [enable, add, enable],
    ],
    "is added again after a temporary error": [
      (etcd) => failFirstAdd(etcd, "unhealthy cluster"),
      [enable, add, enable, add, enable],
    ],
  };
  for (const [title, [arrange, commands]] of Object.entries(cases))
    it(title, async () => {
      const { etcd, error } = await join(arrange);
      assert.deepEqual([error, etcd.told, etcd.members], ["", commands, [0, 1, 2, 3]]);
      assert.ok(!etcd.unpermitted.includes(enable));
      for (const script of etcd.scripts.filter((_, n) => commands[n] === add))
        assert.ok(script.endsWith(`\ne3 member add ${host} '--peer-urls=https://${masterAddress(3)}:2380'`), script);
    });

  it("relies on the engine's check of its needs for the first attempt", async () =>
    assert.equal((await join(() => undefined)).etcd.checkedNeeds, 0));

  it("is not added again after a permanent error", async () => {
    const { etcd, error } = await join((fake) => failFirstAdd(fake, "permission denied"));
    assert.match(error, /^Could not add master-3\S+ to etcd\. .*permission denied/);
    assert.deepEqual(etcd.told, [enable, add]);
  });

  it("is not added again if a member has become unhealthy since the first attempt", async () => {
    const { etcd, error } = await join((fake) => failFirstAdd(fake, "no leader", () => (fake.host(1).ill = "slow")));
    assert.match(error, /^master-3\S+ was not added to etcd, because a safety check failed/);
    assert.deepEqual(etcd.told, [enable, add]);
  });

  it("is neither started nor added while no healthy member lists the members", async () => {
    const { etcd, error } = await join((fake) => [0, 1, 2].map((n) => (fake.host(n).ill = "slow")));
    assert.match(error, /was not added to etcd, because a safety check failed/);
    assert.deepEqual(etcd.told, []);
  });

  it("is given up if a temporary error lasts for 90 s of growing pauses", async () => {
    const [begun, sentAt] = [Date.now(), [] as number[]];
    const { error } = await join((etcd) => {
      etcd.before = (what) => {
        if (what !== adding) return undefined;
        sentAt.push((Date.now() - begun) / 1000);
        return { code: 1, stdout: "Error: etcdserver: unhealthy cluster" };
      };
    });
    assert.match(error, /^Timed out .*unhealthy cluster/);
    assert.deepEqual(sentAt, [0, 1, 3, 7, 15, 31, 47, 63, 79, 95]);
  });

  // The first three last longer than the wait for a stable etcd.
  for (const [until, n, fault, seconds] of [
    ["its etcd answers", 3, { started: false }, 95],
    ["its member is healthy", 3, { ill: "receiving a snapshot" }, 95],
    ["its member has the revision that etcd had before", 3, { revision: 899 }, 95],
    ["the other members list it too", 1, { believes: { members: [0, 1, 2] } }, 5],
  ] as const)
    it(`is awaited until ${until}`, async () => {
      const repairedAt = Date.now() + seconds * 1000;
      const { error } = await join((etcd) => {
        etcd.hosts[n] = { ...etcd.host(n), ...fault };
        setTimeout(() => (etcd.hosts[n] = etcd.host(0)), seconds * 1000);
      });
      assert.equal(error, "");
      assert.ok(Date.now() > repairedAt);
    });

  it("is given up after 10 minutes, with advice on its logs", async () => {
    const { error } = await join((etcd) => {
      etcd.host(3).revision = 899;
      setTimeout(() => mock.timers.setTime(Date.now() + 600_000), 1000);
    });
    assert.match(error, /^Timed out after 60\d s .* revision 900\. .* at revision 899\. .*master-logs etcd etcd/);
  });
});
