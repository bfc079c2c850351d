/**
 * Tests etcd 3.2.32 on four dedicated hosts. The leader, which holds the CA, is retired by deleting its line. The
 * leftovers of a manual removal are reported and repaired.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { resetLab } from "../../lab/lab.ts";
import { assertEtcdServiceOff, assertMembers, assertNothingToDo, underClientLoad } from "./members.ts";
import { TestStack, labEtcdctl, assertSucceeded, makeLeader, memberIdsByHost, runScriptOn } from "./stack.ts";

const threeMasters = ["master-0", "master-1", "master-2"];
const staying = ["etcd-1", "etcd-2", "etcd-3"];
const caHashScript = "cd /etc/etcd && find ca generated_certs -type f | sort | xargs sha256sum";

test("the leader, which holds the CA, is retired although pulumi is killed repeatedly", async () => {
  await resetLab({ masters: 3, shape: ["etcd-apart"] });
  const stack = await TestStack.create("host-alive", 3);
  // systemd accepts syntax here that a shell would reject.
  await runScriptOn(
    "etcd-2",
    "sed -i -e 's/^ETCD_INITIAL_CLUSTER=/ETCD_INITIAL_CLUSTER = /' -e \"1i ; don't edit (Ansible)\" /etc/etcd/etcd.conf",
  );
  assertSucceeded(await stack.up());
  await makeLeader("etcd-0");
  const authority = (await runScriptOn("etcd-0", caHashScript)).output;
  stack.edit((text) => text.replace(/^ {2}openshift-masters:lab:/m, "  openshift-masters:credentials: destroy\n$&"));
  const preview = await stack.drop("etcd-0").previewInBrief();
  assertSucceeded(preview);
  assert.match(preview.output, /Retire etcd-0\.example\.com \(192\.168\.55\.41\), an etcd host\n/);
  assert.match(preview.output, /masters: 3 \(unchanged\) · etcd members: 4 \(4 healthy\) → 3/);

  await underClientLoad("the leader of 3.2.32 leaves", [...staying, "etcd-0"], async () => {
    await stack.killedBy("CertificateAuthority:hand-over:in:kill-engine");
    await stack.killedBy("EtcdMembership:stop-leader:in:kill-engine");
    await stack.killedBy("FlannelNetwork:restart-flannel:before:kill-engine");
    assertSucceeded(await stack.up());
  });
  await assertMembers(staying, threeMasters);
  await assertEtcdServiceOff("etcd-0");
  assert.equal((await runScriptOn("etcd-1", caHashScript)).output, authority);
  const { report } = (await stack.outputs()) as { report: Record<string, { credentials: { path: string }[] }> };
  const left = report["etcd-0.example.com"]?.credentials.map(({ path }) => path);
  assert.deepEqual(left, ["/backup/etcd-0.example.com", "/var/lib/etcd"]);
  assert.equal((await runScriptOn("etcd-0", "find /etc/etcd -name '*.key'")).output, "");
  await assertNothingToDo(stack);
});

test("a member that was removed manually before the cluster was adopted counts as drift", async () => {
  await labEtcdctl("etcd-1", `member remove ${(await memberIdsByHost("etcd-1")).get("etcd-3") ?? ""}`);
  const stack = await TestStack.create("by-hand", 3);
  assertSucceeded(await stack.drop("etcd-0").drop("etcd-3").up());
  const refreshed = await stack.refresh();
  assert.match(
    refreshed.output.replace(/\s+/g, " "),
    /drift: etcd-3\.example\.com is no longer an etcd member\. Run `pulumi up` to remove it from the places that still list it as a member/,
  );
  assertSucceeded(await stack.up());
  await assertMembers(["etcd-1", "etcd-2"], threeMasters);
  assert.equal((await runScriptOn("etcd-3", "systemctl is-enabled etcd")).output, "enabled\n");
  await assertNothingToDo(stack);
});
