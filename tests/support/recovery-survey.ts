/** What `recover` finds on three masters whose etcd has lost its quorum. A test changes one detail of it. */
import type { RecoverySurvey } from "../../providers/actions/recovery/survey.ts";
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
