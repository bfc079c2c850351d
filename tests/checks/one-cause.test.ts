/** Tests that one fault gives exactly one refusal, despite its side effects on other components. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { memberCountRisks } from "../../providers/checks/broken-hosts.ts";
import { allWithRole } from "../../providers/engine/model/change-hosts.ts";
import type { World } from "../../providers/engine/model/world.ts";
import { isReachable } from "../../providers/formats/facts.ts";
import { preflightTexts as judge } from "../support/preflight.ts";
import {
  master,
  masterAddress,
  memberIdOf,
  removalPlanOf,
  unreachable,
  withBalancer,
  withCluster,
  withEtcd,
  withMaster,
} from "../support/world.ts";

const [lb0, lb1] = ["lb-0.example.com", "lb-1.example.com"];
const notReady = { ready: false, asked: "/healthz/ready", seen: "HTTP 500" };

/** Marks master `n` as DOWN in the pools, and removes it from the kubernetes service. */
const withoutApi = (world: World, n: number): World =>
  [lb0, lb1].reduce(
    (current, name) =>
      withBalancer(current, name, ({ stats }) => ({
        stats: (stats ?? []).map((row) => (row.server === `master${n}` ? { ...row, status: "DOWN" } : row)),
      })),
    withCluster(world, ({ endpoints }) => ({
      endpoints: { ...endpoints, addresses: endpoints.addresses.filter((address) => address !== masterAddress(n)) },
    })),
  );
/** Adds a survey of all etcd members in which the `dead` members did not respond. */
function surveyed(world: World, dead: readonly number[]): World {
  const members = Object.keys(world.hosts).map((name, n) => {
    const first = world.hosts[master(0)];
    const status = isReachable(first) ? first.etcd?.status : undefined;
    const answer = dead.includes(n) || status === undefined ? undefined : { ...status, memberId: memberIdOf(n) };
    const asked = { id: memberIdOf(n), url: `https://${masterAddress(n)}:2379`, hash: "none" as const };
    return [name, { ...asked, status: answer, seen: answer ? "" : "connection refused" }] as const;
  });
  return { ...world, survey: { through: master(0), looks: 1, revision: "900", members: Object.fromEntries(members) } };
}

const noEtcd = { etcd: undefined, etcdOutput: "nothing listens on port 2379" };
const causes: [what: string, broken: (world: World) => World, reason: RegExp][] = [
  [
    "an unhealthy etcd member",
    (world) => surveyed(withEtcd(world, { healthy: false, detail: "refused" }, master(1)), [1]),
    /^The etcd member on master-1.* must run a healthy etcd member\. Read the log .* You can retire master-1\.example\.com/,
  ],
  [
    "a stopped etcd member",
    (world) => surveyed(withMaster(world, master(1), noEtcd), [1]),
    /^The etcd member on master-1.* nothing listens on port 2379\. .* Read the log .* You can retire master-1\.example\.com/,
  ],
  [
    "a master whose containers are all stopped",
    (world) => withoutApi(surveyed(withMaster(world, master(1), { ...noEtcd, readiness: notReady }), [1]), 1),
    /^The etcd member on master-1.* nothing listens on port 2379\. By default, every remaining master/,
  ],
  [
    "a dead master",
    (world) => unreachable(withoutApi(surveyed(world, [1]), 1), master(1)),
    /^master-1\S+ is unreachable\. .*permanently lost, retire master-1\.example\.com .* asked to accept .*`host-gone:master-1/,
  ],
  [
    "an API that is not ready",
    (world) => withoutApi(withMaster(world, master(1), { readiness: notReady }), 1),
    /^The API server on master-1\.example\.com is not ready/,
  ],
  [
    "a member that never started",
    (world) =>
      surveyed(
        withEtcd(withMaster(world, master(1), noEtcd), ({ members }) => ({
          members: members.map((member) => (member.id === memberIdOf(1) ? { ...member, started: false } : member)),
        })),
        [1],
      ),
    /^The etcd member of master-1\.example\.com was added but has never started\. .* member 91bc3c398fb3c146 /,
  ],
  [
    "an outage of the whole etcd cluster",
    (world) => {
      const silent = [lb0, lb1].reduce((current, name) => withBalancer(current, name, { through: notReady }), world);
      const off = { ...noEtcd, readiness: notReady };
      const stopped = Object.keys(world.hosts).reduce(
        (current, name, n) => withoutApi(withMaster(current, name, off), n),
        silent,
      );
      return { ...stopped, cluster: { unreachable: "no API answers" } };
    },
    /^etcd seems to have lost its quorum: .*\nRun `[^`]*recover`/s,
  ],
  [
    "a load balancer that cannot be reached",
    (world) => unreachable(world, lb0),
    /^The load balancer lb-0\S+ is unreachable/,
  ],
  [
    "a haproxy that is stopped",
    (world) => withBalancer(world, lb0, { active: false, listening: false, through: notReady }),
    /^haproxy is not running on the load balancer lb-0\.example\.com/,
  ],
  [
    "a load balancer through which no API answers",
    (world) => withBalancer(world, lb0, { through: notReady }),
    /^The API does not respond through the load balancer lb-0\.example\.com/,
  ],
];

describe("one fault gives one refusal", () => {
  for (const [what, broken, reason] of causes)
    for (const [count, acknowledge] of [
      [4, []],
      [3, memberCountRisks],
    ] as const)
      it(`${what}, with ${count} masters`, () => {
        const { world, change } = removalPlanOf(count, [count - 1], acknowledge);
        const { refusals, transient } = judge(broken(world), change, allWithRole(change, "master"));
        const messages = [...refusals, ...transient];
        assert.equal(messages.length, 1, messages.join("\n"));
        assert.match(messages[0] ?? "", reason);
      });

  it("the broken master itself may be retired", () => {
    const { world, change } = removalPlanOf(4, [1]);
    const before = allWithRole(change, "master");
    const result = judge(surveyed(withMaster(world, master(1), noEtcd), [1]), change, before);
    assert.deepEqual([...result.refusals, ...result.transient], []);
  });

  it("members that run but cannot be queried neither make a quorum nor prove that it is lost", () => {
    const { world, change } = removalPlanOf(4, [3]);
    const two = [1, 2].reduce((current, n) => withMaster(current, master(n), { etcd: undefined }), world);
    const text = judge(two, change, allWithRole(change, "master")).refusals.join("\n");
    assert.match(text, /^Could not verify that enough etcd members are healthy\..* master-1\S+, master-2/m);
    assert.doesNotMatch(text, /too few healthy|lost (?:its )?quorum|recover`/);
  });

  it("retiring the broken masters is not offered if etcd has lost its quorum", () => {
    const { world, change } = removalPlanOf(4, [3]);
    const two = [1, 2].reduce((current, n) => withMaster(current, master(n), { ...noEtcd, listeners: [] }), world);
    const { refusals } = judge(two, change, allWithRole(change, "master"));
    assert.equal(refusals.length, 3, refusals.join("\n"));
    assert.doesNotMatch(refusals.join("\n"), /retire .* by deleting (?:its entry|their entries)/);
    assert.match(
      refusals.join("\n"),
      /^etcd has too few healthy members for a quorum\. Only 2 of 4 members are healthy, and the quorum is 3\. .* no member can be removed/m,
    );
  });
});
