// Runs every parser on output recorded from real etcdctl versions (lab/record-etcd.ts). The output is tested both as
// separate streams and merged, as a probe receives it.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { describe, it } from "node:test";
import * as etcdctl from "../../../providers/formats/etcd/etcdctl-output.ts";
import { Refusal } from "../../../providers/formats/text/refusal.ts";

interface RecordedAnswer {
  readonly command: string;
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
  readonly merged?: string;
}

const versions = ["3.2.32", "3.3.25", "3.4.23"];
const recordedAnswers = (version: string): Record<string, RecordedAnswer> =>
  JSON.parse(
    readFileSync(new URL(`../../fixtures/etcdctl/recorded/${version}.json`, import.meta.url), "utf8"),
  ) as Record<string, RecordedAnswer>;

/** Derives a member's name from its port. Each recorded cluster has its own range of ten ports. */
const memberAt = (url: string, first: number): string => `m${Number(url.slice(-1)) - first}`;
const byText = (a: string, b: string): number => (a < b ? -1 : 1);

const readMemberNames = (text: string): unknown =>
  etcdctl
    .parseMembers(text)
    .map(({ name, peerURLs, clientURLs, started }) => {
      const [peer = "", ...more] = [...peerURLs];
      assert.deepEqual(more, []);
      assert.equal(clientURLs.length, started ? 1 : 0);
      return `${memberAt(peer, 5)}${started ? ` ${name} ${memberAt(clientURLs[0] ?? "", 0)}` : ""}`;
    })
    .toSorted(byText);
const three = ["m1 m1 m1", "m2 m2 m2", "m3 m3 m3"];

const health = (text: string): unknown =>
  etcdctl
    .parseHealth(text)
    .map(({ endpoint, healthy }) => `${memberAt(endpoint, 0)} ${healthy}`)
    .toSorted(byText);
const status = (text: string): unknown =>
  etcdctl.parseEndpointStatus(text).map(({ endpoint, leaderId, version, dbSize, revision }) => {
    assert.match(version, /^3\.\d\.\d\d$/);
    assert.ok(dbSize >= 20_480 && BigInt(revision) > 0n);
    return `${memberAt(endpoint, 0)} ${leaderId === "0" ? "none" : "leader"}`;
  });
const leaderStatus = ["m1 leader", "m2 leader", "m3 leader"];
const alarms = (text: string): unknown => etcdctl.parseAlarms(text).map(({ alarm }) => alarm);
const count = (text: string): unknown => etcdctl.parseKeyCount(text);
const readSnapshotStatus = etcdctl.parseSnapshotStatus;

type Reader = (text: string) => unknown;
/** The expected result for stdout, and for the merged streams if that differs. A RegExp matches an expected refusal. */
type ReadingCase = [recording: string, read: Reader, expected: unknown, merged?: unknown];

const threeHealthy = ["m1 true", "m2 true", "m3 true"];
const twoUp = ["m1 true", "m2 true", "m3 false"];
const unstarted = [...three, "m4"];
const empty = /printed no members/;
const outside = /Could not parse the output/;

const rows: readonly ReadingCase[] = [
  ["member list", readMemberNames, three],
  ["member list, json", readMemberNames, outside],
  ["v2 member list", readMemberNames, three],
  ["member list, one unstarted", readMemberNames, unstarted],
  ["v2 member list, one unstarted", readMemberNames, unstarted],
  ["member list of the one down", readMemberNames, empty, outside],
  ["member list, one removed", readMemberNames, three.slice(0, 2)],
  ["member list of the removed", readMemberNames, empty, outside],
  ["member list, no quorum", readMemberNames, three],
  ["v2 member list, no quorum", readMemberNames, empty, outside],
  ["member list, quorum again", readMemberNames, three],
  ["member list, NOSPACE", readMemberNames, three],
  ["endpoint status", status, /Could not parse the output of `etcdctl endpoint status`/],
  ["endpoint status, json", status, leaderStatus],
  ["endpoint status, one stalled, json", status, leaderStatus.slice(0, 2)],
  ["endpoint status, one down, json", status, leaderStatus.slice(0, 2)],
  ["endpoint status of the one down, json", status, outside],
  ["endpoint status, no quorum, json", status, ["m1 none"]],
  ["endpoint status, NOSPACE, json", status, leaderStatus],
  ["endpoint health", health, [], threeHealthy],
  ["endpoint health of one", health, [], ["m1 true"]],
  ["endpoint health, one stalled", health, [], twoUp],
  ["endpoint health, one down", health, [], twoUp],
  ["endpoint health of the one down", health, [], ["m3 false"]],
  ["endpoint health, no quorum", health, [], ["m1 false", "m2 false", "m3 false"]],
  ["endpoint health, NOSPACE", health, [], threeHealthy],
  ["alarm list, none", alarms, []],
  ["alarm list, one stalled", alarms, []],
  ["alarm list, one down", alarms, []],
  ["alarm list, no quorum", alarms, [], outside],
  ["alarm list, NOSPACE", alarms, ["NOSPACE"]],
  ["snapshot status", readSnapshotStatus, outside],
  ["snapshot status, json", readSnapshotStatus, { revision: "4", keys: 9 }],
  ["snapshot status of no snapshot", readSnapshotStatus, outside],
  ["get, count", count, { revision: "4", count: 3 }],
  ["get, count of none", count, { revision: "4", count: 0 }],
  ["get, compacted", count, outside],
];

/** The cases in which a version gives a different result. */
const casesByVersion: Readonly<Record<string, readonly ReadingCase[]>> = {
  "3.3.25": [
    ["endpoint status of the one down, json", status, []],
    ["alarm list, NOSPACE", alarms, ["NOSPACE", "NOSPACE"]],
  ],
  "3.4.23": [
    ["endpoint status of the one down, json", status, []],
    ["member list, a learner unstarted", readMemberNames, unstarted],
    ["member list, a learner", readMemberNames, [...three, "m4 m4 m4"]],
    ["v2 member list, a learner", readMemberNames, [...three, "m4 m4 m4"]],
    ["endpoint status, a learner, json", status, [...leaderStatus, "m4 leader"]],
    ["endpoint health, a learner", health, [], [...threeHealthy, "m4 false"]],
  ],
};

for (const version of versions)
  describe(`etcdctl ${version}`, () => {
    const answers = recordedAnswers(version);
    const cases = casesByVersion[version] ?? [];
    const table = [...rows.filter(([name]) => cases.every(([other]) => other !== name)), ...cases];
    for (const [name, read, expected, together = expected] of table) {
      it(name, () => {
        const { stdout, stderr, merged = stdout + stderr } = answers[name] ?? assert.fail("it was not recorded");
        assertParses(read, stdout, expected);
        assertParses(read, merged, together);
      });
    }

    it("either parses or refuses every recorded output, and never throws another error", () => {
      for (const [name, { stdout, stderr, merged = "" }] of Object.entries(answers))
        for (const text of [stdout, stderr, merged, `${stdout}${stderr}`])
          for (const read of Object.values(readers))
            try {
              read(text);
            } catch (error) {
              assert.ok(error instanceof Refusal, `${name}: ${String(error)}`);
            }
    });

    it("refuses help text and unknown-command errors", () => {
      const unknownCommands = Object.entries(answers).filter(([, { stdout, stderr }]) =>
        /unknown|USAGE/.test(stdout + stderr),
      );
      assert.equal(unknownCommands.length, unknownCommandCounts[version]);
      for (const [name, { stdout, stderr }] of unknownCommands)
        for (const [reader, read] of Object.entries(readers))
          if (reader !== "parseHealth") assert.throws(() => read(stdout + stderr), Refusal, `${name}: ${reader}`);
    });
  });

/** How many recorded commands each version lacks. `move-leader` and `hashkv` came in 3.3, and learners in 3.4. */
const unknownCommandCounts: Readonly<Record<string, number>> = { "3.2.32": 14, "3.3.25": 1, "3.4.23": 0 };

const readers: Readonly<Record<string, Reader>> = {
  parseMembers: etcdctl.parseMembers,
  parseEndpointStatus: etcdctl.parseEndpointStatus,
  parseHealth: etcdctl.parseHealth,
  parseAlarms: etcdctl.parseAlarms,
  parseSnapshotStatus: etcdctl.parseSnapshotStatus,
  parseCount: etcdctl.parseKeyCount,
};

function assertParses(read: Reader, text: string, expected: unknown): void {
  if (!(expected instanceof RegExp)) assert.deepEqual(read(text), expected);
  else assert.throws(() => read(text), { name: "Refusal", message: expected });
}
