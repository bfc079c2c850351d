/** Tests EtcdSnapshot's plan: which member and endpoint it uses, and what its step shows. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { defaultEtcdFolders } from "../../../providers/cluster/etcd/folders.ts";
import { withStaying } from "../../../providers/engine/model/change-edits.ts";
import { stayingHosts } from "../../../providers/engine/model/change-hosts.ts";
import type { Change, World } from "../../../providers/engine/model/world.ts";
import { asMasters } from "../../../providers/formats/roles.ts";
import type { Settings } from "../../../providers/formats/settings.ts";
import { planSnapshot } from "../../../providers/resources/etcd-snapshot/plan.ts";
import { etcdManifestText, master, removalPlanOf, withEtcd, withFile, withMaster } from "../../support/world.ts";
import { briefSteps } from "../plan-helpers.ts";

describe("retiring one of four masters", () => {
  const { world, change } = removalPlanOf(4, [3]);

  it("takes the snapshot from the remaining member with the highest revision, and includes the v2 store", () => {
    const steps = planSnapshot(world, change);
    assert.deepEqual(briefSteps(steps), [...[3, 0, 1, 2].map((n) => `backup ${master(n)}`), `snapshot ${master(2)}`]);
    assert.ok(steps.slice(0, 4).every((step) => step.do === "backup" && step.what === "etcd-config"));
    const { title, commands, notes, ...step } = steps.at(-1) ?? assert.fail();
    assert.deepEqual(step, {
      do: "snapshot",
      host: master(2),
      beside: true,
      v2: true,
      revision: "9007199254741002",
      endpoint: "https://192.168.55.13:2379",
      via: "host",
      folders: defaultEtcdFolders,
      fallbacks: [1, 0].map((n) => ({
        host: master(n),
        endpoint: `https://192.168.55.${n === 0 ? 8 : 12}:2379`,
        via: "host",
        folders: defaultEtcdFolders,
      })),
    });
    assert.match(notes?.join() ?? "", /another remaining member takes it/);
    assert.match(title, /revision 9007199254741002 or later, back up the v2 store/);
    assert.match(commands?.join("") ?? "", /^etcdctl --endpoints https:\/\/192\.168\.55\.13:2379 snapshot save/);
  });
});

describe("the source and the description of the snapshot", () => {
  const { world, change } = removalPlanOf(4, [3]);
  it("never uses the leaving member, even if it has the highest revision", () =>
    assert.equal(planSnapshot(world, change).at(-1)?.host, master(2)));
  it("never uses a member that is unhealthy or did not report its revision", () => {
    const state = withEtcd(withEtcd(world, { healthy: false }, master(2)), { status: undefined }, master(1));
    assert.equal(planSnapshot(state, change).at(-1)?.host, master(0));
  });
  it("refuses if no remaining member is healthy", () =>
    assert.throws(() => planSnapshot(withEtcd(world, { healthy: false }), change), {
      name: "Refusal",
      message: /Cannot take an etcd snapshot, because no remaining host has a healthy etcd member/,
    }));
  const last = (state: World, over: Change = change) => planSnapshot(state, over).at(-1) ?? assert.fail();
  const manifest = (endpoint: string) => withFile(world, master(2), "manifest", () => etcdManifestText(endpoint));
  it("uses the endpoint from the etcd manifest", () => {
    const step = last(manifest("https://master-2.example.com:4001"));
    assert.ok(step.do === "snapshot" && step.endpoint === "https://master-2.example.com:4001");
    assert.doesNotMatch(step.commands?.join("\n") ?? "", /lists no endpoint/);
  });
  it("falls back to the declared address, and mentions that above the command", () => {
    for (const state of [
      manifest("https://127.0.0.1:2379"),
      withFile(world, master(2), "manifest", () => "kind: Pod\n"),
      withMaster(world, master(2), { files: {} }),
    ]) {
      const step = last(state);
      assert.ok(step.do === "snapshot" && step.endpoint === "https://192.168.55.13:2379");
      assert.match(
        step.commands?.[0] ?? "",
        /^# \S+etcd\.yaml lists no endpoint, so the snapshot is taken from the host's address in the stack configuration$/,
      );
    }
  });
  it("refuses if the manifest's endpoint belongs to another host", () =>
    assert.throws(() => last(manifest("https://192.168.55.12:2379")), {
      name: "Refusal",
      message:
        /^master-2\.example\.com: .*etcd\.yaml: .*does not point to master-2.* connects to https:\/\/192\.168\.55\.12:2379, but/,
    }));
  it("shows whether etcdctl runs on the host or in the pod", () => {
    const by = (via: "host" | "master-exec" | "oc-exec") => last(withEtcd(world, { via }));
    assert.match(by("host").commands?.join("") ?? "", /# runs directly on the host$/);
    assert.match(by("master-exec").commands?.join("") ?? "", /# runs in the etcd pod, through master-exec$/);
    const step = by("oc-exec");
    assert.match(
      step.commands?.join("") ?? "",
      /# runs in the pod master-etcd-master-2\.example\.com, through oc exec$/,
    );
    assert.ok(step.do === "snapshot" && step.pod === "master-etcd-master-2.example.com");
  });
  it("shows where the test restore runs", () => {
    const { settings } = change;
    const title = (rehearsal: Settings["backup"]["rehearsal"]) =>
      last(world, { ...change, settings: { ...settings, backup: { ...settings.backup, rehearsal } } }).title;
    assert.match(
      title(true),
      /then test-restore the snapshot on this machine \(if necessary, with the cluster's etcd in a sandbox\) and count its keys$/,
    );
    assert.match(
      title({ host: "etcd.example.com", address: "10.0.0.5" }),
      /test-restore the snapshot on etcd\.example\.com and count/,
    );
    assert.match(title(false), /; skip the test restore \(backup\.rehearsal is false\)$/);
  });
  it("includes the v2 store if it has keys or flannel is installed", () => {
    const v2 = (state: World) =>
      planSnapshot(state, change).flatMap((step) => (step.do === "snapshot" ? [step.v2] : []));
    const none = withEtcd(world, { v2: false });
    assert.deepEqual(v2(none), [true]);
    const noFlannel = [0, 1, 2].reduce((state, n) => withMaster(state, master(n), { flanneld: undefined }), none);
    assert.deepEqual(v2(noFlannel), [false]);
    assert.deepEqual(v2(withEtcd(noFlannel, { v2: true })), [true]);
  });

  it("uses the declared address, regardless of the endpoint that etcd reports", () => {
    const endpoint = (state: World, wanted: Change) =>
      planSnapshot(state, wanted).flatMap((step) => (step.do === "snapshot" ? [step.endpoint] : []));
    const renamed = withEtcd(world, ({ status }) => ({
      status: status && { ...status, endpoint: "https://127.0.0.1:2379" },
    }));
    assert.deepEqual(endpoint(renamed, change), ["https://192.168.55.13:2379"]);
    const six = withStaying(change, { ...stayingHosts(change), ...asMasters({ [master(2)]: "fd00::13" }) });
    const asked = withFile(world, master(2), "manifest", () => etcdManifestText("https://[FD00::13]:2379"));
    assert.deepEqual(endpoint(asked, six), ["https://[FD00::13]:2379"]);
    assert.deepEqual(endpoint(withMaster(world, master(2), { files: {} }), six), ["https://[fd00::13]:2379"]);
  });
  it("compares revisions as numbers, not as text", () => {
    const state = withEtcd(
      withEtcd(world, ({ status }) => ({ status: status && { ...status, revision: "999" } })),
      ({ status }) => ({ status: status && { ...status, revision: "1000" } }),
      master(1),
    );
    assert.equal(planSnapshot(state, change).at(-1)?.host, master(1));
  });
});
