/** Which copies retention gives up, decided without any file. */
import assert from "node:assert/strict";
import { describe, test } from "node:test";
import {
  backupSetsToKeep,
  copiesWithoutRoom,
  expiredBackups,
  expiryAmong,
  type HostCopy,
  pruneStep,
  type RetentionPolicy,
} from "../../providers/backup/retention.ts";
import { backupSetTime } from "../../providers/backup/sets.ts";
import type { BackupKind } from "../../providers/formats/backup-names.ts";
import { folderOfStack, setOfDay } from "./stored-files.ts";

const kinds: Readonly<Record<string, BackupKind>> = {
  m: "master",
  c: "etcd-config",
  s: "etcd-snapshot",
  v: "etcd-v2",
  p: "project",
};

/**
 * A word is a day, the letter of a kind, and a host's number. `!` marks damage, `k` a key, and `?` a file that this
 * machine lacks. `4*` is a complete set.
 */
const copiesOf = (text: string): HostCopy[] =>
  text
    .replaceAll(/(\d+)\*/g, "$1m0 $1c0 $1s0")
    .split(" ")
    .map((word) => {
      const [, day, kind = "", host, marks = ""] = /^(\d+)(.)(\d)(.*)$/.exec(word) ?? [];
      return {
        archive: word,
        set: setOfDay(Number(day)),
        kind: kinds[kind] ?? assert.fail(word),
        host: `m${host}`,
        bytes: 1,
        verified: !marks.includes("!"),
        isSecondCopy: !/[?!]/.test(marks),
        keys: marks.includes("k") ? [{ path: "", role: "", id: "key" }] : undefined,
      };
    });

const namesOf = (copies: readonly HostCopy[]): string =>
  copies
    .map(({ archive }) => archive)
    .sort()
    .join(" ");
const onDay5: RetentionPolicy = { keep: 1, current: setOfDay(5), now: backupSetTime(setOfDay(5)), keptSets: [] };

describe("on day 5, these expire", () => {
  const cases: Record<string, [copies: string, expired: string, Partial<RetentionPolicy>?]> = {
    "what is older than `keep` sets": ["3m0 4m0 5m0", "3m0", { keep: 2 }],
    "nothing of a kind or a host that this run has not saved": ["3c0 4c0 3m1 4m1 5m0", ""],
    "nothing that a damaged file would replace": ["3m0 4m0 5m0!", ""],
    "snapshots, v2 data and projects, whichever host took them": ["3s1 3v1 4v2 4p1 5s0 5p0", "3s1 3v1 4p1 4v2"],
    "no snapshot if only the v2 data is new": ["3s0 4s0 5v0", ""],
    "no snapshot if the new v2 data is damaged": ["3s0 4s0 5s0 5v0!", ""],
    "only the snapshots of a host that is out of service": ["4* 4m1 5* 5m1", "4m1 4s0", { outOfService: ["m0"] }],
    "nothing of a kept set": ["3m0 4m0 5m0", "4m0", { keptSets: [setOfDay(3)] }],
    "nothing of the last complete sets": ["3* 4m0 5*", "", { keep: 2 }],
    "nothing from the future, which does not count either": ["3m0 4m0 5m0 9m0", "3m0", { keep: 2 }],
    "no last intact copy of a key": ["2m0k 3m0k 4m0k! 5m0 9m0k", "2m0k"],
  };
  for (const [title, [copies, expired, policy]] of Object.entries(cases))
    test(title, () => assert.equal(namesOf(expiredBackups(copiesOf(copies), { ...onDay5, ...policy })), expired));
});

test("this run's set is kept in full, and so are those that are complete, intact and not from the future", () =>
  assert.deepEqual(backupSetsToKeep(copiesOf("2* 3* 3m1! 4m0 9*"), { ...onDay5, keep: 2 }), [
    setOfDay(5),
    setOfDay(2),
  ]));

test("nothing expires among fewer than `keep` days, unless it counts", () => {
  const names = [setOfDay(2, "000003"), setOfDay(2, "000002"), setOfDay(2, "000001"), setOfDay(2, "000000")];
  const isExpired = expiryAmong(
    names.map((name) => ({ name })),
    2,
  );
  assert.deepEqual([...names, setOfDay(1)].filter(isExpired), [names[2]]);
});

describe("on day 5, a host that lacks some bytes gives up", () => {
  const cases: Record<string, [copies: string, bytes: number, deleted: string, Partial<RetentionPolicy>?]> = {
    "nothing if it has just enough": ["4m0 5m0", 0, ""],
    "whole sets, the oldest first": ["2m0 3m0 3c0 4m0 5m0", 2, "2m0 3c0 3m0"],
    "neither this run's set, a later one, a kept one nor a last key": [
      "2m0k 3m0 4m0 5m0 9m0",
      9,
      "4m0",
      { keptSets: [setOfDay(3)] },
    ],
    "an only copy if it is intact, and has `keep` newer ones": ["2m0! 3m0? 4m0? 5m0", 9, "3m0?", { keep: 2 }],
    "first a set whose age is unknown, because the clock was set back": [
      "2m0 4m0 5m0",
      1,
      "4m0",
      { now: backupSetTime(setOfDay(3)) },
    ],
    "no only copy among fewer than `keep`": ["4m0? 5m0", 9, "", { keep: 3 }],
  };
  for (const [title, [copies, bytes, deleted, policy]] of Object.entries(cases))
    test(title, () =>
      assert.equal(namesOf(copiesWithoutRoom(copiesOf(copies), bytes, { ...onDay5, ...policy })), deleted),
    );
});

test("the step names the hosts that are out of service, if there are any", () => {
  const { backup } = folderOfStack("").settings;
  assert.deepEqual(Object.keys(pruneStep(backup)), ["do", "host", "title"]);
  assert.deepEqual(pruneStep(backup, ["m0"]).outOfService, ["m0"]);
});
