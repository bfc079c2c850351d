/** The needs that are checked just before a step. A fact that is unknown never meets one. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { needRules } from "../../providers/actions/collect-needs.ts";
import type { BalancerFacts } from "../../providers/cluster/haproxy/facts.ts";
import type { NeedRule, StepContext } from "../../providers/engine/lifecycle/session.ts";
import type { Need, NeedVerdict, RecheckedNeed } from "../../providers/engine/model/need.ts";
import { requireMasterFacts } from "../../providers/engine/model/planner.ts";
import type { Change, World } from "../../providers/engine/model/world.ts";
import { filterKeys } from "../../providers/formats/collections.ts";
import { ifReachable } from "../../providers/formats/facts.ts";
import { refusalTexts } from "../../providers/formats/text/refusal.ts";
import {
  master,
  memberIdOf,
  removalPlanOf,
  unreachable,
  withBalancer,
  withEtcd,
  withMaster,
} from "../support/world.ts";

const { world, change } = removalPlanOf(4, [3]);
const [host, member, balancer] = [master(3), memberIdOf(3), "lb-1.example.com"];

const storedMachine = { ...requireMasterFacts(world, host).identity, machineId: "stored" };

/** @param backedUp the ID of the only machine that has a backup */
function verdictOn(need: Need<RecheckedNeed>, facts: World, own: Change = change, backedUp = ""): Promise<NeedVerdict> {
  const verifiedBackups = (_session: unknown, name: string, machine?: { machineId: string }) =>
    Promise.resolve(name === host && machine?.machineId === backedUp ? ["master"] : []);
  const session = {
    collectFacts: () => Promise.resolve({ world: facts, change: own }),
    hosts: (wanted: object) => Promise.resolve(filterKeys(facts.hosts, (name) => name in wanted)),
    facts: { balancer: (name: string) => Promise.resolve(facts.balancers[name]) },
    driver: { probes: { verifiedBackups } },
  };
  const sharedFacts = { identities: { [host]: { machine: storedMachine } } };
  const { check } = needRules[need.is] as NeedRule<RecheckedNeed>;
  return check({ session, change: own, sharedFacts } as unknown as StepContext, need);
}

/** Each case has the codes of the reasons why the need is not met. */
function describeNeed(need: Need<RecheckedNeed>, cases: Readonly<Record<string, readonly [World, ...string[]]>>): void {
  describe(need.is, () => {
    for (const [when, [facts, ...codes]] of Object.entries(cases))
      it(`is ${codes.length === 0 ? "met" : "not met"} if ${when}`, async () => {
        const { reasons } = await verdictOn(need, facts);
        assert.deepEqual(
          reasons.map(({ code }) => code),
          codes,
        );
      });
  });
}

const withUnhealthy = (...numbers: readonly number[]): World =>
  numbers.reduce((state, n) => withEtcd(state, { healthy: false }, master(n)), world);

describeNeed(
  { is: "quorum after removal", host, member },
  {
    "all members are healthy": [world],
    "only the member to remove is unhealthy": [withUnhealthy(3)],
    "the member is already removed": [withEtcd(withUnhealthy(1), ({ members }) => ({ members: members.slice(0, 3) }))],
    "a remaining member is unhealthy": [withUnhealthy(1), "survivor-unhealthy"],
    "no remaining member can list the members": [withUnhealthy(0, 1, 2), "etcd-down"],
  },
);

describeNeed(
  { is: "quorum while stopped", host, member },
  {
    "the other three of four members are healthy": [world],
    "only the member to stop is unhealthy": [withUnhealthy(3)],
    "the quorum needs the member to stop": [withUnhealthy(1), "quorum-lost"],
    "no remaining member can list the members": [withUnhealthy(0, 1, 2), "quorum-lost"],
  },
);

const withoutLast = withEtcd(world, ({ members }) => ({ members: members.slice(0, 3) }));
describeNeed(
  { is: "etcd ready for member", host },
  {
    "all members are healthy": [withoutLast],
    "the host has already been added": [withUnhealthy(3)],
    "a member is unhealthy": [withEtcd(withoutLast, { healthy: false }, master(1)), "join-unsafe"],
    "a member has not started": [
      withEtcd(withoutLast, ({ members }) => ({ members: members.map((each, n) => ({ ...each, started: n !== 1 })) })),
      "join-unsafe",
    ],
    "a healthy member has an alarm": [
      withEtcd(withoutLast, { alarms: [{ memberId: memberIdOf(1), alarm: "NOSPACE" }] }),
      "join-unsafe",
    ],
    "there is only one member": [withEtcd(world, ({ members }) => ({ members: members.slice(0, 1) })), "second-member"],
    "no member can list the members": [withUnhealthy(0, 1, 2), "etcd-down"],
  },
);

const withApiDown = (n: number): World =>
  withMaster(world, master(n), ({ readiness }) => ({ readiness: { ...readiness, ready: false } }));
describeNeed(
  { is: "other API servers ready", host: master(0) },
  {
    "only the API server to restart is down": [withApiDown(0)],
    "only the API server of the master being retired is down": [withApiDown(3)],
    "another API server is down": [withApiDown(1), "api-not-ready"],
    "another master is unreachable": [unreachable(world, master(1)), "api-not-ready"],
  },
);

const withServers = (...statuses: readonly string[]): World =>
  withBalancer(world, balancer, ({ stats = [] }) => ({
    stats: stats.map((row) => ({ ...row, status: statuses[Number(row.server.at(-1))] ?? row.status })),
  }));
const withoutStats: BalancerFacts = { ...(ifReachable(world.balancers[balancer]) ?? assert.fail()) };
Reflect.deleteProperty(withoutStats, "stats");
describeNeed(
  { is: "other server in pools", balancer, servers: [{ section: "backend atomic-openshift-api", server: "master3" }] },
  {
    "one other server is UP": [withServers("DOWN", "UP", "DOWN", "UP")],
    "the server to remove is DOWN too": [withServers("DOWN", "DOWN", "DOWN", "DOWN")],
    "only the server to remove is UP": [withServers("DOWN", "MAINT", "DOWN", "UP"), "server-down"],
    "the stats socket has stopped responding": [{ ...world, balancers: { [balancer]: withoutStats } }, "server-down"],
  },
);

describe("if two members leave", () => {
  const { world: five, change: two } = removalPlanOf(5, [3, 4]);
  const codesOn = async (facts: World): Promise<string[]> =>
    (await verdictOn({ is: "quorum after removal", host, member }, facts, two)).reasons.map(({ code }) => code);

  it("the planned one may not go before one that has died", async () =>
    assert.deepEqual(await codesOn(withEtcd(five, { healthy: false }, master(4))), ["removal-order"]));

  it("a removal that is done needs nothing, even if the next one would be refused", async () => {
    const removed = withEtcd(five, ({ members }) => ({ members: members.toSpliced(3, 1) }));
    assert.deepEqual(await codesOn(withEtcd(removed, { healthy: false }, master(1))), []);
  });
});

it("a backup must be of the machine that answers, or else of the stored one", async () => {
  const { machineId } = requireMasterFacts(world, host).identity;
  const isMet = async ([facts, backedUp]: readonly [World, string]): Promise<boolean> =>
    (await verdictOn({ is: "backup and CAs kept", host }, facts, change, backedUp)).reasons.length === 0;
  const off = unreachable(world, host);
  const cases = [
    [world, machineId],
    [world, "stored"],
    [off, machineId],
    [off, "stored"],
  ] as const;
  assert.deepEqual(await Promise.all(cases.map(isMet)), [true, false, false, true]);
});

describe("the reason names what must be repaired", () => {
  const cases: [Need<RecheckedNeed>, World, RegExp][] = [
    [
      { is: "quorum while stopped", host, member },
      withUnhealthy(1, 3),
      /etcd is unhealthy on master-1\.example\.com\./,
    ],
    [
      { is: "etcd ready for member", host },
      withEtcd(withoutLast, { healthy: false }, master(1)),
      /^master-3\S+ cannot join .* master-1/,
    ],
    [
      { is: "other master in pools", balancer, host },
      withServers("DOWN", "DOWN", "DOWN", "UP"),
      /^On lb-1\S+ no server/,
    ],
  ];
  for (const [need, facts, reason] of cases)
    it(`for "${need.is}"`, async () =>
      assert.match(refusalTexts((await verdictOn(need, facts)).reasons).join(), reason));
});
