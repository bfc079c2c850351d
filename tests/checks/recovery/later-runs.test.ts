/** A master that a recovery has cut off is reported if it runs anything that can use the old data. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { refuseRevivedHosts } from "../../../providers/checks/recovery/later-runs.ts";
import type { MasterFacts } from "../../../providers/cluster/master/facts.ts";
import { finishedRecovery, worldWithQuorum } from "../../support/recovery-survey.ts";
import { healthyWorld, master, masterAddress, probedAt, withMaster } from "../../support/world.ts";

const lost = { [master(2)]: { address: masterAddress(2), since: probedAt } };
const { hosts: survivors } = withMaster(healthyWorld(2), master(0), { recovery: { ...finishedRecovery, lost } });
const stopped: Partial<MasterFacts> = {
  pods: [],
  listeners: [],
  etcd: undefined,
  readiness: { ready: false, asked: "/healthz/ready", seen: "no HTTP response" },
};

const cases: readonly (readonly [string, Partial<MasterFacts>, boolean])[] = [
  ["runs its old member and its API server", {}, true],
  ["has only etcd enabled, with the old data", { ...stopped, pods: ["etcd.yaml"] }, true],
  ["has only etcd enabled, without data", { ...stopped, pods: ["etcd.yaml"], etcdData: false }, false],
  ["has only its API server enabled, with the old members' URLs", { ...stopped, pods: ["apiserver.yaml"] }, true],
  ["has the old data, but has nothing enabled", stopped, false],
];

for (const [what, facts, isRefused] of cases)
  it(`a lost master that ${what} is ${isRefused ? "refused" : "accepted"}`, () => {
    const { hosts } = withMaster(worldWithQuorum, master(2), facts);
    assert.deepEqual(
      refuseRevivedHosts({ hosts: { ...hosts, ...survivors } }).map(({ about }) => about),
      isRefused ? [master(2)] : [],
    );
  });
