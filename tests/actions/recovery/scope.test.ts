/** Which hosts take part in a recovery, and where a repeated request continues. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { decideScope, type RecoveryScope } from "../../../providers/actions/recovery/scope.ts";
import type { RecoverySurvey } from "../../../providers/actions/recovery/survey.ts";
import { stayingAs } from "../../../providers/engine/model/change-hosts.ts";
import type { World } from "../../../providers/engine/model/world.ts";
import { checkSettings } from "../../../providers/formats/check-settings.ts";
import type { RecoveryRecord } from "../../../providers/formats/recovery-record.ts";
import {
  diskAt,
  finishedRecovery,
  recoveryRequestFrom,
  snapshotSetOf,
  surveyOf,
  withMasterToRebuild,
  withRecordedRecovery,
  withStoppedPods,
  worldWithoutQuorum,
} from "../../support/recovery-survey.ts";
import {
  master,
  masterAddress,
  mastersOf,
  settingsWith,
  unreachable,
  withFile,
  withMaster,
} from "../../support/world.ts";

const [m0, m1, m2] = [master(0), master(1), master(2)];
const [member, set] = [{ member: m0 }, { set: snapshotSetOf(1).name }];
const [fromMember, fromBackupSet] = [recoveryRequestFrom(member), recoveryRequestFrom(set)];
const bothPods = ["apiserver.yaml", "controller.yaml"];
const stopped = withStoppedPods(worldWithoutQuorum, 0, 1, 2);
const positionAt = (revision: number) => ({ revision: String(revision), clusterId: "c1", recovery: undefined });

const scopeOf = (world: World, request = fromMember, found: Partial<RecoverySurvey> = {}): RecoveryScope =>
  decideScope(surveyOf(world, found), request, "new");

describe("a new recovery", () => {
  it("starts with its source, and records what it needs to continue", () => {
    const request = recoveryRequestFrom({ member: m1 }, { gone: [m2] });
    const { record, lost, change } = scopeOf(unreachable(worldWithoutQuorum, m2), request);
    assert.deepEqual(record, {
      ...{ format: 1, id: "new", sequence: 1, plan: "", request, phase: "begun", isRestored: false, members: [m1, m0] },
      ...{ pods: { [m0]: bothPods, [m1]: bothPods }, rebuilt: [], lost: {}, memberIds: {} },
      ...{ base: positionAt(500), dataAfter: { [m0]: "", [m1]: "" }, earlier: [] },
    });
    assert.deepEqual([lost, stayingAs(change, "master")], [{ [m2]: masterAddress(2) }, mastersOf(2)]);
  });

  it("keeps a master that is left out, but gives it no member", () => {
    const { record, leftOut, lost, change } = scopeOf(worldWithoutQuorum, { ...fromMember, leaveOut: [m2] });
    assert.deepEqual([record.members, leftOut, lost], [[m0, m1], [m2], {}]);
    assert.deepEqual([stayingAs(change, "master"), stayingAs(change, "etcd")], [mastersOf(3), mastersOf(2)]);
  });

  it("leaves out a disabled member, and ignores a master without etcd", () => {
    const world = withMaster(withStoppedPods(worldWithoutQuorum, 1, 2), m2, ({ files: { masterConfig } }) => ({
      files: { ...(masterConfig && { masterConfig }) },
      disabledPods: [],
      etcdData: false,
    }));
    const { record, leftOut } = scopeOf(world);
    assert.deepEqual([record.members, leftOut, record.pods], [[m0], [m1], { [m0]: bothPods, [m1]: [], [m2]: [] }]);
  });

  it("gives a master with `etcd: false` a member only if it still runs one, not because its archive has one", () => {
    const config = settingsWith(mastersOf(3));
    const masters = { ...config.masters, [m2]: { address: masterAddress(2), etcd: false } };
    const change = { ...surveyOf(stopped).change, settings: checkSettings({ ...config, masters }) };
    assert.deepEqual(scopeOf(worldWithoutQuorum, fromBackupSet, { change }).record.members, [m0, m1, m2]);
    const empty = [0, 1, 2].reduce((state, n) => withMasterToRebuild(state, n), worldWithoutQuorum);
    const { members, rebuilt, pods } = scopeOf(empty, fromBackupSet, { change }).record;
    assert.deepEqual([members, rebuilt, pods[m2]], [[m0, m1], [m0, m1, m2], bothPods]);
  });

  it("counts a peer that only etcd.conf lists as lost only if it is named as gone", () => {
    const world = withFile(worldWithoutQuorum, m0, "etcdConf", (text) =>
      text.replace("CLUSTER=", "CLUSTER=old=https://192.168.55.99:2380,"),
    );
    assert.deepEqual(scopeOf(world).lost, {});
    assert.deepEqual(scopeOf(world, { ...fromMember, gone: ["old"] }).lost, { old: "192.168.55.99" });
  });

  it("records no cluster ID that a manual restore has reused", () => {
    const copies = { [m0]: { byPath: { "/var/lib/etcd.old/member": diskAt(900) } } };
    assert.deepEqual(scopeOf(worldWithoutQuorum, fromMember, { copies }).record.base, {
      ...positionAt(500),
      clusterId: undefined,
    });
  });

  it("lists a set's recovery that no host knows", () => {
    const { id } = finishedRecovery;
    const { record } = scopeOf(worldWithoutQuorum, fromMember, { sets: [snapshotSetOf(1, { recovery: id })] });
    assert.deepEqual(record.earlier, [{ id, state: "restored" }]);
  });

  it("lists the recoveries of the hosts, and then those that only this cluster's sets name", () => {
    const [older, newer, foreign] = ["20251202-030000-aaaaaa", "20251203-030000-bbbbbb", "20251204-030000-cccccc"];
    const sets = [
      snapshotSetOf(3, { recovery: foreign, owner: "foreign" }),
      snapshotSetOf(3, { recovery: newer }),
      snapshotSetOf(2, { recovery: older }),
      snapshotSetOf(1, { recovery: finishedRecovery.id }),
    ];
    const { record } = scopeOf(withRecordedRecovery(worldWithoutQuorum, finishedRecovery), fromMember, { sets });
    assert.deepEqual(
      [record.id, record.sequence, record.earlier?.map(({ id, state }) => [id, state])],
      [
        "new",
        5,
        [
          [finishedRecovery.id, "finished"],
          [older, "restored"],
          [newer, "restored"],
        ],
      ],
    );
  });
});

describe("a request during an unfinished recovery", () => {
  const built = { phase: "built", base: positionAt(500) } as const;
  const joining = { ...built, phase: "joining", isRestored: true } as const;
  const recorded = (record: Partial<RecoveryRecord>, world = stopped): World => withRecordedRecovery(world, record);
  const [firstRuns, secondRuns] = [
    withStoppedPods(worldWithoutQuorum, 1, 2),
    withStoppedPods(worldWithoutQuorum, 0, 2),
  ];
  const all = [m0, m1, m2];
  const behind = { base: positionAt(499) };
  const cases = [
    ["continues in the recorded phase", recorded(built), fromMember, [true, "built", undefined, all]],
    ["begins anew with another source", recorded(joining), fromBackupSet, [false, "begun", set, all]],
    [
      "begins anew if the first member is left out",
      recorded({ ...joining, request: fromBackupSet }),
      recoveryRequestFrom(set, { leaveOut: [m0] }),
      [false, "begun", set, [m1, m2]],
    ],
    [
      "builds again if the source has started since",
      recorded(built, firstRuns),
      fromMember,
      [true, "begun", member, all],
    ],
    [
      "builds again if the source has new writes",
      recorded({ ...built, ...behind }),
      fromMember,
      [true, "begun", member, all],
    ],
    [
      "does not build again for another member",
      recorded(built, secondRuns),
      fromMember,
      [true, "built", undefined, all],
    ],
    [
      "does not build again from a backup",
      recorded({ ...built, request: fromBackupSet, base: positionAt(1) }, firstRuns),
      fromBackupSet,
      [true, "built", undefined, all],
    ],
    [
      "never reads the source after the point of no return",
      recorded({ ...joining, ...behind }, firstRuns),
      fromMember,
      [true, "joining", undefined, all],
    ],
    [
      "takes in a member that is back before the point of no return",
      recorded({ ...built, members: [m0, m2] }, secondRuns),
      fromMember,
      [true, "built", undefined, [m0, m2, m1]],
    ],
    [
      "takes in no member after it",
      recorded({ ...joining, members: [m0, m2] }, secondRuns),
      fromMember,
      [true, "joining", undefined, [m0, m2]],
    ],
    [
      "goes on without a member that was not added yet",
      recorded({ ...built, isRestored: true }),
      recoveryRequestFrom(member, { leaveOut: [m1] }),
      [true, "built", undefined, [m0, m2]],
    ],
    [
      "forces the first member again without one that may have been added",
      recorded({ ...joining, request: fromBackupSet }),
      recoveryRequestFrom(set, { leaveOut: [m1] }),
      [true, "begun", member, [m0, m2]],
    ],
  ] as const;
  for (const [title, world, request, expected] of cases)
    it(title, () => {
      const { isContinued, record, buildFrom, copy } = scopeOf(world, request);
      assert.deepEqual([isContinued, record.phase, buildFrom, record.members], expected);
      assert.deepEqual([record.id, copy?.source], [isContinued ? finishedRecovery.id : "new", buildFrom]);
      assert.deepEqual(
        record.earlier?.map(({ id }) => id),
        isContinued ? [] : [finishedRecovery.id],
      );
    });

  it("keeps its approval only if it is the same", () => {
    const world = recorded({ plan: "7f3a-91c2-0b5d" });
    const plans = [fromMember, { ...fromMember, leaveOut: [m2] }].map((request) => scopeOf(world, request).record.plan);
    assert.deepEqual(plans, ["7f3a-91c2-0b5d", ""]);
  });

  it("still knows the pods that it has stopped, and the machines that it has set up", () => {
    const { record } = scopeOf(recorded({ pods: { [m1]: ["controller.yaml"] }, rebuilt: [m2] }));
    assert.deepEqual([record.pods, record.rebuilt], [{ [m0]: [], [m1]: ["controller.yaml"], [m2]: [] }, [m2]]);
  });

  it("keeps the position of the source, unless it reads the source again", () => {
    const base = positionAt(700);
    const bases = [built, { phase: "begun" } as const, { phase: "begun", isRestored: true } as const].map(
      (record) => scopeOf(recorded({ ...record, base })).record.base,
    );
    assert.deepEqual(bases, [base, positionAt(500), base]);
  });

  it("keeps the history of the data that it may have replaced", () => {
    const dataAfter = { [m0]: "20251101-030000-aaaaaa" };
    const { id } = finishedRecovery;
    const historyIn = (record: Partial<RecoveryRecord>, request = fromMember) =>
      scopeOf(recorded({ ...record, dataAfter }), request).record.dataAfter;
    assert.deepEqual(historyIn(joining), { ...dataAfter, [m1]: id, [m2]: id });
    assert.deepEqual(historyIn(joining, { ...fromMember, leaveOut: [m2] }), { [m0]: id, [m1]: id, [m2]: id });
  });
});

describe("a host that a recovery has cut off", () => {
  const lost = { [m2]: { address: masterAddress(2), since: 1 } };
  const withoutThird = [m0, m1].reduce(
    (world, name) =>
      (["etcdConf", "masterConfig"] as const).reduce(
        (state, file) => withFile(state, name, file, (text) => text.replace(/,master-2.*|^ +- .*master-2.*\n/m, "")),
        world,
      ),
    worldWithoutQuorum,
  );
  const unfinished = { phase: "joining", isRestored: true, members: [m0, m1], lost } as const;
  const [isOff, isBack] = [unreachable(withoutThird, m2), withoutThird];
  const recordedWhileOff = (world: World, record: Partial<RecoveryRecord>): World => {
    const { hosts } = withRecordedRecovery(isOff, { ...record, members: [m0, m1] });
    return { ...world, hosts: { ...hosts, [m2]: world.hosts[m2] ?? assert.fail() } };
  };
  it("is not lost if it becomes a member", () => {
    const { record } = scopeOf(withRecordedRecovery(worldWithoutQuorum, { lost }), fromBackupSet);
    assert.deepEqual([record.members, record.lost], [[m0, m1, m2], {}]);
  });

  const { members, ...state } = unfinished;
  const cases = [
    ["stays lost while that recovery goes on", recordedWhileOff(isOff, state), lost],
    [
      "is settled once that recovery has finished",
      recordedWhileOff(isOff, { ...state, phase: "finished" }),
      { [m2]: { ...lost[m2], isSettled: true } },
    ],
    ["is not lost if it runs again before the end", recordedWhileOff(isBack, state), {}],
  ] as const;
  for (const [title, world, expected] of cases)
    it(title, () => {
      const { record } = scopeOf(world);
      assert.deepEqual([record.members, record.lost], [members, expected]);
    });
});
