/** Tests the etcd health checks other than quorum, and the full list of reasons not to remove a member. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { checkEtcdHealth, etcdRefusals, refuseExpiringCerts } from "../../../providers/actions/etcd/health.ts";
import type { MemberSurvey, SurveyedMember } from "../../../providers/cluster/etcd/member-survey.ts";
import { withLeaving, withMembersMarkedDown } from "../../../providers/engine/model/change-edits.ts";
import { requireMasterFacts } from "../../../providers/engine/model/planner.ts";
import type { Change, World } from "../../../providers/engine/model/world.ts";
import type { EndpointHash } from "../../../providers/formats/etcd/etcdctl-output.ts";
import { asEtcdMembers } from "../../../providers/formats/roles.ts";
import { refusalTexts } from "../../../providers/formats/text/refusal.ts";
import { withRefusalMessages, preflightTexts as judge, checkedRefusals } from "../../support/preflight.ts";
import {
  changeWithout,
  master,
  masterAddress,
  mastersOf,
  memberIdOf,
  probedAt,
  removalPlanOf,
  unreachable,
  withEtcd,
  withMaster,
} from "../../support/world.ts";

const bothRisks = ["below-three-masters", "even-members"];
const { world, change } = removalPlanOf(4, [3]);
const withUnhealthyMember = (n: number) => withEtcd(world, { healthy: false, detail: "refused" }, master(n));

interface MemberResponse {
  readonly revision?: string;
  readonly version?: string;
  /** The value `none` means that the member's etcd cannot hash its data. */
  readonly hash?: string | undefined;
  readonly compacted?: string;
  readonly dead?: string;
}
/** Returns the survey result of the n-th member. */
function surveyedMember(
  n: number,
  { revision = "900", version = "3.2.32", hash = "77", compacted = "3", dead = "", ...more }: MemberResponse,
): SurveyedMember {
  const url = `https://${masterAddress(n)}:2379`;
  if (dead !== "") return { id: memberIdOf(n), url, status: undefined, hash: undefined, seen: dead };
  const base = { endpoint: url, memberId: memberIdOf(n), revision };
  const hashed: EndpointHash = { ...base, hash, compactRevision: compacted };
  const none = "hash" in more && more.hash === undefined;
  return {
    id: memberIdOf(n),
    url,
    status: { ...base, clusterId: "1", leaderId: memberIdOf(0), version, dbSize: 1 },
    hash: hash === "none" ? "none" : none ? undefined : hashed,
    seen: "",
  };
}
const failedHash = (n: number, seen: string): SurveyedMember => ({ ...surveyedMember(n, {}), hash: undefined, seen });
/** Returns the healthy World with a survey in which all members agree, except for those in `over`. */
const withSurvey = (over: Record<number, SurveyedMember> = {}, state: World = world): World => {
  const members = Object.fromEntries([0, 1, 2, 3].map((n) => [master(n), over[n] ?? surveyedMember(n, {})]));
  const survey: MemberSurvey = { through: master(0), looks: 3, revision: "900", members };
  return { ...state, survey };
};
const withCertificateExpiry = (seconds: number, file: string, n: number, state: World = world): World =>
  withMaster(state, master(n), ({ certificates }) => ({
    certificates: certificates.map((certificate) =>
      certificate.path === `/etc/etcd/${file}.crt` ? { ...certificate, ends: probedAt + seconds } : certificate,
    ),
  }));
const day = 86_400;

/** Asserts that each message matches its pattern, and that there are no other messages. */
function assertMessages(found: readonly string[] = [], sentences: readonly RegExp[]): void {
  assert.equal(found.length, sentences.length, `\n${found.join("\n")}`);
  for (const [n, sentence] of sentences.entries()) assert.match(found[n] ?? "", sentence);
}

const renew = "To renew, run openshift-ansible's .*`playbooks/openshift-etcd/redeploy-certificates\\.yml`\\. ";
const cases: [what: string, state: World, refusals: RegExp[], passing: RegExp[], notes: RegExp[]][] = [
  ["a healthy cluster whose members were not surveyed", world, [], [], []],
  ["a healthy cluster", withSurvey(), [], [], []],
  [
    "differing data",
    withSurvey({ 1: surveyedMember(1, { hash: "78" }), 3: surveyedMember(3, { hash: "78" }) }),
    [
      /^The etcd members hold different data, so at least one member is corrupt\. .* at revision 900 still differed after 3 checks:\n- master-0\.example\.com and master-2\.example\.com: 77\n- master-1\.example\.com and master-3\.example\.com: 78\nFind out which/,
    ],
    [],
    [],
  ],
  ["a dead leaving member", withSurvey({ 3: surveyedMember(3, { dead: "context deadline exceeded" }) }), [], [], []],
  [
    "a remaining member that does not answer the others",
    withSurvey({ 1: surveyedMember(1, { dead: "connection refused" }) }),
    [],
    [
      /^Could not query the etcd member of master-1\.example\.com\. .* cannot verify that the member is in sync .* The query from master-0\.example\.com to https:\/\/192\.168\.55\.12:2379 failed\. Cause: connection refused\. Make sure that the etcd member of master-1\.example\.com responds at/,
    ],
    [],
  ],
  [
    "a survey that failed completely",
    { ...world, survey: { unknown: "master-0: connection lost\x1b[2J" } },
    [],
    [
      /^Could not check whether the etcd members are in sync\. No etcd member is removed without this check\. Cause: master-0: connection lost\\x1b\[2J\. Check that etcd responds on the remaining hosts, then run `pulumi up` again\.$/,
    ],
    [],
  ],
  [
    "an etcd without hashes",
    withSurvey(Object.fromEntries([0, 1, 2, 3].map((n) => [n, surveyedMember(n, { hash: "none" })]))),
    [],
    [],
    [
      /^Could not verify that all etcd members hold the same data: this etcd version cannot compute a data hash \(etcd 3\.3 or later can\)\. No action is needed\.$/,
    ],
  ],
  [
    "one member without hashes",
    withSurvey({ 2: surveyedMember(2, { hash: "none" }) }),
    [],
    [],
    [/same data: etcd on master-2\.example\.com cannot compute a data hash/],
  ],
  [
    "a hash that failed",
    withSurvey({ 2: failedHash(2, "context deadline exceeded") }),
    [],
    [],
    [
      /^Could not verify .* same data\. This does not block the run\. .* No data hash was returned by master-2\.example\.com \(context deadline exceeded\)\.$/,
    ],
  ],
  [
    "members compacted at different revisions",
    withSurvey({ 2: surveyedMember(2, { compacted: "5", hash: "99" }) }),
    [],
    [],
    [
      /^Could not verify .* same data\. .* In all 3 attempts, the members had compacted their history at different revisions\.$/,
    ],
  ],
  [
    "different patch versions",
    withSurvey({ 2: surveyedMember(2, { version: "3.2.33" }) }),
    [],
    [],
    [
      /^The etcd members run different patch versions, which does not block this run: 3\.2\.32 on master-0\.example\.com, .*, 3\.2\.33 on master-2\.example\.com, /,
    ],
  ],
  [
    "an expired certificate",
    withCertificateExpiry(-1, "peer", 1),
    [
      new RegExp(
        `^The certificate /etc/etcd/peer\\.crt on master-1\\.example\\.com expired on 2023-11-15T23:13Z according to that host's clock\\. With an expired certificate, etcd on master-1\\.example\\.com stops working\\. ${renew}`,
      ),
    ],
    [],
    [],
  ],
  [
    "certificates that expire within a week",
    withCertificateExpiry(7 * day - 1, "ca", 0, withCertificateExpiry(3600, "server", 2)),
    [
      new RegExp(
        `^The certificate /etc/etcd/ca\\.crt on master-0\\.example\\.com expires on 2023-11-22T23:13Z, in 6 days, according to .*\\. ${renew}`,
      ),
      /^The certificate \/etc\/etcd\/server\.crt on master-2\.example\.com expires on .*, in less than a day, according/,
    ],
    [],
    [],
  ],
  [
    "a certificate that the API reads when it starts",
    withMaster(world, master(1), ({ certificates }) => ({
      certificates: [...certificates, { path: "/etc/origin/master/master.server.crt", ends: probedAt - day }],
    })),
    [
      /^The certificate \/etc\/origin\/master\/master\.server\.crt on master-1\.example\.com expired on .* API server .* would not start again after a restart\. To renew, /,
    ],
    [],
    [],
  ],
  [
    "certificates that expire within a month",
    withCertificateExpiry(7 * day, "peer", 1, withCertificateExpiry(30 * day - 1, "ca", 2)),
    [],
    [],
    [
      /^The certificate \/etc\/etcd\/peer\.crt on master-1\.example\.com expires on .*, in 7 days, according to that host's clock\. Renew the certificate with openshift-ansible\.$/,
      /^The certificate \/etc\/etcd\/ca\.crt on master-2\.example\.com expires on .*, in 29 days, according to that host's clock\. Renew the certificate with openshift-ansible\.$/,
    ],
  ],
  ["a certificate that is valid for a month or more", withCertificateExpiry(30 * day, "peer", 1), [], [], []],
  ["an expired certificate on a leaving host", withCertificateExpiry(-day, "peer", 3), [], [], []],
  [
    "an expired certificate on an unreachable leaving host",
    unreachable(withCertificateExpiry(-day, "peer", 3), master(3)),
    [],
    [],
    [],
  ],
  [
    "a host without openssl",
    withMaster(world, master(1), { openssl: false, certificates: [] }),
    [],
    [],
    [/^Could not check when the etcd certificates on master-1\.example\.com expire, because openssl is not installed/],
  ],
  [
    "certificates that are missing or cannot be parsed",
    withMaster(world, master(1), ({ certificates }) => ({
      certificates: certificates
        .slice(0, 2)
        .map((certificate, n) => (n === 0 ? { ...certificate, ends: undefined } : certificate)),
    })),
    [],
    [],
    [
      /^Could not read the expiry date of \/etc\/etcd\/peer\.crt, \/etc\/etcd\/ca\.crt on master-1\.example\.com\. Check this manually\.$/,
    ],
  ],
  [
    "a host whose clock is not known",
    withMaster(withCertificateExpiry(-day, "peer", 1), master(1), ({ identity }) => ({
      identity: { ...identity, time: 0 },
    })),
    [],
    [],
    [
      /^Could not check whether the etcd certificates on master-1\.example\.com have expired, because the clock of that host could not be read\. Check this manually\.$/,
    ],
  ],
];
describe("etcd's health", () => {
  for (const [what, state, refusals, transient, notes] of cases)
    it(what, () => {
      const found = withRefusalMessages(checkEtcdHealth(state, change));
      assertMessages(found.refusals, refusals);
      assertMessages(found.transient, transient);
      assertMessages(found.notes, notes);
      // Each of these is also a reason not to remove a member now, and Preflight reports each once.
      assertMessages(refusalTexts(checkedRefusals(etcdRefusals(state, change))), [...refusals, ...transient]);
      const result = judge(state, change, mastersOf(4));
      for (const message of [...(found.refusals ?? []), ...(found.transient ?? []), ...(found.notes ?? [])])
        assert.equal(
          [...result.refusals, ...result.transient, ...result.notes].filter((each) => each === message).length,
          1,
        );
    });

  const sick = withSurvey(
    { 1: surveyedMember(1, { hash: "78" }), 2: surveyedMember(2, { dead: "refused" }) },
    withCertificateExpiry(-day, "peer", 1),
  );
  const idle: [what: string, state: World, of: Change][] = [
    ["no master is being retired", sick, changeWithout(4, [])],
    [
      "the member that leaves is gone already",
      withEtcd(sick, ({ members }) => ({ members: members.slice(0, 3) })),
      change,
    ],
  ];
  for (const [what, state, of] of idle)
    it(`refuses nothing, but reports the certificate, if ${what}`, () => {
      const found = withRefusalMessages(checkEtcdHealth(state, of));
      assert.deepEqual([found.refusals ?? [], found.transient ?? []], [[], []]);
      assertMessages(found.notes, [/^The certificate \/etc\/etcd\/peer\.crt on master-1\.example\.com expired on/]);
      assert.deepEqual(etcdRefusals(state, of), []);
    });
});

describe("expiring certificates", () => {
  const [peer, etcdCa, api] = ["/etc/etcd/peer.crt", "/etc/etcd/ca.crt", "/etc/origin/master/master.server.crt"];
  const withOnly = (state: World, n: number, paths: readonly string[], seconds = 0): World =>
    withMaster(state, master(n), { certificates: paths.map((path) => ({ path, ends: probedAt + seconds })) });

  it("are renewed with the playbooks for those of the same host and kind", () => {
    const { refusals = [] } = checkEtcdHealth(withOnly(withOnly(world, 0, [etcdCa, peer, api]), 1, [peer]), change);
    const [newCa, newCertificates] = ["openshift-etcd/redeploy-ca", "openshift-etcd/redeploy-certificates"];
    assert.deepEqual(
      refusals.map(({ message }) => message.match(/(?<=playbooks\/)[^.]+/g)),
      [
        [newCa, newCertificates],
        [newCa, newCertificates],
        ["openshift-master/redeploy-certificates"],
        [newCertificates],
      ],
    );
  });

  it("count only for the API on a master whose member does not run", () => {
    const { refusals, notes } = checkEtcdHealth(
      withOnly(world, 1, [peer, api]),
      withMembersMarkedDown(change, [master(1)]),
    );
    assert.deepEqual([refusals?.map(({ about }) => about), notes], [[`${master(1)} ${api}`], []]);
  });

  it("are not reported for an unreachable host", () =>
    assert.deepEqual(checkEtcdHealth(unreachable(world, master(1)), change).notes, []));

  it("prevent a join only in their last 7 days, and not if their expiry is unknown", () => {
    const refusalsAt = (seconds: number) =>
      refuseExpiringCerts(master(1), requireMasterFacts(withOnly(world, 1, [peer], seconds), master(1)));
    assert.deepEqual(
      [7 * day, 7 * day - 1, day].map((seconds) =>
        refusalsAt(seconds).map(({ message }) => /in \d \w+/.exec(message)?.[0]),
      ),
      [[], ["in 6 days"], ["in 1 day"]],
    );
  });
});

it("different minor versions are not noted as harmless patch versions", () =>
  assert.deepEqual(checkEtcdHealth(withSurvey({ 2: surveyedMember(2, { version: "3.3.27" }) }), change).notes, []));

describe("if two of four masters leave only etcd", () => {
  const leaving = asEtcdMembers({ [master(2)]: masterAddress(2), [master(3)]: masterAddress(3) });
  const twoLeave = withLeaving(changeWithout(4, []), leaving);
  for (const [who, differing, codes] of [
    ["one leaving member", [3], []],
    ["both leaving members, so that no majority agrees", [2, 3], ["data-differs"]],
    ["one remaining member", [1], ["data-differs"]],
  ] as const)
    it(`${codes.length === 0 ? "accepts" : "refuses"} another hash on ${who}`, () => {
      const state = withSurvey(Object.fromEntries(differing.map((n) => [n, surveyedMember(n, { hash: "78" })])));
      const { refusals = [] } = checkEtcdHealth(state, twoLeave);
      assert.deepEqual(
        refusals.map(({ code }) => code),
        codes,
      );
    });
});

describe("every reason not to remove a member now", () => {
  const reasons: [what: string, state: World, sentences: RegExp[]][] = [
    [
      "an unhealthy remaining member",
      withUnhealthyMember(1),
      [
        /^etcd member master-1\.example\.com \(91bc3c398fb3c146\) is not healthy\. This blocks the planned removal of a different member/,
      ],
    ],
    [
      "no member can be queried",
      withEtcd(world, { healthy: false }),
      [/^Could not read the etcd member list from any remaining host\./],
    ],
    [
      "an alarm",
      withEtcd(world, { alarms: [{ memberId: memberIdOf(3), alarm: "NOSPACE" }] }),
      [/master-3\.example\.com \(ed4f0efd277d7599\) has an active alarm: NOSPACE/],
    ],
    [
      "a remaining member that is far behind, and mixed versions",
      withSurvey({
        1: surveyedMember(1, { revision: "100", version: "3.3.27" }),
        2: surveyedMember(2, { revision: "1200" }),
      }),
      [
        /^etcd member master-1\.example\.com .* is 1100 revisions behind\. It is at revision 100, but the newest revision is 1200\. This blocks the planned removal of a different member/,
        /different versions .*\n- master-0/,
      ],
    ],
    [
      "a remaining member that is a learner",
      withEtcd(world, ({ members }) => ({
        members: members.map((member) => (member.id === memberIdOf(2) ? { ...member, learner: true } : member)),
      })),
      [
        /^etcd member master-2.* is a non-voting learner\. This blocks the planned removal of a different member/,
        /`below-three-masters`/,
        /`even-members`/,
      ],
    ],
    [
      "two members match one host",
      withEtcd(world, ({ members }) => ({
        members: members.map((member) =>
          member.id === memberIdOf(2) ? { ...member, peerURLs: ["https://192.168.55.12:2380"] } : member,
        ),
      })),
      [/^2 etcd members belong to master-1/],
    ],
  ];
  for (const [what, state, sentences] of reasons)
    it(what, () => assertMessages(refusalTexts(checkedRefusals(etcdRefusals(state, change))), sentences));
  it("refuses a plan whose order is no longer safe", () => {
    const { world: five, change: two } = removalPlanOf(6, [4, 5], bothRisks);
    const state = withEtcd(five, { healthy: false }, master(5));
    const three = changeWithout(6, [3, 4, 5], bothRisks);
    assert.deepEqual(etcdRefusals(state, two, [master(4), master(5)]), []);
    assert.deepEqual(etcdRefusals(state, three, [master(5)]), []);
    const weak = withEtcd(removalPlanOf(5, [3, 4]).world, { healthy: false }, master(4));
    assertMessages(refusalTexts(checkedRefusals(etcdRefusals(weak, changeWithout(5, [3, 4]), [master(3)]))), [
      /^It is not safe to remove master-3\.example\.com from etcd before master-4\.example\.com\. .* 3 of 4 members are healthy, and one more failure breaks quorum/,
    ]);
  });
});

it("an unhealthy member's missing answer is left to the check of its health", () => {
  const state = withSurvey({ 1: surveyedMember(1, { dead: "refused" }) }, withUnhealthyMember(1));
  assert.deepEqual(checkEtcdHealth(state, change).transient, []);
});
