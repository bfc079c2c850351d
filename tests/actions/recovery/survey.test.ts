/** Whether etcd still has a quorum, and which source a recovery should use. */
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { describe, it } from "node:test";
import { surveyPage } from "../../../commands/recover/survey-page.ts";
import { describeNewerCopies } from "../../../providers/checks/recovery/advice.ts";
import { probeOtherCopies } from "../../../providers/cluster/recovery/collect.ts";
import { ifKnown } from "../../../providers/formats/facts.ts";
import { rankSources } from "../../../providers/actions/recovery/ranking.ts";
import { type RecoverySurvey, quorumStatus } from "../../../providers/actions/recovery/survey.ts";
import type { World } from "../../../providers/engine/model/world.ts";
import type { RecoveryRequest } from "../../../providers/formats/recovery-record.ts";
import type { SnapshotSet } from "../../../providers/formats/snapshot-sets.ts";
import { localRunner } from "../../../providers/remote/machine/local-host.ts";
import { cpuMilliseconds } from "../../support/cpu-time.ts";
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

const upgradeBackup = (n: number, data = "/var/lib/etcd"): string =>
  `${data}/openshift-backup-pre-upgrade-201901011200${n}/member`;

/** The set with revision 7000 was taken last, by a clock that was behind. */
const withSlowClock = (clusterId: string | undefined): RecoverySurvey =>
  surveyOf(worldWithoutQuorum, {
    disks: {},
    sets: [
      snapshotSetOf(2, { revision: "2000", clusterId }),
      snapshotSetOf(1, { revision: "7000", clusterId: clusterId && "c1" }),
    ],
  });

function adviceOn(survey: RecoverySurvey): string {
  const ranking = rankSources(survey);
  return describeNewerCopies(ranking.best[0] ?? assert.fail("no source"), ranking).join(" ");
}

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
    ["is the higher of two sets without a cluster ID, whatever their dates", withSlowClock(undefined), older],
    ["is the higher of two sets with different cluster IDs, whatever their dates", withSlowClock("c0"), older],
  ];
  for (const [title, survey, source] of cases)
    it(title, () => assert.deepEqual(rankSources(survey).best[0]?.source, source));

  it("is said to be unproved if only its revision speaks for it", () => {
    assert.match(adviceOn(withSlowClock(undefined)), /\(revision 2000\).*highest revision.*unproved/);
    assert.equal(adviceOn(withoutMembers({})), "");
  });

  it("is the higher of two unsigned sets, whatever their dates", () => {
    const survey = withSlowClock(undefined);
    const sets = survey.sets.map((set) => ({ ...set, owner: "untrusted" as const }));
    assert.ok(surveyPage({ ...survey, sets }, 0).includes(`--from ${older.set}`));
  });

  it("is compared with openshift-ansible's upgrade backups by their revision alone", () => {
    const withBackupAt = (revision: number): RecoverySurvey => ({
      ...withRevisions(worldWithoutQuorum, [900]),
      copies: { [master(0)]: { byPath: { [upgradeBackup(0)]: { ...diskAt(revision), clusterId: "b0" } } } },
    });
    assert.equal(adviceOn(withBackupAt(900)), "");
    assert.match(adviceOn(withBackupAt(901)), /openshift-backup-\S+ on master-0\S+ \(revision 901\), because nothing/);
  });
});

it("the upgrade backups on a host are read last, so that they hide no snapshot", async (t) => {
  const data = mkdtempSync(join(tmpdir(), "etcd-data-"));
  t.after(() => rmSync(data, { recursive: true }));
  const backups = Array.from({ length: 20 }, (_, n) => upgradeBackup(10 + n, data));
  for (const file of [...backups.map((path) => `${path}/snap/db`), `${data}/snapshot.db`]) {
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, "");
  }
  const found = await probeOtherCopies(localRunner, { data, member: `${data}/member`, inPod: { data } }, data, []);
  const paths = Object.keys(ifKnown(found)?.byPath ?? {}).filter((path) => path.startsWith(data));
  assert.deepEqual(paths, [`${data}/snapshot.db`, ...backups]);
});

describe("many sets", () => {
  const kinds: Record<string, (n: number) => Partial<SnapshotSet>> = {
    "of one history": () => ({}),
    "without a cluster ID": () => ({ clusterId: undefined }),
    "with a cluster ID each": (n) => ({ clusterId: n.toString(16) }),
    "of a recovery that no host records": () => ({ clusterId: undefined, recovery: finishedRecovery.id }),
  };
  for (const [kind, fields] of Object.entries(kinds))
    it(`${kind} fill no page, and are not compared in pairs`, () => {
      const linesWith = (length: number): number => {
        const sets = Array.from({ length }, (_, n) =>
          snapshotSetOf(1, { name: `20250101-${100_000 + n}-abcdef`, revision: String(5000 - n), ...fields(n) }),
        );
        return surveyPage(surveyOf(worldWithoutQuorum, { sets }), 0).split("\n").length;
      };
      const few = linesWith(30);
      assert.ok(cpuMilliseconds(1000, () => assert.ok(linesWith(2000) <= few + 2)) < 1000);
    });
});
