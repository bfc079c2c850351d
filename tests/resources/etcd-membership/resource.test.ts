/** Tests what EtcdMembership declares: the needs of its steps, how they are verified, its summary and its outputs. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { defaultEtcdFolders } from "../../../providers/cluster/etcd/folders.ts";
import { actionOf } from "../../../providers/engine/lifecycle/session.ts";
import {
  withAdopted,
  withMembersMarkedDown,
  withRejoining,
  withReturning,
} from "../../../providers/engine/model/change-edits.ts";
import type { ReturningMaster } from "../../../providers/engine/model/change-hosts.ts";
import type { Step } from "../../../providers/engine/model/step.ts";
import type { Change, World } from "../../../providers/engine/model/world.ts";
import { retirementChain } from "../../../providers/resources/chain.ts";
import { etcdMembership } from "../../../providers/resources/etcd-membership/resource.ts";
import {
  changeWithout,
  etcdConfText,
  healthyWorld,
  master,
  masterAddress,
  memberIdOf,
  unreachable,
  withEtcd,
  withFile,
  withMaster,
} from "../../support/world.ts";

const [world, five] = [healthyWorld(4), healthyWorld(5)];
const [retiring, unchanged] = [changeWithout(4, [3]), changeWithout(4, [])];
const [host, member, title] = [master(3), memberIdOf(3), ""];
const withFirstMembers = (count: number, state: World): World =>
  withEtcd(state, ({ members }) => ({ members: members.slice(0, count) }));
const removed = withFirstMembers(3, world);
const folders = { ...defaultEtcdFolders, wal: "/srv/log/wal" };
const removal: Step = { do: "remove-member", host: master(0), of: host, member, title };
const start: Step<"start-member"> = { do: "start-member", host, isService: false, folders, title };

describe("the needs of a step", () => {
  const safeRemoval = [`quorum after removal: ${member}`, "backup and CAs kept"];
  const [canStop, canStart] = ["pod can stop: etcd.yaml", "pod can start: etcd.yaml"];
  const [data, pods] = [
    ["writable path: /srv/log", "writable path: /var/lib/etcd"],
    "writable path: /etc/origin/node/pods",
  ];
  const joining = { name: host, peerURLs: [] };
  const cases: [Step, string[]][] = [
    [removal, safeRemoval],
    [{ do: "stop-leader", host, member, title }, [...safeRemoval, `quorum while stopped: ${member}`, canStop]],
    [{ do: "stop-etcd-service", host, title }, [canStop]],
    [{ do: "set-aside-data", host, folders, title }, data],
    [start, [pods, ...data, canStart]],
    [{ ...start, isService: true }, ["writable path: /etc/systemd/system", ...data, canStart]],
    [
      { do: "join-member", host, joining, through: master(0), folders, title },
      [pods, ...data, canStart, "etcd ready for member"],
    ],
  ];
  for (const [step, expected] of cases)
    it(`${step.do}${"isService" in step && step.isService ? " of a service" : ""} concern the member's host`, () =>
      assert.deepEqual(
        actionOf(step, retirementChain)
          .needs?.(step)
          .map((need) => Object.values(need).join(": ")),
        expected.map((need) => need.replace(/^[^:]*/, `$&: ${host}`)),
      ));
});

describe("after a lost response", () => {
  const withSilentEtcd = (state: World, n: number): World =>
    withMaster(state, master(n), { etcd: undefined, etcdOutput: "no answer" });
  const withUnhealthy = (state: World, n: number): World =>
    withEtcd(state, { healthy: false, detail: "slow disk" }, master(n));
  const cases: [Step, when: string, World, problem?: string][] = [
    [removal, "all remaining members are healthy without it", withUnhealthy(removed, 3)],
    [
      removal,
      "one host still lists the member",
      { ...removed, hosts: { ...removed.hosts, [master(2)]: world.hosts[master(2)] ?? assert.fail() } },
      `${master(2)}: etcd still lists member ${member}`,
    ],
    [removal, "a remaining member is unhealthy", withUnhealthy(removed, 2), `${master(2)}: slow disk`],
    [removal, "a remaining member does not answer", withSilentEtcd(removed, 2), `${master(2)}: no answer`],
    [start, "the member is healthy", withUnhealthy(world, 0)],
    [start, "the member is unhealthy", withUnhealthy(world, 3), "slow disk"],
    [start, "the member does not answer", withSilentEtcd(world, 3), "no answer"],
  ];
  for (const [step, when, state, problem] of cases)
    it(`${step.do} is ${problem === undefined ? "verified" : "not verified"} if ${when}`, () =>
      assert.equal(actionOf(step, retirementChain).whyUnverified?.(step, state, retiring), problem));
});

describe("the plan and its summary", () => {
  const listingOnly = (count: number, state: World): World =>
    [0, 1, 2, 3].reduce((each, n) => withFile(each, master(n), "etcdConf", () => etcdConfText(n, count)), state);
  const join = (n: number) =>
    ["disable-manifest", "edit", "set-aside-data", "join-member"].map((kind) => `${kind} ${n}`);
  const edits = (...numbers: number[]) => numbers.map((n) => `edit ${n}`);
  const twoRejoin = withRejoining(changeWithout(5, []), [master(3), master(4)]);
  const cases: Record<string, [World, Change, steps: string[], summary?: RegExp]> = {
    "nothing changes, and etcd is down": [withEtcd(world, { healthy: false }), unchanged, []],
    "a master retires": [
      world,
      retiring,
      ["remove-member 0", "disable-manifest 3", ...edits(0, 1, 2)],
      new RegExp(`^remove member ${member} \\(master-3\\)$`),
    ],
    "its member is already removed": [
      removed,
      retiring,
      ["disable-manifest 3", ...edits(0, 1, 2)],
      /^master-3: stop the etcd pod/,
    ],
    "a master is adopted while another retires": [
      world,
      withAdopted(retiring, [master(2)]),
      ["remove-member 0", "disable-manifest 3", ...edits(0, 1, 2)],
    ],
    "a master rejoins": [
      listingOnly(3, removed),
      withRejoining(unchanged, [host]),
      [...join(3), ...edits(0, 1, 2)],
      /^add master-3 as a member/,
    ],
    "a master has rejoined": [listingOnly(3, world), withRejoining(unchanged, [host]), edits(0, 1, 2)],
    "two masters rejoin": [
      listingOnly(3, withFirstMembers(3, five)),
      twoRejoin,
      [...join(3), ...join(4), ...edits(0, 1, 2)],
    ],
    "one of two masters has rejoined": [
      listingOnly(4, withFirstMembers(4, five)),
      twoRejoin,
      [...join(4), ...edits(0, 1, 2, 3)],
    ],
  };
  for (const [when, [state, change, expected, summary]] of Object.entries(cases))
    it(`if ${when}`, () => {
      const steps = etcdMembership.plan(state, change);
      assert.deepEqual(
        steps.map((step) => `${step.do} ${step.host.replace(/\D/g, "")}`),
        expected,
      );
      if (summary) assert.match(etcdMembership.summarize(steps, state, change).on, summary);
    });
});

describe("the outputs", () => {
  const down = (count: number, ...numbers: number[]) =>
    withMembersMarkedDown(changeWithout(count, []), numbers.map(master));
  const cases: Record<string, [World, Change, leader?: string, faultTolerance?: number]> = {
    "have the leader and the fault tolerance": [healthyWorld(5, [], 2), changeWithout(5, []), master(2), 2],
    "count a member that is acknowledged as down": [unreachable(five, host), down(5, 3), master(0), 1],
    "have no negative tolerance": [world, down(4, 2, 3), master(0), 0],
    "are not renewed while a member is unhealthy": [withEtcd(world, { healthy: false }, host), unchanged],
  };
  for (const [what, [state, change, leader, faultTolerance]] of Object.entries(cases))
    it(what, () => {
      const { etcd } = etcdMembership.liveOutputs(state, change);
      assert.deepEqual([etcd?.leader, etcd?.faultTolerance], [leader, faultTolerance]);
    });
});

describe("a master that returns", () => {
  const returned = { address: masterAddress(3), roles: ["master", "etcd", "node"] } as unknown as ReturningMaster;
  const returning = withReturning(changeWithout(3, []), { [host]: returned });

  it("is added to the etcd.conf files that lack it", () => {
    const state = withFile(world, master(1), "etcdConf", () => etcdConfText(1, 3));
    assert.deepEqual(
      etcdMembership.restores["config files"](state, returning).map((step) => [
        step.host,
        step.do === "edit" && step.edit.after,
      ]),
      [[master(1), etcdConfText(1, 4)]],
    );
  });

  it("is among the members in the outputs afterwards", () =>
    assert.equal(etcdMembership.outputsAfterReturn(world, returning).etcd?.members[host]?.id, member));
});
