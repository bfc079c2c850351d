/** Tests how a leaving member gives up the leadership. etcd 3.2 cannot transfer it, so its leader is stopped. */
import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it, mock } from "node:test";
import { moveLeader, stopLeader } from "../../../providers/actions/etcd/apply.ts";
import { failureWithFakeClock, withFakeClock } from "../../support/fake-clock.ts";
import { master, memberIdOf, removalPlanOf } from "../../support/world.ts";
import { FakeEtcd } from "./fake-etcd.ts";

beforeEach(() => mock.timers.enable({ apis: ["setTimeout", "Date"], now: Date.now() }));
afterEach(() => mock.timers.reset());

it("does not stop a leader whose removal would then be refused, although the quorum would hold", async () => {
  const etcd = new FakeEtcd("3.2.32", 4, removalPlanOf(4, [3]).change, 3);
  const steps = etcd.plan();
  assert.equal(steps[0]?.do, "stop-leader");
  etcd.host(0).alarm = "NOSPACE";
  assert.match(await failureWithFakeClock(() => etcd.up(steps)), /was not stopped[^]*active alarm: NOSPACE/);
  assert.deepEqual(etcd.told, []);
});

const [host, member] = [master(3), memberIdOf(3)];
const [transfer, stopPod] = [
  `${host}: transferring etcd leadership`,
  `${host}: moving etcd.yaml to /etc/origin/node/pods/disabled`,
];
const { change } = removalPlanOf(4, [3]);
const ledByLeavingMember = (version = "3.4.27") => new FakeEtcd(version, 4, change, 3);

describe("transferring the leadership", () => {
  const transferTo = (n: number, etcd: FakeEtcd) =>
    withFakeClock(() => moveLeader(etcd.context(), { do: "move-leader", host, member, to: memberIdOf(n), title: "" }));

  const cases: Record<string, [arrange: (etcd: FakeEtcd) => unknown, commands: string[], leader: number]> = {
    "makes the planned member the leader": [() => undefined, [transfer], 2],
    "chooses the first healthy member if the planned one is unhealthy": [
      (etcd) => (etcd.host(0).ill = etcd.host(2).ill = "slow disk"),
      [transfer],
      1,
    ],
    "does nothing if another member leads already": [(etcd) => (etcd.leader = 1), [], 1],
    "waits for the end of an election": [(etcd) => Object.assign(etcd, { leader: undefined }).elect(), [], 0],
    "waits until a remaining member is healthy": [
      (etcd) => {
        for (const n of [0, 1, 2]) etcd.host(n).ill = "slow disk";
        setTimeout(() => (etcd.host(1).ill = ""), 5000);
      },
      [transfer],
      1,
    ],
    "asks who leads if the response is lost": [(etcd) => (etcd.after = etcd.lost), [transfer], 2],
    "tries again if the request is lost": [
      (etcd) => (etcd.before = (what) => (etcd.told.length === 1 ? etcd.lost(what) : undefined)),
      [transfer, transfer],
      2,
    ],
  };
  for (const [title, [arrange, commands, leader]] of Object.entries(cases))
    it(title, async () => {
      const etcd = ledByLeavingMember();
      arrange(etcd);
      assert.equal(await transferTo(2, etcd), undefined);
      assert.deepEqual([etcd.told, etcd.unpermitted, etcd.leader], [commands, [], leader]);
    });

  it("gives up after a minute of growing pauses if etcd refuses, and leaves the leader running", async () => {
    const [etcd, begun, sentAt] = [ledByLeavingMember(), Date.now(), [] as number[]];
    etcd.before = () => {
      sentAt.push((Date.now() - begun) / 1000);
      return { code: 1, stdout: "Error: etcdserver: bad leader transferee" };
    };
    assert.match(
      (await transferTo(2, etcd))?.message ?? "",
      new RegExp(`^Timed out .* replaced ${host} \\(member ${member}\\) .*bad leader transferee`),
    );
    assert.deepEqual([sentAt, etcd.host(3).pod], [[0, 1, 3, 7, 15, 31, 47, 63], true]);
  });

  it("stops at an error of this run", async () => {
    const [etcd, error] = [ledByLeavingMember(), new Error("bug")];
    etcd.before = () => error;
    assert.equal(await transferTo(2, etcd), error);
  });

  it("stops an etcd that lacks `move-leader`, and waits for the election", async () => {
    const etcd = ledByLeavingMember("3.2.32");
    etcd.election = 0.5;
    assert.equal(await transferTo(2, etcd), undefined);
    assert.deepEqual([etcd.told, etcd.leader], [[transfer, stopPod], 0]);
  });

  it("leaves such an etcd running if the quorum needs it", async () => {
    const etcd = ledByLeavingMember("3.2.32");
    etcd.host(0).ill = "slow disk";
    assert.equal(await transferTo(2, etcd), undefined);
    assert.deepEqual([etcd.told, etcd.leader], [[transfer], 3]);
  });
});

describe("stopping the leader", () => {
  const stop = (etcd: FakeEtcd) =>
    withFakeClock(() => stopLeader(etcd.context(), { do: "stop-leader", host, member, title: "" }));

  for (const [what, isService, command] of [
    ["pod", false, stopPod],
    ["service", true, `${host}: stopping etcd`],
  ] as const)
    it(`stops its ${what}, and waits until the port is closed`, async () => {
      const etcd = ledByLeavingMember("3.2.32");
      const leader = Object.assign(etcd.host(3), { isService, isStopping: true });
      setTimeout(() => (leader.isStopping = false), 5000);
      assert.equal(await stop(etcd), undefined);
      assert.deepEqual([etcd.told, leader.pod, leader.isStopping], [[command], false, false]);
      assert.match(etcd.scripts.join(), isService ? /disable --now etcd/ : /pods\/etcd\.yaml/);
    });

  it("waits until another member is elected", async () => {
    const etcd = ledByLeavingMember("3.2.32");
    etcd.election = 5;
    assert.equal(await stop(etcd), undefined);
    assert.equal(etcd.leader, 0);
  });

  it("fails if the others still report it as the leader after a minute", async () => {
    const etcd = ledByLeavingMember("3.2.32");
    for (const n of [0, 1, 2]) etcd.host(n).believes = { leader: 3 };
    assert.match(
      (await stop(etcd))?.message ?? "",
      new RegExp(`^Timed out after 61 s .* replaced ${host} \\(member ${member}\\)`),
    );
  });
});
