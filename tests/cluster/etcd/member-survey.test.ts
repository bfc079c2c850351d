/**
 * Tests the script that surveys etcd's members, and the parsing and evaluation of its output. The survey against a real
 * etcd is tested in `tests/actions/etcd/collect.lab.test.ts`.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { describe, it } from "node:test";
import {
  type MemberSurvey,
  type SurveyedMember,
  commonRevision,
  compactRevisionsOf,
  groupsWithDifferentData,
  areMembersInSync,
  revisionOf,
  queryMembersScript,
  addMemberHashes,
  addMemberStatuses,
} from "../../../providers/cluster/etcd/member-survey.ts";
import { membersToQuery, observedMembers } from "../../../providers/engine/model/members.ts";
import { parseHashKv } from "../../../providers/formats/etcd/etcdctl-output.ts";
import { isReachable } from "../../../providers/formats/facts.ts";
import {
  type FakePart,
  changeWithout,
  etcdMemberIds,
  healthyWorld,
  master,
  masterAddress,
  memberIdOf,
  probeOutput,
  removalPlanOf,
  unreachable,
  withEtcd,
} from "../../support/world.ts";

const decimal = (hex: string): string => BigInt(`0x${hex}`).toString();
const hashJson = (hex: string, hash: number, compacted: number, revision = "7"): string =>
  `[{"Endpoint":"https://10.0.0.1:2379","HashKV":{"header":{"cluster_id":14841639068965178418,"member_id":${decimal(hex)},"revision":${revision},"raft_term":2},"hash":${hash}${compacted === 0 ? "" : `,"compact_revision":${compacted}`}}}]`;

describe("endpoint hashkv", () => {
  it("parses ids and numbers without losing precision", () =>
    assert.deepEqual(
      parseHashKv(`${hashJson("8e9e05c52164694d", 4294967295, 9007199254740992, "18014398509481985")}\n`),
      [
        {
          memberId: "8e9e05c52164694d",
          hash: "4294967295",
          compactRevision: "9007199254740992",
        },
      ],
    ));
  for (const [reported, read] of [
    [-1, "-1"],
    [0, "0"],
    [12, "12"],
  ] as const)
    it(`parses the compaction revision ${reported}`, () =>
      assert.equal(parseHashKv(hashJson("1", 1, reported))[0]?.compactRevision, read));
  for (const none of ["[]", "null"])
    it(`parses ${none} as an empty list`, () => assert.deepEqual(parseHashKv(none), []));
  const invalidCases: [what: string, text: string][] = [
    ["not JSON", "Error: unknown flag: --rev"],
    ["not a list", "{}"],
    ["cut off", hashJson("1", 1, 1).slice(0, 100)],
    ["no hash", hashJson("1", 1, 1).replace('"hash":1,', "")],
    ["an invalid hash", hashJson("1", 1, 1).replace('"hash":1', '"hash":"x"')],
    ["no member", hashJson("1", 1, 1).replace('"member_id":1,', "")],
    ["no endpoint", hashJson("1", 1, 1).replace("https://10.0.0.1:2379", "")],
    ["an invalid compaction revision", hashJson("1", 1, 1).replace('"compact_revision":1', '"compact_revision":"x"')],
    ["a list that contains null", "[null]"],
  ];
  for (const [what, text] of invalidCases)
    it(`refuses the output: ${what}`, () =>
      assert.throws(() => parseHashKv(text), {
        name: "Refusal",
        message: /endpoint hashkv|printed the id "", but a decimal number/,
      }));
});

describe("the members to survey", () => {
  const { world, change } = removalPlanOf(4, [3]);
  const surveyed = (state = world) => Object.entries(membersToQuery(state, change)).map(([name, { id }]) => [name, id]);
  const all = [3, 0, 1, 2].map((n) => [master(n), memberIdOf(n)]);
  it("include every declared host that is a member", () => {
    assert.deepEqual(surveyed(), all);
    assert.equal(membersToQuery(world, change)[master(1)]?.url, `https://${masterAddress(1)}:2379`);
  });
  it("are queried at their declared address, not the one in the member list", () => {
    const state = withEtcd(world, ({ members }) => ({
      members: members.map((member) => ({ ...member, clientURLs: ["https://10.66.66.66:2379"] })),
    }));
    assert.deepEqual(membersToQuery(state, change), membersToQuery(world, change));
  });
  it("exclude members that are unstarted, undeclared or ambiguous", () => {
    const state = withEtcd(world, ({ members: [first, second, third, ...more] }) => ({
      members: [
        ...(first ? [{ ...first, started: false }] : []),
        ...(second ? [second, { ...second, id: "abc" }] : []),
        ...(third ? [{ ...third, name: "undeclared", peerURLs: ["https://10.9.9.9:2380"] }] : []),
        ...more,
      ],
    }));
    assert.deepEqual(surveyed(state), [all[0]]);
  });
  it("include a host that SSH cannot reach, because its etcd may still respond", () =>
    assert.deepEqual(surveyed(unreachable(world, master(3))), all));
  it("are empty if no host could list the members", () =>
    assert.deepEqual(surveyed(withEtcd(world, { healthy: false })), []));
});

describe("the survey script", () => {
  const script = queryMembersScript("10.0.0.10", ["https://10.0.0.10:2379", "https://[fd00::1]:2379"], "42; reboot");
  it("makes one parallel call for each endpoint, with every argument quoted", () =>
    assert.deepEqual(
      script.split("\n").filter((line) => line.startsWith("say ")),
      [
        "say hash:0 at https://10.0.0.10:2379 endpoint hashkv --rev '42; reboot' -w json &",
        "say hash:1 at 'https://[fd00::1]:2379' endpoint hashkv --rev '42; reboot' -w json &",
      ],
    ));
  it("passes --endpoints once per call, because a second flag would add to the first", () =>
    assert.equal(/^at\(\).*$/m.exec(script)?.[0].match(/--endpoints/g)?.length, 1));
});

const members = {
  a: { id: "8e9e05c52164694d", url: "https://a:2379" },
  b: { id: "91bc3c398fb3c146", url: "https://b:2379" },
};
const statusJson = (hex: string, revision: string) =>
  `[{"Endpoint":"https://a:2379","Status":{"header":{"cluster_id":1,"member_id":${decimal(hex)}${revision === "" ? "" : `,"revision":${revision}`}},"version":"3.2.32","leader":1}}]\n`;
const [a, b] = [members.a.id, members.b.id];

describe("parsing the members' responses", () => {
  const cases: [what: string, answers: Record<string, FakePart>, revisions: string[], seen: (string | RegExp)[]][] = [
    ["both", { "status:0": [statusJson(a, "7"), 0], "status:1": [statusJson(b, "8"), 0] }, ["7", "8"], ["", ""]],
    [
      "a warning before the JSON",
      { "status:0": [`{"level":"warn","msg":"x"}\n${statusJson(a, "7")}`, 0], "status:1": [statusJson(b, "8"), 0] },
      ["7", "8"],
      ["", ""],
    ],
    [
      "a dead member",
      {
        "status:0": [statusJson(a, "7"), 0],
        "status:1": ['{"level":"warn"}\nFailed to get it\nError: context deadline exceeded\n[]\n', 1],
      },
      ["7", ""],
      ["", "context deadline exceeded"],
    ],
    ["no answer at all", {}, ["", ""], ["no response", "no response"]],
    [
      "nothing printed, as master-exec does without its pod",
      { "status:0": ["", 0], "status:1": ["\n", 0] },
      ["", ""],
      ["no response", "no response"],
    ],
    [
      "terminal control characters",
      { "status:0": ["\x1b[2JError: \x1b[31mboo\n", 1], "status:1": [statusJson(b, "8"), 0] },
      ["", "8"],
      ["\\x1b[2JError: \\x1b[31mboo", ""],
    ],
    [
      "another member answers",
      { "status:0": [statusJson(b, "7"), 0], "status:1": [statusJson(b, "8"), 0] },
      ["", "8"],
      [
        `The wrong etcd member responds at this address: its ID is ${b} instead of ${a}. Find the host of each ID with \`etcdctl member list\`, and check their addresses in the stack configuration.`,
        "",
      ],
    ],
    [
      "truncated output",
      { "status:0": [statusJson(a, "7").slice(0, 50), 0], "status:1": [statusJson(b, "8"), 0] },
      ["", "8"],
      [/Could not parse the output of `etcdctl endpoint status`/, ""],
    ],
    ["no revision", { "status:0": [statusJson(a, ""), 0], "status:1": [statusJson(b, '"x"'), 0] }, ["", ""], ["", ""]],
  ];
  for (const [what, answers, revisions, seen] of cases)
    it(what, () => {
      const found = Object.values(addMemberStatuses(members, probeOutput(answers)));
      assert.deepEqual(
        found.map(({ status }) => revisionOf(status)),
        revisions,
      );
      for (const [n, entry] of seen.entries())
        if (typeof entry === "string") assert.equal(found[n]?.seen, entry);
        else assert.match(found[n]?.seen ?? "", entry);
    });

  const statuses = addMemberStatuses(
    members,
    probeOutput({ "status:0": [statusJson(a, "7"), 0], "status:1": [statusJson(b, "8"), 0] }),
  );
  const fixture34 = new URL("../../fixtures/etcdctl/v3.4-endpoint-hashkv-of-3.2.txt", import.meta.url);
  const unsupportedCases: [by: string, said: string][] = [
    ["etcdctl 3.2", "Error: unknown flag: --rev\n"],
    ["etcdctl 3.2, which prints its help", "NAME:\n\tendpoint - Endpoint related commands\n"],
    ["an older command line", 'Error: unknown command "hashkv" for "etcdctl endpoint"\n'],
    ["etcd 3.2", "Error: rpc error: code = Unimplemented desc = unknown method HashKV\n"],
    ["etcd 3.2, queried by etcdctl 3.4", readFileSync(fixture34, "utf8")],
    ["etcd 3.1", "Error: unknown method HashKV for service etcdserverpb.Maintenance\n"],
  ];
  for (const [by, text] of unsupportedCases)
    it(`treats hashing as unsupported by ${by}`, () => {
      const found = addMemberHashes(statuses, probeOutput({ "hash:0": [text, 1], "hash:1": [hashJson(b, 5, -1), 0] }));
      assert.deepEqual([found["a"]?.hash, found["a"]?.status, found["a"]?.seen], ["none", statuses["a"]?.status, ""]);
      assert.deepEqual(found["b"]?.hash !== "none" && found["b"]?.hash?.hash, "5");
    });
  it("keeps the status and reports the error if hashing fails", () => {
    const reason = "etcdserver: mvcc: required revision has been compacted";
    const found = addMemberHashes(
      statuses,
      probeOutput({ "hash:0": [`Error: ${reason}\n[]\n`, 1], "hash:1": [hashJson(b, 5, -1), 0] }),
    );
    assert.deepEqual(
      [found["a"]?.hash, found["a"]?.status, found["a"]?.seen],
      [undefined, statuses["a"]?.status, reason],
    );
  });
});

/**
 * Builds a survey from short specs. `7:5@3` is revision 7 with hash 5 at compaction 3, `7` has no hash, `?` did not
 * respond, and `7!` failed to hash its revision.
 */
function surveyFrom(...spec: string[]): MemberSurvey {
  const found = spec.map((spec, n): [string, SurveyedMember] => {
    const [, revision = "", hash, compacted = ""] = /^(\d*)!?(?::(\d+)@(-?\d+))?/.exec(spec) ?? [];
    const at = { id: etcdMemberIds[n] ?? "", url: `https://m${n}:2379` };
    const [status] =
      revision === ""
        ? []
        : Object.values(addMemberStatuses({ m: at }, probeOutput({ "status:0": [statusJson(at.id, revision), 0] })));
    const hashed = hash === undefined ? undefined : parseHashKv(hashJson(at.id, Number(hash), Number(compacted)))[0];
    return [
      `m${n}`,
      {
        ...at,
        status: status?.status,
        hash: hashed,
        seen: spec.endsWith("!") ? "required revision is a future revision" : "",
      },
    ];
  });
  return { through: "m0", looks: 1, revision: "7", members: Object.fromEntries(found) };
}

describe("evaluating a survey", () => {
  const cases: [what: string, picture: string[], common: string, groups: string[][], settled: boolean][] = [
    ["all hashes are equal", ["7:5@3", "7:5@3", "7:5@3"], "7", [], true],
    ["hashes are compared at the lowest revision", ["9:5@3", "7:5@3", "8:5@3"], "7", [], true],
    ["a member is behind by exactly the allowed amount", ["1007:5@3", "7:5@3"], "7", [], true],
    ["a member that is far behind is not waited for", ["1009:5@3", "8!", "1010:5@3"], "1009", [], false],
    ["one hash differs", ["7:5@3", "7:6@3", "7:5@3"], "7", [["m0", "m2"], ["m1"]], false],
    ["all hashes differ", ["7:5@3", "7:6@3", "7:4@3"], "7", [["m0"], ["m1"], ["m2"]], false],
    ["compacted differently: not compared", ["7:5@3", "7:6@4"], "7", [], false],
    ["compacted differently, and one differs", ["7:5@3", "7:6@4", "7:7@4"], "7", [["m1"], ["m2"]], false],
    ["one member does not answer", ["7:5@3", "?", "7:5@3"], "7", [], true],
    ["one member was compacted between the queries", ["7:5@3", "7!"], "7", [], false],
    ["no hashes", ["7", "7"], "7", [], true],
    ["no member answers", ["?", "?"], "", [], true],
    ["revisions above 2^53", ["9007199254740993:5@3", "9007199254740992:5@3"], "9007199254740992", [], true],
  ];
  for (const [what, spec, common, groups, settled] of cases)
    it(what, () => {
      const survey = surveyFrom(...spec);
      assert.equal(commonRevision(survey.members), common);
      assert.deepEqual(
        groupsWithDifferentData(survey).map(({ names }) => names),
        groups,
      );
      assert.equal(areMembersInSync(survey), settled);
    });
  it("lists each compaction revision once", () =>
    assert.deepEqual(compactRevisionsOf(surveyFrom("7:5@3", "7:5@-1", "7:5@3").members), ["3", "-1"]));
});

describe("the observed members", () => {
  const change = changeWithout(4, [3]);
  const observed = (state = healthyWorld(4, [master(3)])) => {
    const view = state.hosts[master(0)];
    assert.ok(isReachable(view) && view.etcd !== undefined);
    return observedMembers(state, change, view.etcd);
  };
  const surveyedMember = (id: string, revision: string, version: string): SurveyedMember => {
    const text = statusJson(id, revision).replace("3.2.32", version);
    const [member] = Object.values(addMemberStatuses({ m: { id, url: "x" } }, probeOutput({ "status:0": [text, 0] })));
    assert.ok(member);
    return member;
  };
  it("have no revision without a survey, because each host was queried at a different time", () =>
    assert.deepEqual(
      observed().map(({ revision, version }) => [revision, version]),
      [0, 1, 2, 3].map(() => ["", "3.2.32"]),
    ));
  it("take their revision and version from the survey, if the member id matches", () => {
    const survey = {
      ...surveyFrom(),
      members: {
        [master(0)]: surveyedMember(memberIdOf(0), "71", "3.4.23"),
        [master(1)]: surveyedMember("abc", "72", "3.4.23"),
      },
    };
    assert.deepEqual(
      observed({ ...healthyWorld(4, [master(3)]), survey }).map(({ revision, version }) => [revision, version]),
      [["71", "3.4.23"], ...[1, 2, 3].map(() => ["", "3.2.32"])],
    );
  });
  for (const version of ["", "3", "\x1b[2J3.4.1", "three.four"])
    it(`ignore the invalid version "${JSON.stringify(version)}"`, () => {
      const state = withEtcd(healthyWorld(4), ({ status }) => ({ status: status && { ...status, version } }));
      assert.deepEqual(
        observed(state).map((member) => member.version),
        ["", "", "", ""],
      );
    });
});
