import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import {
  type ObservedMember,
  type QuorumState,
  decideRemovals,
  faultTolerance,
  maxMemberLag,
  quorum,
  quorumState,
  type RemovalDecision,
  unverifiedQuorum,
} from "../../../providers/cluster/etcd/quorum.ts";
import { refusalTexts } from "../../../providers/formats/text/refusal.ts";
import { fc } from "../../support/fast-check.ts";
import { samples } from "../../support/samples.ts";

const BOTH_RISKS = ["below-three-masters", "even-members"];

const orderOf = ({ removals }: RemovalDecision): string[] => removals.map(({ name }) => name);
const goOrRefuse = ({ reasons }: RemovalDecision): string => (reasons.length > 0 ? "refuse" : "go");

/**
 * Builds members from a spec such as `"a* b c! d?"`. The marks are: `*` leader, `!` unhealthy, `?` unstarted, `~`
 * alarm, `^` learner, `-` far behind, and `=3.3.1` for the version.
 */
function cluster(spec: string): ObservedMember[] {
  return spec.split(" ").map((word, index) => ({
    name: word.replace(/=.*/, "").replace(/\W/g, ""),
    id: (index + 10).toString(16),
    started: !word.includes("?"),
    healthy: !/[!?]/.test(word),
    leader: word.includes("*"),
    learner: word.includes("^"),
    alarms: word.includes("~") ? ["NOSPACE"] : [],
    version: /=(.*)/.exec(word)?.[1] ?? (/[!?]/.test(word) ? "" : "3.2.32"),
    revision: /[!?]/.test(word) ? "" : word.includes("-") ? "9007199254740992" : "9007199254741993",
  }));
}

/** Allowed removals, with the expected quorum state after each step, and the fault tolerance before and after. */
const ACCEPTED: [
  picture: string,
  leaving: string[],
  acknowledge: string[],
  removals: string[],
  before: number,
  after: number,
][] = [
  ["a* b c d", ["d"], [], ["d: 4/4 3+1 → 3/3 2+1"], 1, 1],
  ["a* b c d!", ["d"], [], ["d: 3/4 3+0 → 3/3 2+1"], 0, 1],
  ["a b c d* e", ["c", "d"], [], ["c: 5/5 3+2 → 4/4 3+1", "d: 4/4 3+1 → 3/3 2+1"], 2, 1],
  ["a* b c d e!", ["a", "e"], [], ["e: 4/5 3+1 → 4/4 3+1", "a: 4/4 3+1 → 3/3 2+1"], 1, 1],
  [
    "a* b! c d e",
    ["c", "a", "b"],
    BOTH_RISKS,
    ["b: 4/5 3+1 → 4/4 3+1", "c: 4/4 3+1 → 3/3 2+1", "a: 3/3 2+1 → 2/2 2+0"],
    1,
    0,
  ],
  ["a* b c", ["c"], BOTH_RISKS, ["c: 3/3 2+1 → 2/2 2+0"], 1, 0],
  ["a b*", ["b"], ["below-three-masters"], ["b: 2/2 2+0 → 1/1 1+0"], 0, 0],
  ["a* b c d?", ["d"], [], ["d: 3/4 3+0 → 3/3 2+1"], 0, 1],
  ["a* b c d^ e!", ["d", "e"], [], ["e: 3/4 3+0 → 3/3 2+1", "d: 3/3 2+1 → 3/3 2+1"], 0, 1],
  ["a* b c d^!", ["d"], [], ["d: 3/3 2+1 → 3/3 2+1"], 1, 1],
  ["a* b c d^?", ["d"], [], ["d: 3/3 2+1 → 3/3 2+1"], 1, 1],
  ["a*=3.4.1 b=3.4.27 c=3.4.27 d", ["x"], [], [], 1, 1],
  ["a*=3.4.1 b=3.4.27 c=3.4.27 d!", ["d"], [], ["d: 3/4 3+0 → 3/3 2+1"], 0, 1],
  ["a* b c d-", ["d"], [], ["d: 4/4 3+1 → 3/3 2+1"], 1, 1],
  ["a* b c", ["x"], [], [], 1, 1],
  ["a* b! c~ d? e^- f!=3.9", [], [], [], -1, -1],
];
const describeState = ({ members, healthy, quorum, tolerance }: QuorumState): string =>
  `${healthy}/${members} ${quorum}+${tolerance}`;
for (const [spec, leaving, acknowledge, removals, before, after] of ACCEPTED) {
  test(`allows removing ${leaving.join(" ") || "nobody"} from ${spec}`, () => {
    const members = cluster(spec);
    const decision = decideRemovals({ members, leaving, acknowledge });
    assert.deepEqual(decision.reasons, []);
    assert.deepEqual(
      decision.removals.map(
        (removal) => `${removal.name}: ${describeState(removal.before)} → ${describeState(removal.after)}`,
      ),
      removals,
    );
    assert.deepEqual(
      decision.removals.map(({ id }) => members.find((member) => member.id === id)?.name),
      orderOf(decision),
    );
    assert.deepEqual(
      orderOf(decision),
      removals.map((removal) => removal.charAt(0)),
    );
    const staying = members.filter(({ name }) => !leaving.includes(name));
    assert.deepEqual([quorumState(members).tolerance, quorumState(staying).tolerance], [before, after]);
  });
}

const REFUSED: [what: string, picture: string, leaving: string[], acknowledge: string[], reasons: RegExp[]][] = [
  ["both risks at once", "a* b c", ["c"], [], [/^Only 2 masters .*`below-three-masters`/, /`even-members`/]],
  ["a risk that is not acknowledged", "a* b c", ["c"], ["even-members"], [/`below-three-masters`/]],
  [
    "an even count",
    "a* b c d e",
    ["e"],
    [],
    [/4 etcd members tolerates no more failures than a cluster of 3, .*`even-members`/],
  ],
  ["the last member", "a*", ["a"], BOTH_RISKS, [/last etcd member/]],
  ["the last member, without offering any risk", "a*", ["a"], [], [/last etcd member/]],
  ["mixed versions, listing only the known ones", "a*=3.3.27 b c d!", ["d"], [], [/c \(c\) runs 3\.2\.32\nUpgrade/]],
  ["all members", "a* b c", ["a", "b", "c"], BOTH_RISKS, [/last etcd member/]],
  [
    "an unhealthy remaining member",
    "a* b c! d e",
    ["d", "e"],
    [],
    [/^etcd member c \(c\) is not healthy\. This blocks the planned removal of a different member/],
  ],
  [
    "a remaining member that never started",
    "a* b c d ?",
    ["d"],
    ["even-members"],
    [/^etcd member \(no name\) \(e\) has not started\. This blocks the planned removal of a different member/],
  ],
  [
    "a remaining member that is a learner",
    "a* b c d e^",
    ["d"],
    [],
    [
      /^etcd member e \(e\) is a non-voting learner\. This blocks the planned removal of a different member.*Promote the learner to a voting member\. If you do not need the learner, remove it/,
    ],
  ],
  [
    "a learner that would be the last member",
    "a* b^",
    ["a"],
    BOTH_RISKS,
    [
      /last etcd member/,
      /^etcd member b \(b\) is a non-voting learner\. This blocks the planned removal of a different member/,
    ],
  ],
  [
    "a remaining member that is 1001 revisions behind",
    "a* b- c d",
    ["d"],
    [],
    [
      /^etcd member b \(b\) is 1001 revisions behind\. It is at revision 9007199254740992, but the newest revision is 9007199254741993\. This blocks the planned removal of a different member.* Wait until/,
    ],
  ],
  [
    "mixed versions, on any members",
    "a*=3.2.32 b=3.3.27 c=3.2.32 d=3.4.1",
    ["d"],
    [],
    [
      /different versions .*\n- a \(a\) runs 3\.2\.32\n- b \(b\) runs 3\.3\.27\n- c \(c\) runs 3\.2\.32\n- d \(d\) runs 3\.4\.1\nUpgrade all etcd members to the same version/,
    ],
  ],
  ["an alarm on a remaining member", "a* b~ c d", ["d"], [], [/b \(b\) has an active alarm: NOSPACE/]],
  ["an alarm on the leaving member", "a* b c d~", ["d"], [], [/d \(d\) has an active alarm/]],
  [
    "no quorum to commit the removal",
    "a b!",
    ["b"],
    BOTH_RISKS,
    [/b cannot be removed, because etcd has already lost quorum\. Only 1 of 2 members are healthy, but quorum needs 2/],
  ],
  ["no quorum at all", "a b! c! d!", ["b", "c", "d"], BOTH_RISKS, [/already lost quorum\. Only 1 of 4 members/]],
  ["two members with the same name", "a* b c d d", ["d"], [], [/named d/]],
  [
    "everything at once",
    "a~ b! c",
    ["c"],
    [],
    [
      /etcd member b \(b\) is not healthy\. This blocks the planned removal of a different member/,
      /alarm/,
      /would not have quorum .*After the removal, only 1 of 2 members/,
      /below-three/,
      /even-members/,
    ],
  ],
];
for (const [what, spec, leaving, acknowledge, reasons] of REFUSED) {
  test(`refuses ${what}`, () => {
    const decision = decideRemovals({ members: cluster(spec), leaving, acknowledge });
    assert.deepEqual(decision.removals, []);
    assert.equal(decision.reasons.length, reasons.length, refusalTexts(decision.reasons).join("\n"));
    for (const [index, reason] of reasons.entries()) assert.match(decision.reasons[index]?.message ?? "", reason);
  });
}

// The property tests create many refusals, and would spend most of their time on stack traces.
const { stackTraceLimit } = Error;
before(() => (Error.stackTraceLimit = 0));
after(() => (Error.stackTraceLimit = stackTraceLimit));

test("computes the quorum and the fault tolerance", () => {
  assert.deepEqual([1, 2, 3, 4, 5, 7].map(quorum), [1, 2, 2, 3, 3, 4]);
  assert.deepEqual([0, 1, 2, 3, 4, 5, 7].map(faultTolerance), [0, 0, 0, 1, 1, 2, 3]);
});

const mostly = (usual: boolean): fc.Arbitrary<boolean> => fc.nat(9).map((n) => (n > 0 ? usual : !usual));
const flags = fc.record({ started: mostly(true), healthy: mostly(true), alarmed: mostly(false), leaves: fc.boolean() });
/** An event between two removals. Usually nothing happens; sometimes a member fails or is repaired. */
const event = fc.record({
  kind: fc.constantFrom("nothing" as const, "nothing" as const, "fail" as const, "repair" as const),
  who: fc.nat(6),
});

test("never loses quorum or the last member in random histories, and reports correct numbers", () => {
  const seen = { histories: 0, removals: 0, refusals: 0 };
  const property = fc.property(
    fc.array(fc.constantFrom(...Array.from({ length: 15 }, () => ""), "!", "?", "^"), { minLength: 1, maxLength: 7 }),
    fc.nat(6),
    fc.uniqueArray(fc.nat(6), { minLength: 1, maxLength: 6 }),
    fc.array(event, { minLength: 1, maxLength: 10 }),
    (marks, leader, who, history) => {
      let members = cluster(marks.map((mark, index) => `${"abcdefg".charAt(index)}${mark}`).join(" "));
      const leaving = who.map((index) => "abcdefg".charAt(index));
      seen.histories++;
      for (const { kind, who: index } of history) {
        members = members.map((each, at) => ({
          ...each,
          ...(kind !== "nothing" && each.name === "abcdefg".charAt(index) ? { healthy: kind === "repair" } : {}),
          leader: at === leader % members.length,
        }));
        const [next] = decideRemovals({ members, leaving, acknowledge: BOTH_RISKS }).removals;
        if (next === undefined) {
          seen.refusals += leaving.some((name) => members.some((each) => each.name === name)) ? 1 : 0;
          continue;
        }
        assert.ok(referenceState(members).tolerance >= 0, `no quorum to remove ${next.name}`);
        assert.deepEqual(next.before, referenceState(members));
        members = members.filter((each) => each.id !== next.id);
        assert.deepEqual(next.after, referenceState(members));
        assert.ok(next.after.members > 0 && next.after.tolerance >= 0, `quorum lost by removing ${next.name}`);
        seen.removals++;
      }
    },
  );
  fc.assert(property, { numRuns: samples(20_000), seed: 6 });
  assert.ok(Math.min(seen.histories, seen.removals, seen.refusals) > samples(10_000), JSON.stringify(seen));
});

/**
 * An independent reference implementation that counts votes instead of using a formula. The quorum is the smallest
 * number above half, and the tolerance is how many members can fail while that many votes remain.
 */
function referenceState(members: readonly ObservedMember[]): QuorumState {
  const votes = members.filter((each) => !each.learner);
  const up = votes.filter((each) => each.started && each.healthy).length;
  let needed = 0;
  while (needed * 2 <= votes.length) needed++;
  let tolerance = 0;
  while (up - tolerance > needed) tolerance++;
  while (up - tolerance < needed) tolerance--;
  return { members: votes.length, healthy: up, quorum: needed, tolerance };
}

/** Returns all permutations of a list. */
function permutations<T>(list: readonly T[]): T[][] {
  if (list.length === 0) return [[]];
  return list.flatMap((entry) => permutations(list.filter((other) => other !== entry)).map((rest) => [entry, ...rest]));
}

test("no other order has more fault tolerance at any step", () => {
  let compared = 0;
  fc.assert(
    fc.property(
      fc.array(fc.constantFrom("", "", "!", "?", "^", "^!"), { minLength: 2, maxLength: 4 }),
      fc.integer({ min: 3, max: 5 }),
      fc.nat(8),
      (marks, stay, leader) => {
        const stayingNames = "stuvw".slice(0, stay).split("");
        const going = marks.map((mark, index) => `${"abcd".charAt(index)}${mark}`);
        const members = cluster([...stayingNames, ...going].join(" ")).map((each, at) => ({
          ...each,
          leader: at === leader,
        }));
        const leaving = members.filter(({ name }) => !stayingNames.includes(name));
        const question = { members, leaving: leaving.map(({ name }) => name), acknowledge: BOTH_RISKS };
        const { removals } = decideRemovals(question);
        for (const order of removals.length === 0 ? [] : permutations(leaving)) {
          const tolerances = order.map(
            (_, n) => referenceState(members.filter((each) => !order.slice(0, n + 1).includes(each))).tolerance,
          );
          for (const [n, tolerance] of tolerances.entries())
            assert.ok(tolerance <= (removals[n]?.after.tolerance ?? -9));
          // A plan with this order must be refused exactly if it loses fault tolerance that the best order keeps.
          const exposed = tolerances.some((tolerance, n) => tolerance <= 0 && (removals[n]?.after.tolerance ?? 0) > 0);
          const without = tolerances.some((tolerance) => tolerance < 0);
          const planned = decideRemovals({ ...question, planned: order.map(({ name }) => name) });
          assert.equal(goOrRefuse(planned), exposed || without ? "refuse" : "go");
          compared++;
        }
      },
    ),
    { numRuns: 2_000, seed: 6 },
  );
  assert.ok(compared > 5_000, `only ${compared} orders compared`);
});

test("refuses a planned order that would lose fault tolerance, and suggests the better order", () => {
  const question = { members: cluster("a* b c d e!"), leaving: ["d", "e"], acknowledge: [] };
  assert.deepEqual(orderOf(decideRemovals({ ...question, planned: ["e", "d"] })), ["e", "d"]);
  assert.deepEqual(orderOf(decideRemovals({ ...question, planned: ["e"] })), ["e", "d"]);
  assert.deepEqual(refusalTexts(decideRemovals({ ...question, planned: ["d", "e"] }).reasons), [
    "It is not safe to remove d from etcd before e. Both members are being removed, and e is not healthy. If d is removed first, 3 of 4 members are healthy, and one more " +
      "failure breaks quorum. If e is removed first, etcd keeps quorum even if another member fails. Run `pulumi up` again. The new plan will use the safer order.",
  ]);
});

test("suggests a member that the planned order has not removed by then", () => {
  const order = ["e", "d", "f"];
  const { reasons } = decideRemovals({
    members: cluster("a* b c d e! f!"),
    leaving: order,
    planned: order,
    acknowledge: [],
  });
  assert.match(refusalTexts(reasons).join(), /^It is not safe to remove d from etcd before f\./);
});

test("accepts an unhealthy remaining member that is acknowledged as down", () => {
  const members = cluster("a* b c! d").map((each) => (each.healthy ? each : { ...each, down: true as const }));
  assert.deepEqual(orderOf(decideRemovals({ members, leaving: ["d"], acknowledge: [] })), ["d"]);
});

test("a quorum is unverified only if the members that could not be queried would complete it", () => {
  const isUnverified = (spec: string): boolean =>
    unverifiedQuorum(cluster(spec).map((each) => (each.name === "u" ? { ...each, isUnknown: true } : each))) !==
    undefined;
  assert.deepEqual(["a b u!", "a b! u!", "a b! c! u!"].map(isUnverified), [false, true, false]);
});

test("accepts a lag of exactly the limit, and checks the lag only for remaining members", () => {
  const behind = (lag: bigint) =>
    cluster("a* b c d").map((each) => ({
      ...each,
      revision: each.name === "b" ? String(2n ** 60n - lag) : String(2n ** 60n),
    }));
  assert.equal(goOrRefuse(decideRemovals({ members: behind(maxMemberLag), leaving: ["d"], acknowledge: [] })), "go");
  assert.equal(
    goOrRefuse(decideRemovals({ members: behind(maxMemberLag + 1n), leaving: ["d"], acknowledge: [] })),
    "refuse",
  );
  assert.equal(
    goOrRefuse(decideRemovals({ members: behind(maxMemberLag + 1n), leaving: ["b"], acknowledge: [] })),
    "go",
  );
  // The revision of a member that is being removed also counts as the cluster's newest revision.
  assert.equal(
    goOrRefuse(decideRemovals({ members: behind(-maxMemberLag - 1n), leaving: ["b"], acknowledge: [] })),
    "refuse",
  );
});

test("for any cluster, removes dead members first and the leader last, or refuses with reasons and no order", () => {
  let allowedCount = 0;
  fc.assert(
    fc.property(
      fc.array(flags, { minLength: 1, maxLength: 7 }),
      fc.nat(6),
      fc.subarray(BOTH_RISKS),
      (list, leader, acknowledge) => {
        const members = list.map(({ started, healthy, alarmed }, index) => ({
          name: `m${index}`,
          id: index.toString(16),
          started,
          healthy,
          leader: index === leader,
          learner: false,
          alarms: alarmed ? ["CORRUPT"] : [],
          version: "3.2.32",
          revision: "",
        }));
        const leaving = members.filter((_, index) => list[index]?.leaves).map(({ name }) => name);
        const decision = decideRemovals({ members, leaving, acknowledge });
        const order = orderOf(decision);
        if (goOrRefuse(decision) === "refuse" || leaving.length === 0) {
          assert.deepEqual(order, []);
          return;
        }
        allowedCount++;
        assert.deepEqual([...order].sort(), leaving);
        const rest = members.filter(({ name }) => !leaving.includes(name));
        assert.ok(
          rest.length > 0 &&
            rest.every(({ started, healthy }) => started && healthy) &&
            members.every(({ alarms }) => alarms.length === 0),
        );
        assert.ok(rest.length >= 3 || acknowledge.includes("below-three-masters"));
        assert.ok(rest.length % 2 === 1 || acknowledge.includes("even-members"));
        const alive = order.map((name) => members.some((each) => each.name === name && each.started && each.healthy));
        assert.deepEqual(alive, [...alive].sort());
        const led = members.find((each) => each.leader && each.healthy && each.started)?.name;
        if (led !== undefined && order.includes(led)) assert.equal(order.at(-1), led);
      },
    ),
    { numRuns: samples(40_000), seed: 6 },
  );
  assert.ok(allowedCount > samples(500), `only ${allowedCount} decisions to go`);
});

test("the decision does not depend on the order in which members are listed", () => {
  fc.assert(
    fc.property(fc.shuffledSubarray(cluster("a* b c d! e"), { minLength: 5 }), (members) => {
      assert.deepEqual(orderOf(decideRemovals({ members, leaving: ["a", "d"], acknowledge: [] })), ["d", "a"]);
    }),
  );
});
