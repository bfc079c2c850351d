/** Tests Preflight's comparison of etcd's members with the declared hosts. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  checkEtcdEndpoints,
  checkMembers,
  expiredEtcdCertificates,
  listsEtcdHost,
  refuseNoRemainingEtcd,
} from "../../../providers/checks/etcd/members.ts";
import { withStaying } from "../../../providers/engine/model/change-edits.ts";
import { stayingHosts } from "../../../providers/engine/model/change-hosts.ts";
import { requireMasterFacts } from "../../../providers/engine/model/planner.ts";
import type { Change, World } from "../../../providers/engine/model/world.ts";
import type { ListedMember } from "../../../providers/formats/etcd/etcdctl-output.ts";
import { asEtcdMembers, withoutEtcdRole } from "../../../providers/formats/roles.ts";
import { checkedRefusals } from "../../support/preflight.ts";
import {
  changeWithout,
  etcdManifestText,
  healthyWorld,
  master,
  masterAddress,
  mastersOf,
  memberIdOf,
  probedAt,
  unreachable,
  withEtcd,
  withFile,
  withMaster,
} from "../../support/world.ts";

const [world, change] = [healthyWorld(4), changeWithout(4, [3])];
const withMember = (n: number, patch: Partial<ListedMember>): World =>
  withEtcd(world, ({ members }) => ({ members: members.with(n, { ...(members[n] ?? assert.fail()), ...patch }) }));

describe("the members", () => {
  const withExtra = (patch: Partial<ListedMember>): World =>
    withEtcd(world, ({ members }) => ({
      members: [...members, { ...(members[3] ?? assert.fail()), id: "abc", peerURLs: ["https://x:2380"], ...patch }],
    }));
  const noMaster = withStaying(change, withoutEtcdRole(stayingHosts(change), [0, 1, 2].map(master)));
  const cases: Record<string, [World, refusals: string[], Change?]> = {
    "they are the declared hosts, in any order": [
      withEtcd(world, ({ members }) => ({ members: members.toReversed() }), master(1)),
      [],
    ],
    "a remaining host is unreachable, which another check refuses": [unreachable(world, master(1)), []],
    "the leaving member has never started": [withMember(3, { started: false }), []],
    "a remaining member has never started": [withMember(1, { started: false }), [`member-unstarted ${memberIdOf(1)}`]],
    "one is not declared": [withExtra({ name: "x" }), ["member-undeclared abc declare declare manual"]],
    "one without a name is not declared": [withExtra({ name: "", started: false }), ["member-undeclared abc manual"]],
    "a host has two": [
      withExtra({ peerURLs: [`https://${masterAddress(3)}:2380`] }),
      [`member-ambiguous ${master(3)}`],
    ],
    "a remaining host has none": [
      withEtcd(world, ({ members }) => ({ members: members.toSpliced(1, 1) })),
      [`member-missing ${master(1)} leave-etcd manual`],
    ],
    "a host has another list": [
      withEtcd(world, ({ members }) => ({ members: members.slice(0, 3) }), master(1)),
      [`members-disagree ${master(1)}`],
    ],
    "a host runs another cluster": [
      withEtcd(world, ({ status }) => ({ members: [], status: status && { ...status, clusterId: "2" } }), master(1)),
      ["clusters-separate  manual"],
    ],
    "none is healthy": [withEtcd(world, { healthy: false }), ["etcd-down "]],
    "no remaining host is reachable, which another check refuses": [
      [0, 1, 2].map(master).reduce(unreachable, world),
      [],
    ],
    "none would remain": [world, ["no-etcd-host-left "], noMaster],
  };
  for (const [when, [state, expected, own = change]] of Object.entries(cases))
    it(`are ${expected.length === 0 ? "accepted" : "refused"} if ${when}`, () => {
      const { refusals = [] } = checkMembers(state, own, mastersOf(4), [], []);
      assert.deepEqual(
        checkedRefusals(refusals).map(({ code, about, remedies }) =>
          [code, about, ...remedies.map((each) => each.do)].join(" "),
        ),
        expected,
      );
    });

  it("can be declared under their own name in either list", () =>
    assert.deepEqual(
      checkMembers(withExtra({ name: "x" }), change, mastersOf(4), [], []).refusals?.[0]?.remedies.slice(0, 2),
      [
        { do: "declare", host: "x", list: "masters" },
        { do: "declare", host: "x", list: "etcd.hosts" },
      ],
    ));

  it("must each have their own endpoint in their manifest", () => {
    const state = withFile(world, master(1), "manifest", () => etcdManifestText(`https://${masterAddress(0)}:2379`));
    assert.deepEqual(
      [world, state].map((each) => checkEtcdEndpoints(each, change, {}, [], []).refusals?.length),
      [0, 1],
    );
  });
});

describe("some remaining host must run etcd", () => {
  const withoutEtcdOn = (...numbers: readonly number[]): World =>
    numbers.reduce(
      (state, n) =>
        withMaster(state, master(n), ({ files: { masterConfig = assert.fail() } }) => ({
          files: { masterConfig },
          pods: [],
          listeners: [],
        })),
      world,
    );
  const twoLeave = changeWithout(4, [2, 3]);
  const withEtcdHost = withStaying(twoLeave, { ...stayingHosts(twoLeave), ...asEtcdMembers({ etcd: "192.0.2.1" }) });
  const cases: Record<string, [World, Change, refusal?: [code: string, hosts: string[]]]> = {
    "one master does": [withoutEtcdOn(0), twoLeave],
    "an etcd host is declared": [withoutEtcdOn(0, 1), withEtcdHost],
    "no master remains, which another check refuses": [world, withStaying(twoLeave, {})],
    "only a leaving master does": [withoutEtcdOn(0, 1, 2), twoLeave, ["no-etcd-host-left", [master(3)]]],
    "no reachable master does": [unreachable(withoutEtcdOn(0, 1, 2), master(3)), twoLeave, ["etcd-undeclared", []]],
  };
  for (const [when, [state, own, refusal]] of Object.entries(cases))
    it(`${refusal ? "refuses" : "passes"} if ${when}`, () =>
      assert.deepEqual(
        refuseNoRemainingEtcd(state, own).map(({ code, remedies }) => [
          code,
          remedies.flatMap((remedy) => ("hosts" in remedy ? remedy.hosts : [])),
        ]),
        refusal ? [refusal] : [],
      ));

  it("shows the URLs at which the masters use etcd", () =>
    assert.match(refuseNoRemainingEtcd(withoutEtcdOn(0, 1, 2, 3), twoLeave)[0]?.message ?? "", /https:\/\/master-3/));
});

it("a master lists an etcd host if its master-config.yaml can be read, and has a URL of that host", () => {
  const lists = (state: World, n: number) => listsEtcdHost(state.hosts[master(0)], { name: master(n), addresses: [] });
  const broken = withFile(world, master(0), "masterConfig", () => "{");
  assert.deepEqual(
    [lists(world, 1), lists(world, 5), lists(unreachable(world, master(0)), 1), lists(broken, 1)],
    [true, false, false, false],
  );
});

it("only etcd's own certificates count as its expired ones", () => {
  const certificates = ["/etc/etcd/peer.crt", "/etc/origin/master/ca.crt"].map((path) => ({ path, ends: probedAt }));
  assert.deepEqual(expiredEtcdCertificates({ ...requireMasterFacts(world, master(0)), certificates }), [
    "/etc/etcd/peer.crt",
  ]);
});
