/** Tests Preflight's checks of the quorum, of the number of masters and members, and of etcd's alarms. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { diagnoseCluster } from "../../../providers/checks/diagnosis/diagnose.ts";
import { checkAlarms, checkLastMaster, checkQuorum } from "../../../providers/checks/etcd/quorum.ts";
import type { MasterFacts } from "../../../providers/cluster/master/facts.ts";
import { withLeaving, withStaying } from "../../../providers/engine/model/change-edits.ts";
import { leavingHosts, stayingHosts } from "../../../providers/engine/model/change-hosts.ts";
import type { PreflightResult } from "../../../providers/engine/model/check-result.ts";
import type { Change, World } from "../../../providers/engine/model/world.ts";
import { asEtcdMembers, withoutEtcdRole } from "../../../providers/formats/roles.ts";
import type { Remedy } from "../../../providers/formats/text/refusal.ts";
import { checkedRefusals } from "../../support/preflight.ts";
import {
  changeWithout,
  healthyWorld,
  master,
  masterAddress,
  memberIdOf,
  poweredOff,
  unreachable,
  withCluster,
  withEtcd,
  withMaster,
} from "../../support/world.ts";

const [two, three, four, five] = [healthyWorld(2), healthyWorld(3), healthyWorld(4), healthyWorld(5)];
const [few, even] = ["below-three-masters", "even-members"];
const codesOf = ({ refusals = [] }: Partial<PreflightResult>): string[] =>
  checkedRefusals(refusals).map(({ code }) => code);

const withMembers = (world: World, ...numbers: readonly number[]): World =>
  withEtcd(world, ({ members }) => ({ members: members.filter((_, n) => numbers.includes(n)) }));
const withUnhealthy = (world: World, ...numbers: readonly number[]): World =>
  numbers.reduce((state, n) => withEtcd(state, { healthy: false }, master(n)), world);
const withAlarmOf = (world: World, n: number): World =>
  withEtcd(world, { alarms: [{ memberId: memberIdOf(n), alarm: "CORRUPT" }] });

const withoutEtcdOn = (change: Change, ...numbers: readonly number[]): Change =>
  withStaying(change, withoutEtcdRole(stayingHosts(change), numbers.map(master)));
/** These hosts stay as dedicated etcd hosts. */
const withEtcdHosts = (change: Change, ...numbers: readonly number[]): Change =>
  withStaying(change, {
    ...stayingHosts(change),
    ...asEtcdMembers(Object.fromEntries(numbers.map((n) => [master(n), masterAddress(n)]))),
  });
const leavingOnlyEtcd = (change: Change, n: number): Change =>
  withLeaving(withoutEtcdOn(change, n), {
    ...leavingHosts(change),
    ...asEtcdMembers({ [master(n)]: masterAddress(n) }),
  });

describe("the quorum check", () => {
  /** Master 3 retires and is no member. Of the others, master 2 is none either. */
  const [removed, separate] = [withMembers(four, 0, 1), withoutEtcdOn(changeWithout(4, [3]), 2)];
  const withEtcdFiles = (state: World, n: number, patch: Partial<MasterFacts> = {}): World =>
    withMaster(state, master(n), { files: {}, pods: [], listeners: [], ...patch });
  const onDedicatedHosts = withEtcdHosts(withoutEtcdOn(changeWithout(4, [3]), 2), 0, 1);

  const cases: Record<string, [World, Change, ...codes: string[]]> = {
    "no member answers, which another check refuses": [withUnhealthy(three, 0, 1), changeWithout(3, [2])],
    "two members stay as they are": [two, changeWithout(2, [])],
    "three of four remain": [four, changeWithout(4, [3])],
    "four of five remain": [five, changeWithout(5, [4]), even],
    "two of three remain": [three, changeWithout(3, [2]), few, even],
    "two of three remain, which is acknowledged": [three, changeWithout(3, [2], [few, even])],
    "three remain after an interrupted run": [withMembers(four, 0, 1, 2), changeWithout(4, [3])],
    "two remain after an interrupted run": [withMembers(three, 0, 1), changeWithout(3, [2]), few, even],
    "two remain after an interrupted run, as acknowledged": [
      withMembers(three, 0, 1),
      changeWithout(3, [2], [few, even]),
    ],
    "a master has already left only etcd": [withMembers(three, 0, 1), leavingOnlyEtcd(changeWithout(3, []), 2)],
    "every master had a member, whatever its files": [
      withEtcdFiles(withMembers(three, 0, 1), 2),
      changeWithout(3, [2]),
      few,
      even,
    ],
    "the leaving master never ran etcd": [withEtcdFiles(removed, 3), separate],
    "the leaving master has etcd's files": [removed, separate, few, even],
    "the leaving master has a disabled etcd pod": [
      withEtcdFiles(removed, 3, { disabledPods: ["etcd.yaml"] }),
      separate,
      few,
      even,
    ],
    "one of two leaving masters ran etcd": [
      withEtcdFiles(withMembers(five, 0, 1), 3),
      withoutEtcdOn(changeWithout(5, [3, 4]), 2),
      few,
      even,
    ],
    "the leaving master is unreachable, and some masters run etcd": [
      unreachable(removed, master(3)),
      separate,
      few,
      even,
    ],
    "the leaving master is unreachable, and no master runs etcd": [unreachable(removed, master(3)), onDedicatedHosts],
    "three members remain, but two masters": [four, withEtcdHosts(changeWithout(4, [3]), 0), few],
    "three members and two masters remain, as acknowledged": [four, withEtcdHosts(changeWithout(4, [3], [few]), 0)],
    "there are two masters, and none leaves": [four, leavingOnlyEtcd(withEtcdHosts(changeWithout(4, []), 0, 1), 3)],
    "a member has an alarm, which another check refuses": [withAlarmOf(four, 1), changeWithout(4, [3])],
    "the quorum is lost": [withUnhealthy(five, 2, 3, 4), changeWithout(5, [2, 3, 4], [few, even]), "quorum-lost"],
    "the quorum is lost, and a remaining member is unhealthy": [
      withUnhealthy(five, 2, 3, 4),
      changeWithout(5, [3, 4]),
      "quorum-lost",
      "survivor-unhealthy",
    ],
    "an undeclared master is powered off in a later run": [poweredOff(three, master(2)), changeWithout(2, [])],
    "the quorum is lost, but no member is left to remove": [
      withUnhealthy(withMembers(four, 0, 1, 2), 1, 2),
      changeWithout(4, [3]),
    ],
    "the removal would lose the quorum": [
      withUnhealthy(three, 1),
      changeWithout(3, [2], [few, even]),
      "survivor-unhealthy",
      "quorum-lost-by-removal",
    ],
  };
  for (const [when, [world, change, ...codes]] of Object.entries(cases))
    it(`refuses ${codes.join(", ") || "nothing"} if ${when}`, () =>
      assert.deepEqual(codesOf(checkQuorum(world, change, {}, [], [])), codes));

  it("advises putting the entry back only for too few masters, and still offers the risk", () => {
    const { refusals = [] } = checkQuorum(three, changeWithout(3, [2]), {}, [], []);
    assert.deepEqual(
      refusals.map(({ message, risks }) => [
        message.includes("put it back"),
        /acknowledge `(.*)`/.exec(message)?.[1],
        risks,
      ]),
      [
        [true, few, [few]],
        [false, even, [even]],
      ],
    );
  });

  it("notes the fault tolerance before and after each removal", () => {
    const { notes = [] } = checkQuorum(five, changeWithout(5, [2, 3, 4], [few, even]), {}, [], []);
    assert.deepEqual(
      notes.map((note) => note.match(/(\d more|no member) (can fail|failure)/g)),
      [
        ["no member failure"],
        ["2 more can fail", "1 more can fail"],
        ["1 more can fail", "1 more can fail"],
        ["1 more can fail", "no member can fail"],
      ],
    );
  });

  describe("in a first run that finds an undeclared master powered off", () => {
    const firstRun = (world: World, change: Change, n: number) =>
      checkQuorum(poweredOff(world, master(n)), change, undefined, [], []);

    it("counts the members without it, and says so", () => {
      const { refusals = [] } = firstRun(three, changeWithout(2, []), 2);
      assert.deepEqual(codesOf({ refusals }), [few, even]);
      assert.match(refusals[0]?.message ?? "", /`host-gone` .*: master-2\.example\.com\. A highly available /);
    });
    it("accepts the acknowledged risks", () =>
      assert.deepEqual(codesOf(firstRun(three, changeWithout(2, [], [few, even]), 2)), []));
    it("does not count a leaving member either", () =>
      assert.deepEqual(codesOf(firstRun(healthyWorld(6), changeWithout(5, [4]), 5)), ["survivor-unhealthy", even]));
  });
});

describe("the check for a last master or member", () => {
  const [toOne, toOneMember] = [changeWithout(2, [1]), leavingOnlyEtcd(changeWithout(2, []), 1)];
  const withoutNode = (world: World, n: number): World =>
    withCluster(world, ({ nodes }) => ({ nodes: nodes.filter(({ name }) => name !== master(n)) }));
  const twoToOneMember = withoutEtcdOn(changeWithout(4, [2, 3]), 1);
  const cases: Record<string, [World, Change, last?: string, resumed?: string[]]> = {
    "two masters remain": [three, changeWithout(3, [2])],
    "there is one master, and nothing leaves": [healthyWorld(1), changeWithout(1, [])],
    "one master remains": [two, toOne, "master"],
    "one master remains beside etcd hosts": [four, withEtcdHosts(changeWithout(4, [3]), 1, 2), "master"],
    "the risks of a small cluster are acknowledged": [two, changeWithout(2, [1], [few, even]), "master"],
    "the risk is acknowledged": [two, changeWithout(2, [1], ["one-master"])],
    "the leaving master is unreachable": [unreachable(two, master(1)), toOne],
    "the retirement has begun": [withoutNode(two, 1), toOne],
    "only one of two retirements has begun": [withoutNode(three, 1), changeWithout(3, [1, 2]), "master"],
    "one member remains": [two, toOneMember, "etcd member"],
    "one member remains, and only one of two retirements has begun": [
      withoutNode(four, 2),
      twoToOneMember,
      "etcd member",
    ],
    "there is one member, and the leaving masters have none": [withMembers(four, 0), twoToOneMember],
    "the leaving member is unhealthy": [withUnhealthy(two, 1), toOneMember, "etcd member"],
    "an earlier run has stopped the leaving member": [withUnhealthy(two, 1), toOneMember, "", [master(1)]],
  };
  for (const [when, [world, change, last = "", resumed]] of Object.entries(cases))
    it(`${last === "" ? "passes" : "refuses"} if ${when}`, () => {
      const { refusals = [] } = checkLastMaster(world, change, {}, [], [], resumed);
      assert.deepEqual(
        refusals.map(({ risks, explanation, message }) => [
          risks,
          explanation.summary,
          message.includes("put it back"),
        ]),
        last === "" ? [] : [[["one-master"], `${master(0)} would be the only ${last}.`, true]],
      );
    });
});

describe("an alarm", () => {
  const retiring = changeWithout(4, [3]);
  const cases: Record<string, [World, Change, code: string, ...remedies: string[]]> = {
    "while no member is removed": [withAlarmOf(four, 1), changeWithout(4, []), "etcd-alarm", `repair ${master(1)}`],
    "of a remaining member": [withAlarmOf(four, 1), retiring, "member-alarm", `repair ${master(1)}`],
    "of a leaving member": [withAlarmOf(four, 3), retiring, "member-alarm", `repair ${master(3)}`, `save ${master(3)}`],
    "of a leaving member that is unreachable": [
      unreachable(withAlarmOf(four, 3), master(3)),
      retiring,
      "member-alarm",
      "disarm",
    ],
    "of a member that was removed": [withAlarmOf(four, 5), retiring, "etcd-alarm", "disarm"],
  };
  for (const [which, [world, change, ...expected]] of Object.entries(cases))
    it(`${which} is refused as ${expected[0]}`, () => {
      const { refusals = [] } = checkAlarms(world, change, {}, [], diagnoseCluster({ world, change }));
      const brief = (remedy: Remedy): string => [remedy.do, ...("hosts" in remedy ? remedy.hosts : [])].join(" ");
      assert.deepEqual(
        refusals.map(({ code, remedies }) => [code, ...remedies.map(brief)]),
        [expected],
      );
    });
});
