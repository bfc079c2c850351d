/** What `recover` finds on three masters whose etcd has lost its quorum. A test changes one detail of it. */
import type { RecoveryInput } from "../../providers/actions/recovery/plan.ts";
import { decideScope } from "../../providers/actions/recovery/scope.ts";
import type { RecoverySurvey } from "../../providers/actions/recovery/survey.ts";
import type { MasterArchive } from "../../providers/cluster/master/return-facts.ts";
import type { World } from "../../providers/engine/model/world.ts";
import { mapValues } from "../../providers/formats/collections.ts";
import { isReachable } from "../../providers/formats/facts.ts";
import type { RecoveryRecord, RecoveryRequest } from "../../providers/formats/recovery-record.ts";
import type { SnapshotSet } from "../../providers/formats/snapshot-sets.ts";
import { ca, master, removalPlanOf, withMaster } from "./world.ts";

const { world, change } = removalPlanOf(3, []);
export const worldWithQuorum = world;

/** The members on these masters listen on their port, but do not answer. */
export const withSilentMembers = (before: World, ...numbers: readonly number[]): World =>
  numbers.reduce((state, n) => withMaster(state, master(n), { etcd: undefined }), before);

/** The members on these masters are enabled, but do not start. */
export const withCrashedMembers = (before: World, ...numbers: readonly number[]): World =>
  numbers.reduce(
    (state, n) =>
      withMaster(state, master(n), ({ listeners }) => ({
        etcd: undefined,
        listeners: listeners.filter(({ port }) => port !== 2379),
      })),
    before,
  );

export const worldWithoutQuorum = withCrashedMembers(world, 0, 1, 2);

export const diskAt = (revision: number) => ({ revision: String(revision), bytes: 1000, clusterId: "c1" });

/** A good set of this cluster from that day of January 2026. */
export const snapshotSetOf = (day: 1 | 2 | 3, overrides: Partial<SnapshotSet> = {}): SnapshotSet => ({
  name: `2026010${day}-021500-abcdef`,
  takenAt: `2026-01-0${day}T02:15:00.000Z`,
  owner: "own",
  revision: "100",
  clusterId: "c1",
  caHashes: [ca.etcd],
  ...overrides,
});

/** By default, every reachable host has data at revision 500, and gets no answer from a missing host. */
export const surveyOf = (state: World, overrides: Partial<RecoverySurvey> = {}): RecoverySurvey => ({
  world: state,
  change,
  disks: mapValues(state.hosts, (facts) => (isReachable(facts) ? diskAt(500) : undefined)),
  ports: mapValues(state.hosts, (facts) => (isReachable(facts) ? { open: [] } : undefined)),
  sets: [snapshotSetOf(1)],
  unreadableSets: [],
  memberArchives: [],
  copies: {},
  ...overrides,
});

export const recoveryRequestFrom = (
  source: RecoveryRequest["source"],
  overrides: Partial<RecoveryRequest> = {},
): RecoveryRequest => ({ source, gone: [], leaveOut: [], rollBack: false, ...overrides });

export const finishedRecovery: RecoveryRecord = {
  format: 1,
  id: "20251201-030000-123456",
  sequence: 4,
  plan: "",
  request: recoveryRequestFrom({ member: master(0) }),
  phase: "finished",
  isRestored: true,
  members: [0, 1, 2].map(master),
  pods: {},
  rebuilt: [],
  lost: {},
  memberIds: {},
};

/** Every reachable host records this recovery. By default, it is from the first master, and has only begun. */
export function withRecordedRecovery(before: World, overrides: Partial<RecoveryRecord> = {}): World {
  const pods = mapValues(before.hosts, (facts) =>
    isReachable(facts) ? ["apiserver.yaml", "controller.yaml"] : undefined,
  );
  const recovery: RecoveryRecord = { ...finishedRecovery, phase: "begun", isRestored: false, pods, ...overrides };
  return {
    ...before,
    hosts: mapValues(before.hosts, (facts) => (isReachable(facts) ? { ...facts, recovery } : facts)),
  };
}

/** The pods on these masters are disabled, and no longer listen. */
export const withStoppedPods = (before: World, ...numbers: readonly number[]): World =>
  numbers.reduce(
    (state, n) =>
      withMaster(state, master(n), ({ pods, disabledPods, readiness }) => ({
        pods: [],
        disabledPods: [...disabledPods, ...pods],
        listeners: [],
        etcd: undefined,
        readiness: { ...readiness, ready: false },
      })),
    before,
  );

/** This master is an empty machine. Its facts are those that it will have once the archive is restored. */
export function withMasterToRebuild(before: World, n: number, overrides: Partial<MasterArchive> = {}): World {
  const archive: MasterArchive = {
    archive: `/backups/${master(n)}/${master(n)}-${snapshotSetOf(1).name}.tar.gz`,
    takenAt: snapshotSetOf(1).takenAt,
    paths: ["/etc/origin"],
    passedOver: [],
    lacks: { packages: undefined, images: [], optionalMissing: [] },
    ...overrides,
  };
  const stopped = { active: false, enabled: false };
  const restored = withMaster(withStoppedPods(before, n), master(n), ({ nodeService, flanneld }) => ({
    etcdData: false,
    nodeService: nodeService && { ...nodeService, ...stopped },
    flanneld: flanneld && { ...flanneld, ...stopped },
  }));
  const archives = { ...before.returnFacts?.archives, [master(n)]: archive };
  return { ...restored, returnFacts: { kept: {}, credentials: {}, archives } };
}

export const snapshotBackup = {
  snapshot: { archive: "/backups/snapshot.db", sha256: "5a", bytes: 1000 },
  v2: undefined,
  nodes: [],
};

/** What the planner gets for a request. A new recovery has the id `new`. */
export function recoveryInputOf(survey: RecoverySurvey, request: RecoveryRequest): RecoveryInput {
  const scope = decideScope(survey, request, "new");
  const backup = scope.buildFrom && "set" in scope.buildFrom ? snapshotBackup : undefined;
  return { ...scope, world: survey.world, data: diskAt(500), backup };
}
