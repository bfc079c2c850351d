/** Tests EtcdMembership's plan: the steps for each situation, and their order. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { decideRemovals } from "../../../providers/cluster/etcd/quorum.ts";
import { withAdopted, withRejoining } from "../../../providers/engine/model/change-edits.ts";
import { leavingHostNames, stayingMasters } from "../../../providers/engine/model/change-hosts.ts";
import { memberOfHost, matchingMembers, observedMembers } from "../../../providers/engine/model/members.ts";
import type { Step } from "../../../providers/engine/model/step.ts";
import type { Change, World } from "../../../providers/engine/model/world.ts";
import { isReachable } from "../../../providers/formats/facts.ts";
import { Refusal, FactsUnavailable } from "../../../providers/formats/text/refusal.ts";
import { hasMoveLeader, planEtcdConfEdits, planMembership } from "../../../providers/resources/etcd-membership/plan.ts";
import {
  changeWithout,
  healthyWorld,
  master,
  memberIdOf,
  removalPlanOf,
  unreachable,
  withEtcd,
  withFile,
  withMaster,
  worldAfter,
  etcdConfText,
} from "../../support/world.ts";
import { briefSteps, withEtcdVersion } from "../plan-helpers.ts";

const brief = (step: Step): string => {
  const short = (host: string) => host.slice(0, host.indexOf("."));
  if (step.do === "remove-member") return `remove ${short(step.of)} by ${short(step.host)}`;
  if (step.do === "disable-manifest") return `off ${short(step.host)}`;
  if (step.do === "set-aside-data") return `aside ${short(step.host)}`;
  if (step.do === "move-leader") return `move ${short(step.host)}`;
  if (step.do === "stop-leader") return `stop ${short(step.host)}`;
  return step.do;
};
const all = ["below-three-masters", "even-members", ...[0, 1, 2, 3, 4].map((n) => `host-gone:${master(n)}`)];

const onEtcdVersion = (version: string) => (world: World) =>
  withEtcd(world, ({ status }) => ({ status: status && { ...status, version } }));
const unreachableMaster = (n: number) => (world: World) => unreachable(world, master(n));
const removed = (n: number) => (world: World) =>
  withEtcd(world, ({ members }) => ({ members: members.filter(({ id }) => id !== memberIdOf(n)) }));
const dead = (n: number) => (world: World) => withEtcd(world, { healthy: false }, master(n));
const stopped = (n: number) => (world: World) =>
  withMaster(world, master(n), {
    pods: ["apiserver.yaml"],
    listeners: [],
    etcd: undefined,
    etcdOutput: "nothing listens on port 2379",
  });
const unstarted = (n: number) => (world: World) =>
  withEtcd(stopped(n)(world), ({ members }) => ({
    members: members.map((member) =>
      member.id === memberIdOf(n) ? { ...member, name: "", clientURLs: [], started: false } : member,
    ),
  }));
const asService = (n: number) => (world: World) =>
  withMaster(world, master(n), { pods: [], etcdService: { unit: "etcd", active: true, enabled: true, stale: false } });
const noData = (n: number) => (world: World) => withMaster(world, master(n), { etcdData: false });

interface PlanCase {
  readonly what: string;
  readonly count: number;
  readonly leaving: readonly number[];
  readonly leader?: number;
  readonly arrange?: readonly ((world: World) => World)[];
  readonly purge?: boolean;
  readonly steps: readonly string[];
}
const [three, four] = [onEtcdVersion("3.2.32"), onEtcdVersion("3.4.27")];
const removedByMaster0 = (n: number): string => `remove master-${n} by master-0`;

const cases: readonly PlanCase[] = [
  { what: "a follower leaves", count: 4, leaving: [3], steps: [removedByMaster0(3), "off master-3"] },
  {
    what: "the leader leaves, 3.4",
    count: 4,
    leaving: [3],
    leader: 3,
    arrange: [four],
    steps: ["move master-3", removedByMaster0(3), "off master-3"],
  },
  {
    what: "the leader leaves, 3.2: its pod is stopped first",
    count: 4,
    leaving: [3],
    leader: 3,
    arrange: [three],
    steps: ["stop master-3", removedByMaster0(3)],
  },
  {
    what: "the leader leaves, 3→2, 3.2: the other two are a quorum",
    count: 3,
    leaving: [2],
    leader: 2,
    arrange: [three],
    steps: ["stop master-2", removedByMaster0(2)],
  },
  {
    what: "the leader leaves, 2→1, 3.2: it is removed before its pod is stopped",
    count: 2,
    leaving: [1],
    leader: 1,
    arrange: [three],
    steps: [removedByMaster0(1), "off master-1"],
  },
  {
    what: "the leader leaves, 2→1, 3.4",
    count: 2,
    leaving: [1],
    leader: 1,
    arrange: [four],
    steps: ["move master-1", removedByMaster0(1), "off master-1"],
  },
  {
    what: "the leader leaves, unknown version: a leadership transfer is tried",
    count: 4,
    leaving: [3],
    leader: 3,
    arrange: [onEtcdVersion("")],
    steps: ["move master-3", removedByMaster0(3), "off master-3"],
  },
  {
    what: "3.2, a killed run stopped its pod: no leadership step, even if the others still report it as leader",
    count: 4,
    leaving: [3],
    leader: 3,
    arrange: [three, stopped(3)],
    steps: [removedByMaster0(3)],
  },
  {
    what: "the first master leaves: another master removes it",
    count: 4,
    leaving: [0],
    leader: 1,
    steps: ["remove master-0 by master-1", "off master-0"],
  },
  {
    what: "the host is gone",
    count: 4,
    leaving: [3],
    leader: 3,
    arrange: [unreachableMaster(3)],
    steps: [removedByMaster0(3)],
  },
  {
    what: "its etcd is dead",
    count: 4,
    leaving: [3],
    arrange: [dead(3)],
    steps: [removedByMaster0(3), "off master-3"],
  },
  { what: "the member never started", count: 4, leaving: [3], arrange: [unstarted(3)], steps: [removedByMaster0(3)] },
  {
    what: "already removed: only its pod is stopped",
    count: 4,
    leaving: [3],
    arrange: [removed(3)],
    steps: ["off master-3"],
  },
  { what: "already removed and stopped", count: 4, leaving: [3], arrange: [removed(3), stopped(3)], steps: [] },
  {
    what: "already removed, and the host is gone",
    count: 4,
    leaving: [3],
    arrange: [removed(3), unreachableMaster(3)],
    steps: [],
  },
  {
    what: "several: one after the other",
    count: 5,
    leaving: [3, 4],
    steps: [removedByMaster0(3), "off master-3", removedByMaster0(4), "off master-4"],
  },
  {
    what: "several: a removed member's pod is stopped before the next removal",
    count: 5,
    leaving: [3, 4],
    arrange: [removed(4)],
    steps: ["off master-4", removedByMaster0(3), "off master-3"],
  },
  {
    what: "several: the dead one first, the leader last, 3.2",
    count: 5,
    leaving: [2, 3, 4],
    leader: 2,
    arrange: [three, dead(4)],
    steps: [
      removedByMaster0(4),
      "off master-4",
      removedByMaster0(3),
      "off master-3",
      "stop master-2",
      removedByMaster0(2),
    ],
  },
  {
    what: "several: one is gone, the leader last, 3.4",
    count: 5,
    leaving: [3, 4],
    leader: 3,
    arrange: [four, unreachableMaster(4)],
    steps: [removedByMaster0(4), "move master-3", removedByMaster0(3), "off master-3"],
  },
  {
    what: "the data is moved aside after the pod is stopped",
    count: 4,
    leaving: [3],
    purge: true,
    steps: [removedByMaster0(3), "off master-3", "aside master-3"],
  },
  {
    what: "the data is moved aside last if the pod was stopped first",
    count: 4,
    leaving: [3],
    leader: 3,
    arrange: [three],
    purge: true,
    steps: ["stop master-3", removedByMaster0(3), "aside master-3"],
  },
  {
    what: "the data of an already removed member is moved aside",
    count: 4,
    leaving: [3],
    arrange: [removed(3), stopped(3)],
    purge: true,
    steps: ["aside master-3"],
  },
  {
    what: "there is no data any more",
    count: 4,
    leaving: [3],
    arrange: [removed(3), stopped(3), noData(3)],
    purge: true,
    steps: [],
  },
  {
    what: "data of a host that is gone",
    count: 4,
    leaving: [3],
    arrange: [unreachableMaster(3)],
    purge: true,
    steps: [removedByMaster0(3)],
  },
  {
    what: "several, with data",
    count: 5,
    leaving: [3, 4],
    purge: true,
    steps: [
      removedByMaster0(3),
      "off master-3",
      "aside master-3",
      removedByMaster0(4),
      "off master-4",
      "aside master-4",
    ],
  },
];

describe("the steps before the edits of etcd.conf", () => {
  for (const { what, count, leaving, leader = 0, arrange = [], purge = false, steps } of cases)
    it(`${count}→${count - leaving.length}: ${what}`, () => {
      const { change } = removalPlanOf(count, leaving, all);
      const world = arrange.reduce((seen, apply) => apply(seen), healthyWorld(count, leavingHostNames(change), leader));
      const settings = { ...change.settings, etcd: { hosts: {}, purge } };
      const planned = planMembership(world, { ...change, settings });
      const files = planned.filter((step) => step.do === "edit");
      assert.deepEqual(planned.map(brief), [...steps, ...files.map(brief)]);
      assert.equal(files.length, count - leaving.length);
      // After any step, planning again must give exactly the remaining steps.
      for (const at of planned.keys()) {
        const then = planned.slice(0, at + 1).reduce(worldAfter, world);
        const left = planMembership(then, { ...change, settings }).map(brief);
        assert.deepEqual(left, planned.slice(at + 1).map(brief), `after ${at + 1} of ${planned.map(brief).join(", ")}`);
      }
    });
});

describe("the titles of the steps", () => {
  const title = (title: (world: World) => World, count = 4) => {
    const last = count - 1;
    const { change } = removalPlanOf(count, [last], all);
    const [first, second] = planMembership(title(healthyWorld(count, leavingHostNames(change), last)), change);
    return [first?.title ?? "", second?.title ?? ""];
  };
  it("for an etcd 3.2 leader, the step says what is awaited, and its note explains why the pod is stopped", () => {
    const [stop] = planMembership(three(healthyWorld(4, [master(3)], 3)), removalPlanOf(4, [3], all).change);
    assert.equal(
      stop?.title,
      "stop the etcd pod (move etcd.yaml to disabled/) and wait until port 2379 is closed and another member is the leader",
    );
    assert.deepEqual(stop.notes, [
      "API requests may be delayed by up to 10 s. This member is the etcd leader. It is stopped before its removal, because etcd 3.2.32 cannot transfer leadership.",
    ]);
  });
  it("for an etcd 3.2 leader with too few other members, the title says that the leader is removed", () =>
    assert.match(
      title(three, 2)[0] ?? "",
      /^repeat the safety checks, remove etcd member 91bc3c398fb3c146 \(.*\), which is the leader, and verify that etcd has 1 healthy member$/,
    ));
  it("for an etcd 3.4 leader, the title shows the next leader", () =>
    assert.equal(
      title(four)[0],
      `transfer etcd leadership from ${master(3)} to member ${memberIdOf(0)} (${master(0)})`,
    ));
  it("each removal shows the member's name, and how many members it leaves", () =>
    assert.deepEqual(
      planMembership(healthyWorld(5), changeWithout(5, [3, 4])).flatMap(
        (step) => /\((\S+), .* has (\d) healthy/.exec(step.title)?.slice(1) ?? [],
      ),
      [master(3), "4", master(4), "3"],
    ));
  it("the step that stops a leader's service shows the command that disables it", () => {
    const [stop] = planMembership(asService(3)(healthyWorld(4, [], 3)), changeWithout(4, [3]));
    assert.deepEqual([stop?.do, stop?.commands], ["stop-leader", ["systemctl disable --now etcd.service"]]);
  });
  it("the step that stops the leader shows the commands that disable the pod", () => {
    const { change } = removalPlanOf(4, [3]);
    const [stop] = planMembership(three(healthyWorld(4, [master(3)], 3)), change);
    assert.deepEqual(stop?.commands, [
      "mkdir -p /etc/origin/node/pods/disabled",
      "mv /etc/origin/node/pods/etcd.yaml /etc/origin/node/pods/disabled/etcd.yaml",
    ]);
  });
});

it("hasMoveLeader detects the etcd versions that support move-leader", () => {
  const having = ["3.3.0", "3.3.27", "3.4.27", "3.10.1", "4.0.0", "", "unknown"];
  const without = ["3.2.32", "3.1.9", "3.0.0", "2.3.8"];
  assert.deepEqual([...having, ...without].filter(hasMoveLeader), having);
});

describe("retiring one of four masters", () => {
  const { world, change } = removalPlanOf(4, [3]);

  it("removes the member by id on a remaining host, stops its pod, and then edits etcd.conf on the others", () => {
    const steps = planMembership(world, change);
    assert.deepEqual(briefSteps(steps), [
      `remove-member ${master(0)}`,
      `disable-manifest ${master(3)}`,
      ...[0, 1, 2].map((n) => `edit ${master(n)}`),
    ]);
    const [removal, pod, ...edits] = steps;
    assert.ok(removal?.do === "remove-member" && pod?.do === "disable-manifest");
    assert.equal(removal.member, memberIdOf(3));
    assert.match(removal.title, /, https:\/\/192\.168\.55\.21:2380\)/);
    assert.deepEqual(removal.commands, [`etcdctl member remove ${memberIdOf(3)}`]);
    assert.match(removal.title, /^repeat the safety checks, .*\), and verify that etcd has 3 healthy members$/);
    assert.deepEqual([pod.manifest, pod.port, pod.lease], ["etcd.yaml", 2379, false]);
    for (const [n, step] of edits.entries()) {
      assert.ok(step.do === "edit");
      assert.equal(step.edit.before.text, etcdConfText(n, 4));
      assert.equal(step.edit.after, etcdConfText(n, 3));
    }
  });

  it("only stops the pod and edits the files if the member is already removed", () => {
    const done = withEtcd(world, ({ members }) => ({ members: members.slice(0, 3) }));
    assert.deepEqual(
      planMembership(done, change).map((step) => step.do),
      ["disable-manifest", "edit", "edit", "edit"],
    );
  });

  const lost1 = unreachable(world, master(1));
  it("refuses under the quorum rules if a remaining member is unreachable", () =>
    assert.throws(
      () => planMembership(lost1, change),
      (error) => {
        assert.ok(error instanceof Refusal && !(error instanceof FactsUnavailable));
        assert.match(
          error.message,
          /^It is not safe to remove the etcd member\.\n- etcd member master-1.* This blocks the planned removal of a different member/,
        );
        return true;
      },
    ));
});

describe("the edits of ETCD_INITIAL_CLUSTER", () => {
  const [world, retiring] = [healthyWorld(4), changeWithout(4, [3])];
  const editOn = (n: number, state: World, change: Change) =>
    planEtcdConfEdits(state, change).flatMap((step) => (step.do === "edit" && step.host === master(n) ? step : []))[0];

  const spellings: Record<string, [World, (text: string) => string]> = {
    "under another name": [world, (text) => text.replace(`${master(3)}=`, "etcd-3=")],
    "in a form that only systemd reads": [asService(0)(world), (text) => text.replace("_CLUSTER=", "_CLUSTER = ")],
  };
  for (const [how, [state, respell]] of Object.entries(spellings))
    it(`remove a member that is listed ${how}`, () => {
      const step = editOn(0, withFile(state, master(0), "etcdConf", respell), retiring);
      assert.deepEqual([step?.edit.after, step?.takesOut], [respell(etcdConfText(0, 3)), [master(3)]]);
    });

  it("never add an adopted master to its own file", () => {
    const state = withFile(world, master(3), "etcdConf", () => etcdConfText(3, 3));
    assert.equal(editOn(3, state, withAdopted(changeWithout(4, []), [master(3)])), undefined);
  });

  it("leave out the only master that joins, whose file is written by the join", () =>
    assert.equal(editOn(2, world, withRejoining(retiring, [master(2)])), undefined));
});

describe("matching etcd members to hosts", () => {
  const { world, change } = removalPlanOf(4, [3]);
  const members =
    (world.hosts[master(0)] as { etcd?: { members: Parameters<typeof memberOfHost>[2] } }).etcd?.members ?? [];

  it("matches the host of the peer URL first, regardless of the member's name", () => {
    const renamed = members.map((member, n) => ({ ...member, name: n === 0 ? master(3) : `etcd-${n}` }));
    assert.equal(memberOfHost(master(3), change, renamed)?.id, memberIdOf(3));
  });
  it("matches an unstarted member by its peer URL", () => {
    const unstarted = members.map((member, n) =>
      n === 3 ? { ...member, name: "", clientURLs: [], started: false } : member,
    );
    assert.equal(memberOfHost(master(3), change, unstarted)?.id, memberIdOf(3));
    const steps = planMembership(withEtcd(world, { members: unstarted }), change);
    assert.match(
      steps[0]?.title ?? "",
      new RegExp(`^repeat the safety checks, remove etcd member ${memberIdOf(3)} \\(unstarted, `),
    );
  });
  it("matches by name if no peer URL matches", () => {
    const elsewhere = members.map((member, n) =>
      n === 3 ? { ...member, peerURLs: ["https://10.1.1.1:2380"] } : member,
    );
    assert.equal(memberOfHost(master(3), change, elsewhere)?.id, memberIdOf(3));
  });
  it("does not match an address that only has the same prefix", () => {
    const near = members.map((member, n) =>
      n === 3 ? { ...member, name: "x", peerURLs: ["https://192.168.55.210:2380"] } : member,
    );
    assert.equal(memberOfHost(master(3), change, near), undefined);
  });
  it("refuses if two members match, and reports both ids", () => {
    const twice = [...members, { ...members[3], id: "abc", name: "again" } as (typeof members)[number]];
    const refusal = {
      name: "Refusal",
      message: new RegExp(`2 etcd members belong to ${master(3)}, .* ids are ${memberIdOf(3)}, abc\\.`),
    };
    assert.throws(() => memberOfHost(master(3), change, twice), refusal);
    assert.deepEqual(
      matchingMembers(master(3), change, twice).map(({ id }) => id),
      [memberIdOf(3), "abc"],
    );
    assert.throws(() => planMembership(withEtcd(world, { members: twice }), change), refusal);
  });
});

describe("when the etcd leader leaves", () => {
  const { change } = removalPlanOf(4, [3]);
  const world = withEtcdVersion("3.4.27", healthyWorld(4, [master(3)], 3));
  it("moves leadership to a remaining member before the removal", () => {
    const [move, remove] = planMembership(world, change);
    assert.ok(move?.do === "move-leader" && remove?.do === "remove-member");
    assert.deepEqual([move.host, move.member, move.to], [master(3), memberIdOf(3), memberIdOf(0)]);
    assert.deepEqual(move.commands, [`etcdctl move-leader ${memberIdOf(0)}`]);
  });
  it("continues with the removal once another member is the leader", () => {
    const [move] = planMembership(world, change);
    assert.equal(planMembership(worldAfter(world, move ?? assert.fail()), change)[0]?.do, "remove-member");
  });
  it("does not move leadership away from a remaining member", () =>
    assert.equal(planMembership(healthyWorld(4, [master(3)], 1), change)[0]?.do, "remove-member"));
  it("moves leadership to the first healthy remaining member, not to another leaving member", () => {
    const { change: two } = removalPlanOf(5, [0, 1]);
    const moves = planMembership(withEtcdVersion("3.4.27", healthyWorld(5, leavingHostNames(two), 1)), two).flatMap(
      (step) => (step.do === "move-leader" ? [[step.host, step.member, step.to]] : []),
    );
    assert.deepEqual(moves, [[master(1), memberIdOf(1), memberIdOf(2)]]);
  });
  it("does not move leadership to a member that is still joining", () => {
    const joining = withRejoining(changeWithout(4, [3], all), [master(1), master(2)]);
    assert.equal(planMembership(removed(0)(world), joining)[0]?.do, "stop-leader");
  });
  it("refuses, like Preflight, if a remaining member is unhealthy", () =>
    assert.throws(() => planMembership(withEtcd(world, { healthy: false }, master(0)), change), {
      name: "Refusal",
      message: `It is not safe to remove the etcd member.\n- etcd member ${master(0)} (${memberIdOf(0)}) is not healthy. This blocks the planned removal of a different member. Every remaining member must be healthy and able to vote. Repair this etcd member first.`,
    }));
  it("reports an alarm and unacknowledged risks in the same refusal", () => {
    const { world: three, change } = removalPlanOf(3, [2]);
    const state = withEtcd(three, { alarms: [{ memberId: memberIdOf(1), alarm: "NOSPACE" }] });
    assert.throws(() => planMembership(state, change), {
      name: "Refusal",
      message:
        /master-1\.example\.com \(91bc3c398fb3c146\) has an active alarm: NOSPACE.*\n- .*`below-three-masters`\.\n- .*`even-members`\.$/,
    });
  });
});

describe("with several leaving members, dead members are removed first and the leader last", () => {
  const acknowledge = [
    "below-three-masters",
    "even-members",
    ...[0, 1, 2, 3, 4, 5].map((n) => `host-gone:${master(n)}`),
  ];
  const gone = (world: World, n: number) => unreachable(world, master(n));
  const unhealthy = (world: World, n: number) => withEtcd(world, { healthy: false }, master(n));
  const unstarted = (world: World, n: number) =>
    withEtcd(world, ({ members }) => ({
      members: members.map((member) =>
        member.id === memberIdOf(n) ? { ...member, name: "", started: false } : member,
      ),
    }));
  const cases: [
    what: string,
    count: number,
    leaving: number[],
    leader: number,
    state: (world: World) => World,
    order: number[],
  ][] = [
    ["all are healthy", 6, [1, 2, 4], 0, (world) => world, [1, 2, 4]],
    ["one of them is the leader", 6, [1, 2, 4], 1, (world) => world, [2, 4, 1]],
    ["the last is gone", 5, [1, 2, 4], 1, (world) => gone(world, 4), [4, 2, 1]],
    ["the last has an unhealthy etcd", 5, [1, 2, 4], 0, (world) => unhealthy(world, 4), [4, 1, 2]],
    ["the last never started", 5, [1, 4], 1, (world) => unstarted(world, 4), [4, 1]],
    ["two are dead", 6, [0, 3, 5], 0, (world) => unhealthy(gone(world, 5), 3), [3, 5, 0]],
    ["a leader that is gone counts as dead", 5, [1, 2], 2, (world) => gone(world, 2), [2, 1]],
  ];
  for (const [what, count, leaving, leader, arrange, order] of cases)
    it(what, () => {
      const { change } = removalPlanOf(count, leaving, acknowledge);
      const world = arrange(withEtcdVersion("3.4.27", healthyWorld(count, leavingHostNames(change), leader)));
      const removals = planMembership(world, change).filter((step) => step.do === "remove-member");
      assert.deepEqual(
        removals.map(({ member }) => member),
        order.map(memberIdOf),
      );
      const view = world.hosts[stayingMasters(change)[0] ?? ""];
      assert.ok(isReachable(view) && view.etcd !== undefined);
      const members = observedMembers(world, change, view.etcd);
      assert.deepEqual(
        decideRemovals({ members, leaving: leavingHostNames(change), acknowledge }).removals.map(({ name }) => name),
        order.map(master),
      );
      // The leader is removed last, and moves its leadership right before that.
      const moves = planMembership(world, change).flatMap((step, at) =>
        step.do === "move-leader" ? [[at, step.host]] : [],
      );
      const leads = leaving.includes(leader) && isReachable(world.hosts[master(leader)]);
      const before = planMembership(world, change).findIndex(
        (step) => step.do === "remove-member" && step.of === master(leader),
      );
      assert.deepEqual(moves, leads ? [[before - 1, master(leader)]] : []);
    });
});

describe("when the leaving host is gone and that is acknowledged", () => {
  const { change } = removalPlanOf(4, [3], [`host-gone:${master(3)}`]);
  it("runs no step on the host, even if its member is the leader", () => {
    const steps = planMembership(unreachable(healthyWorld(4, [master(3)], 3), master(3)), change);
    assert.deepEqual(
      briefSteps(steps).filter((step) => step.endsWith(master(3))),
      [],
    );
  });
});
