/** Tests the steps with which a master rejoins etcd. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { planJoiningHosts } from "../../../providers/actions/etcd/plan-join.ts";
import { defaultEtcdFolders } from "../../../providers/cluster/etcd/folders.ts";
import { withRejoining } from "../../../providers/engine/model/change-edits.ts";
import type { World } from "../../../providers/engine/model/world.ts";
import type { RecoveryRecord } from "../../../providers/formats/recovery-record.ts";
import { FactsUnavailable } from "../../../providers/formats/text/refusal.ts";
import {
  changeWithout,
  healthyWorld,
  master,
  masterAddress,
  memberIdOf,
  withEtcd,
  withFile,
  withMaster,
  worldAfter,
} from "../../support/world.ts";

const host = master(3);
const change = withRejoining(changeWithout(4, []), [host]);
const joined = healthyWorld(4);
const removed = withEtcd(joined, ({ members }) => ({ members: members.slice(0, 3) }));
const stopped = withMaster(removed, host, { pods: [], disabledPods: ["etcd.yaml"], listeners: [], etcd: undefined });

describe("rejoining etcd", () => {
  const edited = worldAfter(stopped, planJoiningHosts(stopped, change)[0] ?? assert.fail());
  const unstarted = withEtcd(joined, ({ members }) => ({
    members: members.map((member, n) => ({ ...member, started: n !== 3 })),
  }));
  const cases: Record<string, [World, ...steps: string[]]> = {
    "its old etcd still runs": [removed, "disable-manifest", "edit", "set-aside-data", "join-member"],
    "its old etcd is stopped": [stopped, "edit", "set-aside-data", "join-member"],
    "etcd.conf is edited": [edited, "set-aside-data", "join-member"],
    "its old data is set aside too": [withMaster(edited, host, { etcdData: false }), "join-member"],
    "its member has not started": [unstarted, "join-member"],
    "its member is unhealthy": [withEtcd(joined, { healthy: false }, host), "join-member"],
    "its member runs, but the manifest is disabled": [withMaster(joined, host, { pods: [] }), "join-member"],
    "its member is healthy": [joined],
  };
  for (const [when, [world, ...steps]] of Object.entries(cases))
    it(`takes ${steps.join(", ") || "no step"} on the host if ${when}`, () =>
      assert.deepEqual(
        planJoiningHosts(world, change).map((step) => [step.do, step.host]),
        steps.map((kind) => [kind, host]),
      ));

  const peerUrl = `https://${masterAddress(3)}:2380`;
  const enable = "mv -n /etc/origin/node/pods/disabled/etcd.yaml /etc/origin/node/pods/etcd.yaml";

  it("adds the member of the host's etcd.conf through the first healthy member", () => {
    const step = planJoiningHosts(withEtcd(stopped, { healthy: false }, master(0)), change).at(-1);
    assert.ok(step?.do === "join-member");
    assert.deepEqual(
      [step.joining, step.through, step.folders],
      [{ name: host, peerURLs: [peerUrl] }, master(1), defaultEtcdFolders],
    );
    assert.match(step.title, /add the etcd member master-3/);
    assert.match(step.commands?.[0] ?? "", /^#.*etcd\.yaml/);
    assert.deepEqual(step.commands?.slice(1), [enable, `etcdctl member add ${host} '--peer-urls=${peerUrl}'`]);
  });

  it("only starts a member that exists", () => {
    const [step] = planJoiningHosts(unstarted, change);
    assert.match(step?.title ?? "", new RegExp(`^start etcd member ${memberIdOf(3)}`));
    assert.deepEqual(step?.commands?.slice(1), [enable]);
  });

  it("shows the renaming of a separate write-ahead log too", () => {
    const world = withFile(edited, host, "etcdConf", (text) => `${text}ETCD_WAL_DIR=/srv/wal\n`);
    assert.deepEqual(planJoiningHosts(world, change)[0]?.commands, [
      "mv -T /srv/wal /srv/wal.removed-<run>",
      "mv -T /var/lib/etcd/member /var/lib/etcd/member.removed-<run>",
    ]);
  });

  it("makes etcd.conf refer to the existing cluster, and names the host if that is not possible", () => {
    const [step] = planJoiningHosts(stopped, change);
    assert.ok(step?.do === "edit");
    assert.match(step.edit.after, /^ETCD_INITIAL_CLUSTER_STATE=existing$/m);
    assert.match(step.title, /STATE=existing/);
    assert.deepEqual(step.takesOut, []);
    const computed = withFile(stopped, host, "etcdConf", (text) => `${text}ETCD_INITIAL_CLUSTER=$(cat peers)\n`);
    assert.throws(() => planJoiningHosts(computed, change), { name: "Refusal", message: /^master-3\S+: \/etc\/etcd/ });
  });

  it("records the last recovery on the host before it joins, as the origin of its new data", () => {
    const record = { id: "recovery", phase: "finished", members: [master(0)], lost: {} } as unknown as RecoveryRecord;
    const [copy, last] = planJoiningHosts(withMaster(stopped, master(0), { recovery: record }), change).slice(-2);
    assert.ok(copy?.do === "copy-recovery");
    assert.deepEqual([copy.host, copy.record.dataAfter, last?.do], [host, {}, "join-member"]);
  });

  it("needs the member list, unless no master rejoins", () => {
    const down = withEtcd(stopped, { healthy: false });
    assert.throws(() => planJoiningHosts(down, change), FactsUnavailable);
    assert.deepEqual(planJoiningHosts(down, changeWithout(4, [])), []);
  });
});
