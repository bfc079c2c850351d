/** Whether etcd still has a quorum, and which source a recovery should use. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { rankSources } from "../../../providers/actions/recovery/ranking.ts";
import { type RecoverySurvey, quorumStatus } from "../../../providers/actions/recovery/survey.ts";
import type { World } from "../../../providers/engine/model/world.ts";
import type { RecoveryRequest } from "../../../providers/formats/recovery-record.ts";
import type { SnapshotSet } from "../../../providers/formats/snapshot-sets.ts";
import {
  diskAt,
  finishedRecovery,
  snapshotSetOf,
  surveyOf,
  withCrashedMembers,
  withSilentMembers,
  worldWithQuorum,
  worldWithoutQuorum,
} from "../../support/recovery-survey.ts";
import { master, unreachable, withEtcd, withMaster } from "../../support/world.ts";

describe("the quorum", () => {
  const twoSilent = withSilentMembers(worldWithQuorum, 0, 1);
  const cases: readonly (readonly [ReturnType<typeof quorumStatus>, string, World])[] = [
    ["present", "one member sees a leader", twoSilent],
    ["unknown", "all three members run, but do not answer", withSilentMembers(twoSilent, 2)],
    ["unknown", "two of three members run, but do not answer", withCrashedMembers(twoSilent, 2)],
    ["unknown", "two members do not answer, and the third host is unreachable", unreachable(twoSilent, master(2))],
    ["lost", "only one of three members runs", withCrashedMembers(twoSilent, 1, 2)],
    ["lost", "only one of three hosts is reachable", unreachable(unreachable(twoSilent, master(1)), master(2))],
    [
      "lost",
      "every member answers that it has no leader",
      withEtcd(worldWithQuorum, ({ status }) => ({ healthy: false, status: status && { ...status, leaderId: "0" } })),
    ],
  ];
  for (const [status, when, world] of cases)
    it(`is ${status} if ${when}`, () => assert.equal(quorumStatus(surveyOf(world)), status));
});

describe("the recommended source", () => {
  const [older, newer] = [{ set: snapshotSetOf(1).name }, { set: snapshotSetOf(2).name }];
  const member = (n: number) => ({ member: master(n) });
  const withoutMembers = (newest: Partial<SnapshotSet>): RecoverySurvey =>
    surveyOf(worldWithoutQuorum, { disks: {}, sets: [snapshotSetOf(2, newest), snapshotSetOf(1)] });
  const withRevisions = (world: World, revisions: readonly number[], set: Partial<SnapshotSet> = {}): RecoverySurvey =>
    surveyOf(world, {
      disks: Object.fromEntries(revisions.map((revision, n) => [master(n), diskAt(revision)])),
      sets: [snapshotSetOf(2, set)],
    });
  const recovered = withMaster(worldWithoutQuorum, master(0), { recovery: finishedRecovery });
  const firstDisabled = withMaster(worldWithoutQuorum, master(0), { pods: [], disabledPods: ["etcd.yaml"] });
  const firstRemoved = withEtcd(withCrashedMembers(worldWithQuorum, 0), ({ members }) => ({
    members: members.slice(1),
  }));

  const cases: readonly (readonly [string, RecoverySurvey, RecoveryRequest["source"] | undefined])[] = [
    ["is the newest set if no member has data", withoutMembers({}), newer],
    ["may be a set that is only off-site", withoutMembers({ offSite: "verified", drill: "passed" }), newer],
    ["is not a set that failed its drill", withoutMembers({ drill: "failed" }), older],
    ["is not a set that is damaged off-site", withoutMembers({ offSite: "damaged" }), older],
    ["is not a set with another etcd CA", withoutMembers({ caHashes: ["other"] }), older],
    ["is not a set whose owner is unclear", withoutMembers({ owner: "unclear" }), older],
    ["does not exist if the only set is bad", withRevisions(worldWithoutQuorum, [], { drill: "failed" }), undefined],
    ["is the member with the highest revision", withRevisions(worldWithoutQuorum, [9990, 10_010, 800]), member(1)],
    ["is not a member whose etcd is disabled", withRevisions(firstDisabled, [900, 700, 800]), member(2)],
    ["is not a member that was removed", withRevisions(firstRemoved, [900, 700, 800]), member(2)],
    ["is a set that is ahead of every member", withRevisions(worldWithoutQuorum, [900], { revision: "1000" }), newer],
    [
      "is a member that is level with the set",
      withRevisions(worldWithoutQuorum, [900], { revision: "900" }),
      member(0),
    ],
    [
      "is a member if the set that is ahead failed its drill",
      withRevisions(worldWithoutQuorum, [900], { revision: "1000", drill: "failed" }),
      member(0),
    ],
    [
      "is not a set whose higher revision is from before the last recovery",
      withRevisions(recovered, [900], { revision: "1000" }),
      member(0),
    ],
    [
      "is a set whose higher revision is from after the last recovery",
      withRevisions(recovered, [900], { revision: "1000", recovery: finishedRecovery.id }),
      newer,
    ],
    [
      "is a member if the set that is ahead has another cluster ID, as before a manual restore",
      withRevisions(worldWithoutQuorum, [900], { revision: "1000", clusterId: "c0" }),
      member(0),
    ],
    [
      "is a member if a renamed folder shows that a manual restore has reused the cluster ID",
      {
        ...withRevisions(worldWithoutQuorum, [900], { revision: "1000" }),
        copies: { [master(0)]: { byPath: { "/var/lib/etcd.old/member": diskAt(1100) } } },
      },
      member(0),
    ],
    [
      "is a set that seems ahead, although its cluster ID is not recorded",
      withRevisions(worldWithoutQuorum, [900], { revision: "1000", clusterId: undefined }),
      newer,
    ],
    [
      "is a set from after a recovery that the member took no part in",
      withRevisions(worldWithoutQuorum, [900], { revision: "500", recovery: finishedRecovery.id }),
      newer,
    ],
    [
      "is the set with the highest revision, whatever its date",
      surveyOf(worldWithoutQuorum, { disks: {}, sets: [snapshotSetOf(2), snapshotSetOf(1, { revision: "101" })] }),
      older,
    ],
  ];
  for (const [title, survey, source] of cases)
    it(title, () => assert.deepEqual(rankSources(survey).best[0]?.source, source));
});
